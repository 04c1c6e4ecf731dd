import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, beforeEach, expect, test } from 'vitest'
import { readHookSettings } from '../../src/hooks/settings.ts'
import { readSettingsFile } from '../../src/config/settings-file.ts'

let dir: string
beforeEach(() => {
  dir = mkdtempSync(join(tmpdir(), 'flotilla-settings-'))
})
afterEach(() => rmSync(dir, { recursive: true }))

const schema = {
  type: 'object',
  additionalProperties: false,
  required: ['url'],
  properties: { url: { type: 'string' } },
}

test('a settings file is read as its schema says', () => {
  const path = join(dir, 'hooks.json')
  writeFileSync(path, '{"url":"https://example.org"}')
  expect(readSettingsFile(path, schema)).toEqual({ url: 'https://example.org' })
})

test.for([
  ['no JSON', '{"url" 1}', 'line 1, column 8: it is not JSON'],
  ['a missing field', '{}', "the file must have required property 'url'"],
  ['a field of the wrong type', '{"url":1}', 'url in the file must be string'],
  ['an unknown field', '{"url":"","sekret":1}', 'the file has an unknown field "sekret"'],
])('%s: the error names the file and the fault', ([, text, fault]) => {
  const path = join(dir, 'hooks.json')
  writeFileSync(path, text!)
  expect(() => readSettingsFile(path, schema)).toThrow(path)
  expect(() => readSettingsFile(path, schema)).toThrow(fault)
})

test('a secret that is none: how to make one, and nothing else', () => {
  const path = join(dir, 'hooks.json')
  const write = (secret: unknown): void =>
    writeFileSync(path, JSON.stringify({ after: { url: 'https://example.org', secret } }))
  const cure = 'whsec_ and 32 random bytes; make one with: echo whsec_$(openssl rand -base64 32)'
  write('whsec_abc')
  expect(() => readHookSettings(path)).toThrow(
    new Error(`${path}: after.secret in the file must be ${cure}`),
  )
  write(7)
  expect(() => readHookSettings(path)).toThrow('after.secret in the file must be string')
  write([`whsec_${'a'.repeat(44)}`, `whsec_${'b'.repeat(44)}`])
  expect(readHookSettings(path).after?.secret).toHaveLength(2)
})

test.for([
  [{ url: 'https://example.org:port/' }, 'before.url in the file must be a URL such as'],
  [{ url: 'ftp://example.org/' }, 'before.url in the file must be a URL such as'],
  [{ headers: { authorization: 'abc\n' } }, 'authorization in the file must be one line'],
  [{ headers: { 'x key': 'abc' } }, 'before.headers in the file has an unknown field "x key"'],
] as const)('a hook to which no request could go is refused: %j', ([change, fault]) => {
  const path = join(dir, 'hooks.json')
  const good = { url: 'http://[::1]:80', headers: { 'X-Key': 'a b' }, onFailure: 'accept' }
  const before = { ...good, secret: `whsec_${'a'.repeat(44)}` }
  writeFileSync(path, JSON.stringify({ before }))
  expect(readHookSettings(path)).toEqual({ before })
  writeFileSync(path, JSON.stringify({ before: { ...before, ...change } }))
  expect(() => readHookSettings(path)).toThrow(fault)
})

test('a file that is not there is named', () => {
  const path = join(dir, 'none.json')
  expect(() => readSettingsFile(path, schema)).toThrow(path)
})
