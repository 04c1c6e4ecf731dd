import { afterEach, expect, test } from 'vitest'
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

test.for([
  [700, 700],
  [1, 1_300],
])('a dead leader is replaced although syncs take %i and %i ms', async (ms) => {
  const id = await slowed([1, ...ms])
  cluster.kill(id)
  await cluster.linkDown(id)
  await cluster.write('goes on')
})
