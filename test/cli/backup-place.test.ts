import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, expect, onTestFinished, test, vi } from 'vitest'
import type { NodeStatus } from '../../src/admin/facts.ts'
import type { SecretReport } from '../../src/admin/secret-rotation.ts'
import { openRepository, tellOldSecret, tellOrigin } from '../../src/cli/commands/backup-place.ts'
import { program } from '../../src/cli/program.ts'

afterEach(() => vi.restoreAllMocks())

test.for([
  ['the same cluster', { id: 'a', name: 'office' }, ''],
  [
    'one that was founded anew',
    { id: 'b', name: 'office' },
    'other nodes, partitions, replicas or another secret',
  ],
  ['another one', { id: 'b', name: 'shop' }, 'a cluster called shop, and goes into office'],
  ['made by an old version', undefined, ''],
] as const)('where a backup is from: %s', async ([, origin, says]) => {
  let said = ''
  vi.spyOn(process.stderr, 'write').mockImplementation((text) => ((said += String(text)), true))
  const status = { cluster: { id: 'a', name: 'office' } } as NodeStatus
  await tellOrigin(origin === undefined ? {} : { cluster: origin }, { status: async () => status })
  if (says === '') expect(said).toBe('')
  else expect(said).toContain(says)
})

test.for([
  ['the secret was never changed', 1, 1, false],
  ['the new cluster has the secret of the backup', 3, 3, false],
  ['it has a later one', 3, 4, false],
  ['it was founded with the first secret alone', 3, 1, true],
  ['it has an old copy of secrets.json', 3, 2, true],
  ['the backup does not say', undefined, 1, false],
] as const)('a secret that was given up: %s', async ([, secretVersion, version, warns]) => {
  let said = ''
  vi.spyOn(process.stderr, 'write').mockImplementation((text) => ((said += String(text)), true))
  const manifest = { ...(secretVersion && { secretVersion }) }
  await tellOldSecret(manifest, { secret: async () => ({ version }) as SecretReport })
  if (warns) expect(said).toContain('flotilla secret rotate')
  else expect(said).toBe('')
})

test('a list fails if there are backups and none can be read', async () => {
  vi.spyOn(process.stderr, 'write').mockImplementation(() => true)
  const place = mkdtempSync(join(tmpdir(), 'flotilla-place-'))
  onTestFinished(() => rmSync(place, { recursive: true }))
  const list = () => program(['backup', 'list', place]).parseAsync()
  await list()
  mkdirSync(join(place, 'backups'))
  writeFileSync(join(place, 'backups', '2026-01-01T00-00-00.000Z'), 'something else')
  await expect(list()).rejects.toMatchObject({ exit: 'failed' })
})

test('an empty place, as of a variable that is not set, is not the current folder', () => {
  expect(() => openRepository('', undefined)).toThrow('Name a folder')
})

test('a key that cannot be read is named with its option', () => {
  expect(() => openRepository('nowhere', tmpdir())).toThrow('--key-file takes the file')
})

test('the address of a bucket is not taken for the file with its settings', () => {
  expect(() => openRepository('s3://bucket/chat', undefined)).toThrow('s3:FILE names a JSON file')
})

test('a key that is too short is not to be made anew in its file, which would be kept', () => {
  const folder = mkdtempSync(join(tmpdir(), 'flotilla-place-'))
  onTestFinished(() => rmSync(folder, { recursive: true }))
  writeFileSync(join(folder, 'key'), 'short')
  expect(() => openRepository('nowhere', join(folder, 'key'))).toThrow(/--secret-file NEW$/)
})
