import { expect, test } from 'vitest'
import { pagePart } from './page-part.ts'

interface Reacted {
  readonly val: string
  readonly count: number
  readonly users?: readonly string[]
}
interface Functions {
  readonly nothing: string
  readonly changed: (before: readonly Reacted[], user: string, val: string) => Reacted[]
  readonly choices: (own: unknown, everywhere: readonly string[]) => string[]
  readonly questions: (seqs: readonly number[]) => { low: number; hi: number }[][]
  readonly people: (reacted: Reacted, me: string, nameOf: (user: string) => string) => string
}

const { nothing, changed, choices, questions, people } = pagePart<{ reacted: Functions }>(
  'reacted.js',
).reacted

const said = (reacted: readonly Reacted[]) =>
  reacted.map(({ val, count, users = [] }) => `${val} ${count} ${users.join()}`)

test('each user has one reaction to a message: another one replaces it, or takes it back', () => {
  const one = changed([], 'ann', '👍')
  const two = changed(one, 'ben', '👍')
  expect(said(two)).toEqual(['👍 2 ann,ben'])
  const other = changed(two, 'ann', '🎉')
  expect(said(other)).toEqual(['👍 1 ben', '🎉 1 ann'])
  expect(said(changed(other, 'ann', '🎉'))).toEqual(said(other)) // it was told twice
  expect(said(changed(other, 'ben', nothing))).toEqual(['🎉 1 ann'])
  expect(changed(one, 'ann', nothing)).toEqual([])
})

test('in a channel those stay who reacted and are not named', () => {
  const before = [{ val: '👍', count: 7, users: ['me'] }]
  expect(said(changed(before, 'me', '🎉'))).toEqual(['👍 6 ', '🎉 1 me'])
})

test('the admins of a chat say with what people may react, or nothing', () => {
  expect(choices(undefined, ['👍'])).toEqual(['👍'])
  expect(choices(['yes', 'no'], ['👍'])).toEqual(['yes', 'no'])
  expect(choices({ vals: ['yes'] }, ['👍'])).toEqual(['yes'])
  expect(choices([nothing], ['👍'])).toEqual([])
})

test('what is drawn together is asked together, so many messages at a time as one answer has', () => {
  const one = [{ low: 3, hi: 6 }]
  expect(questions([5, 3, 4, 9])).toEqual([[...one, { low: 9, hi: 10 }]])
  expect(questions([])).toEqual([])
  const many = questions(Array.from({ length: 1_500 }, (_, i) => i + 1))
  expect(many).toEqual([[{ low: 1, hi: 1_001 }], [{ low: 1_001, hi: 1_501 }]])
})

test('people are named, oneself last; nobody else in a channel', () => {
  const nameOf = (user: string) => ({ ann: 'Ann', ben: 'Ben' })[user] ?? '?'
  const who = (count: number, ...users: string[]) =>
    people({ val: '👍', count, users }, 'me', nameOf)
  expect(who(3, 'me', 'ann', 'ben')).toBe('Ann, Ben, and you')
  expect(who(1, 'me')).toBe('you')
  expect(who(8, 'me')).toBe('7 people and you')
  expect(who(1)).toBe('1 person')
})

test('a name that is no text does not stop the page from being drawn', () => {
  expect(people({ val: '👍', count: 1, users: ['eve'] }, 'me', () => 5 as never)).toBe('somebody')
})
