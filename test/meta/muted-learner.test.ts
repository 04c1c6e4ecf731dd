import { expect, test } from 'vitest'
import { decide } from '../../src/meta/placement.ts'
import { frozenState } from './seeds.ts'
import { conf, viewOf } from './view-of.ts'
import type { Change } from './view-of.ts'

/** The steps that are ordered for a group, while the table wants partition 1 at `wish`. */
function stepsOf(group: number, wish: readonly number[], change: Change): string[] {
  const founded = frozenState(5)
  const partitions = founded.table.partitions.with(0, { replicas: wish })
  const state = { ...founded, table: { version: 7, partitions } }
  return decide(viewOf(state, change), state.table)
    .orders.flatMap((it) => (it.kind === 'change' && it.group === group ? it.steps : []))
    .map(({ kind, id }) => `${kind} ${id}`)
}

test.for([
  ['a partition', 1, [4], ['add-voter 4', 'remove 3']],
  ['meta', 0, [4, 5], ['add-voter 4', 'add-voter 5']],
] as const)('a learner of %s is promoted only when it would vote', ([, group, learners, steps]) => {
  const confs = { [group]: conf([1, 2, 3], learners) }
  const whileMutedIn = (muted: number) =>
    stepsOf(group, [1, 2, 4], { confs, reports: { 4: { muted: [muted] } } })
  expect(whileMutedIn(group)).toEqual([])
  expect(whileMutedIn(2)).toEqual(steps)
})

test('the leader stays beside a voter that is muted', () => {
  expect(stepsOf(1, [4], { confs: { 1: conf([1, 4]) }, reports: { 4: { muted: [1] } } })).toEqual(
    [],
  )
})
