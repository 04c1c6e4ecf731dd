import { expect, test } from 'vitest'
import { deliveryEventsOf } from '../../src/chat/delivery-event.ts'
import type { TopicEvent } from '../../src/chat/event.ts'
import { group, Scene } from '../conformance/topic.ts'

/** Message 1 stays, and the time of message 2 is just over. */
async function expired(): Promise<Scene> {
  const scene = await Scene.make({ nodes: 3, owner: 1, place: (i) => 2 + i }, 2)
  const [a, { time }] = [scene.client(0), scene.world]
  a.publish(group, 'stays')
  await a.ask(group, { kind: 'set', aux: { keep: 60 } })
  a.publish(group, 'goes')
  await scene.world.settle(1_000)
  time.now = () => time.monotonic() + 60_000
  return scene
}

// Apps ask only for what is behind the last deletion of which they have heard, so a later one would hide it from them.
test.for<[string, (scene: Scene) => unknown]>([
  ['a sweep', () => {}],
  ['a message', (scene) => scene.client(0).publish(group, 'next')],
  ['another time', (scene) => scene.client(0).send(group, { kind: 'set', aux: { keep: 0 } })],
])('attached sessions hear once of what has expired, when %s removes it', async ([, remove]) => {
  const scene = await expired()
  remove(scene)
  await scene.world.settle(2_000)
  const notice = { topic: group, what: 'del', clear: 1, delseq: [{ low: 2 }] }
  for (const client of scene.clients) expect(client.pres('del')).toEqual([notice])
})

test('hooks do not hear of it', async () => {
  const { world } = await expired()
  const events: TopicEvent[] = []
  world.node(1).topics.overhearers.push((_, event) => events.push(event))
  await world.settle(2_000)
  expect(events).toMatchObject([{ what: 'del' }])
  expect(deliveryEventsOf(group, { events, outbox: [] })).toEqual([])
})
