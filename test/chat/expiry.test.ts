import { expect, test } from 'vitest'
import { maxGrowingSpans } from '../../src/chat/deletion-log.ts'
import { tables } from '../../src/chat/tables.ts'
import { group, head, keep, kept, publish, read, seqs } from './retained.ts'
import { anna, ben, codes, pub, team } from './world.ts'
import type { World } from './world.ts'

const edit = (w: World, seq: number) =>
  w.run(anna, team, pub('better', { head: `{"replace":":${seq}"}` }))
/** What is shown before a sweep is what is stored after it. */
function expectLeft(w: World, left: readonly number[]): void {
  expect(read(w)).toEqual(left)
  w.ask(team, { kind: 'sweep' })
  w.open(team)
  expect([read(w), seqs(w)]).toEqual([left, left])
}

test('what is too old for the operator is not shown before its sweep, unless the time is in doubt', () => {
  const w = group()
  w.limits = kept(0, 60)
  publish(w, 1)
  w.run(ben, team, { kind: 'set', react: { seq: 1, val: '👍' } })
  w.now += 30_000
  publish(w, 1)
  w.now += 40_000
  w.isTimeInDoubt = true
  expect(read(w)).toEqual([1, 2])
  w.isTimeInDoubt = false
  expect(codes(w.run(ben, team, { kind: 'get', query: { what: ['react'] } }))).toEqual([204])
  expectLeft(w, [2])
})

test('nor is it in a catch-up or a notice, and it takes no reaction or edit', () => {
  const w = group()
  w.limits = kept(0, 60)
  publish(w, 1)
  w.now += 30_000
  publish(w, 1)
  w.now += 40_000
  const shown = () => w.ask(team, { kind: 'shown', low: 1, high: 9 })
  w.isTimeInDoubt = true
  expect(shown()).toEqual({ spans: [[1, 3]] })
  w.isTimeInDoubt = false
  expect.soft(shown()).toEqual({ spans: [[2, 3]] })
  expect.soft(w.ask(team, { kind: 'notice-readers', seq: 1, from: anna })).toEqual({ readers: [] })
  const reacted = w.run(ben, team, { kind: 'set', react: { seq: 1, val: '👍' } })
  expect([codes(reacted), codes(edit(w, 1))]).toEqual([[404], [422]])
})

test('an edit stays with a message that stays, so the old text never comes back', () => {
  const w = group(1)
  w.run(anna, team, keep(60))
  edit(w, 1)
  w.now += 60_000
  expectLeft(w, [1, 2])
  expect(head(w).clear).toBe(0)
  publish(w, 1)
  edit(w, 2)
  edit(w, 4)
  w.now += 60_000
  expectLeft(w, [1, 2, 4, 5])
  publish(w, 1)
  w.now += 60_000
  expectLeft(w, [1, 2, 4, 5])
  const { parts } = w.run(ben, team, { kind: 'get', query: { what: ['del'] } })
  expect(parts).toMatchObject([{ value: { delseq: [{ low: 3 }, { low: 6 }] } }])
})

test('an edit goes with its message, however young it is', () => {
  const w = group()
  w.run(anna, team, keep(60))
  publish(w, 1)
  w.now += 20_000
  publish(w, 1)
  w.now += 20_000
  publish(w, 1)
  edit(w, 1)
  w.now += 20_000
  expectLeft(w, [2, 3])
  w.now += 20_000
  expectLeft(w, [3])
})

test('edits that stay do not make one deletion grow for ever', () => {
  const w = group(1)
  w.shadowed = false
  w.run(anna, team, keep(60))
  for (const count of [maxGrowingSpans, 1, 1]) {
    for (let n = 0; n < count; n++) {
      publish(w, 1)
      edit(w, 1)
    }
    w.now += 60_000
    w.ask(team, { kind: 'sweep' })
  }
  const rows = [...w.rows.get(team)!.values()]
  expect(rows.filter(({ table }) => table === tables.deletion)).toHaveLength(2)
  expect(seqs(w)).toHaveLength(maxGrowingSpans + 3)
})
