import { expect, onTestFinished, test } from 'vitest'
import { Cluster } from './cluster.ts'
import { leaveBehind } from './left-behind.ts'

test('a leader warns once a minute of a follower that takes no snapshots', async () => {
  const cluster = await Cluster.start({ group: { compactEvery: 10 } })
  onTestFinished(() => cluster.stop())
  const { id, left } = await leaveBehind(cluster)
  const warnings = () => cluster.warnings.filter((it) => it === 'snapshot not sent').length
  cluster.breakBulkAfter = 0
  await cluster.boot(id, left)
  await cluster.time.until(() => cluster.bulksOpened > 5, 'many tries')
  expect(warnings()).toBe(1)
  await cluster.time.advance(70_000)
  expect(warnings()).toBe(2)
})
