import { afterEach, expect, test } from 'vitest'
import type { MemoryLog } from '../../src/store/memory-log.ts'
import { Cluster } from './cluster.ts'

let cluster: Cluster

afterEach(() => {
  cluster.stop()
  expect(cluster.fatal).toEqual([])
})

/** Node 1 leads groups 1 and 3, node 2 group 2. All are quiescent. */
async function linkedBy(mbit: number): Promise<void> {
  cluster = await Cluster.start({ groups: [1, 2, 3] })
  for (const group of [1, 2, 3]) cluster.group(group === 2 ? 2 : 1, group).campaign()
  cluster.lines.bytesPerMs = mbit * 125
  await cluster.time.advance(2_000)
  expect(leaders()).toEqual([1, 2, 1])
}

const leaders = (): (number | undefined)[] => [1, 2, 3].map((group) => cluster.leader(group)?.id)

function propose(bytes: number, group = 1): number {
  const leader = cluster.group(cluster.leader(group)!.id, group)
  const proposed = leader.propose(Buffer.alloc(bytes), leader.term)
  return proposed.error === undefined ? proposed.index : Infinity
}

/** Node 1 fills its links with entries of group 1, which take a second each. */
function flood(seconds: number): void {
  for (let i = 0; i < seconds; i++) propose(125_000)
}

test.for([
  { mbit: 1, count: 1, bytes: 256_000, gapMs: 0, lumpBytes: 4_096 },
  { mbit: 1, count: 2, bytes: 128_000, gapMs: 70, lumpBytes: 16_384 }, // the records of TLS
  { mbit: 10, count: 16, bytes: 128_000, gapMs: 0, lumpBytes: 65_536 },
  { mbit: 10, count: 40, bytes: 50_000, gapMs: 1, lumpBytes: 65_536 },
])('$count entries of $bytes bytes at $mbit Mbit/s cost no election', async (burst) => {
  await linkedBy(burst.mbit)
  cluster.lines.lumpBytes = burst.lumpBytes
  const terms = (): number[] => [1, 2, 3].map((group) => cluster.group(3, group).term)
  const before = terms()
  propose(1, 2) // its answers wait behind the burst
  let last = 0
  for (let i = 0; i < burst.count; i++) {
    last = propose(burst.bytes)
    await cluster.time.advance(burst.gapMs)
  }
  await cluster.applied(last)
  await cluster.time.advance(1_000)
  expect([terms(), cluster.warnings]).toEqual([before, []])
})

test('a leader whose link from its only follower is congested keeps its quorum', async () => {
  await linkedBy(1)
  cluster.kill(3)
  await cluster.linkDown(3)
  flood(2)
  await cluster.time.advance(3_000)
  expect([leaders(), cluster.warnings]).toEqual([[1, 2, 1], []])
})

test('congestion confirms no read', async () => {
  await linkedBy(1)
  flood(2)
  const answers: (number | null)[] = []
  cluster.group(1, 3).readIndex((index) => answers.push(index))
  await cluster.time.advance(1_500)
  expect([answers, leaders()]).toEqual([[null], [1, 2, 1]])
})

test('a leader that falls silent on a congested link steps down and is replaced as soon as ever', async () => {
  await linkedBy(1)
  flood(2)
  await cluster.time.advance(900)
  cluster.isolate(1)
  await cluster.time.advance(1_250)
  expect(cluster.group(1).isLeader).toBe(false)
  expect(cluster.leader()).not.toBeNull()
})

test('a group whose leader is gone elects, although the node of that leader keeps its links full', async () => {
  await linkedBy(1)
  cluster.node(1).host.close(3)
  for (let second = 0; second < 8 && cluster.leader(3) === null; second++) {
    flood(1)
    await cluster.time.advance(1_000)
  }
  expect(leaders()).toEqual([1, 2, expect.toBeOneOf([2, 3])])
})

test('a leader whose disk hangs on a congested link is replaced', async () => {
  await linkedBy(1)
  ;(cluster.node(1).log as MemoryLog).stall(true)
  flood(2)
  await cluster.time.until(() => !cluster.group(1).isLeader, 'it gives way', 6_000)
})

test.for([
  { what: 'one long burst', count: 8, seconds: 1, withinMs: 4_500 },
  { what: 'twice what they carry', count: 1, seconds: 10, withinMs: 10_000 },
])('a node that alone has narrow links, and $what, loses its groups', async (load) => {
  await linkedBy(1)
  cluster.lines.narrowAt = 1
  const first = cluster.group(1)
  for (let second = 0; second < load.seconds; second++)
    cluster.time.after(second * 1_000, () => {
      for (let i = 0; i < load.count; i++) first.propose(Buffer.alloc(250_000), first.term)
    })
  await cluster.time.advance(load.withinMs)
  expect(cluster.leader(3)?.id).toBeOneOf([2, 3])
})

test('bursts with pauses between them cost no election, however many they are', async () => {
  await linkedBy(1)
  for (let burst = 0; burst < 5; burst++) {
    flood(2)
    await cluster.time.advance(2_300)
  }
  expect([leaders(), cluster.warnings]).toEqual([[1, 2, 1], []])
})

test('the bytes of a node that sends no heartbeats of its own count for 3 s at most', async () => {
  cluster = await Cluster.start()
  cluster.group(1).campaign()
  await cluster.time.advance(2_000)
  cluster.older = 1
  let bytes = 1e9
  cluster.lines.brought = () => bytes++
  cluster.node(1).host.close(1)
  await cluster.time.advance(4_500)
  expect(cluster.leader()).not.toBeNull()
})
