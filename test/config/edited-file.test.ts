import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, beforeEach, expect, test } from 'vitest'
import { parseEditedJson, readEditedText } from '../../src/config/edited-file.ts'

let dir: string
beforeEach(() => {
  dir = mkdtempSync(join(tmpdir(), 'flotilla-edited-'))
})
afterEach(() => rmSync(dir, { recursive: true }))

const text = '{"text":"für 👍"}\r\n'
const swapped = (bytes: Buffer): Buffer => Buffer.from(bytes).swap16()

test.for([
  ['UTF-8', Buffer.from(text)],
  ['UTF-8 with a mark', Buffer.from(`\ufeff${text}`)],
  ['UTF-16, as Windows writes it', Buffer.from(`\ufeff${text}`, 'utf16le')],
  ['UTF-16, the other way round', swapped(Buffer.from(`\ufeff${text}`, 'utf16le'))],
] as const)('%s is read as it was written', ([, bytes]) => {
  const path = join(dir, 'file')
  writeFileSync(path, bytes)
  expect(readEditedText(path)).toBe(text)
})

test('text in an older encoding is refused, with its line', () => {
  const path = join(dir, 'file')
  writeFileSync(path, Buffer.from('{\n"text":"für"}', 'latin1'))
  expect(() => readEditedText(path)).toThrow(
    'line 2: there is a letter that is not UTF-8; save the file again, with the encoding UTF-8',
  )
})

test.for([
  ['{\n "a": 1,\n "b": 2,\n "a": 3}', 'line 4, column 3: "a" is there twice; keep one of them'],
  ['{"a": “b”}', 'line 1, column 7: “ is no quotation mark of JSON; write " instead'],
  ["{'a': 1}", 'line 1, column 2: \' is no quotation mark of JSON; write " instead'],
  ['{"a": 1,\r\n}', 'line 2, column 1: there is a comma before }; remove the comma'],
  ['["a",\n]', 'line 2, column 1: there is a comma before ]; remove the comma'],
  ['{"a": 1\n"b": 2}', 'line 2, column 1: a comma is missing; write one before this'],
  ['// mine\n{}', 'line 1, column 1: JSON has no comments; remove this one'],
  ['{"a": 1} # mine', 'line 1, column 10: JSON has no comments; remove this one'],
  ['{"a": "C:\\data"}', 'a backslash stands alone; write \\\\ for one, or / in a path'],
  ['{"a": "b\n}', 'line 1, column 9: a text does not end on its line; write " behind it'],
  ['{"a": {"b": 1}', 'the file ends too early; add the missing } or ]; was it copied whole?'],
  ['{"a": 1\u00a0}', 'column 8: there is a character that you cannot see (U+00A0); remove it'],
  ['{}\u200b', 'column 3: there is a character that you cannot see (U+200B); remove it'],
  ['{\0}\0', 'there is a zero byte, as in UTF-16; save the file again, with the encoding UTF-8'],
  ['\n', 'the file is empty; was it saved, or copied whole?'],
  ['{"a": yes}', "it is not JSON: Object value expected after ':'; correct it"],
] as const)('%j is refused with its place and a cure', ([json, message]) => {
  expect(() => parseEditedJson(json)).toThrow(message)
})

test('values are those of JSON', () => {
  const json = '{"a":[1,2.5e3,-0,true,null,"\\u00fc\\n"],"b":{}}'
  expect(parseEditedJson(json)).toEqual(JSON.parse(json))
})
