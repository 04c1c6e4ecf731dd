import { describe, expect, test } from 'vitest'
import { findHits, rankHits } from '../../src/chat/rank.ts'
import { maxTerms, parseSearch, tagsInQuery, uniqueTag } from '../../src/chat/search-query.ts'
import { anna, ben, team } from './world.ts'
import { meTopic } from '../../src/ids/topic-name.ts'
import type { TopicName } from '../../src/ids/topic-name.ts'

/** Terms as written, without what they may also stand for. */
function terms(text: string): { and: string[]; or: string[] } | null {
  const query = parseSearch(text)
  if (query === null) return null
  return { and: query.and.map(([term]) => term ?? ''), or: query.or.map(([term]) => term ?? '') }
}

describe('the grammar', () => {
  test.each([
    ['a b c', ['a', 'b', 'c'], []],
    ['a,b,c', [], ['a', 'b', 'c']],
    ['a b,c', ['a'], ['b', 'c']],
    ['a,b c', ['c'], ['a', 'b']],
    ['a "b c"', ['a', 'b c'], []],
    ['a , b', [], ['a', 'b']],
    ['  Travel\tLondon ', ['travel', 'london'], []],
    ['a,', [], ['a']],
    [',a', [], ['a']],
    ['"a b",c d', ['d'], ['a b', 'c']],
    ['"a" b', ['a', 'b'], []],
  ])('%s', (text, and, or) => expect(terms(text)).toEqual({ and, or }))

  test.each(['', '   ', 'a,,b', 'a, ,b', 'a"b', '"a', '"a"b', '""', ','])('no query: %j', (text) =>
    expect(parseSearch(text)).toBeNull(),
  )

  test('bounds', () => {
    expect(parseSearch('x'.repeat(2_000))).toBeNull()
    expect(parseSearch('a '.repeat(maxTerms))).not.toBeNull()
    expect(parseSearch('a '.repeat(maxTerms + 1))).toBeNull()
    expect(parseSearch('a'.repeat(1_025))).toBeNull()
  })

  test('a long word that is nearly an address is read in one pass', { timeout: 5_000 }, () => {
    for (let n = 0; n < 5; n++) expect(parseSearch(`a@${'.'.repeat(60_000)}@`)).toBeNull()
  })

  test.each(['x@Müller.de', 'email:x@müller.de'])('%s is looked for as it is stored', (text) => {
    expect(tagsInQuery(parseSearch(text)!)).toContain('email:x@xn--mller-kva.de')
  })

  test('an address book is one query, and has nothing but addresses', () => {
    const book = Array.from({ length: 500 }, (_, i) => `anna${i}@example.org,+4930${1_000_000 + i}`)
    const query = parseSearch(book.join(','))!
    expect(tagsInQuery(query)).toHaveLength(1_000)
    expect(query.or.slice(0, 2)).toEqual([['email:anna0@example.org'], ['tel:+49301000000']])
    expect(parseSearch([...book, 'anna'].join(','))).toBeNull()
    expect(parseSearch([...book, ...book].join(','))).toBeNull()
  })
})

describe('what a term may stand for', () => {
  test.each([
    ['alice', ['alice', 'basic:alice', 'alias:alice']],
    ['Alice@Example.com', ['alice@example.com', 'email:alice@example.com']],
    ['email:a@b.com', ['email:a@b.com']],
    [
      '415-555-0123',
      ['415-555-0123', 'basic:415-555-0123', 'alias:415-555-0123', 'tel:+14155550123'],
    ],
    ['20481234', ['20481234', 'basic:20481234', 'alias:20481234', 'tel:+120481234']],
    ['+49(30)123456', ['+49(30)123456', 'tel:+4930123456']],
    ['"two words"', ['two words']],
    ['12345', ['12345', 'basic:12345', 'alias:12345']],
  ])('%s', (text, tags) => expect(parseSearch(text)?.and).toEqual([tags]))

  test('a trunk zero goes when the country is added', () => {
    expect(tagsInQuery(parseSearch('030123456', '49')!)).toContain('tel:+4930123456')
  })

  test.each([
    ['alias:Alice', 'alias:alice'],
    ['Alice', 'alias:alice'],
    ['al', null],
    ['a:b c', null],
    ['basic:x', 'basic:x'],
  ])('a tag looked up by itself: %s', (text, tag) => expect(uniqueTag(text)).toBe(tag))
})

test('hits and their rank', () => {
  const a = meTopic(anna)
  const b = meTopic(ben)
  const carriers = new Map([
    ['travel', [a, b, team]],
    ['alias:bob', [b]],
    ['london', [a]],
  ])
  const found = (text: string): string[] =>
    rankHits(
      findHits(parseSearch(text)!, carriers).map((hit) => ({
        ...hit,
        subcnt: hit.topic === team ? 5 : 0,
      })),
    ).map(({ topic }) => topic)
  expect(found('travel london')).toEqual([a])
  expect(found('travel nobody')).toEqual([])
  expect(found('nobody')).toEqual([])
  expect(found('travel')).toEqual([team, a, b])
  expect(found('travel,london')).toEqual([a, team, b]) // two tags before more members
  expect(found('travel,london,bob')).toEqual([b, a, team]) // an alias counts most
  expect(found('travel london,bob')).toEqual([b, a, team]) // or-terms only raise the rank
  expect(findHits(parseSearch('travel,london')!, carriers)).toContainEqual({
    topic: a,
    matched: ['travel', 'london'],
  })
})

test('no alias stands before the same login name, and neither before a proved number', () => {
  const [a, b] = [meTopic(anna), meTopic(ben)]
  const first = (text: string, hers: string, his: readonly string[]) => {
    const carriers = new Map([
      [hers, [a]],
      ...his.map((tag) => [tag, [b, team]] as [string, TopicName[]]),
    ])
    const hits = findHits(parseSearch(text)!, carriers)
    return rankHits(hits.map((hit) => ({ ...hit, subcnt: hit.topic === team ? 5 : 0 })))[0]!.topic
  }
  const words = Array.from({ length: maxTerms - 1 }, (_, i) => `word${i}`)
  expect(first('anna', 'basic:anna', ['alias:anna'])).toBe(a)
  expect(first(`anna,${words.join()}`, 'basic:anna', ['alias:anna', 'anna', ...words])).toBe(a)
  const number = '2025550123'
  const posing = [number, `alias:${number}`, `basic:${number}`, ...words]
  expect(first(`${number},${words.join()}`, `tel:+1${number}`, posing)).toBe(a)
})
