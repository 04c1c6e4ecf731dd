import { expect, test } from 'vitest'
import { Cluster } from './cluster.ts'

test('the groups of a node do not fill a link together, and all their entries are committed', async () => {
  const groups = [1, 2, 3, 4, 5, 6]
  const cluster = await Cluster.start({ nodes: 2, groups })
  for (const id of groups) {
    const { id: leader } = await cluster.elected(id)
    if (leader !== 1) cluster.group(leader, id).transferLeader(1)
    await cluster.time.until(() => cluster.group(1, id).lead === 1, 'node 1 leads')
  }
  await cluster.time.advance(100)
  Object.assign(cluster.lines, { bytesPerMs: 1_000_000, lumpBytes: 2 ** 20 })
  const entry = Buffer.alloc(2 ** 19, 'x')
  const led = groups.map((id) => cluster.group(1, id))
  const ends = led.map((group) => group.log.lastIndex() + 24)
  for (const group of led) for (let n = 0; n < 24; n++) group.propose(entry, group.term)
  let most = 0
  await cluster.time.until(() => {
    most = Math.max(most, cluster.lines.waiting('1>2'))
    return led.every((group, i) => group.appliedIndex >= ends[i]!)
  }, 'all are applied')
  expect(most).toBeGreaterThan(8 * 2 ** 20)
  expect(most).toBeLessThan(32 * 2 ** 20)
  cluster.stop()
})
