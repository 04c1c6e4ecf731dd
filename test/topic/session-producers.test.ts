import { expect, test, vi } from 'vitest'
import { maxProducers } from '../../src/chat/producers.ts'
import { rereadMessages } from '../../src/chat/repeats.ts'
import { tables } from '../../src/chat/tables.ts'
import { EndedProducers, maxEnded, maxEnding } from '../../src/edge/ended-producers.ts'
import { makeProducerId } from '../../src/ids/producer-id.ts'
import { grpTopic } from '../../src/ids/topic-name.ts'
import { userIdFromHalves } from '../../src/ids/user-id.ts'
import { entityKey } from '../../src/partition/rows.ts'
import { noMetrics } from '../../src/ports.ts'
import { MemoryStore } from '../../src/store/memory-store.ts'
import { topicKinds } from '../../src/wire/topic-messages.ts'
import type { TopicMessage } from '../../src/wire/topic-messages.ts'
import { account, Client, World } from './world.ts'

/** Stock clients send no keys, so each of their sessions is a producer (P3). */

const group = grpTopic(6, 1)
const anna = userIdFromHalves(1, 1)

/** One partition, owned by node 1. Anna's sessions are on node 2; `reader` stays there. */
async function scene() {
  const world = await new World(3, 10_000, 1).start(1)
  await account(world, 2, anna, 'anna')
  let sessions = 0
  const session = (): Client =>
    new Client(world, 2, anna, makeProducerId(world.time.now(), sessions++))
  const attached = async (): Promise<Client> => {
    const client = session()
    await client.sub(group)
    return client
  }
  const reader = session()
  await reader.sub(group, { create: 'grp' }, 'new')
  const producerRows = async (): Promise<number> => {
    await world.settle()
    const { rows } = world.node(3).partition(1)
    const found = await rows.read(entityKey(group), tables.producer, tables.producer + 1)
    return found.filter(({ key }) => key.length > 0).length // without the floor
  }
  const texts = (): unknown[] =>
    reader.data(group).flatMap(([, text]) => (text === 0 ? [] : [text]))
  /** As many programs of Anna publish as the topic keeps producers. */
  const crowd = async (): Promise<void> => {
    for (let i = 0; i < maxProducers; i++) {
      const key = { producer: makeProducerId(world.time.now(), i), n: 1, hash: 0 }
      const command = { kind: 'pub', ...key, head: null, content: '0', noecho: true } as const
      const request = { id: undefined, said: group, topic: group, asChan: false, command }
      world.node(2).hub.act(reader.beside(`program${i}`), request, () => {})
    }
    await world.settle()
  }
  return { world, reader, attached, producerRows, texts, crowd }
}

test.each([1, 40, 400])('a topic forgets a session that wrote %i and is gone', async (count) => {
  const { attached, producerRows, texts } = await scene()
  for (let visit = 0; visit < 3; visit++) {
    const client = await attached()
    for (let i = 0; i < count; i++) client.publish(group, `${i}`)
    expect(await producerRows()).toBeGreaterThan(0)
    client.gone()
    expect(await producerRows()).toBe(0)
  }
  expect(texts()).toHaveLength(3 * count)
})

test('if it goes before its answers, that happens when they have come', async () => {
  const { world, attached, producerRows, texts } = await scene()
  const client = await attached()
  world.groups[1]!.commits = false
  for (const text of ['one', 'two']) client.publish(group, text)
  client.gone()
  await world.settle()
  world.groups[1]!.commits = true
  world.groups[1]!.commit()
  expect([await producerRows(), texts()]).toEqual([0, ['one', 'two']])
})

test('or when the last was refused for certain', async () => {
  const { world, attached, producerRows } = await scene()
  const client = await attached()
  client.publish(group, 'stored')
  await world.settle()
  world.isFull = true
  client.publish(group, 'refused')
  client.gone()
  expect(await producerRows()).toBe(0)
})

/** As a stock client sends it. */
const withRequestId = (requestHash: number) =>
  ({
    kind: 'pub',
    producer: '',
    n: 0,
    hash: 7,
    head: null,
    content: '"once"',
    noecho: true,
    requestHash,
  }) as const

