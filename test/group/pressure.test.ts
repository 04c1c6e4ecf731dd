import { expect, test } from 'vitest'
import { noMetrics } from '../../src/ports.ts'
import type { MemoryLog } from '../../src/store/memory-log.ts'
import { SegmentedLog } from '../../src/store/segmented-log.ts'
import { countingMetrics } from '../session/edge-fixture.ts'
import { FaultyDisk } from '../store/faulty-disk.ts'
import { Cluster } from './cluster.ts'

const options = {
  onFatal: (error: Error): void => {
    throw error
  },
  metrics: noMetrics,
  segmentBytes: 64 * 1024,
  /** Nothing is written again at the end to make room. */
  maxSegments: 1_000,
}

test('large entries: logs are cut by what they take on the disk, long before they hold many', async () => {
  const open = (): Promise<SegmentedLog> => SegmentedLog.openOn(new FaultyDisk(), options)
  const cluster = await Cluster.start({ openLog: open, group: { compactEvery: 1_000_000 } })
  await cluster.write('first')
  const { id } = await cluster.elected()
  const group = cluster.group(id)
  const [total, later] = [8_000, 40]
  for (let n = 0; n < total; n += 50) {
    for (let i = 0; i < 50; i++) {
      group.propose(Buffer.from(`${n + i} `.padEnd(200, 'x')), group.term)
    }
    await cluster.time.advance(20)
  }
  // That a log was cut goes to the disk along with what is written next.
  for (let n = 0; n < later; n++) {
    await cluster.write('later')
    await cluster.time.advance(600)
  }
  for (const node of cluster.nodes.values()) {
    // All of it would take some 30 segments.
    expect(node.log.stats().segments).toBeLessThanOrEqual(6)
  }
  for (const member of [1, 2, 3]) {
    expect(await cluster.machine(member).texts()).toHaveLength(total + later + 1)
  }
  expect(cluster.fatal).toEqual([])
  cluster.stop()
})

/** Writes some 70 segments to group 2, and gives the logs time to be cut. */
async function keepBusy(cluster: Cluster): Promise<void> {
  for (let n = 0; n < 165; n++) {
    await cluster.write('x'.repeat(n < 140 ? 30_000 : 1), 2)
    await cluster.time.advance(n < 140 ? 100 : 600)
  }
}

test('a group that has been idle since the start of its node does not keep the segments', async () => {
  const disks = [new FaultyDisk(), new FaultyDisk(), new FaultyDisk()]
  const open = (id: number): Promise<SegmentedLog> =>
    SegmentedLog.openOn(disks[id - 1] as FaultyDisk, options)
  const cluster = await Cluster.start({ openLog: open, groups: [1, 2] })
  await cluster.write('the only one')
  await cluster.time.advance(1_000)
  const id = (await cluster.elected()).id === 1 ? 2 : 1
  const { store } = cluster.kill(id)
  disks[id - 1] = (disks[id - 1] as FaultyDisk).kill()
  await cluster.boot(id, { log: await open(id), store })
  await keepBusy(cluster)
  expect(cluster.node(id).log.stats().segments).toBeLessThanOrEqual(6)
  expect(cluster.fatal).toEqual([])
  cluster.stop()
})

test.for([
  { isFull: false, most: 34 },
  { isFull: true, most: 6 },
])('a follower that is down keeps at most $most segments; full disk: $isFull', async (it) => {
  const open = (): Promise<SegmentedLog> => SegmentedLog.openOn(new FaultyDisk(), options)
  const cluster = await Cluster.start({ openLog: open, groups: [1, 2], space: it })
  await cluster.write('first')
  cluster.kill((await cluster.elected()).id === 1 ? 2 : 1)
  await cluster.write('it misses this one')
  await keepBusy(cluster)
  for (const node of cluster.up) expect(node.log.stats().segments).toBeLessThanOrEqual(it.most)
  expect(cluster.fatal).toEqual([])
  cluster.stop()
})

