import { describe, expect, test } from 'vitest'
import { decide } from '../../src/meta/placement.ts'
import type { PlacementView } from '../../src/meta/placement.ts'
import { frozenState } from './seeds.ts'
import { conf, viewOf } from './view-of.ts'
import type { Change, Conf } from './view-of.ts'

/** One partition may move at a time. Partition 1 should go to `first`, and 2 to `second`. */
function stepsWithFull4(first: number[], second: number[], change: Change): string[] {
  const before = frozenState(5)
  const partitions = before.table.partitions.map((_, at) => ({
    replicas: [first, second][at] ?? [1, 2, 3],
  }))
  const state = { ...before, table: { version: 7, partitions } }
  const view = viewOf(state, { ...change, reports: { 4: { full: true } }, limits: { maxMoves: 1 } })
  return stepsOf(view)
}

function stepsOf(view: PlacementView): string[] {
  return decide(view, view.state.table).orders.flatMap((order) =>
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
  [
    'is not waited for by a leader that must go, because it takes no leadership',
    [4, 2, 3],
    [1, 2, 3],
    { confs: { 1: conf([1, 2, 3, 4]) } },
    ['1: remove 1'],
  ],
])('a node with a full disk %s', ([, first, second, change, steps]) => {
  expect(stepsWithFull4(first, second, change)).toEqual(steps)
})

test('nor does that leader wait for a node with a slow disk', () => {
  const before = frozenState(5)
  const partitions = before.table.partitions.with(0, { replicas: [4, 2, 3] })
  const state = { ...before, table: { version: 7, partitions } }
  const ofFirst = (behind: boolean): string[] =>
    stepsOf(viewOf(state, { confs: { 1: conf([1, 2, 3, 4]) }, reports: { 4: { behind } } }))
  expect([ofFirst(false), ofFirst(true)]).toEqual([[], ['1: remove 1']])
})

/** The table gives the first partitions `wishes`, and all others stay on 1, 2 and 3. Learners on `stuck` nodes have nothing yet. */
function stepsBeside(
  stuck: number[],
  wishes: [Conf, number[]][],
  change: Change = {},
  before = frozenState(7),
): string[] {
  const partitions = before.table.partitions.map((_, at) => ({
    replicas: wishes[at]?.[1] ?? [1, 2, 3],
  }))
  const state = { ...before, table: { version: 7, partitions } }
  const confs = Object.fromEntries(partitions.map((_, at) => [at + 1, wishes[at]?.[0] ?? old]))
  const lag = Object.fromEntries(
    wishes.flatMap((_, at) => stuck.map((node) => [`${at + 1}:${node}`, { match: 0 }])),
  )
  return stepsOf(viewOf(state, { confs, lag, ...change }))
}

/** So many partitions that are being copied to these nodes. */
function copying(count: number, learners: number[]): [Conf, number[]][] {
  const wish = [...[1, 2, 3].slice(0, -learners.length), ...learners]
  return Array.from({ length: count }, () => [conf([1, 2, 3], learners), wish])
}

describe('a node that lives and never catches up', () => {
  const lost = conf([1, 2, 7])

  test('does not keep the places of a node that has caught up beside it', () => {
    const steps = stepsBeside([4], [...copying(4, [4, 5]), [old, [1, 2, 5]]])
    expect(steps).toEqual(['5: add-learner 5'])
  })

  test('is not waited for when its places are all taken', () => {
    const steps = stepsBeside([4], [...copying(4, [4]), [conf([1, 2, 3], [5]), [1, 4, 5]]])
    expect(steps).toEqual(['5: add-voter 5', '5: remove 3'])
  })

  test('is not waited for if it cannot even open the group', () => {
    const wishes: [Conf, number[]][] = [[conf([1, 2, 3], [5]), [1, 4, 5]]]
    const steps = stepsBeside([], wishes, { reports: { 4: { holds: [0] } } })
    expect(steps).toEqual(['1: add-voter 5', '1: remove 3'])
  })

  test('is not waited for by a partition that has lost a voter', () => {
    const steps = stepsBeside([4], [[conf([1, 2, 7], [4, 5]), [1, 4, 5]]], { dead: [7] })
    expect(steps).toEqual(['1: add-voter 5', '1: remove 7'])
  })

  test('holds up no repair, though two of them have all places: another node copies one at a time', () => {
    const waiting: [Conf, number[]][] = [old, lost, lost].map((it) => [it, [1, 2, 6]])
    const wishes = [...copying(4, [4]), ...copying(4, [5]), ...waiting]
    const change = { dead: [7], limits: { maxMoves: 2 } }
    expect(stepsBeside([4, 5], wishes, change)).toEqual(['10: add-learner 6'])
  })

  test('holds up no other move either, while fewer nodes copy than there are places', () => {
    const waiting: [Conf, number[]][] = [old, old].map((it) => [it, [1, 2, 6]])
    const wishes = [...copying(4, [4]), ...copying(4, [5]), ...waiting]
    expect(stepsBeside([4, 5], wishes)).toEqual(['9: add-learner 6'])
    expect(stepsBeside([4, 5], wishes, { limits: { maxMoves: 2 } })).toEqual([])
  })
})

test.for<[string, Change, number]>([
  ['the voter of its own zone', { leaders: { 1: 1 } }, 2],
  ['the voter of its own zone, though that one leads', { leaders: { 1: 2 } }, 2],
  ['a dead voter of any zone', { dead: [3] }, 3],
  ['a voter of another zone that is far behind', { lag: { '1:3': { match: 1 } } }, 3],
])('a node that is promoted before the other new one replaces %s', ([, change, replaced]) => {
  const plain = frozenState(6)
  const members = plain.members.map((it) => ({ ...it, zone: `zone-${it.index % 3}` }))
  const wishes: [Conf, number[]][] = [[conf([1, 2, 3], [5]), [6, 1, 5]]]
  const notOpened = { ...change, reports: { 6: { holds: [0] } } }
  const steps = stepsBeside([], wishes, notOpened, { ...plain, members })
  expect(steps).toEqual(['1: add-voter 5', `1: remove ${replaced}`])
})

test('a voter without a zone is in one of its own, so it stays longer than a second one of a zone', () => {
  const plain = frozenState(6)
  const members = plain.members.map((it) => ({ ...it, zone: [2, 5].includes(it.index) ? 'a' : '' }))
  const wishes: [Conf, number[]][] = [[conf([1, 2, 3], [5]), [6, 1, 5]]]
  const notOpened = { reports: { 6: { holds: [0] } } }
  const steps = stepsBeside([], wishes, notOpened, { ...plain, members })
  expect(steps).toContain('1: remove 2')
})

test('no learner is turned back by a leader that hears no majority', () => {
  const confs = { 1: conf([1, 2, 3], [4]), 2: old }
  const silent = { ...lag, '1:2': { active: false }, '1:3': { active: false } }
  expect(stepsWithFull4([1, 2, 4], [1, 2, 5], { confs, lag: silent })).toEqual([])
})
