import { cut } from '../../nemesis/lost-majority.ts'
import { healLinks } from '../../nemesis/nemesis.ts'
import type { Scene } from '../scene.ts'
import { until } from '../stage.ts'

const wipedWords = /wiped|emptied/i

/**
 * Two nodes acknowledge a message that the third never hears of. One of the two is emptied, and meets only
 * the third. Either it is refused, or these two are a majority, and give the same number to another message.
 */
export const wipedVoter: Scene = {
  name: 'wiped-voter',
  needs: ['disk', 'processes', 'links'],
  async play(stage) {
    const { world, owner, topic } = stage
    const [behind, emptied] = stage.others
    await stage.ownerLeads()
    await stage.allAgree()
    cut(world, [behind], [owner, emptied])
    await stage.store(stage.actor(owner))
    // A leader that still counts on the emptied node would end it with its first heartbeat (RAFT-6).
    await until(`${behind} leads nothing`, async () =>
      (await world.view(behind).status())?.groups.every(({ role }) => role !== 'leader'),
    )
    await world.kill(emptied)
    await world.kill(owner)
    await world.disk(emptied)?.wipe()
    healLinks(world)
    world.allowEnd(emptied, wipedWords, 'out')
    await world.restart(emptied)
    const writer = stage.actor(behind)
    await until(
      `${emptied} stops or votes`,
      () => world.endOf(emptied) !== undefined || writer.publish(topic),
    )
    // With two histories the old owner could only stop, and the final reads would wait for it.
    if (!world.endOf(emptied)) await world.giveUp(owner)
  },
}
