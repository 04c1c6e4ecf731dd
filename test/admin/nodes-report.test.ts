import { expect, test } from 'vitest'
import type { MetaState } from '../../src/meta/meta-state.ts'
import { nodesReport } from '../../src/admin/nodes-report.ts'
import type { LedPartition } from '../../src/admin/nodes-report.ts'
import { progressText } from '../../src/cli/commands/nodes.ts'
import { foundedBy } from './fake-meta.ts'

const led = (
  group: number,
  voters: readonly number[],
  more: Partial<LedPartition['conf']> & { term?: number } = {},
): LedPartition => {
  const { term = 1, ...conf } = more
  return { group, term, conf: { voters, outgoing: [], learners: [], learnersNext: [], ...conf } }
}

/** Four partitions, preferred on the nodes named. */
function wishing(replicas: readonly (readonly number[])[], nodes = 3): MetaState {
  const state = foundedBy(nodes)
  return {
    ...state,
    table: { ...state.table, partitions: replicas.map((it) => ({ replicas: it })) },
  }
}

const counts = (state: MetaState, told: Record<number, LedPartition[]>) => {
  const tableVersion = state.table.version
  const map = new Map([1, 2].map((node) => [node, { tableVersion, leads: told[node] ?? [] }]))
  const { moving, nodes } = nodesReport(state, map, (node) => node !== 3)
  const rows = nodes.map((it) => [
    it.preferred.replicas,
    it.preferred.leads,
    it.actual.replicas,
    it.actual.leads,
    it.catchingUp,
  ])
  return { moving, rows, up: nodes.map((it) => it.up) }
}

test('everything where it should be', () => {
  const state = wishing(
    [
      [1, 2],
      [2, 1],
    ],
    2,
  )
  expect(counts(state, { 1: [led(0, [1, 2]), led(1, [2, 1])], 2: [led(2, [1, 2])] })).toEqual({
    moving: 0,
    rows: [
      [2, 1, 2, 1, 0],
      [2, 1, 2, 1, 0],
    ],
    up: [true, true],
  })
})

test.for([
  [
    'a new replica is copied',
    [led(1, [1], { learners: [2] })],
    1,
    [1, 1, 1, 1, 0],
    [1, 0, 0, 0, 1],
  ],
  [
    'both count in the middle of a change',
    [led(1, [2], { outgoing: [1] })],
    1,
    [1, 1, 1, 1, 0],
    [1, 0, 1, 0, 0],
  ],
  ['nobody says that it leads', [], 1, [1, 1, 0, 0, 0], [1, 0, 0, 0, 0]],
] as const)('%s', ([, leads, moving, one, two]) => {
  const state = wishing([[1, 2]], 2)
  expect(counts(state, { 1: [...leads] })).toMatchObject({ moving, rows: [one, two] })
})

test.for([
  ['all are there', {}, {}, 0, [0, 0], [0, 0]],
  ['a new keeper lacks some', {}, { lacks: [1] }, 1, [0, 1], [1, 0]],
  ['its report is from before the table', {}, { tableVersion: 0 }, 1, [0, 1], [1, 0]],
  ['both lack some', { lacks: [1] }, { lacks: [1] }, 1, [1, 1], [1, 1]],
] as const)('files: %s', ([, one, two, moving, lacks, holds]) => {
  const state = wishing([[1, 2]], 2)
  const tableVersion = state.table.version
  const reports = new Map([
    [1, { tableVersion, leads: [led(1, [1, 2])], ...one }],
    [2, { tableVersion, leads: [], ...two }],
  ])
  expect(nodesReport(state, reports, () => true)).toMatchObject({
    moving,
    nodes: [0, 1].map((at) => ({ files: { lacks: lacks[at], holds: holds[at] } })),
  })
})

test('of two leaders the one with the newer term counts; removed members are not shown', () => {
  const state = wishing([[2, 3]])
  const members = state.members.map((it) =>
    it.index === 1 ? { ...it, state: 'removed' as const } : it,
  )
  const told = { 1: [led(1, [1, 2], { term: 4 })], 2: [led(1, [2, 3], { term: 5 })] }
  expect(counts({ ...state, members }, told)).toEqual({
    moving: 0,
    rows: [
      [1, 1, 1, 1, 0],
      [1, 0, 1, 0, 0],
    ],
    up: [true, false],
  })
})

test.for([
  [[], '2 partitions have no known leader (flotilla doctor)'],
  [
    [led(1, [1])],
    '1 partitions have no known leader (flotilla doctor); 1 partitions are on their way',
  ],
  [[led(1, [1]), led(2, [1, 2])], '1 partitions are on their way'],
] as const)('a partition without a leader is not said to be on its way (%#)', ([leads, text]) => {
  const state = wishing(
    [
      [1, 2],
      [2, 1],
    ],
    2,
  )
  const reports = new Map([[1, { tableVersion: state.table.version, leads }]])
  expect(progressText(nodesReport(state, reports, (node) => node === 1))).toBe(text)
})
