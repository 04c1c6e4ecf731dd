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
import { exportBackup, showFromBackup } from '../../src/backup/show.ts'
import type { BackupLine } from '../../src/backup/show.ts'
import { openStorage } from '../../src/backup/storage.ts'
import { verifyBackup } from '../../src/backup/verify.ts'
import { tables } from '../../src/chat/tables.ts'
import { fileIdFromBytes } from '../../src/ids/file-id.ts'
import { fndTopic, meTopic } from '../../src/ids/topic-name.ts'
import type { Effect } from '../../src/partition/effect.ts'
import { anna, ben, chat, people, pub, team } from '../chat/world.ts'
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

/** Cuts short the first row of that table whose key has so many bytes; null: any. */
async function backUpWithBadRow(w: World, name: string, table: number, keyBytes: number | null) {
  const place = mkdtempSync(join(tmpdir(), 'flotilla-unreadable-'))
  onTestFinished(() => rmSync(place, { recursive: true }))
  const at = new Repository(openStorage(place), new Seal(null))
  const rows = w.rows.get(name)!
  const [key, row] = [...rows].find(
    ([, it]) => it.table === table && it.key.length === (keyBytes ?? it.key.length),
  )!
  rows.set(key, { ...row, value: cutShort })
  const origin = { version: 'test', clock: new VirtualTime() }
  return { made: await createBackup(cutOf(w, w.now), at, origin, quiet), at }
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
  const w = world()
  const { made, at } = await backUpWithBadRow(w, name, table, keyBytes)
  expect((await at.manifest(made.id)).unreadable).toEqual(told)
  const places = new NewPlaces(1, 2, w.now)
  expect((await verifyBackup(made, at, quiet, places)).faults).toEqual([])

  const written: Effect[] = []
  const to: RestoreTarget = {
    prepare: async () => ({ partitions: 2, isComplete: false }),
    put: async (_partition, entry) => void written.push(...rowsIn(entry)),
    file: async () => undefined,
  }
  await restoreBackup(made, at, to, { places, leap: 1_000, now: w.now }, quiet)
  expect(written.filter(({ value }) => value?.length === 1 && value[0] === 1)).toHaveLength(1)
})

/** The texts of the messages, in any order, and the lines about what is left out. */
async function printed(lines: AsyncIterable<BackupLine>) {
  const texts = new Set<unknown>()
  const gaps: object[] = []
  for await (const line of lines) {
    if (line.kind === 'message') texts.add(line.content)
    if (line.kind === 'unreadable') gaps.push(line)
  }
  return { texts, gaps }
}

test.each<[string, string, number, number | null, object, string[]]>([
  ['an account', anna, tables.self, 0, { what: 'account' }, ['one', 'two']],
  ['a row of a list', anna, tables.list, null, { what: 'account' }, ['one', 'two']],
  ['a head', team, tables.self, 0, { what: 'topic' }, []],
  ['a description', team, tables.self, 1, { what: 'topic' }, []],
  ['a member', team, tables.member, 8, { what: 'topic' }, []],
  ['a message', team, tables.messages, null, { what: 'message', seq: 1 }, ['two']],
])('export and show go past %s, and say so', async (_, name, table, keyBytes, gap, ofTeam) => {
  const w = people()
  w.run(anna, team, { kind: 'sub', create: 'grp' })
  w.run(anna, chat, { kind: 'sub' })
  for (const text of ['one', 'two']) w.run(anna, team, pub(text))
  w.run(anna, chat, pub('elsewhere'))
  const { made, at } = await backUpWithBadRow(w, name, table, keyBytes)
  const gaps = [{ kind: 'unreadable', name, ...gap }]
  const texts = new Set([...ofTeam, 'elsewhere'])
  expect(await printed(exportBackup(made, at))).toEqual({ texts, gaps })
  expect(await printed(showFromBackup(made, at, meTopic(anna)))).toEqual({
    texts: name === anna ? new Set() : texts,
    gaps,
  })
})
