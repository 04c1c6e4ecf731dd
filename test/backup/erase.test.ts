import { createHash } from 'node:crypto'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, beforeEach, expect, test } from 'vitest'
import { createBackup } from '../../src/backup/create.ts'
import { eraseFromOlder } from '../../src/backup/erase.ts'
import { Repository } from '../../src/backup/repository.ts'
import { fileIn, rowsIn } from '../../src/backup/row-facts.ts'
import { Seal } from '../../src/backup/seal.ts'
import { openStorage } from '../../src/backup/storage.ts'
import { verifyBackup } from '../../src/backup/verify.ts'
import { fileIdFromBytes } from '../../src/ids/file-id.ts'
import { anna, ben, chat, people, pub, team } from '../chat/world.ts'
import type { World } from '../chat/world.ts'
import { cutOf } from './cut-of.ts'
import { VirtualTime } from '../peer/virtual-time.ts'

const cluster = { id: '1', name: 'chat' }
const quiet = { progress: () => undefined }
const hash = createHash('sha256').update('ben').digest('hex')
let place: string
let at: Repository
const time = new VirtualTime(1_800_000_000_000)

beforeEach(() => {
  place = mkdtempSync(join(tmpdir(), 'flotilla-erase-'))
  at = new Repository(openStorage(place), new Seal(null))
})
afterEach(() => rmSync(place, { recursive: true }))

async function backup(w: World, of = cluster) {
  time.advance(60_000)
  return createBackup(
    cutOf(w, time.now()),
    at,
    { version: 'test', cluster: of, clock: time },
    quiet,
  )
}

/** Everything in a backup, as text. */
async function textOf(id: string): Promise<string> {
  const { partitions } = await at.manifest(id)
  const rows = await Promise.all(partitions.flat().map(async (name) => rowsIn(await at.get(name))))
  return rows
    .flat()
    .map(({ value }) => Buffer.from(value ?? []).toString('latin1'))
    .join('\n')
}

test('who was erased is taken out of older backups, and nobody else', async () => {
  const w = people()
  w.ask('nam:basic:ben', {
    kind: 'login-move',
    uid: ben,
    level: 'auth',
    secret: 'hash of a password',
    by: '',
  })
  w.run(anna, team, { kind: 'sub', create: 'grp' })
  w.run(ben, team, { kind: 'sub' })
  w.run(anna, chat, { kind: 'sub' })
  for (const topic of [team, chat]) {
    w.run(anna, topic, pub('hers'))
    w.run(ben, topic, pub('a word of Ben'))
    w.run(anna, topic, pub('hers again'))
  }
  for (const [key, uid] of [anna, ben].entries()) {
    const content = `"scheduled by ${uid === ben ? 'Ben' : 'Anna'}"`
    const idempotencyKey = { key: `${key}`.repeat(16), request: 1 }
    w.ask(team, { kind: 'schedule', uid, at: w.now + 60_000, head: null, content, idempotencyKey })
  }
  for (const uid of [anna, ben]) w.run(uid, team, { kind: 'set', react: { seq: 1, val: '👍' } })
  w.run(ben, team, { kind: 'set', react: { seq: 3, val: '👍' } })
  const { id: old } = await backup(w)
  expect(await textOf(old)).toContain(`["${ben}",`)
  expect(await textOf(old)).toMatch(
    /a word of Ben[^]*hash of a password|hash of a password[^]*a word/,
  )
  w.ask(ben, { kind: 'close', admin: 'operator', forget: true })
  const newest = await backup(w)
  expect(newest.erased).toEqual([ben])
  expect(await eraseFromOlder(newest, at)).toEqual([old])
  await at.prune(Infinity)
  const left = await textOf(old)
  expect(left).not.toMatch(/a word of Ben|hash of a password|"fn":"Ben"|scheduled by Ben/)
  expect(left).toContain('scheduled by Anna')
  expect(left).not.toContain(`["${ben}",`)
  expect(left).toContain(`["${anna}",`)
  expect(left.match(/hers again/g)).toHaveLength(2)
  expect(left).toContain('"fn":"Anna"')
  const { faults, counts } = await verifyBackup(await at.manifest(old), at, quiet)
  expect(faults).toEqual([])
  expect(counts.messages).toBe(4)
  // It is done once: the next backup has nothing left to do.
  expect(await eraseFromOlder(await backup(w), at)).toEqual([])
})

test('a place has the backups of one cluster', async () => {
  await backup(people())
  const other = backup(people(), { id: '2', name: 'other' })
  await expect(other).rejects.toThrow('has backups of another cluster (chat)')
})

test('files of an erased user that the cluster still has are in no backup', async () => {
  const w = people()
  const id = fileIdFromBytes(new Uint8Array(16).fill(1), 0)
  w.ask(id, { kind: 'file-begin', uid: ben })
  w.ask(id, { kind: 'file-commit', file: { size: 3, type: 'a/b', hash, at: 1 } })
  const file = async function* () {
    yield Buffer.from('ben')
  }
  const files = async (): Promise<number> => {
    time.advance(60_000)
    const cut = { ...cutOf(w, time.now()), file }
    const made = await createBackup(cut, at, { version: 'test', clock: time }, quiet)
    await at.prune(Infinity)
    expect((await verifyBackup(made, at, quiet)).faults).toEqual([])
    const rows = await Promise.all(made.partitions.flat().map((chunk) => at.get(chunk)))
    expect(rows.flatMap(rowsIn).filter((row) => fileIn(row))).toHaveLength(made.files.length)
    return made.files.length
  }
  expect(await files()).toBe(1)
  w.ask(ben, { kind: 'close', admin: 'operator', forget: true })
  expect([await files(), await files()]).toEqual([0, 0])
})

test('what a file manager leaves among the backups is none of them', async () => {
  const { id } = await backup(people())
  writeFileSync(join(place, 'backups', 'Thumbs.db'), '')
  expect(await at.ids()).toEqual([id])
})
