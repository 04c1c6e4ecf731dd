import { createHash } from 'node:crypto'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, beforeEach, expect, test } from 'vitest'
import { withMail } from '../../src/backup/added-mail.ts'
import { createBackup } from '../../src/backup/create.ts'
import { erasedIn, eraseFromAll } from '../../src/backup/erase.ts'
import { NewPlaces } from '../../src/backup/new-places.ts'
import { Repository } from '../../src/backup/repository.ts'
import { fileIn, rowsIn } from '../../src/backup/row-facts.ts'
import { Seal } from '../../src/backup/seal.ts'
import { openStorage } from '../../src/backup/storage.ts'
import { verifyBackup } from '../../src/backup/verify.ts'
import { fileNamed } from '../../src/chat/attachments.ts'
import { usageOfAll } from '../../src/chat/file-manifest.ts'
import type { OutboxItem } from '../../src/chat/outcome.ts'
import { fileIdFromBytes, filePath } from '../../src/ids/file-id.ts'
import type { FileId } from '../../src/ids/file-id.ts'
import { meTopic } from '../../src/ids/topic-name.ts'
import type { UserId } from '../../src/ids/user-id.ts'
import { decodeOutboxItem } from '../../src/partition/outbox.ts'
import { entityKey, entityOf, readMailRow, rowKeyOffset } from '../../src/partition/rows.ts'
import { anna, ben, chat, own, people, pub, team, World } from '../chat/world.ts'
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

async function* content(): AsyncGenerator<Buffer> {
  yield Buffer.from('ben')
}

async function backup(w: World, of = cluster) {
  time.advance(60_000)
  return createBackup(
    { ...cutOf(w, time.now()), file: content },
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

test('a new backup is searched for an erased user, also if that of a copy knows them as erased', async () => {
  const w = people()
  w.run(anna, team, { kind: 'sub', create: 'grp' })
  w.run(ben, team, { kind: 'sub' })
  w.run(ben, team, pub('a word of Ben'))
  w.ask(ben, { kind: 'close', admin: 'operator', forget: true })
  for (const disk of ['of the copy', 'of the original']) {
    const of = { ...cluster, disk, disks: [disk] }
    expect(await textOf((await backup(w, of)).id)).not.toContain('a word of Ben')
  }
})

test('what the cluster still has of an erased user is in no later backup either', async () => {
  const w = people()
  w.run(anna, team, { kind: 'sub', create: 'grp' })
  w.run(ben, team, { kind: 'sub' })
  w.run(ben, team, pub('a word of Ben'))
  w.ask(ben, { kind: 'close', admin: 'operator', forget: true })
  await backup(w)
  expect(await textOf((await backup(w)).id)).not.toContain('a word of Ben')
})

test('names of theirs that were under way between partitions go, too', async () => {
  const mailOf = (uid: UserId, name: string): OutboxItem[] => [
    { to: `tag:email:${name}`, fact: { kind: 'tag', target: meTopic(uid), gone: false } },
    { to: `nam:basic:${name}`, fact: { kind: 'name-free', holder: uid } },
    { to: `nam:basic:${name}`, fact: { kind: 'login-level', holder: uid, level: 'auth' } },
    { to: uid, fact: { kind: 'secret-changed', by: 's', login: name } },
  ]
  const cut = cutOf(people(), time.now())
  const rows = async function* () {
    yield withMail([], [...mailOf(ben, 'benjamin'), ...mailOf(anna, 'annabel')], 1)
    yield* cut.rows(1)
  }
  const { id } = await createBackup({ ...cut, rows }, at, { version: 'test', clock: time }, quiet)
  await eraseFromAll([ben], at)
  expect((await textOf(id)).match(/benjamin|annabel/g)).toEqual(Array(4).fill('annabel'))
  expect((await verifyBackup(await at.manifest(id), at, quiet)).faults).toEqual([])
})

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
  expect(await eraseFromAll([ben], at)).toEqual([old])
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
  expect((await at.manifest(old)).counts.messages).toBe(4)
  // It is done once: the next backup has nothing left to do.
  await backup(w)
  expect(await eraseFromAll([ben], at)).toEqual([])
})

