import { expect, test } from 'vitest'
import { maxCalls } from '../../src/edge/calls.ts'
import { grpTopic } from '../../src/ids/topic-name.ts'
import type { TopicName } from '../../src/ids/topic-name.ts'
import { topicKinds } from '../../src/wire/topic-messages.ts'
import { group, Scene } from '../conformance/topic.ts'
import type { Client } from './world.ts'

// Readers that are pulled while their pages do not come, or come late (P4, P10).

const spread = { nodes: 3, owner: 1, place: () => 2 }
const upTo = (n: number) => Array.from({ length: n }, (_, i) => i + 1)
const seqs = (client: Client, topic: TopicName = group) => client.data(topic).map(([seq]) => seq)

function many(client: Client, count: number, topic: TopicName = group): void {
  for (let i = 0; i < count; i++) client.publish(topic, `m${i}`)
}

/** Readers that are behind in `group`, and then in a topic of another partition. Node 3 owns the first. */
async function behindInTwo(count: number) {
  const { world, clients } = await Scene.make(spread, 2)
  const [a, b] = [clients[0]!, clients[1]!]
  const other = upTo(20)
    .map((i) => grpTopic(78, i))
    .find((topic) => world.groupOf(topic) !== world.groupOf(group))!
  await a.sub(other, { create: 'grp' }, 'new2')
  world.groupOf(group).elect(3)
  const readers = upTo(count).map((i) => b.beside(`slow${i}`))
  for (const topic of [group, other]) {
    for (const reader of readers) reader.send(topic, { kind: 'sub' })
    await world.settle()
  }
  for (const reader of readers) reader.isSlow = true
  for (const topic of [group, other]) {
    many(a, 50, topic)
    await world.settle()
  }
  return { world, readers, other }
}

test.for([1, 100])(
  'a partition without an owner holds up no pulls in others, and goes on with its next (%i readers)',
  async (count) => {
    const { world, readers, other } = await behindInTwo(count)
    world.kill(3)
    for (const reader of readers) reader.ease()
    await world.settle(1_000)
    for (const reader of readers) expect(seqs(reader, other)).toEqual(upTo(50))
    world.groupOf(group).elect(1)
    await world.settle(1_000)
    for (const reader of readers) expect(seqs(reader)).toEqual(upTo(50))
  },
)

test('a topic whose pages cannot be read holds up no others of the session', async () => {
  const { world, readers, other } = await behindInTwo(1)
  world.node(3).store.range = () => Promise.reject(new Error('a damaged block'))
  readers[0]!.ease()
  await world.settle(1_000)
  expect([seqs(readers[0]!), seqs(readers[0]!, other)]).toEqual([[], upTo(50)])
})

test('thousands that wait for their turn survive a moment in which the node takes no calls', async () => {
  const { world, clients } = await Scene.make(spread, 2)
  const [a, b] = [clients[0]!, clients[1]!]
  const readers = upTo(5_000).map((i) => b.beside(`slow${i}`))
  for (const reader of readers) reader.send(group, { kind: 'sub' })
  await world.settle()
  for (const reader of readers) reader.isSlow = true
  many(a, 1)
  await world.settle()
  for (const reader of readers) reader.ease()
  const post = world.post.bind(world)
  world.post = (from, to, m) => m[0] === topicKinds.entityRequest || post(from, to, m)
  const until = world.time.monotonic() + 200
  for (let n = 0; n < maxCalls; n++) void world.node(2).hub.ask(group, { kind: 'sessions' }, until)
  await world.settle(2_000)
  expect(readers.filter((reader) => seqs(reader).length !== 1)).toHaveLength(0)
}, 60_000)

test.for([
  ['for everybody', 0, true],
  ['by the reader', 1, false],
] as const)(
  'messages that are deleted %s while their page is under way do not come behind the news of that',
  async ([, by, hard]) => {
    const { world, clients } = await Scene.make(spread, 2)
    const [a, b] = [clients[0]!, clients[1]!]
    const same = b.beside('same')
    await same.sub(group)
    b.isSlow = true
    many(a, 6)
    await world.settle()
    const post = world.post.bind(world)
    let letGo = (): boolean => false
    world.post = (from, to, m) => {
      if (m[0] !== topicKinds.page) return post(from, to, m)
      letGo = () => post(from, to, m)
      return true
    }
    b.ease()
    await world.settle(20)
    world.post = post
    const delseq = [{ low: 2 }, { low: 4, hi: 6 }]
    await [a, same][by]!.ask(group, { kind: 'del', what: 'msg', delseq, hard })
    await a.ask(group, { kind: 'del', what: 'msg', delseq: [{ low: 1 }], hard: false })
    expect(b.pres('del')).toHaveLength(1)
    letGo()
    await world.settle()
    expect(seqs(b)).toEqual([1, 3, 6])
  },
)

test('pulled messages come with their reactions, for clients that know them', async () => {
  const { world, clients } = await Scene.make(spread, 2)
  const [a, b] = [clients[0]!, clients[1]!]
  const newer = Object.assign(b.beside('newer'), { knowsReactions: true })
  await newer.sub(group)
  for (const reader of [b, newer]) reader.isSlow = true
  many(a, 2)
  await a.ask(group, { kind: 'set', react: { seq: 2, val: '👍' } })
  for (const reader of [b, newer]) reader.ease()
  await world.settle()
  const reactions = ({ got }: Client) => got.filter((m) => m.data).map((m) => m.data.react)
  expect(reactions(b)).toEqual([undefined, undefined])
  expect(reactions(newer)).toMatchObject([undefined, [{ val: '👍', count: 1, users: [a.uid] }]])
})
