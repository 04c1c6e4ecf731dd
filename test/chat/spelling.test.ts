import { expect, test } from 'vitest'
import type { ChatLimits } from '../../src/chat/entity.ts'
import { parseSearch, uniqueTag } from '../../src/chat/search-query.ts'
import { normalTags } from '../../src/chat/tag-list.ts'
import { loginFrom } from '../../src/import/imported-people.ts'
import { normalAddress } from '../../src/session/addresses.ts'
import { faultOfLogin, loginAndPassword } from '../../src/session/secret.ts'

const limits = { maxTagCount: 16, minTagLength: 2, maxTagLength: 96 } as ChatLimits
const loginOf = (said: string): string => loginAndPassword(Buffer.from(`${said}:secret`))!.login

test.each([
  ...['राहुल', 'สมศักดิ์', 'தமிழ்', 'ကျော်', 'น้ำ'].map((name) => [name, name]),
  ['น\u0e4d\u0e49\u0e32', 'น้ำ'],
  ['İpek', 'ipek'],
  ['Rene\u0301', 'ren\u00e9'],
])('%s is the login, tag and address %s, and is found', (said, name) => {
  expect(loginOf(said)).toBe(name)
  expect(faultOfLogin(name, 2)).toBeNull()
  expect(loginFrom(said)).toBe(name)
  expect(normalTags([said, name], limits)).toEqual([name])
  expect(normalAddress('email', `${said}@example.org`)?.val).toBe(`${name}@example.org`)
  expect(parseSearch(said)?.and[0]).toContain(`basic:${name}`)
  expect(uniqueTag(`basic:${said}`)).toBe(`basic:${name}`)
})

test.each([
  ['a variation selector', 'anna\ufe0f'],
  ['a grapheme joiner', 'an\u034fna'],
  ['a filler', 'anna\u3164'],
  ['a frame', 'anna\u20dd'],
  ['a mark without a letter', 'an_\u0301na'],
  ['a mark twice', 'ก\u0e31\u0e31น'],
  ['a dot on a dotless i', 'l\u0131\u0307sa'],
  ['an accent on a dotless i', 'mart\u0131\u0301n'],
  ['a Thai dot under a Latin letter', 'admin\u0e3a'],
  ['a vowel in two pieces', '\u0905\u093e\u092e'],
  ['a heap of marks', 'ax\u0300\u0301\u0302\u0303\u0304\u0305\u0306'],
])('no login or tag has %s, and an import leaves it out', (_, said) => {
  expect(faultOfLogin(loginOf(said), 2)).not.toBeNull()
  expect(normalTags([said], limits)).toEqual([])
  expect(faultOfLogin(loginFrom(said), 2)).toBeNull()
})

test.each(['\u1f71λφα', '\u1112\u1161\u11ab', 'anna\u3164'])(
  'the login %s of an earlier version is looked for as it was stored',
  (login) => expect(loginOf(login)).toBe(login),
)

test('a tag may have a space inside', () => {
  expect(normalTags([' New York ', 'new\nyork'], limits)).toEqual(['new york'])
  expect(parseSearch('"New York"')?.and).toEqual([['new york']])
})

test('a login name that is far too long is not spelled to its end', () => {
  const login = loginOf('A'.repeat(100_000))
  expect(login.length).toBe(1_024)
  expect(faultOfLogin(login, 2)).toContain('2 to 32 letters')
})
