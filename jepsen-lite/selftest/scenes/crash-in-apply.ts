import { anyWords } from '../../planted/crash-point.ts'
import type { Scene } from '../scene.ts'
import { until } from '../stage.ts'

/**
 * The owner dies while it writes the second message of a topic to its store. More messages follow, so that
 * nothing is written to that place again. Then it leads again, and answers the final reads.
 */
export const crashInApply: Scene = {
  name: 'crash-in-apply',
  needs: ['processes', 'fault-points'],
  async play(stage) {
    const { world, owner, others } = stage
    const writer = stage.actor(others[0])
    await stage.store(writer)
    await stage.allAgree()
    world.allowEnd(owner, anyWords)
    await stage.restartWith(owner, {}, 'crash:before-apply:1')
    const { term } = await stage.ownerLeads()
    await stage.store(writer)
    await until(`${owner} has died`, () => world.endOf(owner))
    await stage.store(writer)
    world.allowEnd(owner, undefined)
    await world.restart(owner)
    await stage.ownerLeads(term)
  },
}
