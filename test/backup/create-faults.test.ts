import { createHash } from 'node:crypto'
import { mkdtempSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { open } from 'node:fs/promises'
import type { FileHandle } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import fastify from 'fastify'
import { afterEach, beforeEach, expect, onTestFinished, test, vi } from 'vitest'
import { restorationRoutes } from '../../src/admin/restoration-routes.ts'
import type { ClusterName } from '../../src/backup/manifest.ts'
import { Repository } from '../../src/backup/repository.ts'
import { PlaceFailed, Seal } from '../../src/backup/seal.ts'
import { openStorage } from '../../src/backup/storage.ts'
import { program } from '../../src/cli/program.ts'
import { fileIdFromBytes } from '../../src/ids/file-id.ts'
import { realClock } from '../../src/node/system.ts'
import { encodeEffects } from '../../src/partition/effect.ts'
import { restorationsOf } from '../admin/restorations-of.ts'
import { anna, ben, people, pub, team } from '../chat/world.ts'
import { cutOf } from './cut-of.ts'

// The command line, with a node that cannot give a file, a place with a damaged backup, or one that two clusters use.

vi.mock('node:timers/promises', () => ({ setTimeout: async () => undefined }))
vi.mock('../../src/cli/low-priority.ts', () => ({ takeLowPriority() {} }))

const file = fileIdFromBytes(new Uint8Array(16).fill(1))
const hash = createHash('sha256').update('x').digest('hex')
let place: string
let at: Repository
let said: string

beforeEach(() => {
  place = mkdtempSync(join(tmpdir(), 'flotilla-faults-'))
  at = new Repository(openStorage(place), new Seal(null))
  said = ''
  vi.spyOn(process.stderr, 'write').mockImplementation((text) => ((said += String(text)), true))
})
afterEach(() => {
  vi.restoreAllMocks()
  rmSync(place, { recursive: true })
})

const run = (verb: string, ...words: string[]) =>
  program(['backup', verb, place, ...words]).parseAsync()

/** `isOld`: the node is of 0.3.4, and cannot say whether a file is gone. */
async function scene(isOld = false) {
  const w = people()
  w.run(anna, team, { kind: 'sub', create: 'grp' })
  w.ask(file, { kind: 'file-begin', uid: anna })
  w.ask(file, { kind: 'file-commit', file: { size: 1, type: 'a/b', hash, at: 1 } })
  const bucket = { answers: () => true, content: 'x' }
  const app = fastify({ forceCloseConnections: true })
  onTestFinished(() => app.close())
  app.addContentTypeParser('*', { parseAs: 'buffer' }, (_, body, done) => done(null, body))
  const restorations = restorationsOf({ order: async (name, request) => w.ask(name, request) })
  if (!isOld)
    restorationRoutes(app, { people: () => ({ restorations }) as never, refuse: () => null })
  app.get('/healthz', async () => ({ alive: true }))
  app.get('/readyz', async () => ({ ready: true }))
  let disks: Pick<ClusterName, 'disk' | 'disks'> = {}
  app.get('/v1/status', async () => ({ cluster: { id: '1', name: 'chat', ...disks }, members: [] }))
  app.get('/v1/vitals', async () => ({ nodes: [{ vitals: {} }] }))
  const secret = { version: 1 }
  app.get('/v1/secret', async () => secret)
  app.post('/v1/cuts', async () => ({ id: 'c', at: (w.now += 1_000), heldMs: 0, partitions: 1 }))
  const restored: string[] = []
  const target = { partitions: 1, isComplete: false }
  app.post('/v1/restores/*', async ({ url }) => (restored.push(url), target))
  const cuts = { reads: 0, ended: 0, onEnd: (): void => {} }
  app.delete('/v1/cuts/c', async () => (cuts.ended++, cuts.onEnd(), {}))
  app.get('/v1/cuts/c/partitions/1', async () => {
    cuts.reads++
    const pages = []
    for await (const page of cutOf(w, 0).rows(1)) pages.push(page)
    return Buffer.from(encodeEffects(pages.flat()))
  })
  app.get('/v1/cuts/c/files/*', async (_, reply) =>
    bucket.answers()
      ? Buffer.from(bucket.content)
      : reply.code(409).send({ error: 'backup-failed', says: 'the bucket is down' }),
  )
  const where = ['--admin', new URL(await app.listen({ host: '127.0.0.1', port: 0 })).host]
  const create = (keep = 9) => {
    w.run(anna, team, pub('x'))
    return run('create', '--keep', String(keep), ...where)
  }
  /** Returns the id of the new backup. */
  const createAs = async (cluster: typeof disks, keep: number) => {
    disks = cluster
    await create(keep)
    return (await at.ids()).at(-1)!
  }
  return { w, bucket, create, createAs, where, restored, secret, cuts, target }
}

test('a backup that is interrupted ends its cut, and does not keep the next one away', async () => {
  const { bucket, create, cuts } = await scene()
  const others = process.listeners('SIGINT')
  const own = () => process.listeners('SIGINT').filter((it) => !others.includes(it))
  bucket.answers = () => (own().forEach((listener) => listener('SIGINT')), true)
  await expect(create()).rejects.toMatchObject({
    exit: 'failed',
    message: expect.stringContaining('interrupted'),
  })
  expect([await at.ids(), cuts.ended, own()]).toEqual([[], 1, []])
  bucket.answers = () => true
  await create()
  await run('verify')
})

test.for([false, true])(
  'a backup that lacks a file is saved, and is not complete (old node: %s)',
  async (isOld) => {
    const { bucket, create, where } = await scene(isOld)
    bucket.answers = () => false
    for (let n = 0; n < 2; n++)
      await expect(create(1)).rejects.toThrow(/lacks 1 file.*bucket is down/s)
    expect(await at.ids()).toHaveLength(1)
    await expect(run('verify')).rejects.toThrow('lacks 1 file')
    said = ''
    await run('restore', ...where)
    expect(said).toContain('lacks 1 file')
    bucket.answers = () => true
    await create()
    await run('verify')
  },
)

test('a restore says its leap, but not that of a run which had written all before', async () => {
  const { create, where, target } = await scene()
  await create()
  const out = vi.spyOn(process.stdout, 'write').mockImplementation(() => true)
  const json = async () => (await run('restore', '--json', ...where), out.mock.lastCall![0])
  vi.spyOn(Date, 'now').mockReturnValue((await at.named('latest', realClock)).at + 60_000)
  await run('restore', ...where)
  expect(said).toContain('message numbers leap by up to 1,006,000.')
  await run('restore', '--leap', '7000', ...where)
  expect(said).toContain('message numbers leap by 7,000.')
  expect(JSON.parse(String(await json()))).toMatchObject({ leap: 1_006_000 })
  target.isComplete = true
  expect(JSON.parse(String(await json()))).toMatchObject({ leap: null })
  await run('restore', '--leap', '7000', ...where)
  expect(said).toContain('leap as that run had chosen')
})

test('a file with other bytes of the same length is missing', async () => {
  const { bucket, create } = await scene()
  bucket.content = 'y'
  await expect(create()).rejects.toThrow(`${file}: it is not what was uploaded`)
})

test('other bytes that 0.3.7 has stored are found, not restored, and not taken over', async () => {
  const { create, where, restored } = await scene()
  await create()
  const { areFilesChecked: _, ...old } = await at.named('latest', realClock)
  const chunks = [(await at.put(Buffer.from('y'))).name]
  await at.save({ ...old, files: [{ ...old.files[0]!, chunks }] })
  await expect(run('verify')).rejects.toThrow(file)
  said = ''
  await run('restore', ...where)
  expect(said).toContain(file)
  expect(restored.join()).not.toContain('/files/')
  await create()
  await run('verify')
  await run('restore', ...where)
  expect(restored.join()).toContain('/files/')
})

function flipIn(chunk: string, byte: number): void {
  const path = join(place, 'chunks', chunk.slice(0, 2), chunk)
  const good = readFileSync(path)
  writeFileSync(path, good.with(byte, good.at(byte)! ^ 2))
}

const fileChunk = async () => (await at.named('latest', realClock)).files[0]!.chunks[0]!

// In the number of its format, and in its content.
test.for([4, -9])('a flipped bit at %i of a file costs a restore only that file', async (byte) => {
  const { create, where, restored } = await scene()
  await create()
  const chunk = await fileChunk()
  flipIn(chunk, byte)
  await expect(run('verify')).rejects.toThrow(chunk)
  said = ''
  await expect(run('restore', ...where)).rejects.toThrow(/has finished.*lacks 1 file/)
  expect(said).toMatch(new RegExp(`${file}.*${chunk}`))
  expect(restored.join()).toMatch(/\/partitions\/.*\/finish/)
  expect(restored.join()).not.toContain('/files/')
})

test('the files of a share that goes away during a restore are not taken for damaged', async () => {
  const { create, where, restored } = await scene()
  await create()
  const chunk = await fileChunk()
  const get = at.get.bind(at)
  vi.spyOn(Repository.prototype, 'get').mockImplementation((name) => {
    if (name === chunk)
      for (const it of ['backups', 'chunks']) rmSync(join(place, it), { recursive: true })
    return get(name)
  })
  await expect(run('restore', ...where)).rejects.toThrow(chunk)
  expect(restored.join()).not.toContain('/finish')
})

test('parts that have rotted are written again within a month, which also mends older backups', async () => {
  const { w, where } = await scene()
  await run('create', ...where)
  const first = await at.named('latest', realClock)
  for (const chunk of [first.partitions[0]![0]!, await fileChunk()]) flipIn(chunk, -9)
  const reads = vi.spyOn(Object.getPrototypeOf(at.storage) as typeof at.storage, 'read')
  const chunk = await fileChunk()
  for (let n = 0; n < 5; n++) {
    w.now += 6 * 86_400_000
    await run('create', ...where)
  }
  expect(reads.mock.calls.filter(([path]) => path.endsWith(chunk))).toHaveLength(1)
  expect(said).toContain(chunk)
  await run('verify', first.id)
})

test('a file that has rotted in the place and that the cluster has lost is missing', async () => {
  const { w, bucket, create } = await scene()
  await create()
  flipIn(await fileChunk(), -9)
  bucket.answers = () => false
  w.now += 30 * 86_400_000
  for (let n = 0; n < 2; n++) await expect(create()).rejects.toThrow('lacks 1 file')
})

// Nodes give up a cut whose rows nobody has read for half an hour.
test('files are read back only when all rows are read, and stay if the place fails then', async () => {
  const { w, bucket, create, cuts } = await scene()
  await create()
  const chunk = await fileChunk()
  const read = at.storage.read.bind(at.storage)
  const readsBefore: number[] = []
  const storages = Object.getPrototypeOf(at.storage) as typeof at.storage
  vi.spyOn(storages, 'read').mockImplementation(async (path) => {
    if (!path.endsWith(chunk)) return read(path)
    readsBefore.push(cuts.reads)
    throw new PlaceFailed('late')
  })
  bucket.answers = () => false
  w.now += 30 * 86_400_000
  await create(1)
  expect(readsBefore).toEqual([cuts.reads])
  expect([await fileChunk(), said.includes('damaged')]).toEqual([chunk, false])
})

test('a file is tried again', async () => {
  const { bucket, create } = await scene()
  let tries = 0
  bucket.answers = () => ++tries === 3
  await create()
  expect((await at.named('latest', realClock)).files).toHaveLength(1)
})

test('a file that the cluster has removed since the cut is not missed', async () => {
  const { w, bucket, create } = await scene()
  bucket.answers = () => (w.ask(file, { kind: 'file-sweep', graceMs: 1 }), false)
  await create()
  expect(await at.named('latest', realClock)).toMatchObject({ files: [], missingFiles: [] })
})

test('the last copy of a file does not go with an old backup', async () => {
  const { bucket, create } = await scene()
  await create()
  await create()
  await at.save({ ...(await at.named('latest', realClock)), files: [], missingFiles: [file] })
  bucket.answers = () => false
  await create(1)
  expect((await at.named('latest', realClock)).files).toHaveLength(1)
  await run('verify')
})

test('the names of what is written are on disk, with those of new folders', async () => {
  const handle = await open(place)
  await handle.close()
  const synced = new Set<number>()
  vi.spyOn(Object.getPrototypeOf(handle) as FileHandle, 'sync').mockImplementation(async function (
    this: FileHandle,
  ) {
    synced.add((await this.stat()).ino)
  })
  await openStorage(join(place, 'new')).write('chunks/aa/one', Buffer.from('1'))
  // The place was empty, so its own name may be new.
  const folders = ['..', '', 'new', 'new/chunks', 'new/chunks/aa']
  expect(synced).toEqual(new Set(folders.map((it) => statSync(join(place, it)).ino)))
})

test.for(['manifest', 'chunk'])(
  'a backup with a damaged %s is named, and ages out',
  async (part) => {
    const { w, create } = await scene()
    for (let n = 0; n < 3; n++) await create()
    const [oldest, damaged, later] = (await at.ids()) as [string, string, string]
    const chunk = (await at.manifest(damaged)).partitions[0]![0]!
    if (part === 'manifest') writeFileSync(join(place, 'backups', damaged), 'something else')
    else rmSync(join(place, 'chunks', chunk.slice(0, 2), chunk))
    w.ask(ben, { kind: 'close', admin: 'operator root', forget: true })
    await expect(create(3)).rejects.toThrow(damaged)
    expect((await at.manifest(later)).erased).toEqual([ben])
    expect(await at.ids()).not.toContain(oldest)
    if (part === 'manifest') await at.get(chunk) // somebody may still copy the manifest again
    await create(3)
    for (const id of await at.ids()) await run('verify', id)
    expect(await at.storage.list('chunks')).toHaveLength(3 + 1)
  },
)

test('a full place loses what is more than --keep, and no more', async () => {
  const { create } = await scene()
  for (let n = 0; n < 3; n++) await create()
  const before = await at.ids()
  const storage = Object.getPrototypeOf(at.storage) as typeof at.storage
  const write = storage.write.bind(at.storage)
  vi.spyOn(storage, 'write').mockImplementation(async (path, bytes) => {
    const isFull = path.startsWith('chunks') && (await at.storage.list('chunks')).length >= 4
    if (isFull) throw Object.assign(new Error('full'), { code: 'ENOSPC' })
    return write(path, bytes)
  })
  await expect(create(3)).rejects.toThrow('no room left')
  expect(await at.ids()).toEqual(before)
  await create(2)
  expect(await at.ids()).toEqual([before[2], expect.any(String)])
  for (const id of await at.ids()) await run('verify', id)
})

test('a restore warns if the cluster has an older secret than the backup', async () => {
  const { create, where, secret } = await scene()
  secret.version = 2
  await create()
  secret.version = 1
  await run('restore', ...where)
  expect(said).toContain('flotilla secret rotate')
})

const day = 86_400_000
const original = { disk: 'a', disks: ['a', 'b'] }
const copy = { disk: 'x', disks: ['x'] }

test('a cluster and its copy in one place each remove only their own backups', async () => {
  const { w, createAs } = await scene()
  await createAs(original, 2)
  const old = await createAs({ ...original, disk: 'b' }, 2)
  w.now += 100 * day
  const recent = await createAs(original, 2)
  await createAs(copy, 1)
  const copied = await createAs(copy, 1)
  expect(await at.ids()).toEqual([old, recent, copied])
  expect(said).toContain(`another cluster`)
  const grown = await createAs({ disk: 'c', disks: ['a', 'b', 'c'] }, 1)
  expect(await at.ids()).toEqual([copied, grown])
  for (const id of await at.ids()) await run('verify', id)
})

test('a copy also spares an original of 0.3.10, whose backups name one disk each or none', async () => {
  const { w, createAs } = await scene()
  const old = [await createAs({}, 9), await createAs({ disk: 'b' }, 9)]
  w.now += 100 * day
  const made = [await createAs({ disk: 'a' }, 9), await createAs(copy, 1)]
  expect(await at.ids()).toEqual([...old, ...made])
})

test('the backups of a lost cluster go by themselves after five weeks', async () => {
  const { w, createAs } = await scene()
  const lost = [await createAs({}, 2), await createAs(original, 2)]
  w.now += 34 * day
  const first = await createAs(copy, 1)
  expect(await at.ids()).toEqual([...lost, first])
  w.now += 2 * day
  const next = await createAs(copy, 1)
  expect(await at.ids()).toEqual([next])
  expect(await at.storage.list('chunks')).toHaveLength(1 + 1)
})

test('whom a copy erases stays in the backups of the original, until somebody asks for that', async () => {
  const { w, createAs, where } = await scene()
  const kept = await at.manifest(await createAs(original, 2))
  w.ask(ben, { kind: 'close', admin: 'operator root', forget: true })
  await expect(createAs(copy, 2)).rejects.toThrow('flotilla backup erase')
  expect(await at.manifest(kept.id)).toEqual(kept)
  await run('erase', ...where)
  expect((await at.manifest(kept.id)).erased).toEqual([ben])
  await createAs(copy, 2)
})

test('an erasure fails if the share with the backups goes away while the cluster is read', async () => {
  const { w, create, where, cuts } = await scene()
  await create()
  w.ask(ben, { kind: 'close', admin: 'operator root', forget: true })
  cuts.onEnd = () => rmSync(join(place, 'backups'), { recursive: true })
  await expect(run('erase', ...where)).rejects.toThrow('no backups in')
  expect(await at.storage.list('chunks')).not.toEqual([])
})
