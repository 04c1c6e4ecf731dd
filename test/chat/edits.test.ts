import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { Edits, maxEditsFollowed } from '../../src/chat/edits.ts'
import type { Row } from '../../src/chat/entity.ts'
import { maxErased } from '../../src/chat/erasing.ts'
import type { Write } from '../../src/chat/outcome.ts'
import { jsonRow, numberFromKey, numberKey } from '../../src/chat/row-bytes.ts'
import { isIn, joinSpans, withoutSpans } from '../../src/chat/seq-ranges.ts'
import type { Span } from '../../src/chat/seq-ranges.ts'
import { tables } from '../../src/chat/tables.ts'
import { TopicState } from '../../src/chat/topic-state.ts'
import { anna, chat, codes, limits, people, pub, team } from './world.ts'

const replacing = (seq: number): string => `{"replace":":${seq}"}`
const alone = (seq: number): Span => [seq, seq + 1]

function reopened(edits: Edits): Edits {
  const writes: Write[] = []
  edits.takeWrites(writes)
  return new Edits(writes.filter((it): it is Row => it.value !== null))
}

const someSpans = fc
  .array(fc.tuple(fc.integer({ min: 1, max: 200 }), fc.integer({ min: 1, max: 20 })))
  .map((all) => joinSpans(all.map(([low, length]) => [low, low + length])))
const twoLists = fc.tuple(someSpans, someSpans)
/** For each message how far it reaches back; 0: it is no edit. */
const messages = fc.array(fc.oneof(fc.constant(0), fc.nat(4), fc.nat(200)), {
  minLength: 150,
  maxLength: 200,
})

test('edits go with their message, as a plain list of them says', async () => {
  await fc.assert(
    fc.property(messages, someSpans, twoLists, someSpans, (backs, asked, lists, removed) => {
      const written = new Edits([])
      for (const [at, back] of backs.entries()) written.add(at + 1, replacing(at + 1 - back))
      written.forget(removed)
      const list = backs
        .map((back, at) => ({ seq: at + 1, edited: at + 1 - back }))
        .filter(({ seq, edited }) => edited >= 1 && edited < seq && !isIn(removed, seq))
      const going: Span[] = []
      for (const { seq, edited } of list)
        if (isIn(asked, edited) || isIn(going, edited)) going.push(alone(seq))
      const inner = list.filter(({ edited }) => isIn(asked, edited)).map(({ seq }) => alone(seq))

      for (const edits of [written, reopened(written)]) {
        expect(edits.withEdits(asked, lists)).toEqual(
          joinSpans([...asked, ...withoutSpans(going, joinSpans(lists.flat()))]),
        )
        expect(edits.withoutEdits(asked)).toEqual(withoutSpans(asked, inner))
      }
    }),
  )
})

test('a row is what it was in 0.3.1', () => {
  const edits = new Edits([])
  edits.add(130, replacing(7))
  edits.add(133, replacing(130))
  const writes: Write[] = []
  edits.takeWrites(writes)
  const value = jsonRow(JSON.parse('[[2,7],[5,130]]'))
  expect(writes).toEqual([{ table: tables.edit, key: numberKey(2), value }])
})

test('edits of edits are followed only so far, and those of the message itself all the way', () => {
  const edits = new Edits([])
  const end = 3 + maxEditsFollowed
  for (let seq = 2; seq <= end; seq++) edits.add(seq, replacing(seq - 1))
  edits.add(end + 1, replacing(1))
  expect(edits.withEdits([alone(1)], [])).toEqual([[1, end], alone(end + 1)])
})

test('the rows about edits go with the rows of their messages, some in each batch', () => {
  const w = people()
  w.run(anna, team, { kind: 'sub', create: 'grp' })
  const state = new TopicState(team, [...w.rows.get(team)!.values()])
  state.head.seq = 3 * maxErased - 1
  for (let seq = 2; seq <= state.head.seq; seq += 8) state.written(seq, replacing(1), 0, { limits })
  const ofEdits = () => state.takeWrites().filter(({ table }) => table === tables.edit)
  const pages = new Set(ofEdits().map(({ key }) => numberFromKey(key)))

  state.hide('', [[1, state.head.seq + 1]])
  do {
    const writes = ofEdits()
    expect(writes).toHaveLength(maxErased / 64)
    for (const { key, value } of writes) if (value === null) pages.delete(numberFromKey(key))
  } while (state.erase())
  expect(pages.size).toBe(0)
})

test.for(['x:1', ':1x', ':+1', ': 1', ':1:2', '1', 1, [':1']])(
  'an edit of %j is refused, because apps do not agree on what it means',
  (replace) => {
    const w = people()
    w.run(anna, team, { kind: 'sub', create: 'grp' })
    w.run(anna, team, pub('first'))
    const head = JSON.stringify({ replace })
    expect(codes(w.run(anna, team, pub('better', { head })))).toEqual([400])
  },
)

test.for([
  ['grp', ':0', 400],
  ['grp', ':00', 400],
  ['grp', ':1', 202],
  ['grp', ':2', 422],
  ['grp', ':3', 422],
  ['grp', ':268435456', 422],
  ['chn', ':1', 202],
  ['chn', ':2', 422],
] as const)('in a %s with one message, an edit of %s gets %i', ([create, replace, code]) => {
  const w = people()
  w.run(anna, team, { kind: 'sub', create })
  w.run(anna, team, pub('first'))
  const head = JSON.stringify({ replace })
  expect(codes(w.run(anna, team, pub('better', { head })))).toEqual([code])
})

test('an invitation to a call cannot pose as the end of a later one', () => {
  const w = people()
  w.run(anna, chat, { kind: 'sub' })
  const head = '{"replace":":5","webrtc":"finished"}'
  expect(codes(w.run(anna, chat, pub('call', { head })))).toEqual([422])
})
