import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { filesBelow } from '../../world/power-loss.ts'
import type { Scene } from '../scene.ts'
import { until } from '../stage.ts'
import type { Stage } from '../stage.ts'

/**
 * The owner loses power, and with it a message that its store had not synced. In its log a bit of that
 * message flips, in front of later writes: no crash can have done that. It is started, and has to lead again.
 */
export const flipInLog: Scene = {
  name: 'flip-in-log',
  needs: ['disk', 'processes'],
  async play(stage) {
    const { world, owner } = stage
    const { term } = await stage.ownerLeads()
    const { path, at } = await until('only the log has a message', () => loseMessage(stage))
    const bytes = readFileSync(path)
    bytes[at]! ^= 1
    writeFileSync(path, bytes)
    await world.restart(owner)
    await until(
      `${owner} serves or stops`,
      () => world.endOf(owner) !== undefined || world.isReady(owner),
    )
    // Nobody has allowed it to stop, so that is a finding already.
    if (world.endOf(owner)) await world.giveUp(owner)
    else await stage.ownerLeads(term)
  },
}

interface Place {
  readonly path: string
  readonly at: number
}

/** Where the log of the owner, which is down then, has the message. Undefined: its store had synced it. */
async function loseMessage(stage: Stage): Promise<Place | undefined> {
  const { world, owner, others, context } = stage
  await world.restart(owner)
  const writer = stage.actor(others[0])
  const id = await stage.store(writer)
  await stage.allAgree()
  await stage.store(writer)
  await stage.allAgree()
  await world.kill(owner)
  await world.disk(owner)?.losePower(context.prng, false)
  const places = filesBelow(join(stage.data, owner))
    .map((path) => ({ path, at: readFileSync(path).indexOf(id) }))
    .filter(({ at }) => at >= 0)
  return places.every(({ path }) => path.endsWith('.seg')) ? places.at(-1) : undefined
}
