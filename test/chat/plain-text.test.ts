import { createRequire } from 'node:module'
import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { textFinder } from '../../src/chat/find-text.ts'
import { plainText, shortened } from '../../src/chat/plain-text.ts'
import { oddContent } from './odd-content.ts'

const { Drafty } = createRequire(import.meta.url)('tinode-sdk') as {
  Drafty: {
    parse(text: string): object
    toPlainText(content: unknown): string
    quote(header: string, uid: string, body: object): object
    append(first: object, second: object): object
  }
}

test.for([
  'just text',
  'this is *bold*, _so_ and `code`',
  'first line\nsecond line with https://flotilla.example/a?b=c',
  'hello @ann and #lunch 👩‍👩‍👧 *🇩🇪 ok*\nगुड *मॉर्निंग*',
  'Привет, *明天*\nschön',
])('what the SDK writes reads as the SDK says: %s', (said) => {
  const content = Drafty.parse(said) ?? said
  const text = plainText(content, true)
  expect(text?.replaceAll('\n', ' ')).toBe(Drafty.toPlainText(content)) // it makes spaces of line breaks
  expect(text?.split('\n').length).toBe(said.split('\n').length)
  expect(plainText(content)).toBe(text)
})

test('pictures and files have a sign and, if asked for, their place; links say where they lead', () => {
  const menu = { tp: 'EX', data: { name: 'menu.pdf', ref: '/v0/file/s/a.pdf' } }
  const file = { txt: 'see', fmt: [{ at: -1, key: 0 }], ent: [menu] }
  expect(plainText(file, true)).toBe('see 📎 menu.pdf')
  expect(plainText(file)).toBe('see 📎 menu.pdf /v0/file/s/a.pdf')
  const link = { tp: 'LN', data: { url: 'https://example.org/menu' } }
  const words = { txt: 'it is here', fmt: [{ at: 6, len: 4, key: 0 }], ent: [link] }
  expect(plainText(words, true)).toBe('it is here')
  expect(plainText(words)).toBe('it is here (https://example.org/menu)')
})

test('an answer stands below what it quotes, or alone', () => {
  const quote = Drafty.quote('Ben', 'usrAAAAAAAAAAB', Drafty.parse('What do *we* need?'))
  const answer = Drafty.append(quote, Drafty.parse('*Cups*: 2\n10 eggs'))
  expect(plainText(answer, true)).toBe('Cups: 2\n10 eggs')
  expect(plainText(answer)).toBe('Ben\nWhat do we need?\nCups: 2\n10 eggs')
})

test('what is no text is none, and odd formats do no harm', () => {
  for (const odd of [null, 7, [], {}, { txt: 7 }]) expect(plainText(odd)).toBe(null)
  const formats = [null, { at: 'x', len: 3 }, { at: 9, len: 9, tp: 'BR' }, { at: 1, len: -1 }, 7]
  expect(plainText({ txt: 'text', fmt: formats, ent: [null] })).toBe('text')
  // Each format of so many takes as long as the text, if nothing bounds it.
  const many = Array.from({ length: 50_000 }, () => ({ at: 0, len: 200_000, tp: 'HD' }))
  const text = plainText({ txt: 'x'.repeat(200_000), fmt: many })
  expect(text?.length).toBe(200_000 - 8_192)
})

test('a shortened text has as many characters as people count', () => {
  expect(shortened('👩‍👩‍👧👩‍👩‍👧👩‍👩‍👧', 2)).toBe('👩‍👩‍👧…')
  expect(shortened('明天早上', 4)).toBe('明天早上')
  expect(shortened(`a${'\u0301'.repeat(5_000)}`, 4).length).toBeLessThan(1_100)
})

test('whatever a client writes is shown and searched, and never an error', async () => {
  const find = textFinder('text')!
  const isRead = fc.property(oddContent, fc.boolean(), (content, isShort) => {
    const text = plainText(content, isShort)
    expect(text === null || typeof text === 'string').toBe(true)
    find(JSON.stringify(content))
  })
  await fc.assert(isRead, { numRuns: 5_000 })
})

test('formats that all name the same long file or link do not multiply it', () => {
  const long = 'x'.repeat(100_000)
  const ent = [
    { tp: 'EX', data: { name: long } },
    { tp: 'LN', data: { url: long } },
  ]
  for (const format of [{ at: -1 }, { at: 0, len: 1, key: 1 }]) {
    const fmt = Array.from({ length: 1_000 }, () => format)
    expect(plainText({ txt: 'a', fmt, ent })?.length).toBeLessThan(110_000)
  }
})

test('links that all cover the whole text are not all compared with it', () => {
  const txt = 'a'.repeat(8_192)
  let compared = 0
  const data = {
    get url() {
      compared++
      return txt
    },
  }
  const fmt = Array.from({ length: 1_000 }, () => ({ at: 0, len: txt.length }))
  expect(plainText({ txt, fmt, ent: [{ tp: 'LN', data }] })).toBe(txt)
  expect(compared).toBeLessThan(10)
})

test.for(['{"at":1e999,"len":-1e999}', '{"at":0.5,"len":0.25}', '{"len":1e300}'])(
  'the format %s covers nothing, and the bound holds behind it',
  (place) => {
    const txt = 'a'.repeat(8_192)
    const quotes = Array.from({ length: 6 }, () => ({ tp: 'QQ', len: txt.length }))
    const fmt = [{ tp: 'HD', ...JSON.parse(place) }, ...quotes]
    expect(plainText({ txt, fmt })?.slice(txt.length)).toBe('\n'.repeat(4))
  },
)
