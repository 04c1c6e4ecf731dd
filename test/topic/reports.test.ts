import { expect, test } from 'vitest'
import { rowsPerStep } from '../../src/chat/open.ts'
import { tables } from '../../src/chat/tables.ts'
import { selfKeys } from '../../src/chat/topic-rows.ts'
import { maxReports, maxReportsOfNode } from '../../src/edge/reports.ts'
import { grpTopic } from '../../src/ids/topic-name.ts'
import type { TopicName } from '../../src/ids/topic-name.ts'
import { userIdFromHalves } from '../../src/ids/user-id.ts'
import { Grace, maxDueAtOnce } from '../../src/owner/grace.ts'
import { maxLoads } from '../../src/partition/entity-memory.ts'
import { entityKey, rowKey } from '../../src/partition/rows.ts'
import { partitionOf } from '../../src/ids/routing-key.ts'
import { topicKinds } from '../../src/wire/topic-messages.ts'
import type { TopicMessage } from '../../src/wire/topic-messages.ts'
import { VirtualTime } from '../peer/virtual-time.ts'
import { account, Client, World } from './world.ts'

/** With reads of 200 ms, the reports of so many topics take longer than the grace of 1 s. */
const count = 10 * maxReports
const readMs = 200

/**
 * One partition, owned by node 1. Anna on node 2 has many groups open; `quiet` is the one that she has not used for longest, and
 * Ben on node 3 has that one open, too. Reads of node 4, the next owner, are slow.
 */
async function scene(partitions = 1, topicCount = count) {
  const world = await new World(4, 10_000, partitions).start(1)
  const [anna, ben] = [2, 3].map(
    (node) => new Client(world, node, userIdFromHalves(1, node), `s${node}`),
  ) as [Client, Client]
  await account(world, 2, anna.uid, 'anna')
  await account(world, 3, ben.uid, 'ben')
  const topics = Array.from({ length: topicCount }, (_, i) => grpTopic(7, i + 1))
  const quiet = topics[0] as TopicName
  await ben.sub(quiet, { create: 'grp' }, 'new')
  await anna.sub(quiet)
  await world.settle(1_500)
  for (const topic of topics.slice(1)) anna.send(topic, { kind: 'sub', create: 'grp' }, 'new')
  await world.settle(2_000)
  anna.got.length = ben.got.length = 0

  const sent: { from: number; to: number; message: TopicMessage }[] = []
  const post = world.post.bind(world)
  world.post = (from, to, message) => (sent.push({ from, to, message }), post(from, to, message))
  const reported = () =>
    sent.flatMap(({ from, message }) =>
      from === 2 && message[0] === topicKinds.interest ? [message[2]] : [],
    )

  const reads = { now: 0, most: 0 }
  const { store } = world.node(4)
  const range = store.range.bind(store)
  const change = async (): Promise<void> => {
    for (const group of world.groups.slice(1)) group.elect(4)
    store.range = async (query) => {
      if (query.limit !== rowsPerStep) return range(query) // of the sweeper
      reads.most = Math.max(reads.most, ++reads.now)
      await new Promise<void>((resolve) => world.time.after(readMs, resolve))
      reads.now--
      return range(query)
    }
    await world.settle(readMs + 50)
  }
  return { world, anna, ben, topics, quiet, sent, reported, reads, change }
}

test('a new owner gets a few reports at a time, the topics that were used last first, and in the end all', async () => {
  const { world, anna, topics, reported, change } = await scene()
  anna.publish(topics[50]!, 'before')
  await world.settle()
  await change()
  expect(reported()).toHaveLength(maxReports)
  expect(reported()[0]).toBe(topics[50])
  await world.settle(5_000)
  expect(reported().toSorted()).toEqual(topics.toSorted())
})

test('however many partitions have a new owner, few reports are under way, and each partition goes on', async () => {
  const partitions = 8
  const { world, topics, sent, reported, change } = await scene(
    partitions,
    4 * maxReports * partitions,
  )
  await change()
  expect(reported().length).toBeLessThan(maxReportsOfNode + partitions)
  const begun = sent.filter(({ from, message: m }) => from === 2 && m[0] === topicKinds.reporting)
  expect(begun).toHaveLength(partitions)
  expect(new Set(reported().map((name) => partitionOf(name, partitions))).size).toBe(partitions)
  await world.settle(10_000)
  expect(reported().toSorted()).toEqual(topics.toSorted())
})

