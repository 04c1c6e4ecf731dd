import { afterEach, expect, test } from 'vitest'
import { Cluster } from './cluster.ts'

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
