import { expect, test } from 'vitest'
import { ClusterClock } from '../../src/peer/cluster-clock.ts'
import { clockMembers } from '../../src/placement/member-list.ts'
import { noMetrics, silentLogger } from '../../src/ports.ts'
import { frozenState } from '../meta/seeds.ts'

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

/** The clocks of a cluster of `count` founders and one more member that is still joining, for the founders or for that one. */
function clocksWithJoiner(count: number, self: 'founder' | 'joiner') {
  const founded = frozenState(count)
  const index = count + 1
  const joiner = { ...founded.members[0]!, index, state: 'joining' } as const
  const state = { ...founded, members: [...founded.members, joiner] }
  const joined = self === 'joiner' ? { index, clusterId: 'c', firstMembers: [] } : null
  return { ...clockMembers(() => state, [], { joined }), logger: silentLogger, metrics: noMetrics }
}

test.for([
  [3, 'founder'],
  [2, 'joiner'],
] as const)('beside a join that has not ended, %i nodes put the clock of a %s right', (row) => {
  const right = 1_800_000_000_000
  const machine = { now: () => right + 3_600_000, monotonic: () => 0 }
  const clock = new ClusterClock({ ...clocksWithJoiner(row[0], row[1]), machine })
  for (const node of [1, 2]) clock.heard(node, { agreed: right, machine: right }, 0)
  expect(clock.now()).toBe(right)
})

test('an only node accepts that its clock was set, though somebody has given up a join', () => {
  const time = { wall: 1_800_000_000_000, passed: 0 }
  const machine = { now: () => time.wall + time.passed, monotonic: () => time.passed }
  const clock = new ClusterClock({ ...clocksWithJoiner(1, 'founder'), machine })
  time.wall += 30_000
  for (; time.passed < 10_000; time.passed += 1_000) clock.decide()
  expect(clock.now()).toBe(machine.now())
})
