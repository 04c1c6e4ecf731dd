import { createHash } from 'node:crypto'
import { mkdtempSync, rmSync } from 'node:fs'
import fs from 'node:fs/promises'
import { syncBuiltinESMExports } from 'node:module'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, beforeEach, expect, test, vi } from 'vitest'
import { createBackup } from '../../src/backup/create.ts'
import { eraseFromAll } from '../../src/backup/erase.ts'
import { backupsOfOthers } from '../../src/backup/other-clusters.ts'
import { Repository } from '../../src/backup/repository.ts'
import { Seal } from '../../src/backup/seal.ts'
import { openStorage } from '../../src/backup/storage.ts'
import { fileIdFromBytes } from '../../src/ids/file-id.ts'
import { anna, ben, people } from '../chat/world.ts'
import type { World } from '../chat/world.ts'
import { VirtualTime } from '../peer/virtual-time.ts'
import { cutOf } from './cut-of.ts'

// A place that fails to give a part of a backup which is whole.

const failing = { part: null as string | null, code: '' }
const quiet = { progress: () => undefined }
const time = new VirtualTime(1_800_000_000_000)
const picture = Buffer.from('a picture')
const clusterOn = (disk: string) => ({ id: '1', name: 'chat', disk, disks: [disk] })
let place: string

beforeEach(() => {
  place = mkdtempSync(join(tmpdir(), 'flotilla-reads-'))
  Object.assign(failing, { part: null, code: 'EMFILE' })
  const { readFile } = fs
  vi.spyOn(fs, 'readFile').mockImplementation(async (path, options) => {
    const { part, code } = failing
    if (part === null || !(path as string).includes(part)) return readFile(path, options)
    throw Object.assign(new Error(code), { code })
  })
  syncBuiltinESMExports()
})
afterEach(() => {
  vi.restoreAllMocks()
  syncBuiltinESMExports()
  rmSync(place, { recursive: true })
})

const opened = () => new Repository(openStorage(place), new Seal(null))

function backup(w: World, { to = opened(), disk = 'a', content = [picture] } = {}) {
  time.advance(60_000)
  const source = {
    ...cutOf(w, time.now()),
    async *file() {
      yield* content
    },
  }
  return createBackup(source, to, { version: 'test', cluster: clusterOn(disk), clock: time }, quiet)
}

test('a backup with the last copy of a file stays while the place fails to give it', async () => {
  const w = people()
  const id = fileIdFromBytes(new Uint8Array(16).fill(1), 0)
  const hash = createHash('sha256').update(picture).digest('hex')
  w.ask(id, { kind: 'file-begin', uid: anna })
  w.ask(id, { kind: 'file-commit', file: { size: picture.length, type: 'a/b', hash, at: 1 } })
  const first = await backup(w)
  await opened().save({ ...(await backup(w)), files: [], missingFiles: [id] })
  failing.part = first.id
  const to = opened()
  await to.prune(1, (await backup(w, { to, content: [] })).id)
  expect([...to.unusable.keys()]).toEqual([first.id])
  failing.part = null
  const later = opened()
  const made = await backup(w, { to: later, content: [] })
  expect(made.files).toHaveLength(1)
  await later.prune(1, made.id)
  expect(await later.ids()).toEqual([made.id])
})

// A share that is mounted `soft` says EIO when its server is late.
test.for(['EMFILE', 'EACCES', 'EIO'])(
  'after %s the backup of another cluster stays',
  async (code) => {
    const theirs = await backup(people(), { disk: 'b' })
    const own = await backup(people())
    Object.assign(failing, { part: theirs.id, code })
    const to = opened()
    const spared = (await backupsOfOthers(to, clusterOn('a'), time.now())).map(({ id }) => id)
    expect(await to.prune(1, own.id, spared)).toEqual([])
  },
)

test('nobody is erased from the backup of another cluster that the place failed to give for a moment', async () => {
  const theirs = await backup(people(), { disk: 'b' })
  const own = await backup(people())
  failing.part = theirs.id
  const to = opened()
  const spared = (await backupsOfOthers(to, clusterOn('a'), time.now())).map(({ id }) => id)
  failing.part = null
  expect(await eraseFromAll([anna], to, spared)).toEqual([own.id])
})

test('a cluster with other accounts does not get into a place that fails to give its chunks', async () => {
  const only = (user: string): World => {
    const w = people()
    for (const name of w.rows.keys()) if (name !== user) w.rows.delete(name)
    return w
  }
  const real = await backup(only(ben))
  failing.part = 'chunks'
  await expect(backup(only(anna))).rejects.toThrow('EMFILE')
  expect(await opened().ids()).toEqual([real.id])
})
