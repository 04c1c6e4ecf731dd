import { expect, test } from 'vitest'
import type { ScheduledMessage } from '../../src/chat/scheduled.ts'
import type { TopicName } from '../../src/ids/topic-name.ts'
import { grpTopic } from '../../src/ids/topic-name.ts'
import { partitionOf } from '../../src/ids/routing-key.ts'
import { group, Scene } from '../conformance/topic.ts'
import type { Client } from './world.ts'

/** The owner of all is node 1; everybody is on node 2 or 3. */
const spread = { nodes: 3, owner: 1, place: (i: number) => 2 + (i % 2) }
const inMs = 10_000
let keys = 0

async function later(scene: Scene, from: Client, text: string, ms = inMs, topic = group) {
  const key = (++keys).toString(16).padStart(16, '0')
  const content = JSON.stringify(text)
  const answer = await from.ask(topic, {
    kind: 'pub',
    producer: '',
    n: 0,
    hash: 0,
    head: null,
    content,
    noecho: true,
    sendAt: scene.world.time.now() + ms,
    idempotencyKey: { key, request: 1 },
  })
  expect(answer).toMatchObject({ code: 202, params: { scheduled: key } })
}

/** The wall clock of all nodes goes `by` ms before or after their real time. */
function setClock({ world: { time } }: Scene, by: number): void {
  time.now = () => time.monotonic() + by
}

function elect({ world }: Scene, node: number): void {
  for (const line of world.groups.slice(1)) line.elect(node)
}

test('everybody gets it at its time, as any message, also the session that wrote it', async () => {
  const scene = await Scene.make(spread, 3)
  const [a, b] = [scene.client(0), scene.client(1)]
  await later(scene, a, 'good morning')
  await scene.world.settle(inMs - 1_000)
  expect(b.data(group)).toEqual([])
  await scene.world.settle(2_000)
  for (const client of scene.clients) expect(client.data(group)).toEqual([[1, 'good morning']])
})

test('the owner dies at that moment, before or after the message has committed: it is sent once', async () => {
  for (const commits of [false, true]) {
    const scene = await Scene.make(spread, 2)
    const { world } = scene
    await later(scene, scene.client(0), 'once')
    const line = world.groupOf(group)
    line.commits = commits
    // With its links cut nobody hears of what the owner does last.
    if (commits) for (const to of [2, 3]) world.cut.add(`1 ${to}`)
    await world.settle(inMs + 1_000)
    expect(scene.client(1).data(group)).toEqual([])
    world.kill(1)
    line.commits = true
    elect(scene, 2)
    await world.settle(5_000)
    expect(scene.client(1).data(group)).toEqual([[1, 'once']])
    elect(scene, 3)
    await world.settle(5_000)
    expect(scene.client(1).data(group)).toEqual([[1, 'once']])
  }
})

test('nobody owned the topic at that time: it is sent as soon as somebody does', async () => {
  const scene = await Scene.make(spread, 2)
  await later(scene, scene.client(0), 'late')
  scene.world.kill(1)
  await scene.world.settle(5 * inMs)
  elect(scene, 3)
  await scene.world.settle(2_000)
  expect(scene.client(1).data(group)).toEqual([[1, 'late']])
})

test('the clock is set back: what was sent is not sent again, and the rest waits for its time', async () => {
  const scene = await Scene.make(spread, 2)
  const b = scene.client(1)
  await later(scene, scene.client(0), 'first')
  await later(scene, scene.client(0), 'second', 2 * inMs)
  await scene.world.settle(inMs + 1_000)
  setClock(scene, -3_600_000)
  elect(scene, 2)
  await scene.world.settle(2 * inMs)
  expect(b.data(group)).toEqual([[1, 'first']])
  setClock(scene, 0)
  await scene.world.settle(1_000)
  expect(b.data(group)).toEqual([
    [1, 'first'],
    [2, 'second'],
  ])
})

test('a thousand are due at once, in many topics: all are sent within seconds', async () => {
  const scene = await Scene.make(spread, 1)
  const { world } = scene
  const [a] = scene.clients as [Client]
  const partition = partitionOf(group, world.partitions)
  const topics: TopicName[] = []
  for (let n = 1; topics.length < 100; n++) {
    const topic = grpTopic(n, n)
    if (partitionOf(topic, world.partitions) === partition) topics.push(topic)
  }
  for (const topic of topics) a.send(topic, { kind: 'sub', create: 'grp' }, 'new1')
  await world.settle(1_000)
  const at = world.time.now() + inMs
  for (const topic of topics) {
    for (let n = 0; n < 10; n++) {
      const idempotencyKey = { key: (++keys).toString(16).padStart(16, '0'), request: 1 }
      const what = { at, head: null, content: `${n}`, idempotencyKey }
      void world.node(2).hub.order(topic, { kind: 'schedule', uid: a.uid, ...what })
    }
  }
  await world.settle(inMs + 2_000)
  for (const topic of topics) expect(a.data(topic).map(([, n]) => n)).toHaveLength(10)
  const order = { kind: 'scheduled', uid: a.uid } as const
  expect((await ordered(scene, topics[0]!, order)) as readonly ScheduledMessage[]).toEqual([])
})

async function ordered(
  { world }: Scene,
  topic: TopicName,
  ask: { kind: 'scheduled'; uid: Client['uid'] },
) {
  const answer = world.node(2).hub.order(topic, ask)
  await world.settle(200)
  return answer
}
