import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { createBackup } from '../../src/backup/create.ts'
import { NewPlaces } from '../../src/backup/new-places.ts'
import { Repository } from '../../src/backup/repository.ts'
import { restoreBackup } from '../../src/backup/restore.ts'
import type { RestoreTarget } from '../../src/backup/restore.ts'
import { rowsIn } from '../../src/backup/row-facts.ts'
import { Seal } from '../../src/backup/seal.ts'
import { openStorage } from '../../src/backup/storage.ts'
import { verifyBackup } from '../../src/backup/verify.ts'
import { tables } from '../../src/chat/tables.ts'
import { fileIdFromBytes } from '../../src/ids/file-id.ts'
import { fndTopic } from '../../src/ids/topic-name.ts'
import type { Effect } from '../../src/partition/effect.ts'
import { anna, ben, people, pub, team } from '../chat/world.ts'
import type { World } from '../chat/world.ts'
import { VirtualTime } from '../peer/virtual-time.ts'
import { cutOf } from './cut-of.ts'

const quiet = { progress: () => undefined }
const file = fileIdFromBytes(Buffer.alloc(16, 1))
const cutShort = Uint8Array.of(1)

/** Ben was erased, so a backup looks into every row. */
function world(): World {
  const w = people()
  w.run(anna, team, { kind: 'sub', create: 'grp' })
  w.run(ben, team, { kind: 'sub' })
  for (const uid of [anna, ben]) w.run(uid, team, pub('hello'))
  w.run(anna, fndTopic(anna), { kind: 'set', desc: { private: 'a' } })
  w.ask(file, { kind: 'file-begin', uid: anna })
  w.ask(ben, { kind: 'close', admin: 'operator', forget: true })
  return w
}

test.each<[string, string, number, number | null, string[] | undefined]>([
  ['an account', anna, tables.self, 0, [anna]],
  ['a head', team, tables.self, 0, [team]],
  ['a description', team, tables.self, 1, [team]],
  ['the manifest of a file', file, tables.self, 0, [file]],
  ['a row of a list', anna, tables.list, null, undefined],
  ['a member', team, tables.member, 8, undefined],
  ['a message', team, tables.messages, null, undefined],
])('%s that cannot be parsed is copied and restored', async (_, name, table, keyBytes, told) => {
  const place = mkdtempSync(join(tmpdir(), 'flotilla-unreadable-'))
  onTestFinished(() => rmSync(place, { recursive: true }))
  const at = new Repository(openStorage(place), new Seal(null))
  const w = world()
  const rows = w.rows.get(name)!
  const [key, row] = [...rows].find(
    ([, it]) => it.table === table && it.key.length === (keyBytes ?? it.key.length),
  )!
  rows.set(key, { ...row, value: cutShort })

  const origin = { version: 'test', clock: new VirtualTime() }
  const made = await createBackup(cutOf(w, w.now), at, origin, quiet)
  expect((await at.manifest(made.id)).unreadable).toEqual(told)
  const places = new NewPlaces(1, 2, w.now)
  expect((await verifyBackup(made, at, quiet, places)).faults).toEqual([])

  const written: Effect[] = []
  const to: RestoreTarget = {
    prepare: async () => ({ partitions: 2, isComplete: false }),
    put: async (_partition, entry) => void written.push(...rowsIn(entry)),
    file: async () => undefined,
    finish: async () => undefined,
  }
  await restoreBackup(made, at, to, { places, leap: 1_000, now: w.now }, quiet)
  expect(written.filter(({ value }) => value?.length === 1 && value[0] === 1)).toHaveLength(1)
})
