import { afterEach, expect, test, vi } from 'vitest'
import { Cluster } from './cluster.ts'
import { catchUp, leaveBehind, writeTo } from './left-behind.ts'

let cluster: Cluster

afterEach(() => {
  cluster.stop()
  expect(cluster.fatal).toEqual([])
})

test('GROUP-5: rows that are ahead of the core do not get the log cut behind its end', async () => {
  cluster = await Cluster.start({ group: { compactEvery: 10 } })
  await cluster.write('first')
  const id = (await cluster.elected()).id === 1 ? 2 : 1
  const { log } = cluster.node(id)
  const group = cluster.group(id)
  const last = group.log.lastIndex()
  const cuts: number[] = []
  log.pinned = () => new Map([[1, last]])
  log.compact = (_group, upTo) => void cuts.push(upTo)
  // The term of the snapshot ended during the exchange, so the core did not take it.
  cluster.machine(id).applied = () => 100
  group.installed(100, () => {})
  await cluster.time.advance(6_000)
  expect(Math.max(...cuts)).toBe(last)
})

test('a follower catches up although much was written while its snapshot was on its way', async () => {
  const options = { compactEvery: 10, maxSizePerMsg: 100, maxInflightMsgs: 1 }
  cluster = await Cluster.start({ group: options, syncMs: 10 })
  const { id, left } = await leaveBehind(cluster)
  await cluster.boot(id, left)
  const machine = cluster.machine(id)
  const restored = machine.restored.bind(machine)
  machine.restored = async () => {
    await new Promise<void>((resolve) => cluster.time.after(8_000, resolve))
    await restored()
  }
  const leader = cluster.group((await cluster.elected()).id)
  for (let n = 0; n < 500; n++) {
    leader.propose(Buffer.alloc(100, 'x'), leader.term)
    await cluster.time.advance(40)
  }
  expect(cluster.bulksOpened).toBe(1)
  expect(leader.appliedIndex - machine.applied()).toBeLessThan(10)
  expect(leader.appliedIndex - leader.log.firstIndex()).toBeLessThan(40)
})

test('so it does if other groups have filled the log meanwhile, and its own has few entries', async () => {
  const options = { compactEvery: 1_000, maxSizePerMsg: 100, maxInflightMsgs: 1 }
  cluster = await Cluster.start({ group: options, syncMs: 50 })
  await cluster.write('first')
  const node = await cluster.elected()
  const leader = cluster.group(node.id)
  const stats = node.log.stats()
  node.log.stats = () => ({ ...stats, segments: 1_000 })
  node.log.pinned = () => new Map([[1, leader.appliedIndex - 5]])
  const write = async (ms: number): Promise<void> => {
    for (let at = 0; at < ms; at += 200) {
      leader.propose(Buffer.alloc(100, 'x'), leader.term)
      await cluster.time.advance(200)
    }
  }
  const id = node.id === 1 ? 2 : 1
  const left = cluster.kill(id)
  await write(3_000)
  await cluster.boot(id, left)
  const machine = cluster.machine(id)
  const restored = machine.restored.bind(machine)
  machine.restored = async () => {
    await new Promise<void>((resolve) => cluster.time.after(10_000, resolve))
    await restored()
  }
  await write(60_000)
  expect(cluster.bulksOpened).toBe(1)
  expect(leader.appliedIndex - machine.applied()).toBeLessThan(5)
  expect(leader.appliedIndex - leader.log.firstIndex()).toBeLessThan(15)
})

test('the store is not synced for a log that a follower keeps from being cut', async () => {
  cluster = await Cluster.start({ group: { compactEvery: 20 } })
  await cluster.write('first')
  const { id, store } = await cluster.elected()
  cluster.kill(id === 1 ? 2 : 1)
  await writeTo(cluster, 0, 25)
  await cluster.time.advance(1_000)
  const sync = vi.spyOn(store, 'sync')
  for (let n = 0; n < 10; n++) {
    await cluster.write('more')
    await cluster.time.advance(500)
  }
  expect(sync).not.toHaveBeenCalled()
})

test('a follower that dies behind its snapshot does not keep any number of segments', async () => {
  const options = { compactEvery: 10, maxSizePerMsg: 100, maxInflightMsgs: 1 }
  cluster = await Cluster.start({ group: options, syncMs: 10 })
  const { id, left } = await leaveBehind(cluster)
  await cluster.boot(id, left)
  const machine = cluster.machine(id)
  const restored = machine.restored.bind(machine)
  machine.restored = async () => {
    await new Promise<void>((resolve) => cluster.time.after(4_000, resolve))
    await restored()
  }
  const node = await cluster.elected()
  const leader = cluster.group(node.id)
  while (leader.status().progress[id]!.match < 70) {
    leader.propose(Buffer.alloc(100, 'x'), leader.term)
    await cluster.time.advance(40)
  }
  cluster.kill(id)
  // This group is quiet from here on, and others fill the log.
  const last = leader.appliedIndex
  const stats = node.log.stats()
  node.log.pinned = () => new Map([[1, last]])
  node.log.stats = () => ({ ...stats, segments: 1_000 })
  await cluster.time.advance(60_000)
  expect(leader.isLeader).toBe(true)
  expect(leader.log.firstIndex()).toBe(last + 1)
})

test('a new leader of an old group keeps the log for the leader that died', async () => {
  cluster = await Cluster.start({ group: { compactEvery: 10 } })
  await writeTo(cluster, 0, 60)
  const { id } = await cluster.elected()
  const left = cluster.kill(id)
  await writeTo(cluster, 60, 85)
  await cluster.time.advance(2_000)
  await cluster.boot(id, left)
  await catchUp(cluster, id)
  expect(cluster.bulksOpened).toBe(0)
})

test('nothing is kept for a follower whose next entry is gone already', async () => {
  cluster = await Cluster.start({ group: { compactEvery: 20 } })
  await cluster.write('first')
  const { id, log } = await cluster.elected()
  cluster.kill(id === 1 ? 2 : 1)
  await writeTo(cluster, 0, 5)
  log.compact(1, cluster.group(id).appliedIndex) // as when there were too many segments
  await writeTo(cluster, 5, 40)
  await cluster.time.advance(2_000)
  expect(log.group(1).firstIndex()).toBeGreaterThan(15)
})
