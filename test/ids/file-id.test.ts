import * as fc from 'fast-check'
import { describe, expect, test } from 'vitest'
import {
  fileBytes,
  fileIdFromBytes,
  filesInText,
  fileUrl,
  isFileId,
  parseFileName,
  parseFileUrl,
} from '../../src/ids/file-id.ts'

const bytes = fc.uint8Array({ minLength: 16, maxLength: 16 })
const id = 'AAECAwQFBgcICQoLDA0ODw'

test('golden: bytes 0 to 15', () => {
  const file = fileIdFromBytes(Uint8Array.from({ length: 16 }, (_, i) => i))
  expect(file).toBe(`fil:${id}`)
  expect(fileUrl(file, 'jpeg')).toBe(`/v0/file/s/${id}.jpeg`)
  expect(fileUrl(file, '')).toBe(`/v0/file/s/${id}`)
})

test('an id, its bytes and its path say the same', async () => {
  await fc.assert(
    fc.property(bytes, (some) => {
      const file = fileIdFromBytes(some)
      expect(isFileId(file)).toBe(true)
      expect(fileBytes(file)).toEqual(some)
      expect(parseFileUrl(fileUrl(file, 'png'))).toBe(file)
    }),
  )
})

test('IDS-12: an id has 16 bytes', () => {
  expect(() => fileIdFromBytes(new Uint8Array(15))).toThrow('IDS-12')
})

describe('what clients name', () => {
  test.for([
    [`/v0/file/s/${id}.jpeg`, true],
    [`/v0/file/s/${id}`, true],
    [id, true],
    [`${id}.tar.gz`, true],
    [`${id}?x=1`, true],
    [`https://example.org/v0/file/s/${id}`, false],
    [`//example.org/${id}`, false],
    [`/v0/file/s/../../${id}`, false],
    [`/v0/file/s/${id}A`, false],
    [`/v0/file/s/${id.slice(1)}`, false],
    [`/v0/file/s/${id.slice(0, 21)}x`, false], // the spare bits are not clear
    [`/v0/file/s/${id.slice(0, 21)}é`, false],
    ['', false],
  ] as const)('%s: %s', ([url, isOurs]) => {
    expect(parseFileUrl(url)).toBe(isOurs ? `fil:${id}` : null)
  })
})

test('the files in a text are found once each, up to a bound', () => {
  const [a, b, c] = [1, 2, 3].map((n) => fileIdFromBytes(new Uint8Array(16).fill(n)))
  const [x, y, z] = [a, b, c].map((file) => fileUrl(file!, ''))
  const text = `/v0/file/s/short ${z}more {"url":"${x}.png"} ${x} https://example.org${y}?a ${z}`
  expect(filesInText(text, 32)).toEqual([a, b, c])
  expect(filesInText(text, 2)).toEqual([a, b])
})

test('an operator names a file by its id, its path or a URL', () => {
  const names = [
    id,
    `fil:${id}`,
    `/v0/file/s/${id}.png`,
    `https://chat.test/v0/file/s/${id}?asatt=1`,
    `127.0.0.1:6060/chat/v0/file/s/${id}`,
  ]
  expect(names.map(parseFileName)).toEqual(names.map(() => `fil:${id}`))
  expect(parseFileName('fil:short')).toBe(null)
})

test.for([
  '/v0/file/s/NAMED.png/../FETCHED.png',
  '/v0/file/s/NAMED.png\\%2e%2e\\FETCHED.png',
  'https://chat.test/v0/file/./s/FETCHED.png?/v0/file/s/NAMED.png',
  'https://chat.test/picture.png#/v0/file/s/NAMED.png',
  'NAMED/../FETCHED',
  // Behind nginx below a path, which decodes the address and merges slashes.
  'https://chat.test/chat/v0/file/s/NAMED.png%2f..%2fFETCHED.png',
  'https://chat.test/chat/v0/file/%73/FETCHED.png/v0/file/s/NAMED.png',
  'https://chat.test/chat/v0//file/s/FETCHED.png/v0/file/s/NAMED.png',
])('%s names no file for an operator, because a browser fetches another', (url) => {
  expect(parseFileName(url.replace('NAMED', id).replace('FETCHED', 'A'.repeat(22)))).toBe(null)
})
