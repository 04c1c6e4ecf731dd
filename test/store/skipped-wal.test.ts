import { randomBytes } from 'node:crypto'
import {
  appendFileSync,
  readdirSync,
  readFileSync,
  rmSync,
  symlinkSync,
  truncateSync,
} from 'node:fs'
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { describe, expect, onTestFinished, test, vi } from 'vitest'
import { noMetrics } from '../../src/ports.ts'
import { unwatchedSpace } from '../../src/store/free-space.ts'
import { groupRange } from '../../src/store/keys.ts'
import { LevelStore } from '../../src/store/level-store.ts'
import { PlainLevel, viewsOnly } from '../../src/store/plain-level.ts'
import { StoreBroken } from '../../src/store/store.ts'

const row = (n: number) => ({
  key: Buffer.concat([groupRange(1).gte, Buffer.of(n)]),
  value: Buffer.from('value'),
})

/** Rights do not stop root, but a link to itself does. */
function refuse(path: string): void {
  rmSync(path)
  symlinkSync(path, path)
}

/** A store with one row in its WAL. When LevelDB is opened next, something happens to that file before, and to `LOG` afterwards. */
async function withMishaps(ofWal: (path: string) => void, ofLog: (path: string) => void) {
  const dir = await mkdtemp(join(tmpdir(), 'flotilla-wal-'))
  onTestFinished(async () => {
    vi.restoreAllMocks()
    await rm(dir, { recursive: true })
  })
  const fatal: Error[] = []
  const space = { ...unwatchedSpace, freed: () => Promise.resolve(true) }
  const options = { metrics: noMetrics, space, onFatal: (error: Error) => void fatal.push(error) }
  const store = await LevelStore.open(dir, options)
  await store.write([row(1)])
  vi.spyOn(PlainLevel.prototype, 'open').mockImplementationOnce(async function (this: PlainLevel) {
    const wal = readdirSync(dir).find((name) => name.endsWith('.log'))!
    ofWal(join(dir, wal))
    await this.open()
    ofLog(join(dir, 'LOG'))
  })
  return { store, dir, fatal, again: () => LevelStore.open(dir, options) }
}

function failNextWrite(): void {
  const noSpace = Object.assign(new Error('write'), { code: 'ENOSPC' })
  vi.spyOn(PlainLevel.prototype, 'batchAsIs').mockRejectedValueOnce(noSpace)
}

const nothing = (): void => {}

describe.for<[string, (path: string) => void]>([
  ['says so', nothing],
  ['was not taken by the disk', (path) => truncateSync(path)],
  ['could not be made', (path) => rmSync(path)],
])('P11: LevelDB passes over a WAL, and its LOG %s', ([, ofLog]) => {
  test('after a full disk the store stops, and is replayed', async () => {
    const { store, fatal, again } = await withMishaps(refuse, ofLog)
    failNextWrite()
    await expect(store.write([row(2)])).rejects.toThrow(StoreBroken)
    await expect(store.get(row(1).key)).rejects.toThrow(StoreBroken)
    expect(fatal).toHaveLength(1)
    await store.close()
    const next = await again()
    expect(next.doubtful).toBe(true)
    await next.close()
  })

  test('at its start the store is replayed', async () => {
    const { store, again } = await withMishaps(refuse, ofLog)
    await store.close()
    const next = await again()
    expect(next.doubtful).toBe(true)
    await next.close()
  })
})

test('P11: a store that ends after a full disk before it has read the LOG is replayed', async () => {
  const { store, again } = await withMishaps(refuse, refuse)
  failNextWrite()
  await expect(store.write([row(2)])).rejects.toThrow(StoreBroken)
  await store.close()
  const next = await again()
  expect(next.doubtful).toBe(true)
  await next.close()
})

test('what a full disk has left of a write in the WAL neither stops the store nor has it replayed', async () => {
  const torn = Buffer.of(0, 0, 0, 0, 1, 0, 1, 0) // a record of one byte, without its checksum
  const { store, dir } = await withMishaps((path) => appendFileSync(path, torn), nothing)
  failNextWrite()
  await store.write([row(2)])
  expect(await store.range(groupRange(1))).toHaveLength(2)
  expect(readFileSync(join(dir, 'LOG'), 'utf8')).toContain('dropping')
  expect(readFileSync(join(dir, 'LIFE'), 'utf8')).toMatch(/^open /)
  await store.close()
})

test('a flush leaves no unsynced WAL, although LevelDB passes over its call for a table', async () => {
  const dir = await mkdtemp(join(tmpdir(), 'flotilla-wal-'))
  onTestFinished(() => rm(dir, { recursive: true }))
  const wals = (): string[] => readdirSync(dir).filter((name) => name.endsWith('.log'))
  const db = new PlainLevel(dir, { ...viewsOnly, writeBufferSize: 64 * 1024 })
  await db.open()
  // This fills the memtable, so the synced write of the flush goes to a new WAL.
  await db.batchAsIs([{ key: row(1).key, value: randomBytes(8 * 1024 * 1024) }])
  const [unsynced] = wals()
  vi.spyOn(
    db as unknown as { compactRange(): Promise<void> },
    'compactRange',
  ).mockResolvedValueOnce()
  await db.flush()
  const left = wals()
  await db.close()
  expect(left).not.toContain(unsynced)
})