test('reports that wait for an owner take no room from those of other partitions', async () => {
  const { world, reported } = await scene(8, 8 * 4 * maxReports)
  for (const partition of [1, 2, 3]) world.groups[partition]!.elect(3)
  world.cut.add('2 3').add('2 4')
  await world.settle()
  world.kill(3)
  world.groups[8]!.elect(4)
  await world.settle()
  expect(reported().filter((name) => partitionOf(name, 8) === 8)).toHaveLength(maxReports)
})

test('a partition whose only report is slow gets the room of those that are done', async () => {
  const { world, topics, reported, change } = await scene(8, 8 * 4 * maxReports)
  const post = world.post.bind(world)
  let slow: TopicName | undefined
  world.post = (from, to, m) => {
    if (from === 2 && m[0] === topicKinds.interest && partitionOf(m[2], 8) === 8) slow ??= m[2]
    return (m[0] === topicKinds.interest && m[2] === slow) || post(from, to, m)
  }
  await change()
  await world.settle(3_200)
  expect(new Set(reported()).size).toBe(topics.length - 1)
})

test('partitions with few topics report all of them at once, also if that is more than a node otherwise sends', async () => {
  const partitions = 16
  const { topics, reported, change } = await scene(partitions, 6 * partitions)
  expect(topics.length).toBeGreaterThan(maxReportsOfNode + partitions)
  await change()
  expect(reported().toSorted()).toEqual(topics.toSorted())
})

test('what happens in a topic whose report still waits reaches its readers at once', async () => {
  const { world, anna, ben, quiet, reported, change } = await scene()
  await change()
  ben.send(quiet, { kind: 'note', what: 'kp', seq: 0 })
  ben.publish(quiet, 'hello')
  await world.settle(3 * readMs)
  expect(reported().length).toBeLessThan(count / 2)
  expect(anna.data(quiet)).toEqual([[1, 'hello']])
  expect(anna.got.filter((m) => m.info?.what === 'kp')).toHaveLength(1)
})

test('whoever was removed unheard gets no more messages, although the report still waited', async () => {
  const { world, anna, ben, quiet, change } = await scene()
  world.cut.add('1 2')
  await ben.ask(quiet, { kind: 'del', what: 'sub', user: anna.uid, hard: false })
  await change()
  ben.publish(quiet, 'without her', false)
  await world.settle(5_000)
  expect(ben.data(quiet)).toEqual([[1, 'without her']])
  expect(anna.data(quiet)).toEqual([])
  expect(anna.got.filter((m) => m.ctrl?.code === 205)).toHaveLength(1)
})

test('the same if somebody else enters there, and makes the node fetch what it has missed', async () => {
  const { world, anna, ben, topics, quiet, change } = await scene()
  world.cut.add('1 2').add('2 1')
  await ben.ask(quiet, { kind: 'del', what: 'sub', user: anna.uid, hard: false })
  ben.publish(quiet, 'without her')
  await world.settle()
  const second = new Client(world, 2, ben.uid, 'second')
  const id = second.send(quiet, { kind: 'sub', background: true })
  for (const topic of topics.slice(1, 5 * maxReports)) anna.send(topic, { kind: 'sub' })
  await change()
  await world.settle(5_000)
  expect(second.answer(id)?.code).toBe(200)
  expect(anna.data(quiet)).toEqual([])
})

test('when all reports have arrived, the node gets only the topics that it has named', async () => {
  const { world, ben, sent, change } = await scene()
  const own = grpTopic(8, 1)
  await ben.sub(own, { create: 'grp' }, 'new')
  const streamed = async (text: string): Promise<boolean> => {
    sent.length = 0
    ben.publish(own, text)
    await world.settle(3 * readMs)
    return sent.some(({ to, message: m }) => to === 2 && m[0] === topicKinds.events && m[1] === own)
  }
  await change()
  expect(await streamed('early')).toBe(true)
  await world.settle(5_000)
  expect(await streamed('late')).toBe(false)
})

