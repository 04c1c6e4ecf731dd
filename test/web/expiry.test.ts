import { expect, test } from 'vitest'
import { pagePart } from './page-part.ts'

interface Functions {
  readonly said: (seconds: number, unitDisplay?: 'long' | 'narrow') => string
  readonly notice: (seconds: number) => string
  readonly over: (
    aux: { keep?: number; keeping?: { from: number; since: number } },
    messages: readonly { seq: number; ts?: string; head?: { replace: string } }[],
    now: number,
  ) => number[]
}

const { said, notice, over } = pagePart<{ expiry: Functions }>('expiry.js').expiry

const at = (second: number) => Date.parse('2026-12-24T10:00:00Z') + second * 1_000
const messages = [0, 10, 50].map((second, i) => ({
  seq: i + 1,
  ts: new Date(at(second)).toISOString(),
}))

test('messages go when their time is over, but none from before it was chosen', () => {
  const aux = { keep: 60, keeping: { from: 2, since: at(5) } }
  expect(over(aux, messages, at(69))).toEqual([])
  expect(over(aux, messages, at(70))).toEqual([2])
  expect(over(aux, messages, at(10_000))).toEqual([2, 3])
})

test('an edit of a message that stays, stays', () => {
  const aux = { keep: 60, keeping: { from: 2, since: at(5) } }
  const edits = [1, 2].map((of) => ({ ...messages[2]!, seq: 3 + of, head: { replace: `:${of}` } }))
  expect(over(aux, edits, at(10_000))).toEqual([5])
})

test('with another time they begin anew', () => {
  const aux = { keep: 300, keeping: { from: 1, since: at(60) } }
  expect(over(aux, messages, at(359))).toEqual([])
  expect(over(aux, messages, at(360))).toEqual([1, 2, 3])
})

test('without a time, or if the server does not say from where on, all stay', () => {
  expect(over({ keep: 0, keeping: { from: 1, since: 0 } }, messages, at(1e6))).toEqual([])
  expect(over({ keep: 60 }, messages, at(1e6))).toEqual([])
})

test('a message that waits to be sent stays', () => {
  expect(over({ keep: 60, keeping: { from: 1, since: 0 } }, [{ seq: 9 }], at(1e6))).toEqual([])
})

test.for([
  [604_800, '7 days', '7d'],
  [86_400, '1 day', '1d'],
  [5_400, '90 minutes', '90m'],
  [61, '61 seconds', '61s'],
] as const)('%i s are %s', ([seconds, long, narrow]) => {
  expect(said(seconds)).toBe(long)
  expect(said(seconds, 'narrow')).toBe(narrow)
  expect(notice(seconds)).toContain(`go after ${long}.`)
})
