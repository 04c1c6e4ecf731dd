import { meTopic } from '../../src/ids/topic-name.ts'
import { send } from './chaos-publishes.ts'
import type { ChaosRun } from './chaos-run.ts'
import type { Dice } from './chaos-time.ts'

/**
 * A node ends again and again while owners still owe it answers. Its runs are short and alike, so each makes about as many calls as
 * the one before. Single faults hardly ever add up to that: a stall is over before a node has started twice.
 */
export async function restartOften(run: ChaosRun, dice: Dice): Promise<void> {
  const { world } = run
  const { index } = dice.pick(world.living)
  const other = dice.pick(world.living.filter((node) => node.index !== index))
  for (const group of world.groups) if (group.lead === index) group.elect(other.index)
  for (let left = 3; left > 0; left--) {
    run.note(`restart ${index}`)
    world.kill(index)
    await world.time.run(dice.below(40))
    const client = run.client(dice.pick(run.uids), await world.boot(index))
    await world.time.run(100)
    const topic = dice.pick(run.topicsOf(client.uid))
    const command = { kind: 'sub', get: { what: ['desc'] } } as const
    if (dice.chance(30)) client.send(meTopic(client.uid), command)
    client.send(topic, command)
    await world.time.run(50)
    world.groupOf(topic).stalled = true
    for (let i = 0; i < 5; i++) send(run, client, topic, run.body(), '', 0, false)
    await world.time.run(10)
  }
  for (const group of world.groups) {
    group.stalled = false
    group.commit()
    await world.time.run(20)
  }
}

/** No owner counts a session or a watcher that is gone. Ask before the groups get new terms: a new owner knows only what nodes report. */
export function checkNoGhosts(run: ChaosRun): void {
  const { world, truth } = run
  for (const uid of run.uids) {
    const sessions = run.living.filter((client) => client.uid === uid)
    for (const topic of [meTopic(uid), ...run.topicsOf(uid)]) {
      const { owner } = world.nodes.get(world.groupOf(topic).lead)!
      const isThere = sessions.some(({ node, sid }) => node.hub.isAttached(sid, topic))
      if (owner.reads(topic, uid) !== isThere)
        truth.wrong(`${uid} at ${topic}: the owner says ${!isThere}, the nodes say ${isThere}`)
      const isOnMe = sessions.some(({ node, sid }) => node.hub.isAttached(sid, meTopic(uid)))
      if (!isThere && !isOnMe && (owner.isHere(topic, uid) || owner.online(topic, uid)))
        truth.wrong(`${uid} is not on me, and still watches ${topic} at its owner`)
    }
  }
}
