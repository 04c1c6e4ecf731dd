import { afterEach, expect, test } from 'vitest'
import { isBehind } from '../../src/group/catch-up.ts'
import type { MemoryLog } from '../../src/store/memory-log.ts'
import { Cluster } from './cluster.ts'

let cluster: Cluster

afterEach(() => {
  cluster.stop()
  expect(cluster.fatal).toEqual([])
})

/** Syncs of the leader take the first of `syncMs`, those of its followers the others. */
async function slowed(syncMs: readonly number[]): Promise<number> {
  cluster = await Cluster.start()
  await cluster.write('first')
  const { id } = await cluster.elected()
  for (const [i, ms] of syncMs.entries())
    (cluster.node(((id - 1 + i) % 3) + 1).log as MemoryLog).syncMs = ms
  return id
}

/** Proposes in group 1 all the time. */
async function writeFor(ms: number): Promise<void> {
  for (let passed = 0; passed < ms; passed += 100) {
    const leader = cluster.leader()?.host.get(1)
    leader?.propose(Buffer.from('more'), leader.term)
    await cluster.time.advance(100)
  }
}

test.for([
  [450, 450, 450],
  [1_000, 1_000, 1_000],
  [800, 700, 900],
  [1_000, 1, 1_000],
])('a leader stays if every majority has a slow disk: syncs of %i, %i and %i ms', async (ms) => {
  const id = await slowed(ms)
  const { term } = cluster.group(id)
  await writeFor(5_000)
  expect(cluster.up.map((node) => node.host.get(1)?.term)).toEqual([term, term, term])
  expect(cluster.warnings).toEqual([])
})

test('but it passes the lead to slow followers if its own disk hangs', async () => {
  const id = await slowed([400, 400, 400])
  await writeFor(2_000)
  ;(cluster.node(id).log as MemoryLog).stall(true)
  await writeFor(7_000)
  expect(cluster.group(id).isLeader).toBe(false)
})

test('a node whose disk is too slow to lead says so, until that is 10 s ago', async () => {
  const id = await slowed([800, 1, 1])
  const behind = (): number[] => [1, 2, 3].filter((node) => isBehind([cluster.group(node)]))
  await writeFor(3_000)
  expect([cluster.group(id).isLeader, behind()]).toEqual([false, [id]])
  ;(cluster.node(id).log as MemoryLog).syncMs = 1
  await cluster.time.advance(5_000)
  expect(behind()).toEqual([id])
  await cluster.time.advance(7_000)
  expect(behind()).toEqual([])
})

test.for([
  [700, 700],
  [1, 1_300],
])('a dead leader is replaced although syncs take %i and %i ms', async (ms) => {
  const id = await slowed([1, ...ms])
  cluster.kill(id)
  await cluster.linkDown(id)
  await cluster.write('goes on')
})

test('a candidate that has long waited for a hanging disk soon gets the vote of a node that comes back', async () => {
  const id = await slowed([1, 1, 1])
  const [hanging, away] = [(id % 3) + 1, ((id + 1) % 3) + 1]
  cluster.isolate(away)
  await writeFor(200) // so the one that comes back cannot win
  ;(cluster.node(hanging).log as MemoryLog).stall(true)
  await cluster.boot(id, cluster.kill(id))
  const { term } = cluster.group(id)
  for (let later = 1; later <= 5; later++)
    await cluster.time.until(() => cluster.group(id).term >= term + later, 'the next election')
  await cluster.time.advance(100)
  cluster.heal()
  await cluster.time.advance(1_000)
  expect(cluster.group(id).isLeader).toBe(true)
})
