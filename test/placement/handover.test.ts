import { afterEach, beforeEach, expect, test } from 'vitest'
import { Handover, maxTopicsToLend } from '../../src/placement/handover.ts'
import { MainWriters } from '../../src/placement/main-writers.ts'
import { noMetrics, silentLogger } from '../../src/ports.ts'
import type { Table } from '../../src/ring/table.ts'
import type { MemoryLog } from '../../src/store/memory-log.ts'
import { Cluster } from '../group/cluster.ts'

const nodes = [1, 2, 3]
const groups = [1, 2, 3, 4]
const fifth = 5
/** Node 1 should lead all. */
const atStart: Table = { version: 1, partitions: groups.map(() => ({ replicas: nodes })) }

let cluster: Cluster
let table: Table
let full: number[]
let behind: number[]
let openTopics: number
let writers: MainWriters[]
let handovers: Handover[]

beforeEach(async () => {
  cluster = await Cluster.start({ groups, group: { compactEvery: 10 } })
  table = atStart
  full = []
  behind = []
  openTopics = 1
  writers = nodes.map(() => new MainWriters())
  handovers = nodes.map((self) => {
    const handover = new Handover({
      self,
      groups: () => [...groups, fifth].flatMap((id) => cluster.node(self).host.get(id) ?? []),
      table: () => table,
      isUp: () => true,
      isFull: (node) => full.includes(node),
      isBehind: (node) => behind.includes(node),
      writers: writers[self - 1]!,
      openTopics: () => openTopics,
      clock: cluster.time,
      timers: cluster.time,
      logger: silentLogger,
      metrics: noMetrics,
    })
    for (const node of nodes) handover.up(node, 1)
    return handover
  })
  await cluster.time.until(() => leaders().every((id) => id === 1), 'the preferred owner leads')
  await cluster.time.advance(10_000)
})

afterEach(() => {
  for (const handover of handovers) handover.close()
  cluster.stop()
  expect(cluster.fatal).toEqual([])
})

const leaders = () => groups.map((group) => cluster.leader(group)?.id)
const term = () => cluster.group(1).term

/** For `ms`, sessions of each node publish so many messages a second in each of `to`. */
async function publish(perSecond: Record<number, number>, ms: number, to = [1]): Promise<void> {
  for (let at = 0; at < ms; at += 100) {
    for (const group of to) {
      for (const [from, rate] of Object.entries(perSecond)) {
        for (const counts of new Set([Number(from), cluster.leader(group)?.id ?? Number(from)])) {
          for (let i = 0; i < rate / 10; i++) writers[counts - 1]?.wrote(group, Number(from))
        }
      }
    }
    await cluster.time.advance(100)
  }
}

test('a partition goes to the node that nearly all publishes come through, and stays there', async () => {
  const before = term()
  await publish({ 2: 500, 3: 20 }, 2_000)
  expect(leaders()).toEqual([2, 1, 1, 1])
  await publish({ 2: 500 }, 5_000)
  await publish({}, 50_000)
  expect([leaders(), term()]).toEqual([[2, 1, 1, 1], before + 1])
  await publish({}, 12_000)
  expect(leaders()).toEqual([1, 1, 1, 1])
})

test('a partition with many open topics stays: each new owner would read them all', async () => {
  openTopics = maxTopicsToLend + 1
  await publish({ 2: 500 }, 5_000)
  expect(leaders()).toEqual([1, 1, 1, 1])
  openTopics = maxTopicsToLend
  await publish({ 2: 500 }, 1_000)
  expect(leaders()).toEqual([2, 1, 1, 1])
})

/** Node 3 gets a snapshot of partition 1 that does not end. */
async function refillSlowly(): Promise<void> {
  const leader = cluster.group(cluster.leader()!.id)
  cluster.isolate(3)
  for (let n = 0; n < 70; n++) leader.propose(Buffer.from('missed'), leader.term)
  await cluster.time.advance(2_000)
  cluster.stuckTo = 3
  cluster.heal()
  await cluster.time.until(() => cluster.bulksOpened === 1, 'the snapshot begins')
}

