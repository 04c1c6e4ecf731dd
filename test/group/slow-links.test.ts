import { afterEach, expect, test } from 'vitest'
import { Cluster } from './cluster.ts'

let cluster: Cluster

afterEach(() => {
  cluster.stop()
  expect(cluster.fatal).toEqual([])
})

// The range of docs/operating/running.md.
test.for([
  [300, 50],
  [600, 100],
  [650, 50],
])('round trips of %i ms, ticks of %i ms: a leader comes, stays and is replaced', async (ms) => {
  const [rttMs = 0, tickMs = 0] = ms
  cluster = await Cluster.start({ group: { tickMs } })
  cluster.delayMs = () => rttMs / 2
  await cluster.write('first')
  const { id } = await cluster.elected()
  const { term } = cluster.group(id)
  await cluster.time.advance(100 * tickMs) // it becomes quiescent
  await cluster.write('second')
  expect([cluster.group(id).term, cluster.warnings]).toEqual([term, []])
  cluster.kill(id)
  await cluster.linkDown(id)
  await cluster.write('goes on')
})
