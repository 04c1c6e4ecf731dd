import { readFileSync, readdirSync } from 'node:fs'
import { join } from 'node:path'
import { parse } from '@formatjs/icu-messageformat-parser'
import { expect, test } from 'vitest'
import { errors } from '../../src/errors.ts'
import { root } from '../tidy-scan.ts'
import { pagePart } from './page-part.ts'

const web = join(root, 'web')
const scripts = readdirSync(web).filter(
  (name) => name.endsWith('.js') || name === 'app-changes.mjs',
)
const said = scripts.flatMap((name) => {
  const found = readFileSync(join(web, name), 'utf8').matchAll(/\bsay\(\s*(['"])(.+?)\1/g)
  return [...found].map(([, , text]) => text!)
})
const sentences = new Set<string>(Object.values(errors).map(({ says }) => says))
const files = readdirSync(join(web, 'words'))
const wordsOf = (file: string): Record<string, string> =>
  JSON.parse(readFileSync(join(web, 'words', file), 'utf8'))
/** The names of the values in a text. */
const valuesIn = (text: string) => [
  ...new Set(parse(text).flatMap((part) => ('value' in part && part.type > 0 ? [part.value] : []))),
]

test.for(files)('%s has each text of the page with its values, and no others', (file) => {
  const words = wordsOf(file)
  const own = Object.keys(words).filter((text) => !sentences.has(text))
  expect(own.toSorted()).toEqual([...new Set(said)].toSorted())
  for (const [text, other] of Object.entries(words))
    expect([text, valuesIn(other).toSorted()]).toEqual([text, valuesIn(text).toSorted()])
})

test('people are named and times are said in their language', () => {
  interface Parts {
    readonly reacted: { people(it: object, me: string, nameOf: (id: string) => string): string }
    readonly expiry: { said(seconds: number): string }
  }
  const people = { val: '👍', count: 3, users: ['ann', 'me'] }
  const { reacted } = pagePart<Parts>('reacted.js', 'de-AT', wordsOf('de.json'))
  expect(reacted.people(people, 'me', () => 'Ann')).toBe('1 Person, Ann und du')
  expect(pagePart<Parts>('expiry.js', 'de', wordsOf('de.json')).expiry.said(604_800)).toBe('7 Tage')
})

test('in each language of the app, "Last seen" says when', () => {
  const parts = join(root, 'dist/web/umd')
  const texts = readdirSync(parts)
    .filter((name) => name.endsWith('.prod.js'))
    .flatMap(
      (name) => readFileSync(join(parts, name), 'utf8').match(/"last_seen_timestamp":".*?"/) ?? [],
    )
  expect(texts).toContain('"last_seen_timestamp":"Last seen: {timestamp}"')
  expect(texts.filter((text) => text.split('{timestamp}').length !== 2)).toEqual([])
})

test('in Korean, the app finds the places for its values', () => {
  const parts = join(root, 'dist/web/umd')
  const korean = readdirSync(parts)
    .map((name) => readFileSync(join(parts, name), 'utf8'))
    .filter((text) => text.includes('"button_cancel":"취소"'))
    .join()
  expect(korean.match(/\{\p{Script=Hangul}+\}/gu)).toBeNull()
  expect(korean).toMatch(/"file_attachment_too_large":"[^"]*\{size\}[^"]*\{limit\}/)
})
