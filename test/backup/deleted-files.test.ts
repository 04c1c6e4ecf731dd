import { createHash } from 'node:crypto'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { withMail } from '../../src/backup/added-mail.ts'
import { createBackup } from '../../src/backup/create.ts'
import { Repository } from '../../src/backup/repository.ts'
import { Seal } from '../../src/backup/seal.ts'
import { SingleRestore } from '../../src/backup/single.ts'
import type { RunningCluster } from '../../src/backup/single.ts'
import { openStorage } from '../../src/backup/storage.ts'
import { fileNamed } from '../../src/chat/attachments.ts'
import type { OutboxItem } from '../../src/chat/outcome.ts'
import { fileIdFromBytes, fileUrl } from '../../src/ids/file-id.ts'
import type { FileId } from '../../src/ids/file-id.ts'
import { anna, ben, chat, people, pub, team } from '../chat/world.ts'
import type { World } from '../chat/world.ts'
import { VirtualTime } from '../peer/virtual-time.ts'
import { cutOf } from './cut-of.ts'

const quiet = { progress: () => undefined }
const content = Buffer.from('oops')
const hash = createHash('sha256').update(content).digest('hex')
const file = fileIdFromBytes(new Uint8Array(16).fill(1))

/** Anna has sent a file and deleted it. After that Ben has forwarded it to his group. */
function withDeadLink(): World {
  const w = people()
  w.ask(file, { kind: 'file-begin', uid: anna })
  w.ask(file, { kind: 'file-commit', file: { size: content.length, type: 'a/b', hash, at: 1 } })
  w.run(anna, chat, { kind: 'sub' })
  w.run(anna, chat, pub('x', { files: [file] }))
  w.ask(chat, { kind: 'close-topic', admin: 'operator' })
  w.now += 1_000
  w.run(ben, team, { kind: 'sub', create: 'grp' })
  w.run(ben, team, pub('x', { files: [file] }))
  expect(w.ask(file, { kind: 'file-find' })).toMatchObject({ isDeleted: true })
  return w
}

function newPlace(): Repository {
  const place = mkdtempSync(join(tmpdir(), 'flotilla-deleted-'))
  onTestFinished(() => rmSync(place, { recursive: true }))
  return new Repository(openStorage(place), new Seal(null))
}

function backUp(w: World, at: Repository, underWay: readonly OutboxItem[] = []) {
  const cut = cutOf(w, w.now)
  const source = {
    ...cut,
    async *rows() {
      yield withMail([], underWay, 1)
      yield* cut.rows(1)
    },
    async *file() {
      yield content
    },
  }
  const origin = { version: 'test', clock: new VirtualTime(w.now) }
  return createBackup(source, at, origin, quiet)
}

/** The files that a restore of the group brings into a cluster that has none. */
async function filesBack(w: World, underWay: readonly OutboxItem[] = []): Promise<FileId[]> {
  const at = newPlace()
  const { id } = await backUp(w, at, underWay)
  const back: FileId[] = []
  const to: Omit<RunningCluster, 'member' | 'account' | 'resumeAccount'> = {
    madeAt: async () => null,
    stateOf: async () => 'ok',
    messages: async () => 1,
    topic: async () => undefined,
    hasFile: async () => false,
    file: async (stored) => void back.push(stored.id),
  }
  const restore = new SingleRestore(await at.manifest(id), at, to as RunningCluster, quiet)
  expect(await restore.topic(team)).toMatchObject({ topics: [team] })
  return back
}

test('a file that was deleted before the backup does not come back with a dead link to it', async () => {
  expect(await filesBack(withDeadLink())).toEqual([])
})

test('it does if its uploader has sent it again', async () => {
  const w = withDeadLink()
  w.run(anna, team, { kind: 'sub' })
  w.run(anna, team, pub('x', { files: [file] }))
  expect(await filesBack(w)).toEqual([file])
})

test('it does if a name was under way at the cut', async () => {
  expect(await filesBack(withDeadLink(), [fileNamed(file, 1, false)])).toEqual([file])
})

test('each backup says whether a picture needs a login by then', async () => {
  const w = people()
  const at = newPlace()
  w.ask(file, { kind: 'file-begin', uid: anna })
  w.ask(file, { kind: 'file-commit', file: { size: content.length, type: 'a/b', hash, at: 1 } })
  const marks = []
  for (const uid of [ben, anna]) {
    w.run(uid, uid, { kind: 'set', desc: { public: { photo: { ref: fileUrl(file, 'png') } } } })
    w.now += 1_000
    marks.push((await backUp(w, at)).files.map(({ needsLogin }) => needsLogin))
  }
  expect(marks).toEqual([[true], [undefined]])
})
