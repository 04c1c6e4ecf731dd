import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, expect, test } from 'vitest'
import { defaultOptions } from '../../src/config/options.ts'
import { sharedSettings } from '../../src/config/shared-options.ts'

const key = new Uint8Array(32)
const folder = mkdtempSync(join(tmpdir(), 'flotilla-shared-options-'))
afterAll(() => rmSync(folder, { recursive: true }))

function file(name: string, text = '{}'): string {
  writeFileSync(join(folder, name), text)
  return join(folder, name)
}

test('only what must be the same on every node is told, and of a folder only that there is one', () => {
  expect(sharedSettings(defaultOptions(), key)).toEqual({})
  const own = { 'tick-ms': 60, 'client-tls-cert': '/own' }
  const shared = {
    'sign-up': 'open',
    'backup-folder': '/backups',
    'allowed-reactions': ['+', '-'],
  } as const
  expect(sharedSettings({ ...defaultOptions(), ...own, ...shared }, key)).toEqual({
    'sign-up': 'open',
    'backup-folder': 'set',
    'allowed-reactions': '+,-',
  })
})

test('nodes compare who gets in, and for how long', () => {
  const ways = {
    'login-providers': file('providers.json'),
    'anonymous-sign-up': 'yes',
    'token-lifetime-s': 60,
  } as const
  const told = sharedSettings({ ...defaultOptions(), ...ways }, key)
  expect(Object.keys(told).toSorted()).toEqual(Object.keys(ways).toSorted())
})

test('what decides how long things are kept is told, because one node that differs deletes them', () => {
  const kept = {
    'backup-every-s': 3_600,
    'backup-keep': 90,
    'backup-key-file': file('key'),
    'file-grace-s': 86_400,
    'delivery-keep-bytes': 2 ** 28,
    'delivery-keep-s': 1_000_000,
  }
  const told = sharedSettings({ ...defaultOptions(), ...kept }, key)
  expect(Object.keys(told).toSorted()).toEqual(Object.keys(kept).toSorted())
})

test.each([
  'hooks',
  'push',
  'turn-secret',
  'login-providers',
  'kim-tokens',
  'file-s3',
  'backup-s3',
  'backup-key-file',
])('of %s nodes compare the bytes, wherever the file is, and tell nothing to strangers', (name) => {
  const told = (path: string, clusterKey = key) =>
    sharedSettings({ ...defaultOptions(), [name]: path }, clusterKey)[name]
  const old = told(file('here', 'old'))
  expect(old).toMatch(/^a file with the fingerprint [\da-f]{8}$/)
  expect(told(file('there', 'old'))).toBe(old)
  expect(told(file('here', 'new'))).not.toBe(old)
  expect(told(file('here', 'old'), new Uint8Array(32).fill(1))).not.toBe(old)
})
