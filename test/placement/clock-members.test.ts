import { expect, test } from 'vitest'
import { ClusterClock } from '../../src/peer/cluster-clock.ts'
import { clockMembers } from '../../src/placement/member-list.ts'
import { noMetrics, silentLogger } from '../../src/ports.ts'

test('a node with a wrong clock that joins two others does not doubt their time', () => {
  const right = 1_800_000_000_000
  // The members of a join are the others.
  const firstMembers = [1, 2].map((index) => ({ index, name: `n${index}`, peer: 'h:1' }))
  const joined = { index: 3, clusterId: 'c', firstMembers }
  const clock = new ClusterClock({
    ...clockMembers(() => null, firstMembers, { joined }),
    machine: { now: () => right + 30 * 24 * 3_600_000, monotonic: () => 0 },
    logger: silentLogger,
    metrics: noMetrics,
  })
  for (const node of [1, 2]) clock.heard(node, { agreed: right, machine: right }, 0)
  expect([clock.now(), clock.isInDoubt]).toEqual([right, false])
})
