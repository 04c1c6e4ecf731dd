import { expect, test } from 'vitest'
import { decide } from '../../src/meta/placement.ts'
import { frozenState } from './seeds.ts'
import { conf, viewOf } from './view-of.ts'
import type { Change } from './view-of.ts'

test('copies that are done do not wait for a node whose places are all taken', () => {
  const before = frozenState(5)
  const partitions = before.table.partitions.map(() => ({ replicas: [3, 4, 5] }))
  const state = { ...before, table: { version: 7, partitions } }
  // These copies began under an earlier table, which gave each partition only one new node.
  const learners = [4, 4, 4, 4, 5, 5, 5, 5]
  const confs = Object.fromEntries(
    partitions.map((_, at) => [at + 1, conf([1, 2, 3], learners.slice(at, at + 1))]),
  )
  const { orders } = decide(viewOf(state, { confs, dead: [1] }), state.table)
  expect(orders).toMatchObject(
    learners.map((id, at) => ({
      group: at + 1,
      steps: [
        { kind: 'add-voter', id },
        { kind: 'remove', id: 1 },
      ],
    })),
  )
})

/** One partition may move at a time. Partition 1 should go to `first`, and 2 to `second`. */
function stepsWithFull4(first: number[], second: number[], change: Change): string[] {
  const before = frozenState(5)
  const partitions = before.table.partitions.map((_, at) => ({
    replicas: [first, second][at] ?? [1, 2, 3],
  }))
  const state = { ...before, table: { version: 7, partitions } }
  const view = viewOf(state, { ...change, reports: { 4: { full: true } }, limits: { maxMoves: 1 } })
  return decide(view, state.table).orders.flatMap((order) =>
    order.kind === 'drop' ? [] : order.steps.map(({ kind, id }) => `${order.group}: ${kind} ${id}`),
  )
}

const old = conf([1, 2, 3])
const lag = { '1:4': { match: 0 } }

test.for<[string, number[], number[], Change, string[]]>([
  ['is sent no copy', [1, 2, 4], [1, 2, 3], { confs: { 1: old } }, []],
  [
    'holds up no other learner',
    [1, 4, 5],
    [1, 2, 3],
    { confs: { 1: conf([1, 2, 3], [4, 5]) }, lag },
    ['1: add-voter 5', '1: remove 3'],
  ],
  [
    'gives its place back when others wait',
    [1, 2, 4],
    [1, 2, 5],
    { confs: { 1: conf([1, 2, 3], [4]), 2: old }, lag },
    ['1: remove 4'],
  ],
  [
    'votes if it has its copy already',
    [1, 2, 4],
    [1, 2, 3],
    { confs: { 1: conf([1, 2, 3], [4]) } },
    ['1: add-voter 4', '1: remove 3'],
  ],
])('a node with a full disk %s', ([, first, second, change, steps]) => {
  expect(stepsWithFull4(first, second, change)).toEqual(steps)
})