test('nothing is lent while a replica gets a snapshot: each new leader would begin it anew', async () => {
  await refillSlowly()
  await publish({ 2: 500 }, 3_000)
  expect([leaders(), cluster.bulksOpened]).toEqual([[1, 1, 1, 1], 1])
})

/** The preferred owner is back after node 2 has begun the snapshot. */
async function returnDuringSnapshot(): Promise<void> {
  behind = [1]
  for (const id of groups) cluster.group(1, id).transferLeader(2)
  await cluster.time.advance(1_000)
  await refillSlowly()
  behind = []
  await cluster.time.advance(3_000)
}

test('nor does a preferred owner get that partition back: it may come and go every minute', async () => {
  await returnDuringSnapshot()
  expect([leaders(), cluster.bulksOpened]).toEqual([[2, 1, 1, 1], 1])
})

test.each([
  ['has a full disk', () => void full.push(2)],
  [
    'is to give the partition up',
    () => void (table = { version: 2, partitions: groups.map(() => ({ replicas: [1, 3, 4] })) }),
  ],
])('a leader that %s does not wait for its snapshot, which may hang', async (_, change) => {
  await returnDuringSnapshot()
  change()
  await cluster.time.advance(1_000)
  expect(leaders()[0]).toBe(1)
})

test.each([
  ['few publishes', { 2: 150 }, 10_000],
  ['several nodes', { 2: 500, 3: 100 }, 10_000],
  ['a short burst', { 2: 5_000 }, 100],
  ['a node without a replica', { 9: 500 }, 10_000],
])('%s: the owner stays', async (_, perSecond, ms) => {
  const before = term()
  await publish(perSecond, ms)
  await publish({}, 2_000)
  expect([leaders(), term()]).toEqual([[1, 1, 1, 1], before])
})

test('nothing is lent for publishes that have ended', async () => {
  const before = term()
  for (const handover of handovers) handover.up(3, 2)
  await publish({ 2: 500 }, 3_000)
  await publish({}, 20_000)
  expect(term()).toBe(before)
})

test('writers that take turns change the owner twice a minute at most', async () => {
  const before = term()
  for (let turn = 0; turn < 18; turn++) await publish({ [2 + (turn % 2)]: 500 }, 3_000)
  expect([leaders(), term()]).toEqual([[1, 1, 1, 1], before + 2])
})

test('one node that writes everywhere gets two partitions of each other', async () => {
  await publish({ 2: 500 }, 10_000, groups)
  expect(leaders()).toEqual([2, 2, 1, 1])
})

test.each([
  ['its disk is full', () => void full.push(2)],
  ['P8: the table changes', () => void (table = { ...table, version: 2 })],
  ['a node comes', () => handovers.forEach((handover) => handover.up(3, 2))],
  [
    'P8: the table takes the partition from it',
    () => void (table = { version: 2, partitions: groups.map(() => ({ replicas: [1, 3, 4] })) }),
  ],
])('a main writer gives the partition back when %s', async (_, change) => {
  await publish({ 2: 500 }, 2_000)
  expect(leaders()[0]).toBe(2)
  change()
  await publish({ 2: 500 }, 9_000)
  expect(leaders()[0]).toBe(1)
})

test('a node that stops gives each group to the next in the table that has space', async () => {
  table = { version: 1, partitions: groups.map((id) => ({ replicas: id > 2 ? [1, 3, 2] : nodes })) }
  const drain = (node: number): Promise<void> => {
    for (const handover of handovers) handover.drains(node, 1)
    return cluster.time.passWhile(handovers[node - 1]!.drain(5_000))
  }
  await drain(1)
  await cluster.time.advance(100)
  expect(leaders()).toEqual([2, 2, 3, 3])
  for (const handover of handovers) handover.up(1, 2)
  full = [1]
  await drain(2)
  await cluster.time.advance(100)
  expect(leaders()).toEqual([3, 3, 3, 3])
})

