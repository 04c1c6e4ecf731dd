import { describe, expect, test } from 'vitest'
import type { MetaState } from '../../src/meta/meta-state.ts'
import { decide } from '../../src/meta/placement.ts'
import { endangeredBy, heldBy, removalFault } from '../../src/meta/removal.ts'
import type { Removal } from '../../src/meta/removal.ts'
import { deepFreeze, frozenState } from './seeds.ts'
import { conf, viewOf } from './view-of.ts'
import type { Change } from './view-of.ts'

/** Six members, and a table in which partition 1 is preferred at `wish` and all others at 1, 2, 3. */
function wishing(wish: readonly number[]): MetaState {
  const state = frozenState(6)
  const partitions = state.table.partitions.map((_, at) => ({
    replicas: at === 0 ? wish : [1, 2, 3],
  }))
  return deepFreeze({ ...state, table: { version: 7, partitions } })
}

describe('a drained node', () => {
  test.each<[string, number, Change, number[]]>([
    ['who holds nothing', 6, {}, []],
    ['a voter', 5, { confs: { 9: conf([1, 2, 5]) } }, [9]],
    ['a learner', 5, { confs: { 9: conf([1, 2, 3], [5]) } }, [9]],
    ['on its way out', 5, { confs: { 9: conf([1, 2, 3], [], [1, 2, 5]) } }, [9]],
    ['with a partition that nobody leads', 6, { leaders: { 4: 0 } }, [4]],
    ['with copies of files', 6, { reports: { 6: { files: [4] } } }, [4]],
  ])('%s', (_what, node, change, groups) => {
    expect(heldBy(viewOf(wishing([1, 2, 3]), change), node)).toEqual(groups)
  })
})

describe('a node that goes for good', () => {
  const partitions = Array.from({ length: 64 }, (_, at) => at + 1)
  test.each<[string, number, Change, number[]]>([
    ['one of three', 3, {}, []],
    ['one of three, dead', 3, { dead: [3] }, []],
    ['one of three, with another dead', 3, { dead: [2] }, partitions],
    ['who holds nothing', 6, { dead: [2] }, []],
    ['one of two', 5, { confs: { 9: conf([1, 5]) } }, [9]],
    ['half of the outgoing ones', 5, { confs: { 9: conf([1, 2, 3], [], [1, 5]) } }, [9]],
    ['with a group that nobody leads', 6, { leaders: { 4: 0 } }, [4]],
    ['one of five that lead meta', 5, { dead: [4] }, []],
    ['one of three left of them', 5, { dead: [4, 6], confs: { 0: conf([4, 5, 1]) } }, [0]],
  ])('%s', (_what, node, change, groups) => {
    expect(endangeredBy(viewOf(wishing([1, 2, 3]), change), node)).toEqual(groups)
  })
})

describe('a node that a change of voters may be about to need', () => {
  const moving = { confs: { 1: conf([1, 2], [5]) } }
  const growing = { confs: { 1: conf([1], [4, 5]) } }
  const ofThree = { confs: { 1: conf([1, 2, 3], [5]) } }
  const settled = { confs: { 1: conf([1, 2, 5]) } }
  const pending = { led: { 1: { pending: true } } }
  const stillHeard = { lag: { '1:5': { active: true } } }
  test.each<[string, number[], Change, number[]]>([
    ['one of the next two', [1, 5], moving, [1]],
    [
      'dead, but its leader has not reported that',
      [1, 5],
      { ...moving, dead: [5], ...stillHeard },
      [1],
    ],
    ['dead, while a change is in the log', [1, 5], { ...moving, dead: [5], ...pending }, [1]],
    ['dead, and no change can count on it', [1, 5], { ...moving, dead: [5] }, []],
    ['the second on the way to three', [1, 4, 5], growing, [1]],
    ['one of three that become two', [1, 5], { confs: { 1: conf([1, 2, 5]) } }, [1]],
    ['one of the next three', [1, 2, 5], ofThree, []],
    [
      'one of three, while a change for any table is in the log',
      [1, 2, 5],
      { ...settled, ...pending },
      [1],
    ],
    [
      'one of three, whose leader still obeys an earlier table',
      [6, 2, 5],
      { confs: { 1: conf([6, 2, 5]) }, reports: { 6: { tableVersion: 6 } } },
      [1],
    ],
    [
      'one of the next three, with another dead',
      [1, 4, 5],
      { confs: { 1: conf([1, 2, 4], [5]) }, dead: [4] },
      [1],
    ],
    [
      'one of three, beside a dead learner that may have got its vote',
      [1, 2, 4],
      { confs: { 1: conf([1, 2, 5], [4]) }, dead: [4] },
      [1],
    ],
    ['no part of the change', [1, 4], { confs: { 1: conf([1, 2], [4]) }, ...pending }, []],
    ['the second voter of meta', [1, 2, 3], { confs: { 0: conf([1], [5]) } }, [0]],
  ])('%s', (_what, wish, change, groups) => {
    expect(endangeredBy(viewOf(wishing(wish), change), 5)).toEqual(groups)
  })
})