test('nobody is taken for gone because the report of their node came after the grace', async () => {
  const { world, ben, quiet, reported, change } = await scene()
  await change()
  await world.settle(1_500)
  expect(reported()).not.toContain(quiet)
  await world.settle(5_000)
  expect(ben.got.filter((m) => m.pres !== undefined)).toEqual([])
})

test('a node that dies before it has reported does not keep the grace from ending', async () => {
  const { world, anna, ben, change } = await scene()
  await change()
  world.kill(2)
  await world.settle(2_000)
  expect(ben.pres('off').map(({ src }) => src)).toEqual([anna.uid])
})

test('nor does a topic whose rows cannot be parsed', async () => {
  const { world, anna, ben, topics, change } = await scene()
  const { store, partition } = world.node(4)
  const row = rowKey(entityKey(topics[1]!), tables.self, selfKeys.description)
  const key = Buffer.concat([partition(1).rows.prefix, row])
  await store.write([{ key, value: Uint8Array.of(1) }])
  await change()
  await world.settle(5_000)
  world.kill(3)
  await world.settle(2_000)
  expect(anna.pres('off').map(({ src }) => src)).toEqual([ben.uid])
})

test('few entities are read at once, and a client does not wait behind the questions about many others', async () => {
  const { world, anna, ben, quiet, reads, change } = await scene()
  anna.gone()
  ben.gone()
  await change()
  for (let i = 1; i <= 5 * maxLoads; i++) {
    void world.node(2).hub.ask(grpTopic(9, i), { kind: 'row', uid: anna.uid })
  }
  await world.settle(10)
  const again = new Client(world, 3, ben.uid, 'again')
  const id = again.send(quiet, { kind: 'sub' })
  await world.settle(3 * readMs)
  expect(again.answer(id)?.code).toBe(200)
  expect(reads.most).toBe(maxLoads)
})

test('graces that end together end a few at a time, in their order, and none that was called off', () => {
  const time = new VirtualTime(0)
  let turn = 0
  const timers = Object.assign(Object.create(time) as VirtualTime, {
    after: (ms: number, task: () => void) => time.after(ms, () => (turn++, task())),
  })
  const grace = new Grace({ clock: time, timers, graceMs: 100 })
  const ended: [number, number][] = []
  const cancels = Array.from({ length: maxDueAtOnce + 3 }, (_, i) =>
    grace.after(() => ended.push([i, turn])),
  )
  cancels[0]?.()
  time.advance(99)
  expect(ended).toEqual([])
  time.advance(10)
  expect(ended).toEqual(cancels.slice(1).map((_, i) => [i + 1, i < maxDueAtOnce ? 1 : 2]))
})

test('the node that becomes the owner reports each of its own topics once', async () => {
  const { world, topics, reported } = await scene()
  world.groups[1]!.elect(2)
  await world.settle(1_000)
  expect(reported().toSorted()).toEqual(topics.toSorted())
})

test('a session whose `{sub}` has waited for the new owner causes no report', async () => {
  const { world, anna, topics, sent } = await scene()
  world.kill(1)
  const late = new Client(world, 3, anna.uid, 'late')
  const id = late.send(topics[1]!, { kind: 'sub' })
  world.groups[1]!.elect(4)
  await world.settle(1_000)
  expect(late.answer(id)?.code).toBe(200)
  const reports = sent.filter(({ from, message: m }) => from === 3 && m[0] === topicKinds.interest)
  expect(reports.map(({ message }) => message[2])).not.toContain(topics[1])
})

test('an owner that has got its partition back does not wait for the reports to its earlier term', async () => {
  const { world, anna, ben } = await scene()
  const post = world.post.bind(world)
  const held: Parameters<typeof post>[] = []
  world.post = (...sent) => (sent[0] === 2 && sent[1] === 1 ? held.push(sent) > 0 : post(...sent))
  world.node(1).topics.nodeUp(2)
  await world.settle()
  world.groups[1]!.elect(3)
  await world.settle(1_000)
  anna.gone() // so the next owner is not told that reports wait
  world.groups[1]!.elect(1)
  await world.settle()
  world.post = post
  for (const sent of held) post(...sent)
  await world.settle(5_000)
  expect(ben.pres('off').map(({ src }) => src)).toEqual([anna.uid])
})
