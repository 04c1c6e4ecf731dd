import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { runInNewContext } from 'node:vm'
import { expect, test } from 'vitest'
import { textFinder } from '../../src/chat/find-text.ts'
import { root } from '../tidy-scan.ts'

interface Message {
  readonly topic: string
  readonly seq: number
  readonly ts: string
  readonly head?: { readonly replace: string }
  readonly content: unknown
}
interface Row {
  readonly topic: string
  readonly seq: number
  readonly text: string
}
interface Page {
  readonly limit: number
  readonly before?: number
}
interface Found {
  readonly merged: (rows: readonly Row[], messages: readonly Message[]) => Row[]
  readonly marked: (text: string, search: string) => [string, boolean][]
  readonly nextPage: (isAll: boolean, asked?: Page, answer?: object) => Page | null
}

const window: { flotilla: { found?: Found } } = { flotilla: {} }
runInNewContext(readFileSync(join(root, 'web/found.js'), 'utf8'), { window })
const { merged, marked, nextPage } = window.flotilla.found!

const said = (topic: string, seq: number, minute: number, content: unknown = 'x') => {
  const ts = `2026-12-24T10:${minute}:00.000Z`
  return { topic, seq, ts, content }
}
const places = (rows: readonly Row[]) => rows.map(({ topic, seq }) => `${topic} ${seq}`)

test('messages of all chats come newest first, each once, however the pages overlap', () => {
  const first = merged([], [said('grpA', 9, 30), said('usrB', 4, 50)])
  expect(places(first)).toEqual(['usrB 4', 'grpA 9'])
  const all = merged(first, [said('grpA', 9, 30), said('grpA', 7, 10), said('usrB', 3, 40)])
  expect(places(all)).toEqual(['usrB 4', 'usrB 3', 'grpA 9', 'grpA 7'])
})

test('an edit stands for the message that it replaced, whichever comes first', () => {
  const old = said('grpA', 3, 10, 'lunch on Friday')
  const edit = { ...said('grpA', 8, 20, 'lunch on Friday at 1'), head: { replace: ':3' } }
  for (const messages of [
    [old, edit],
    [edit, old],
  ])
    expect(merged([], messages)).toMatchObject([{ seq: 3, text: 'lunch on Friday at 1' }])
})

test.for([':8', ':9'])('an edit of %s that an earlier version took as 8 is no hit', (replace) => {
  expect(merged([], [{ ...said('grpA', 8, 20, 'no lunch'), head: { replace } }])).toEqual([])
})

test('an edit by somebody else does not take the place of a message', () => {
  const old = { ...said('grpA', 3, 10, 'lunch on Friday'), from: 'usrA' }
  const forged = { ...said('grpA', 8, 20, 'no lunch'), from: 'usrB', head: { replace: ':3' } }
  for (const [first, second] of [
    [old, forged],
    [forged, old],
  ] as const)
    expect(merged(merged([], [first]), [second])).toMatchObject([
      { from: 'usrB', text: 'no lunch' },
      { from: 'usrA', text: 'lunch on Friday' },
    ])
})

test('names of files count as text', () => {
  const content = { txt: 'the menu', ent: [{ tp: 'EX', data: { name: 'lunch.pdf' } }, {}] }
  expect(merged([], [said('grpA', 1, 10, content)])).toMatchObject([
    { text: 'the menu\nlunch.pdf' },
  ])
})

/** Words that are marked stand in brackets. */
const shown = (text: string, search: string) =>
  marked(text, search)
    .map(([part, isMarked]) => (isMarked ? `[${part}]` : part))
    .join('')

test.for([
  ['Lunch at the Café Zoé', 'cafe LUNCH', '[Lunch] at the [Café] Zoé'],
  ['Cafe\u0301 Zoe', 'café', '[Cafe\u0301] Zoe'],
  ['afternoon', 'noon after', '[afternoon]'],
  ['the ﬁrst 🎉 one', 'first', 'the [ﬁrst] 🎉 one'],
  ['مرحبا بالعالم', 'بالعالم', 'مرحبا [بالعالم]'],
  ['<b>bold</b>', 'b', '<[b]>[b]old</[b]>'],
  ['nothing here', 'lunch', 'nothing here'],
] as const)('%s, searched for %s', ([text, search, expected]) => {
  expect(shown(text, search)).toBe(expected)
})

test.for([
  ['[ΠΡΟΣ]ΟΧΗ', 'ΠΡΟΣ'],
  ['[οδός]', 'ΟΔΟΣ'],
  ['[Hauptstraße] 1', 'HAUPTSTRASSE'],
  ['[STRASSE]', 'Straße'],
  ['ılık [kapı]', 'KAPI'],
  ['[Łódź]', 'lodz'],
  ['[København]', 'kobenhavn'],
  ['[Đà] [Nẵng]', 'da nang'],
  ['[Ærø] [cœur] [Ħamrun] [Garður]', 'aero coeur hamrun gardur'],
  ['[مُحَمَّد]', 'محمد'],
  ['[שָׁלוֹם]', 'שלום'],
  ['[don’t] [“go”]', 'don\'t "go"'],
  ["[don't]", 'don’t'],
  ['I [❤] it', '❤\ufe0f'],
  ['[كتابي]', 'کتابی'],
  ['[می\u200cروم]', 'میروم'],
  ['[مرحـــبا]', 'مرحبا'],
  ['[Donau\u00adschiff]', 'donauschiff'],
] as const)('the server finds what the page marks: %s', ([expected, search]) => {
  const text = expected.replaceAll(/[[\]]/g, '')
  expect(textFinder(search)!(JSON.stringify(text))).toBe(true)
  expect(shown(text, search)).toBe(expected)
})

test('of a long message the part with the word is shown', () => {
  const long = shown(`${'🎉'.repeat(500)} lunch ${'b'.repeat(500)}`, 'lunch')
  expect(long).toMatch(/^…(🎉){39} \[lunch\] b+…$/u)
})

test('a message may consist of the word alone, however often', () => {
  expect(shown('lunch'.repeat(50_000), 'lunch')).toBe(`[${'lunch'.repeat(40)}]…`)
})

test('older messages are asked for until there are none', () => {
  expect(nextPage(false)).toEqual({ limit: 30 })
  expect(nextPage(false, { limit: 30 }, { before: 97 })).toEqual({ limit: 30, before: 97 })
  expect(nextPage(false, { limit: 30, before: 97 }, {})).toBeNull()
})

test('in all chats more of each are asked for, as long as there may be some', () => {
  expect(nextPage(true)).toEqual({ limit: 3 })
  const found = { grpA: [9, 8, 7], usrB: [1] }
  expect(nextPage(true, { limit: 3 }, { found })).toBeNull()
  expect(nextPage(true, { limit: 3 }, { found, more: true })).toEqual({ limit: 20 })
  // The server has stopped for another reason.
  expect(nextPage(true, { limit: 20 }, { found, more: true })).toBeNull()
  const many = { grpA: Array.from({ length: 100 }, (_, i) => i) }
  expect(nextPage(true, { limit: 100 }, { found: many, more: true })).toBeNull()
})

test('what others have written may be anything', () => {
  const odd = { ...said('grpA', 1, 10, { txt: 'lunch', ent: 1 }), head: { replace: 1 as never } }
  expect(merged([], [odd])).toMatchObject([{ seq: 1, text: 'lunch' }])
})
