import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { maxSpansOfMembers } from '../../src/chat/deletion-log.ts'
import { Edits, maxEditSpans, maxEdits } from '../../src/chat/edits.ts'
import type { Row } from '../../src/chat/entity.ts'
import { expiredIn } from '../../src/chat/expiry.ts'
import { pageMessages } from '../../src/chat/message-pages.ts'
import { refuseToPileEdit } from '../../src/chat/piles.ts'
import { jsonRow, numberKey } from '../../src/chat/row-bytes.ts'
import { isIn, joinSpans, withoutSpans } from '../../src/chat/seq-ranges.ts'
import type { Span } from '../../src/chat/seq-ranges.ts'
import { tables } from '../../src/chat/tables.ts'
import { encodeHead, selfKeys } from '../../src/chat/topic-rows.ts'
import { TopicState } from '../../src/chat/topic-state.ts'
import { group, head, keep, publish } from './retained.ts'
import { file } from './uploads.ts'
import { anna, codes, limits, pub, team } from './world.ts'
import type { World } from './world.ts'

const replacing = (seq: number): string => `{"replace":":${seq}"}`
const send = (w: World, more: object = {}) => codes(w.run(anna, team, pub('text', more)))[0]
const edit = (w: World, seq: number) => send(w, { head: replacing(seq) })
const erase = (w: World, low: number) =>
  w.run(anna, team, { kind: 'del', what: 'msg', delseq: [{ low }], hard: true })

/** The group has come to message `seq`, and has got these rows on the way. */
function age(w: World, seq: number, more: readonly Row[], deletions = 0): void {
  const value = encodeHead({ ...head(w), seq, deletions })
  for (const row of [{ table: tables.self, key: selfKeys.head, value }, ...more])
    w.rows.get(team)!.set(`${row.table}:${Buffer.from(row.key).toString('hex')}`, row)
  w.shadowed = false
  w.open(team)
}

/** Pages from the second on, in which every `step`th message edits message 1. */
function editsOfFirst(count: number, step: number): { seq: number; rows: Row[] } {
  const length = pageMessages / step
  const value = jsonRow(Array.from({ length }, (_, n) => [n * step, 1]))
  const rows = Array.from({ length: count / length }, (_, page) => {
    return { table: tables.edit, key: numberKey(page + 1), value }
  })
  return { seq: (rows.length + 1) * pageMessages - 1, rows }
}

test('P10: edits that stay cannot cut what expires into more ranges than a deletion may have', () => {
  const w = group(2)
  w.run(anna, team, keep(60))
  publish(w, 1)
  const { seq, rows } = editsOfFirst(maxEditSpans, 2)
  age(w, seq, rows)
  expect([edit(w, 2), edit(w, pageMessages)], 'nor by way of such an edit').toEqual([422, 422])
  expect([edit(w, 3), send(w)], 'these go when their time is over').toEqual([202, 202])
  erase(w, pageMessages)
  expect([edit(w, 2), send(w), edit(w, 2)]).toEqual([202, 202, 422])
  w.now += 60_000
  expect([send(w), edit(w, 2)]).toEqual([202, 202])
})

test('edits that stay count once if they follow each other', () => {
  const w = group(1)
  w.run(anna, team, keep(60))
  const { seq, rows } = editsOfFirst(maxEditSpans, 1)
  age(w, seq, rows)
  expect(edit(w, 1)).toBe(202)
})

test('deletions between edits that stay are not repeated when the time is over', () => {
  const { seq, rows } = editsOfFirst(2 * maxEditSpans, 2)
  const between = Array.from({ length: 2 * maxEditSpans }, (_, n): Span => {
    return [pageMessages + 2 * n + 1, pageMessages + 2 * n + 2]
  })
  const spans = new Edits(rows).expiring([2, seq + 2], [between])
  expect([spans.length, spans[0], spans.at(-1)]).toEqual([2, [2, pageMessages], [seq, seq + 2]])
})

test('P10: edits in a topic whose messages expire do not add deleted ranges without end', () => {
  const w = group(1)
  const spans = Array.from({ length: maxSpansOfMembers }, (_, n): Span => [2 * n + 9, 2 * n + 10])
  const row = { table: tables.deletion, key: numberKey(1), value: jsonRow({ uid: '', spans }) }
  age(w, 1e6, [row], 1)
  expect(edit(w, 1)).toBe(202)
  w.run(anna, team, keep(60))
  expect([send(w), edit(w, head(w).seq)]).toEqual([202, 422])
}, 30_000)

