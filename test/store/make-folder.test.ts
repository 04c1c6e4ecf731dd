import {
  chmodSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  rmSync,
  statSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, expect, test } from 'vitest'
import { openStorage } from '../../src/backup/storage.ts'
import { makeFolder, makeFolderInBackground } from '../../src/store/make-folder.ts'

const dir = mkdtempSync(join(tmpdir(), 'flotilla-folder-'))
afterAll(() => rmSync(dir, { recursive: true }))

test('makes what is missing, for its owner alone, and leaves what is there', () => {
  const path = join(dir, 'a/b/c')
  makeFolder(path)
  makeFolder(path)
  expect(statSync(path).mode & 0o777).toBe(0o700)
})

test('an empty folder is taken although this user may not read the one above it', async () => {
  const above = mkdtempSync(join(tmpdir(), 'flotilla-closed-'))
  const path = join(above, 'data')
  mkdirSync(path)
  chmodSync(above, 0o111)
  // Root may read everything.
  const isRoot = process.geteuid?.() === 0
  if (isRoot) process.seteuid?.(65_534)
  try {
    expect(() => readdirSync(above)).toThrow('EACCES')
    makeFolder(path)
    await makeFolderInBackground(path)
  } finally {
    if (isRoot) process.seteuid?.(0)
    chmodSync(above, 0o700)
    rmSync(above, { recursive: true })
  }
})

writeFileSync(join(dir, 'file'), '')
symlinkSync('nowhere', join(dir, 'link'))

test.for<[path: string, why: string]>([
  ['/proc/backups', 'make a folder in /proc'],
  ['/proc/a/b', 'make a folder in /proc'],
  [join(dir, 'file'), 'is a file'],
  [join(dir, 'file/below'), `${join(dir, 'file')} is a file`],
  [join(dir, 'link/below'), 'Is it mounted?'],
])('%s is refused at once', async ([path, why]) => {
  expect(() => makeFolder(path)).toThrow(why)
  const storage = openStorage(path)
  await expect(storage.write('chunks/a', Buffer.from('a'))).rejects.toThrow(
    `${path} cannot be used for backups`,
  )
})
