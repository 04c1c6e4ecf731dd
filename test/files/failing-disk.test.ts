import { createHash, randomBytes } from 'node:crypto'
import { fstatSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { open } from 'node:fs/promises'
import type { FileHandle } from 'node:fs/promises'
import { Readable } from 'node:stream'
import { afterEach, beforeEach, expect, onTestFinished, test, vi } from 'vitest'
import { blockBytes, CopyDamaged } from '../../src/files/copy-format.ts'
import { CopyReader } from '../../src/files/copy-reader.ts'
import { parseFileUrl } from '../../src/ids/file-id.ts'
import { anna, FileWorld } from './file-world.ts'

/** What nodes do when the machine refuses to open, read or remove a copy. */
let world: FileWorld
beforeEach(async () => {
  world = await FileWorld.of(2)
})
afterEach(() => {
  vi.restoreAllMocks()
  return world[Symbol.asyncDispose]()
})

const soon = { timeout: 5_000 }

function refusal(code: string): Error {
  return Object.assign(new Error(code), { code })
}

/** Each read of the file at `path` fails from now on. Those of another file in its place do not. */
async function spoil(path: string, code: string): Promise<void> {
  const handle = await open(path)
  const { ino } = await handle.stat()
  const all = Object.getPrototypeOf(handle) as FileHandle
  const read = Reflect.get(all, 'read')
  onTestFinished(() => handle.close()) // no other file gets its number meanwhile
  vi.spyOn(all, 'read').mockImplementation(function (this: FileHandle, ...words) {
    return fstatSync(this.fd).ino === ino ? Promise.reject(refusal(code)) : read.apply(this, words)
  })
}

/** Returns the URL, or why the first node has refused it. */
async function upload(bytes = randomBytes(9)): Promise<string> {
  const sent = { body: Readable.from([bytes]), address: 'a', size: bytes.length, type: '' }
  const kept = await world.nodes.get(1)!.files.uploads.takeFor({ uid: anna, serial: 1 }, sent)
  return typeof kept === 'string' ? kept : kept.url
}

test('a node that may open no file is not taken to have no copy', async () => {
  world.keepers = [1]
  const url = await upload()
  const reader = vi.spyOn(world.nodes.get(1)!.copies, 'reader').mockRejectedValue(refusal('EMFILE'))
  const { files } = world.nodes.get(2)!
  world.keepers = [1, 2]
  files.start()
  await expect.poll(() => files.lacking.length, soon).toBeLessThan(2)
  expect([files.lacking.length, files.problem]).toEqual([1, ''])
  reader.mockRestore()
  await expect.poll(() => world.holders(url), soon).toEqual([1, 2])
})

test('a copy that the disk fails to read is replaced', async () => {
  const bytes = randomBytes(9)
  const url = await upload(bytes)
  const path = world.pathOf(1, url)
  const [{ ino }, before] = [statSync(path), readFileSync(path)]
  await spoil(path, 'EIO')
  const facts = { size: 9, type: '', hash: '', at: 0 }
  expect(await world.nodes.get(1)!.files.stored.read(parseFileUrl(url)!, facts, 0, 9)).toEqual(
    bytes,
  )
  await expect.poll(() => statSync(path).ino, soon).not.toBe(ino)
  expect(readFileSync(path)).toEqual(before)
})

/** The disk fails when an upload is read for the other nodes. */
function spoilSending(): void {
  const read = Reflect.get(CopyReader.prototype, 'read')
  vi.spyOn(CopyReader.prototype, 'read').mockImplementation(async function* (
    this: CopyReader,
    from,
    to,
    options,
  ) {
    if (options?.isRaw === true) throw new CopyDamaged('EIO')
    yield* read.call(this, from, to, options)
  })
}

const missing = (): number | undefined => world.gauges.get('1 files_missing')

test('a node that fails to read an upload that it only passes on lacks no copy', async () => {
  world.keepers = [2]
  spoilSending()
  world.nodes.get(1)!.files.start()
  expect(await upload()).toBe('no-copies')
  await expect.poll(missing, soon).toBe(0)
})

test('a keeper that fails to read an upload lacks its copy until that is removed', async () => {
  spoilSending()
  expect(await upload()).toBe('no-copies')
  await expect.poll(missing, soon).toBe(1)
  world.nodes.get(1)!.files.start()
  await expect.poll(missing, soon).toBe(0)
})

test('a damaged copy that somebody removes by hand is not missed once its file is deleted', async () => {
  world.keepers = [1]
  const url = await upload()
  const [file, { files }] = [parseFileUrl(url)!, world.nodes.get(1)!]
  await spoil(world.pathOf(1, url), 'EIO')
  await expect(
    files.stored.read(file, { size: 9, type: '', hash: '', at: 0 }, 0, 9),
  ).rejects.toThrow('no node has')
  await expect.poll(missing, soon).toBe(1)
  rmSync(world.pathOf(1, url))
  await world.ask(file, { kind: 'file-delete', admin: 'a' })
  files.start()
  await expect.poll(missing, soon).toBe(0)
})

test('an upload that cannot be read again leaves no file open', async () => {
  const opened = vi.spyOn(CopyReader, 'open')
  vi.spyOn(CopyReader.prototype, 'read').mockImplementationOnce(() => {
    throw refusal('ESTALE')
  })
  await expect(upload()).rejects.toThrow('ESTALE')
  const reader = (await opened.mock.results[0]!.value) as CopyReader
  await expect(reader.read(0, 9).next()).rejects.toThrow('file closed')
})

test('uploads whose rests cannot be removed give their places back', async () => {
  const abort = () => Promise.reject(refusal('EROFS'))
  const writer = { abort, write: abort, size: 0 }
  const begin = vi.spyOn(world.nodes.get(1)!.copies, 'begin').mockResolvedValue(writer as never)
  for (let n = 0; n < 512; n++) await expect(upload()).rejects.toThrow('EROFS')
  begin.mockRestore()
  expect(await upload()).toMatch('/v0/file/s/')
})

test('the log says why a node could not keep its own copy of an upload', async () => {
  vi.spyOn(world.nodes.get(1)!.copies, 'place').mockRejectedValue(refusal('EACCES'))
  expect(await upload()).toBe('no-copies')
  expect(world.warnings).toMatchObject([{ error: 'Error: EACCES' }])
})

test('a copy that cannot be removed keeps no other one on the disk', async () => {
  world.keepers = [1]
  // Of five files two share a partition.
  const urls = await Promise.all(Array.from({ length: 5 }, () => upload()))
  for (const url of urls) await world.ask(parseFileUrl(url)!, { kind: 'file-delete', admin: 'a' })
  const { copies, files } = world.nodes.get(1)!
  const remove = vi.spyOn(copies, 'remove').mockRejectedValue(refusal('EPERM'))
  files.start()
  await expect.poll(() => new Set(remove.mock.calls.flat()).size, soon).toBe(5)
  await expect.poll(() => world.warnings, soon).toContainEqual({ error: 'Error: EPERM' })
})

/** Has the first node read all of a file. */
function readAtFirst(url: string, size = 9): Promise<Buffer> {
  const facts = { size, type: '', hash: '', at: 0 }
  return world.nodes.get(1)!.files.stored.read(parseFileUrl(url)!, facts, 0, size)
}

test('a copy whose inode the disk fails to read is replaced', async () => {
  const url = await upload()
  const path = world.pathOf(1, url)
  const { ino } = statSync(path)
  await using handle = await open(path)
  const all = Object.getPrototypeOf(handle) as FileHandle
  vi.spyOn(all, 'stat').mockRejectedValueOnce(refusal('EIO'))
  await readAtFirst(url)
  await expect.poll(() => statSync(path).ino, soon).not.toBe(ino)
})

test('the only copy counts again when the disk gives it again', async () => {
  world.keepers = [1]
  const url = await upload()
  await spoil(world.pathOf(1, url), 'EIO')
  await expect(readAtFirst(url)).rejects.toThrow('no node has')
  await expect.poll(missing, soon).toBe(1)
  vi.restoreAllMocks()
  world.nodes.get(1)!.files.start()
  await expect.poll(missing, soon).toBe(0)
})

test.for([0, 1])(
  'a repair whose sync %i fails loses no block that only this node has',
  async (n) => {
    const bytes = randomBytes(2 * blockBytes)
    const url = await upload(bytes)
    for (const node of [1, 2]) {
      const [path, at] = [world.pathOf(node, url), (node - 1) * blockBytes]
      writeFileSync(path, readFileSync(path).with(at, bytes[at]! ^ 1))
    }
    world.keepers = [1]
    vi.spyOn(world.nodes.get(2)!.copies, 'begin').mockRejectedValue(refusal('ENOSPC'))
    await using handle = await open(world.pathOf(1, url))
    const sync = vi.spyOn(Object.getPrototypeOf(handle) as FileHandle, 'sync')
    sync.mockRejectedValue(refusal('ENOSPC'))
    if (n > 0) sync.mockResolvedValueOnce()
    await readAtFirst(url, bytes.length)
    const failed = expect.objectContaining({ node: 'all', error: 'Error: ENOSPC' })
    await expect.poll(() => world.warnings, soon).toContainEqual(failed)
    expect((await readAtFirst(url, bytes.length)).equals(bytes)).toBe(true)
    await expect.poll(() => world.unfinished(), soon).toEqual([])
  },
)

test('a restore whose sync fails leaves the copy that was there', async () => {
  world.keepers = [1]
  const bytes = randomBytes(9)
  const url = await upload(bytes)
  const [file, { stored }] = [parseFileUrl(url)!, world.nodes.get(1)!.files]
  await using handle = await open(world.pathOf(1, url))
  vi.spyOn(Object.getPrototypeOf(handle) as FileHandle, 'sync').mockRejectedValue(refusal('ENOSPC'))
  await stored.write(file, 0, bytes)
  const hash = createHash('sha256').update(bytes).digest('hex')
  expect(await stored.finish(file, { hash, type: '' })).toBe(false)
  expect(await world.holders(url)).toEqual([1])
})

test('a full disk takes no file of a restore, and keeps no part of one', async () => {
  const file = parseFileUrl(await upload())!
  const { stored } = world.nodes.get(1)!.files
  await stored.write(file, 0, randomBytes(9))
  world.space.isFull = true
  await expect(stored.write(file, 9, randomBytes(9))).rejects.toThrow('Make room')
  await expect(stored.write(file, 0, randomBytes(9))).rejects.toThrow('Make room')
  await expect.poll(() => world.unfinished(), soon).toEqual([])
})

/** No write to a file finds space from now on. */
async function fillDisk(): Promise<void> {
  await using handle = await open(import.meta.filename)
  const all = Object.getPrototypeOf(handle) as FileHandle
  vi.spyOn(all, 'writev').mockRejectedValue(refusal('ENOSPC'))
}

test('a file of a restore that finds no space gives back what it has taken', async () => {
  const file = parseFileUrl(await upload())!
  const { stored } = world.nodes.get(1)!.files
  const part = Buffer.alloc(4 * 1024 * 1024)
  await expect.poll(() => world.unfinished(), soon).toEqual([])
  await fillDisk()
  const send = async (): Promise<void> => {
    for (const at of [0, part.length]) await stored.write(file, at, part)
  }
  await expect(send()).rejects.toThrow('ENOSPC')
  expect(world.unfinished()).toEqual([])
})

test.for([9, 2_900_000])('an upload of %i bytes that finds no space gets 507', async (size) => {
  await fillDisk()
  const body = new FormData()
  body.append('file', new Blob([Buffer.alloc(size)]), 'a')
  const headers = { 'x-tinode-apikey': 'key', 'x-tinode-auth': 'Token x' }
  const answer = await fetch(world.url(1, '/v0/file/u/'), { method: 'POST', headers, body })
  expect(answer.status).toBe(507)
  await expect.poll(() => world.unfinished(), soon).toEqual([])
})
