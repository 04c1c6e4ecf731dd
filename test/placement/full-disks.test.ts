import { expect, test } from 'vitest'
import type { Group } from '../../src/group/group.ts'
import { FullDisks } from '../../src/placement/full-disks.ts'
import { VirtualTime } from '../peer/virtual-time.ts'

/** This is node 1, which leads the groups 1 to 3 and follows in group 4. */
const voters = [[], [1, 2, 3], [1, 4, 5], [1], [1, 2, 3]]
const groups = voters.map(
  (of, id) => ({ id, isLeader: id !== 4, status: () => ({ config: { voters: of } }) }) as never,
) as Group[]

test.for<[string, number[], number[]]>([
  ['no disk is full', [], []],
  ['a majority has space', [3, 5], []],
  ['this node is one of a minority', [1], [3]],
  ['two of three are full', [2, 3], [1]],
  ['this node and another', [1, 4], [2, 3]],
])('%s', ([, full, closed]) => {
  const timers = new VirtualTime()
  const disks = new FullDisks({
    self: 1,
    space: { isFull: full.includes(1) },
    groups: () => groups.slice(1),
    reports: () => new Map([2, 3, 4, 5].map((node) => [node, { full: full.includes(node) }])),
    timers,
  })
  timers.advance(300)
  expect([1, 2, 3, 4].filter((id) => !disks.mayGrow(id))).toEqual(closed)
  expect([1, 2, 3, 4, 5].filter((node) => disks.has(node))).toEqual(full)
  disks.close()
  expect(timers.waiting).toBe(0)
})

test('a node that stays silent has no space; for a short while its last report counts', () => {
  const timers = new VirtualTime()
  const reports = new Map([[3, { full: true }]])
  const disks = new FullDisks({
    self: 1,
    space: { isFull: false },
    groups: () => groups.slice(1),
    reports: () => reports,
    timers,
  })
  const closedAfter = (ms: number): number[] => {
    timers.advance(ms)
    return [1, 2, 3].filter((id) => !disks.mayGrow(id))
  }
  // After a start nobody is missed at once. Group 2 has no full disk, so that is not its trouble.
  expect([closedAfter(4_000), closedAfter(2_000)]).toEqual([[], [1]])
  for (const [full, meanwhile] of [
    [false, []],
    [true, [1]],
  ] as const) {
    reports.set(2, { full })
    expect(closedAfter(250)).toEqual(meanwhile)
    reports.delete(2)
    expect([closedAfter(250), closedAfter(4_000)]).toEqual([meanwhile, meanwhile])
    expect(closedAfter(2_000)).toEqual([1])
  }
  reports.set(3, { full: false })
  expect(closedAfter(250)).toEqual([])
})