test('P10: a topic has a bounded number of edits, and a deletion makes room', () => {
  const w = group(2)
  const { seq, rows } = editsOfFirst(maxEdits, 1)
  age(w, seq, rows)
  expect([edit(w, 2), send(w)]).toEqual([422, 202])
  erase(w, seq)
  expect([edit(w, 2), edit(w, 2)]).toEqual([202, 422])
}, 30_000)

test.each([
  ['files', { files: [file(1)] }],
  ['edits', { head: replacing(1) }],
])('P10: %s share the memory of a topic with the others; plain messages go on', (_, more) => {
  const w = group(1)
  w.limits = { ...limits, maxBytesAboutMessages: 100 }
  expect(send(w, more)).toBe(202)
  const [reaction] = codes(w.run(anna, team, { kind: 'set', react: { seq: 1, val: '👍' } }))
  expect([reaction, edit(w, 1), send(w, { files: [file(2)] })]).toEqual([422, 422, 422])
  expect(send(w)).toBe(202)
  erase(w, 2)
  expect(send(w, more)).toBe(202)
})

test('what has expired is worked out once, however many refused edits ask for it', () => {
  const w = group()
  w.run(anna, team, keep(60))
  publish(w, 1)
  w.now += 30_000
  edit(w, 1)
  w.now += 30_000
  const s = new TopicState(team, [...w.rows.get(team)!.values()])
  expect(expiredIn(s, w.now)).toEqual([[1, 3]])
  expect(expiredIn(s, w.now + 1)).toBe(expiredIn(s, w.now))
  const before = expiredIn(s, w.now)
  s.hide(anna, [[1, 2]])
  expect(expiredIn(s, w.now), 'also with deletions of a member between them').toBe(before)
  s.hide('', [[2, 3]])
  expect(expiredIn(s, w.now)).toEqual([[1, 2]])
})

test('P3: a publish that has filled the topic gets its answer again', () => {
  const w = group(1)
  w.limits = { ...limits, maxBytesAboutMessages: 100 }
  const last = pub('text', { files: [file(1)], head: replacing(1) })
  const { parts } = w.run(anna, team, last)
  expect(edit(w, 1)).toBe(422)
  expect(w.run(anna, team, last).parts).toEqual(parts)
})

/** How far a new message reaches back (0: it is no edit), which one is removed, and from where on messages expire. */
const step = fc.record({
  back: fc.nat(6),
  removed: fc.option(fc.nat(12), { freq: 2 }),
  from: fc.option(fc.nat(150), { freq: 2 }),
})

test('what is remembered about edits is what a new owner would work out', async () => {
  const check = fc.property(fc.array(step, { size: 'max', maxLength: 150 }), (steps) => {
    const edits = new Edits([])
    const there = new Map<number, number>()
    let [from, gone]: [number, Span[]] = [3, []]
    for (const [at, it] of steps.entries()) {
      const seq = at + 1
      if (it.back > 0 && it.back < seq && !isIn(gone, seq - it.back)) {
        edits.add(seq, replacing(seq - it.back))
        there.set(seq, seq - it.back)
      }
      if (it.removed !== null && it.removed < seq) {
        const spans = edits.withEdits([[seq - it.removed, seq - it.removed + 1]], [])
        gone = joinSpans([...gone, ...spans])
        edits.forget(spans)
        for (const one of there.keys()) if (isIn(spans, one)) there.delete(one)
      }
      if (at % 16 === 0) from = it.from ?? from
      const root = (one: number): number =>
        one >= from && there.has(one) ? root(there.get(one)!) : one
      const outliving = [...there.keys()].filter((one) => one >= from && root(one) < from)
      expect(edits.outliving(from)).toEqual(joinSpans(outliving.map((one) => [one, one + 1])))
      const over: Span = [from, from + 20]
      const version = gone.length + gone.reduce((sum, [low, high]) => sum + 1_000 * (high - low), 0)
      expect(edits.expired(over, [gone], version)).toEqual(edits.expiring(over, [gone]))
      expect(withoutSpans([over], edits.outliving(from))).toEqual(
        withoutSpans(edits.expiring(over, [gone]), [[over[1], Infinity]]),
      )
    }
  })
  await fc.assert(check, { numRuns: 20 })
})

test('edits that stay are not collected any more when aux.keep has ended', () => {
  const w = group(1)
  w.run(anna, team, keep(60))
  const s = new TopicState(team, [...w.rows.get(team)!.values()])
  refuseToPileEdit(s, 1, limits)
  const collected = s.rare.edits.outliving(2)
  s.times.keepFor(0, 2, w.now)
  refuseToPileEdit(s, 1, limits)
  s.rare.edits.add(2, replacing(1))
  expect(collected).toEqual([])
})