test('their notes on a group and their place in a tag go, and those of others stay', async () => {
  const w = people()
  w.run(anna, team, { kind: 'sub', create: 'grp' })
  w.run(ben, team, { kind: 'sub' })
  for (const uid of [anna, ben]) {
    w.run(uid, team, { kind: 'set', desc: { private: `a note of ${uid}` } })
    w.fact('tag:chess', { kind: 'tag', target: meTopic(uid), gone: false })
  }
  const { id } = await backup(w)
  await eraseFromAll([ben], at)
  expect((await textOf(id)).match(/a note of [\w-]+/g)).toEqual([`a note of ${anna}`])
  const found = (await restored(id, w)).ask('tag:chess', { kind: 'tag-find', limit: 9 })
  expect(found).toEqual([meTopic(anna)])
})

test('a place has the backups of one cluster', async () => {
  await backup(people())
  const other = backup(people(), { id: '2', name: 'other' })
  await expect(other).rejects.toThrow('has backups of another cluster (chat)')
})

test('a cluster that was restored from a place erases users there', async () => {
  const w = people()
  const { id } = await backup(w)
  w.ask(ben, { kind: 'close', admin: 'operator', forget: true })
  await expect(backup(w, { id: '2', name: 'chat' })).rejects.toThrow('flotilla backup erase')
  expect(await eraseFromAll(await erasedIn(cutOf(w, time.now())), at)).toEqual([id])
  expect(await textOf(id)).not.toContain('"fn":"Ben"')
  expect(await textOf(id)).toContain('"fn":"Anna"')
})

function upload(w: World, n: number, uid: UserId | ''): FileId {
  const id = fileIdFromBytes(new Uint8Array(16).fill(n), 0)
  w.ask(id, { kind: 'file-begin', uid })
  w.ask(id, { kind: 'file-commit', file: { size: 3, type: 'a/b', hash, at: 1 } })
  return id
}

/** The entities that `w` knows, as a backup has them, after its outbox has been sent. */
async function restored(id: string, w: World): Promise<World> {
  const manifest = await at.manifest(id)
  const [back, places] = [new World(), new NewPlaces(1, 1, w.now, manifest.erased)]
  expect((await verifyBackup(manifest, at, quiet, places)).faults).toEqual([])
  const rows = (await Promise.all(manifest.partitions.flat().map((it) => at.get(it)))).flatMap(
    rowsIn,
  )
  for (const name of w.rows.keys()) {
    const its = rows.filter(({ key }) => Buffer.compare(entityOf(key), entityKey(name)) === 0)
    const parts = its.map(({ key, value }) => {
      const row = { table: key[rowKeyOffset - 1]!, key: key.subarray(rowKeyOffset), value: value! }
      return [`${row.table}:${Buffer.from(row.key).toString('hex')}`, row] as const
    })
    back.rows.set(name, new Map(parts))
    back.open(name)
  }
  for (const { key, value } of places.mail().get(1) ?? []) {
    if (readMailRow(key, value!).kind !== 'item') continue
    const { to, fact } = decodeOutboxItem(value!)
    back.fact(to, fact)
  }
  return back
}

test('after a restore an erased user is in no group, an admin has theirs, and their chats are gone', async () => {
  const w = people()
  w.run(ben, team, { kind: 'sub', create: 'grp' })
  w.run(anna, team, { kind: 'sub' })
  w.run(ben, team, { kind: 'set', sub: { user: anna, mode: 'JRWPAS' } })
  w.run(anna, team, { kind: 'set', sub: { mode: 'JRWPAS' } })
  w.run(anna, chat, { kind: 'sub' })
  const { id } = await backup(w)
  await eraseFromAll([ben], at)
  const back = await restored(id, w)
  expect(back.ask(team, { kind: 'topic' })).toMatchObject({ owner: anna })
  expect(back.ask(team, { kind: 'row', uid: ben })).toBeNull()
  expect(back.ask(chat, { kind: 'row', uid: anna })).toBeNull()
})