test.each([
  ['gets nothing back when a link to it comes up again', 1, 1, 2],
  ['leads again after its next start', 1, 2, 1],
  ['leads again after its next start, also if its version names no start', undefined, 2, 1],
])('a node that has drained %s', async (_, drained, linked, leader) => {
  for (const handover of handovers) handover.drains(1, drained)
  await cluster.time.passWhile(handovers[0]!.drain(5_000))
  // Its own link is back first, and it says so again.
  handovers[1]!.down(1)
  handovers[1]!.drains(1, drained)
  handovers[1]!.up(1, linked)
  await cluster.time.advance(5_000)
  expect(leaders()).toEqual(groups.map(() => leader))
})

test('when all nodes stop together, none waits for another', async () => {
  for (const node of [2, 3]) handovers[0]!.drains(node, 1)
  const began = cluster.time.monotonic()
  await cluster.time.passWhile(handovers[0]!.drain(5_000))
  expect(cluster.time.monotonic() - began).toBeLessThan(100)
})

test('a node that is behind gets no leadership, even where it has caught up, until it is not', async () => {
  behind = [2]
  table = { version: 2, partitions: groups.map(() => ({ replicas: [2, 1, 3] })) }
  await cluster.time.advance(5_000)
  expect(leaders()).toEqual([1, 1, 1, 1])
  await cluster.time.passWhile(handovers[0]!.drain(5_000))
  await cluster.time.advance(1_000)
  expect(leaders()).toEqual([3, 3, 3, 3])
  behind = []
  await cluster.time.advance(1_000)
  expect(leaders()).toEqual([2, 2, 2, 2])
})

test('a node that is behind leads rather than one with a full disk', async () => {
  behind = [2, 3]
  full = [1]
  await cluster.time.advance(1_000)
  expect(leaders()).toEqual([2, 2, 2, 2])
})

/** Node 2 still answers, and lacks only one entry of each group. But it never gets that. */
function hangDiskOfSecond(): void {
  const log = cluster.node(2).log as MemoryLog
  log.stall(true)
  for (const group of groups.map((id) => cluster.group(1, id)))
    group.propose(Buffer.from('lacking'), group.term)
}

test('transfers that fail again and again hold up neither their partitions nor other transfers', async () => {
  for (const node of cluster.up) await cluster.open(node, fifth)
  cluster.group(1, fifth).campaign()
  await cluster.time.advance(100)
  hangDiskOfSecond()
  const partitions = [...groups.map(() => ({ replicas: [2, 1, 3] })), { replicas: [3, 1, 2] }]
  table = { version: 2, partitions }
  let pausedMs = 0
  for (let ms = 0; ms < 20_000; ms += 100) {
    await cluster.time.advance(100)
    if (cluster.group(1).status().transferee !== 0) pausedMs += 100
  }
  expect.soft(cluster.leader(fifth)?.id).toBe(3)
  expect(pausedMs).toBeLessThan(3_000)
})

test('a transfer that has failed is tried again, and at once when the node has been away', async () => {
  table = { version: 2, partitions: groups.map(() => ({ replicas: [2, 1, 3] })) }
  cluster.isLost = (_from, _to, m) => m.kind === 'timeout-now' && m.to === 2
  await cluster.time.advance(1_500)
  cluster.isLost = (_from, _to, m) => m.kind === 'timeout-now' && m.to === 1
  await cluster.time.advance(2_000)
  expect(leaders()).toEqual([2, 2, 2, 2])
  table = atStart
  await cluster.time.advance(16_000)
  cluster.isLost = () => false
  handovers[1]!.down(1)
  handovers[1]!.up(1, 2)
  await cluster.time.advance(2_500)
  expect(leaders()).toEqual([1, 1, 1, 1])
})

function drainFirst(): Promise<void> {
  for (const handover of handovers) handover.drains(1, 1)
  return cluster.time.passWhile(handovers[0]!.drain(2_000))
}

test.each([
  ['stops', drainFirst],
  ['has a full disk', () => void full.push(1)],
])('a leader that %s turns to the next node if the first does not take over', async (_, go) => {
  hangDiskOfSecond()
  await go()
  await cluster.time.advance(2_000)
  expect(leaders()).toEqual([3, 3, 3, 3])
})