describe('a node that has left a partition, whose voters may forget that', () => {
  const storing = { led: { 9: { sealed: false, pending: true } } }
  const unsealed = { led: { 9: { sealed: false } } }
  const holding = { reports: { 6: { holds: [0, 9] } } }
  test.each<[string, Change, string | null]>([
    ['the leader is storing the change', { ...storing, ...holding }, 'endangers'],
    ['the others may not know of it', { ...unsealed, ...holding }, 'endangers'],
    ['they know of it', holding, null],
    ['the change is about another node', storing, null],
    ['it is dead, and a leader is storing a change', { ...storing, dead: [6] }, 'endangers'],
    ['it is dead, and partitions move', { ...unsealed, dead: [6] }, null],
  ])('%s', (_what, change, fault) => {
    const state = wishing([1, 2, 3])
    const members = state.members.with(5, { ...state.members[5]!, state: 'draining' })
    const view = viewOf({ ...state, members }, change)
    for (const force of [false, true]) {
      const command = { kind: 'remove-member', index: 6, expect: 'draining', force } as const
      expect(removalFault(view, command)).toBe(fault)
    }
  })
})

describe('fewer living nodes than replicas', () => {
  const drain = (index: number): Removal => {
    return { kind: 'set-state', index, expect: 'active', state: 'draining' }
  }
  const remove = (index: number, force: boolean): Removal => {
    return { kind: 'remove-member', index, expect: 'active', force }
  }
  /** Four members; the partitions are still at the first three. */
  const four = (states: Readonly<Record<number, 'draining' | 'removed'>>): MetaState => {
    const state = frozenState(4)
    const members = state.members.map((it) => ({ ...it, state: states[it.index] ?? it.state }))
    const partitions = state.table.partitions.map(() => ({ replicas: [1, 2, 3] }))
    return deepFreeze({ ...state, members, table: { version: 7, partitions } })
  }
  const rest = Object.fromEntries(Array.from({ length: 64 }, (_, at) => [at + 1, conf([1, 2, 4])]))
  test.each<[string, ReturnType<typeof four>, Change, Removal, string | null]>([
    ['enough are left', four({}), {}, drain(3), null],
    ['a second drain', four({ 3: 'draining' }), {}, drain(2), 'too-few-copies'],
    ['a dead one drains', four({ 3: 'draining' }), { dead: [4] }, drain(4), null],
    ['a dead one goes', four({ 3: 'draining' }), { dead: [4] }, remove(4, true), null],
    ['a living one by force', four({ 3: 'draining' }), {}, remove(4, true), 'too-few-copies'],
    ['after a dead one, too early', four({ 3: 'removed' }), {}, drain(2), 'too-few-copies'],
    ['after it, when it is replaced', four({ 3: 'removed' }), { confs: rest }, drain(2), null],
    ['one that is dead is no copy', four({}), { dead: [4] }, drain(2), null],
    ['the drained one itself', four({ 3: 'draining' }), {}, remove(3, false), 'still-holds'],
  ])('%s', (_what, state, change, command, fault) => {
    expect(removalFault(viewOf(state, change), command)).toBe(fault)
  })
})

describe('a drained node that still votes in meta', () => {
  const state = wishing([1, 2, 3])
  const members = state.members.map((it) =>
    it.index === 5 ? ({ ...it, state: 'draining' } as const) : it,
  )
  const remove: Removal = { kind: 'remove-member', index: 5, expect: 'draining', force: false }
  test.each<[string, Change, string | null]>([
    ['one of two', { confs: { 0: conf([1, 5]) } }, 'endangers'],
    ['one of three, with another dead', { dead: [6], confs: { 0: conf([1, 5, 6]) } }, 'endangers'],
    ['half of the outgoing ones', { confs: { 0: conf([1], [], [1, 5]) } }, 'endangers'],
    ['one of three', { confs: { 0: conf([1, 2, 5]) } }, null],
    ['no longer', { confs: { 0: conf([1], [5]) } }, null],
    [
      'perhaps, by a change from before the drain',
      { confs: { 0: conf([1], [5]) }, led: { 0: { pending: true } } },
      'endangers',
    ],
  ])('%s', (_what, change, fault) => {
    expect(removalFault(viewOf({ ...state, members }, change), remove)).toBe(fault)
  })

  test('one of three that become two, because it keeps the place of a node that is behind', () => {
    const leaving = members.map((it) =>
      [1, 4].includes(it.index) ? it : ({ ...it, state: 'draining' } as const),
    )
    const change = { confs: { 0: conf([1, 5, 6], [2, 3, 4]) }, lag: { '0:4': { match: 0 } } }
    const view = viewOf({ ...state, members: leaving }, change)
    expect(decide(view, state.table).orders).toMatchObject([
      { group: 0, steps: [{ kind: 'add-learner', id: 6 }] },
    ])
    expect(removalFault(view, remove)).toBe('endangers')
  })
})