test('the next owner knows a message that its client sends again, although all producers have ended', async () => {
  const { world, attached, producerRows, texts } = await scene()
  const client = await attached()
  client.send(group, withRequestId(42))
  client.gone()
  expect(await producerRows()).toBe(0)
  world.groups[1]!.elect(3)
  await world.settle()
  const answer = await (await attached()).ask(group, withRequestId(42))
  expect([answer.params.seq, texts()]).toEqual([1, ['once']])
})

test.each([
  [3, 1],
  [6, 1],
  [7, 2],
  [90, 2],
  [900, 3],
])(
  'for that it reads %i recent messages, up to its bound, in %i steps',
  async (count, expectedSteps) => {
    const { world, reader } = await scene()
    for (let i = 1; i <= count; i++) reader.send(group, withRequestId(i))
    await world.settle()
    const range = vi.spyOn(MemoryStore.prototype, 'range')
    const rows = await world
      .node(3)
      .partition(1)
      .rows.readEntity(entityKey(group), world.time.now())
    const steps = range.mock.calls.filter(([query]) => query.reverse === true)
    range.mockRestore()
    expect(steps).toHaveLength(expectedSteps)
    const messages = rows.filter(({ table }) => table === tables.messages)
    expect(messages).toHaveLength(Math.min(count, rereadMessages))
  },
)

test('P3: a publish that is sent again after its session has gone is stored once', async () => {
  const { world, attached, texts } = await scene()
  const client = await attached()
  world.cut.add('1 2')
  client.publish(group, 'once')
  client.gone()
  await world.settle()
  world.cut.clear()
  world.groups[1]!.elect(3)
  await world.settle(500)
  expect(texts()).toEqual(['once'])
})

test.each(['answered', 'given up'])(
  'P3: nor is a publish that was %s stored again by an attempt that was held up until long after',
  async (end) => {
    const { world, attached, texts } = await scene()
    const client = await attached()
    const post = world.post.bind(world)
    const held: TopicMessage[] = []
    world.post = (from, to, m) => {
      if (m[0] === topicKinds.publish && to === 1) return held.push(m) > 0
      return (m[0] === topicKinds.accepted && end === 'given up') || post(from, to, m)
    }
    const id = client.publish(group, 'once')
    world.groups[1]!.elect(3)
    await world.settle(5_000)
    expect(client.answer(id).code).toBe(end === 'answered' ? 202 : 504)
    client.gone()
    await world.settle()
    world.groups[1]!.elect(1)
    await world.settle()
    expect(held).toHaveLength(1)
    post(2, 1, held[0]!)
    await world.settle()
    expect(texts()).toEqual(['once'])
  },
)

test('a session whose producer was retired goes on publishing, in order', async () => {
  const { world, attached, texts, crowd } = await scene()
  const client = await attached()
  client.publish(group, 'before')
  await world.settle()
  await crowd()
  const ids = ['a', 'b', 'c'].map((text) => client.publish(group, text))
  await world.settle(10)
  ids.push(client.publish(group, 'd'))
  await world.settle(500)
  expect(ids.map((id) => client.answer(id).code)).toEqual([202, 202, 202, 202])
  expect(texts()).toEqual(['before', 'a', 'b', 'c', 'd'])
})

test('P3: but not with a publish that may have been stored before', async () => {
  const { world, attached, texts, crowd } = await scene()
  const client = await attached()
  const post = world.post.bind(world)
  world.post = (from, to, m) => m[0] === topicKinds.accepted || post(from, to, m)
  const id = client.publish(group, 'once')
  await world.settle()
  world.post = post
  await crowd()
  world.groups[1]!.elect(3)
  await world.settle(500)
  expect([client.answer(id).text, texts()]).toEqual(['key retired', ['once']])
})

test('when crowds go, a few topics are told at a time, and what waits is bounded', async () => {
  const open: (() => void)[] = []
  const order = () => new Promise<void>((resolve) => open.push(resolve))
  const ended = new EndedProducers({ order, metrics: noMetrics })
  for (let i = 0; i < maxEnding + maxEnded + 10; i++) {
    ended.add({ topic: group, uid: anna, producer: `${i}` })
  }
  let answered = 0
  while (open.length > 0) {
    expect(open.length).toBeLessThanOrEqual(maxEnding)
    answered += open.length
    for (const resolve of open.splice(0)) resolve()
    await Promise.resolve()
  }
  expect(answered).toBe(maxEnding + maxEnded)
})