test('a node that has started does not keep in memory what it had applied before', async () => {
  const disks = [new FaultyDisk(), new FaultyDisk(), new FaultyDisk()]
  const open = (id: number): Promise<SegmentedLog> =>
    SegmentedLog.openOn(disks[id - 1] as FaultyDisk, options)
  const cluster = await Cluster.start({ openLog: open })
  await cluster.write('x'.repeat(50_000))
  const id = (await cluster.elected()).id === 1 ? 2 : 1
  const { store } = cluster.kill(id)
  disks[id - 1] = (disks[id - 1] as FaultyDisk).kill()
  const { log } = await cluster.boot(id, { log: await open(id), store })
  await cluster.time.advance(1_000)
  expect(log.stats().memoryBytes).toBe(0)
  cluster.stop()
})

test('the log stays short while several segments are filled between two cuts', async () => {
  const cluster = await Cluster.start({
    openLog: () => SegmentedLog.openOn(new FaultyDisk(), options),
  })
  for (let n = 0; n < 100; n++) {
    await cluster.write('x'.repeat(60_000))
    await cluster.time.advance(50)
  }
  for (const node of cluster.up) expect(node.log.stats().segments).toBeLessThanOrEqual(12)
  cluster.stop()
})

test('a node that waits for a follower keeps the entries of other groups, too, and none in memory', async () => {
  const openLog = () => SegmentedLog.openOn(new FaultyDisk(), options)
  const cluster = await Cluster.start({ openLog, groups: [1, 2] })
  for (const id of [1, 2]) {
    cluster.group((await cluster.elected(id)).id, id).transferLeader(id)
    await cluster.time.until(() => cluster.leader(id)?.id === id, `node ${id} leads its group`)
  }
  cluster.kill(3)
  await cluster.linkDown(3)
  for (let n = 0; n < 20; n++) {
    await cluster.write('x'.repeat(30_000), 1 + (n % 2))
    await cluster.time.advance(600)
  }
  for (const { log } of cluster.up) {
    expect([1, 2].map((id) => log.group(id).isFromStart)).toEqual([true, true])
    expect(log.stats().memoryBytes).toBe(0)
  }
  cluster.stop()
})

test('a follower whose disk hangs keeps a bounded part of what its groups are sent, and gets the rest later', async () => {
  const groups = [1, 2, 3]
  const counts = new Map<string, number>()
  const metrics = countingMetrics(counts)
  const cluster = await Cluster.start({ groups, metrics, group: { maxUnstoredBytes: 50_000 } })
  for (const id of groups) {
    cluster.group((await cluster.elected(id)).id, id).transferLeader(1)
    await cluster.time.until(() => cluster.leader(id)?.id === 1, `node 1 leads group ${id}`)
    await cluster.write('first', id)
  }
  const log = cluster.node(3).log as MemoryLog
  log.stall(true)
  for (let n = 0; n < 60; n++) {
    const group = cluster.group(1, 1 + (n % 3))
    group.propose(Buffer.alloc(10_000, 'x'), group.term)
    await cluster.time.advance(40)
  }
  const stored = (node: number) =>
    Promise.all(groups.map((id) => cluster.machine(node, id).texts()))
  expect((await stored(1)).flat()).toHaveLength(63)
  expect(log.stats().memoryBytes).toBeLessThan(100_000)
  expect(counts.get('group_appends_dropped_total')).toBeGreaterThan(0)
  log.stall(false)
  await cluster.time.advance(1_000)
  expect(await stored(3)).toEqual(await stored(1))
  expect(cluster.fatal).toEqual([])
  cluster.stop()
})

test('while much waits for its store, a node hands little to each machine', async () => {
  const cluster = await Cluster.start()
  await cluster.write('first')
  const { id: leader } = await cluster.elected()
  const id = leader === 1 ? 2 : 1
  const store = Object.assign(cluster.node(id).store, { waitingBytes: 32 * 2 ** 20 })
  let go = (): void => {}
  cluster.machine(id).slow = new Promise((resolve) => (go = resolve))
  const [group, follower] = [cluster.group(leader), cluster.group(id)]
  const before = follower.log.lastIndex()
  for (let n = 0; n < 20; n++) group.propose(Buffer.alloc(100_000, 'x'), group.term)
  await cluster.time.advance(500)
  expect(follower.log.lastIndex() - before).toBe(20)
  expect(follower.delivery.handedOut - before).toBe(3)
  store.waitingBytes = 0
  go()
  await cluster.time.until(() => follower.appliedIndex === before + 20, 'it has applied all')
  cluster.stop()
})
