import { expect, test } from 'vitest'
import { apply } from '../../src/meta/apply.ts'
import type { MetaState } from '../../src/meta/meta-state.ts'
import { PreferredTable, preferredTable } from '../../src/meta/placement.ts'
import { frozenState } from './seeds.ts'

function drained(state: MetaState, index: number): MetaState {
  return apply(state, { kind: 'set-state', index, expect: 'active', state: 'draining' }).state!
}

test('the table is computed anew only when the table in force or its holders change', () => {
  const kept = new PreferredTable()
  const state = drained(frozenState(5), 5)
  const table = kept.of(state)
  expect(table).toEqual(preferredTable(state))
  expect(table).not.toBe(state.table)
  const members = state.members.map((it) => ({ ...it, bootId: it.bootId + 1 }))
  const tokens = [{ hash: 'a', expiresAtMs: 1, sealed: '' }]
  expect(kept.of({ ...state, members, tokens })).toBe(table)
  const fewer = drained(state, 4)
  for (const next of [fewer, { ...fewer, table }]) {
    expect(kept.of(next)).toEqual(preferredTable(next))
  }
})
