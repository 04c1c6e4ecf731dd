import { createHash } from 'node:crypto'
import { existsSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { afterEach, beforeEach, expect, test } from 'vitest'
import { createBackup } from '../../src/backup/create.ts'
import { eraseFromAll } from '../../src/backup/erase.ts'
import { Repository } from '../../src/backup/repository.ts'
import { Seal } from '../../src/backup/seal.ts'
import { openStorage } from '../../src/backup/storage.ts'
import { verifyBackup } from '../../src/backup/verify.ts'
import { fileIdFromBytes } from '../../src/ids/file-id.ts'
import { anna, ben, people, World } from '../chat/world.ts'
import { VirtualTime } from '../peer/virtual-time.ts'
import { cutOf } from './cut-of.ts'

const quiet = { progress: () => undefined }
const time = new VirtualTime(1_800_000_000_000)
const picture = Buffer.from('a picture')
let place: string

beforeEach(() => {
  place = mkdtempSync(join(tmpdir(), 'flotilla-place-'))
})
afterEach(() => rmSync(place, { recursive: true }))

function opened(key: Uint8Array | null = null): Repository {
  return new Repository(openStorage(place), new Seal(key))
}

function withFile(): World {
  const w = people()
  const id = fileIdFromBytes(new Uint8Array(16).fill(1), 0)
  const hash = createHash('sha256').update(picture).digest('hex')
  w.ask(id, { kind: 'file-begin', uid: anna })
  w.ask(id, { kind: 'file-commit', file: { size: picture.length, type: 'image/png', hash, at: 1 } })
  return w
}

function backup(w: World, to = opened(), disk?: string) {
  time.advance(60_000)
  const source = {
    ...cutOf(w, time.now()),
    async *file() {
      yield picture
    },
  }
  const cluster = { id: '1', name: 'chat', ...(disk !== undefined && { disk }) }
  return createBackup(source, to, { version: 'test', cluster, clock: time }, quiet)
}

test('an encrypted backup does not build on a plain one, whose files its key cannot read', async () => {
  const w = withFile()
  const plain = await backup(w)
  const key = Buffer.alloc(32, 7)
  await expect(backup(w, opened(key))).rejects.toThrow('is not encrypted')
  expect(await opened().ids()).toEqual([plain.id])
  expect((await verifyBackup(plain, opened(), quiet)).faults).toEqual([])
})

test('chunks that were removed from the place are written again by the next backup', async () => {
  const w = withFile()
  await backup(w)
  rmSync(join(place, 'chunks'), { recursive: true })
  const next = await backup(w)
  expect(next.files).toHaveLength(1)
  expect((await verifyBackup(next, opened(), quiet)).faults).toEqual([])
  expect((await backup(w)).counts.addedBytes).toBe(0)
})

test('a cluster that waits for its restore does not put an empty backup before the real ones', async () => {
  await backup(new World())
  const real = await backup(people())
  await expect(backup(new World())).rejects.toThrow('founded anew')
  expect((await opened().named('latest', time)).id).toBe(real.id)
})

test('a place refuses a cluster with other accounts, and takes one that was restored from an older backup', async () => {
  const without = (...users: readonly string[]): World => {
    const w = people()
    for (const name of w.rows.keys()) if (users.includes(name)) w.rows.delete(name)
    return w
  }
  const everybody = [...people().rows.keys()].filter((name) => name.startsWith('usr'))
  const only = (user: string) => without(...everybody.filter((it) => it !== user))
  await backup(only(ben))
  const chunks = await opened().storage.list('chunks')
  await expect(backup(without(ben))).rejects.toThrow('accounts that this cluster has never had')
  expect(await opened().storage.list('chunks')).toEqual(chunks)
  await backup(people())
  await backup(only(ben))
})

test('a place tells without its key whose the last backup is, unless the node was too old to say it', async () => {
  const sealed = opened(Buffer.alloc(32, 7))
  await backup(people(), sealed, 'a')
  expect(await opened().isOfAnother(['b', 'a'])).toBe(false)
  expect(await opened().isOfAnother(['b'])).toBe(true)
  await backup(people(), sealed)
  expect(await opened().isOfAnother(['b'])).toBe(false)
})

test('a backup says who has uploaded a file and when, also if the one before did not', async () => {
  const w = withFile()
  const first = await backup(w)
  expect(first.files).toMatchObject([{ uid: anna, at: 1 }])
  await opened().save({
    ...first,
    files: first.files.map(({ uid: _uid, at: _at, ...file }) => file),
  })
  expect((await backup(w)).files).toEqual(first.files)
})

test('a backup whose chunks somebody has removed meanwhile does not come to exist', async () => {
  const to = opened()
  const write = to.storage.write.bind(to.storage)
  to.storage.write = async (path, bytes) => {
    await write(path, bytes)
    to.storage.write = write
    await opened().prune(Infinity)
  }
  await expect(backup(withFile(), to)).rejects.toThrow('Start again')
  expect(await to.ids()).toEqual([])
})

test.for([
  ['a chunk that no backup needs', `ab/${'ab'.repeat(32)}`, false],
  ['the draft of one', `ab/${'ab'.repeat(32)}.7-1.part`, false],
  ['a file of another program', 'fake/000001', true],
  ['a chunk of a place within this one', `chunks/ab/${'ab'.repeat(32)}`, true],
] as const)('what stays in the folder of the chunks: %s', async ([, name, stays]) => {
  const path = join(place, 'chunks', name)
  mkdirSync(dirname(path), { recursive: true })
  writeFileSync(path, 'something')
  await opened().prune(1)
  expect(existsSync(path)).toBe(stays)
})

test('a new backup keeps its chunks while the list of the place does not show it yet', async () => {
  const to = opened()
  const made = await backup(withFile(), to)
  const list = to.storage.list.bind(to.storage)
  to.storage.list = async (folder) => (folder === 'backups' ? [] : list(folder))
  await to.alone(time, () => to.prune(1, made.id))
  expect((await verifyBackup(made, opened(), quiet)).faults).toEqual([])
})

test('an older backup keeps its chunks if the list of the place lacks it for a moment', async () => {
  const older = await backup(withFile())
  const to = opened()
  await to.alone(time, async () => {
    const made = await backup(people(), to)
    const list = to.storage.list.bind(to.storage)
    to.storage.list = async (folder) => (folder === 'backups' ? [] : list(folder))
    await to.prune(2, made.id)
  })
  expect((await verifyBackup(older, opened(), quiet)).faults).toEqual([])
})

test('a user is erased also from a backup that the list of the place lacks for a moment', async () => {
  const older = await backup(withFile())
  const to = opened()
  await to.alone(time, async () => {
    await to.ids()
    to.storage.list = async () => []
    expect(await eraseFromAll([anna], to)).toEqual([older.id])
  })
})

test('a first backup goes on where it was broken off', async () => {
  const w = withFile()
  const overPoorLine = (): Repository => {
    const to = opened()
    const write = to.storage.write.bind(to.storage)
    let chunks = 0
    to.storage.write = async (path, bytes) => {
      if (path.startsWith('chunks/') && ++chunks > 1) throw new Error('the line broke')
      await write(path, bytes)
    }
    return to
  }
  await expect(backup(w, overPoorLine())).rejects.toThrow('the line broke')
  const made = await backup(w, overPoorLine())
  expect(await verifyBackup(made, opened(), quiet)).toMatchObject({ faults: [], wrongFiles: [] })
})

test('a new backup takes over nothing of a damaged one that was removed', async () => {
  const w = withFile()
  const { id } = await backup(w)
  const { storage } = opened()
  for (const path of await storage.list('chunks')) await storage.write(path, Buffer.from('damaged'))
  await storage.remove(`backups/${id}`)
  expect((await verifyBackup(await backup(w), opened(), quiet)).faults).toEqual([])
})

test('nor of a damaged rescue that was removed, which names no cluster', async () => {
  const rescue = () =>
    createBackup(cutOf(people(), time.now()), opened(), { version: 'test', clock: time }, quiet)
  const { id } = await rescue()
  const { storage } = opened()
  for (const path of await storage.list('chunks')) await storage.write(path, Buffer.from('damaged'))
  await storage.remove(`backups/${id}`)
  expect((await verifyBackup(await rescue(), opened(), quiet)).faults).toEqual([])
})

test('a backup is saved also if the list of the place does not show its chunks yet', async () => {
  const to = opened()
  to.storage.list = async () => []
  const made = await backup(withFile(), to)
  expect((await verifyBackup(made, opened(), quiet)).faults).toEqual([])
})