test('what an erased user has named and stored is released, with the picture of the sign-up', async () => {
  const w = people()
  const [face, annasFace] = [upload(w, 1, ''), upload(w, 2, '')]
  const [his, forwarded, later] = [upload(w, 3, ben), upload(w, 4, anna), upload(w, 5, anna)]
  const show = (uid: UserId, files: FileId[]) => {
    const card = { photos: files.map((file) => filePath + file.slice('fil:'.length)) }
    w.run(uid, own(uid), { kind: 'sub' })
    w.run(uid, own(uid), { kind: 'set', desc: { public: card }, files })
  }
  show(anna, [annasFace])
  show(ben, [face, annasFace])
  w.run(anna, team, { kind: 'sub', create: 'grp' })
  w.run(ben, team, { kind: 'sub' })
  w.run(ben, team, pub('x', { files: [face, his, forwarded] }))
  const idempotencyKey = { key: '1'.repeat(16), request: 1 }
  const message = { head: null, content: '"x"', files: [later], idempotencyKey }
  w.ask(team, { kind: 'schedule', uid: ben, at: w.now + 60_000, ...message })
  expect(w.ask(face, { kind: 'file-find' })).toMatchObject({ shown: true })
  const old = await backup(w)
  w.ask(ben, { kind: 'close', admin: 'operator', forget: true })
  await eraseFromAll((await backup(w)).erased ?? [], at)

  expect((await at.manifest(old.id)).files.map(({ id }) => id)).toEqual([
    annasFace,
    forwarded,
    later,
  ])
  const { partitions, counts } = await at.manifest(old.id)
  const rows = Buffer.concat(await Promise.all(partitions.flat().map((chunk) => at.get(chunk))))
  expect(counts.bytes).toBe(rows.length + 9)
  const back = await restored(old.id, w)
  const find = (file: FileId) => back.ask(file, { kind: 'file-find' })
  expect(find(face)).toBeNull()
  expect(find(annasFace)).toMatchObject({ shown: true })
  expect([find(forwarded), find(later)]).toMatchObject([{ isDeleted: true }, { isDeleted: true }])
  expect(back.ask(usageOfAll, { kind: 'file-usage' })).toEqual({ files: 3, bytes: 9 })
})

/** Ben has signed up with a picture, and Anna has sent it to a group. */
function withSharedFace(): { w: World; face: FileId } {
  const w = people()
  const face = upload(w, 1, '')
  w.run(ben, own(ben), { kind: 'sub' })
  w.run(ben, own(ben), { kind: 'set', desc: { public: { fn: 'B' } }, files: [face] })
  w.run(anna, team, { kind: 'sub', create: 'grp' })
  w.run(anna, team, pub('look', { files: [face] }))
  return { w, face }
}

test.for([
  { who: 'its user', order: [ben, anna] },
  { who: 'the other', order: [anna, ben] },
])('a picture of a sign-up goes with the last of two erasures, $who first', async ({ order }) => {
  const { w, face } = withSharedFace()
  const { id } = await backup(w)
  await eraseFromAll(order.slice(0, 1), at)
  expect((await at.manifest(id)).files).toMatchObject([{ id: face }])
  await eraseFromAll(order, at)
  expect((await at.manifest(id)).files).toEqual([])
  expect((await restored(id, w)).ask(usageOfAll, { kind: 'file-usage' })).toMatchObject({
    files: 0,
  })
})

test('a picture of a sign-up stays for its user, if it had not heard yet of the message of an erased one', async () => {
  const { w, face } = withSharedFace()
  w.fact(face, fileNamed(face, -1, false).fact)
  const cut = cutOf(w, time.now())
  const rows = async function* () {
    yield withMail([], [fileNamed(face, 1, false)], 1)
    yield* cut.rows(1)
  }
  const source = { ...cut, rows, file: content }
  const { id } = await createBackup(source, at, { version: 'test', clock: time }, quiet)
  await eraseFromAll([anna], at)
  expect((await at.manifest(id)).files).toMatchObject([{ id: face }])
  expect((await restored(id, w)).ask(face, { kind: 'file-find' })).toEqual({
    file: expect.objectContaining({ hash }),
    shown: false,
  })
})

test('a picture of a sign-up that waits for its sweep is in no backup after an erasure', async () => {
  const w = people()
  const face = upload(w, 1, '')
  w.run(ben, own(ben), { kind: 'sub' })
  w.run(ben, own(ben), { kind: 'set', desc: { public: { fn: 'B' } }, files: [face] })
  w.ask(ben, { kind: 'close', admin: 'operator', forget: true })
  for (let n = 0; n < 2; n++) expect(await backup(w)).toMatchObject({ files: [], missingFiles: [] })
})

test('files of an erased user that the cluster still has are in no backup', async () => {
  const w = people()
  upload(w, 1, ben)
  const files = async (): Promise<number> => {
    const made = await backup(w)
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
