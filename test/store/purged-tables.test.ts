import { randomBytes } from 'node:crypto'
import { link, mkdir, mkdtemp, readdir, readFile, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, beforeEach, expect, onTestFinished, test, vi } from 'vitest'
import { realSystem } from '../../src/node/system.ts'
import { noMetrics, silentLogger } from '../../src/ports.ts'
import { keepTables } from '../../src/store/kept-tables.ts'
import { groupRange, KeyWriter } from '../../src/store/keys.ts'
import { LevelRows } from '../../src/store/level-rows.ts'
import { LevelStore } from '../../src/store/level-store.ts'
import { PlainLevel, viewsOnly } from '../../src/store/plain-level.ts'
import { PurgeRun } from '../../src/store/purge-run.ts'
import { TableList } from '../../src/store/table-list.ts'
import { VirtualTime } from '../peer/virtual-time.ts'
import { filesWith, randomText } from './traces.ts'

/** The real ones, for tests that replace them. */
const compact = Reflect.get(PlainLevel.prototype, 'compact')
const placed = Reflect.get(TableList.prototype, 'placed')

let dir: string
let secret: string
let run: PurgeRun

beforeEach(async () => {
  dir = await mkdtemp(join(tmpdir(), 'flotilla-purge-'))
  secret = randomText()
  run = new PurgeRun({ ...realSystem(() => expect.unreachable()), check: () => {} })
})
afterEach(() => void vi.restoreAllMocks())

async function open(): Promise<LevelStore> {
  const store = await LevelStore.open(dir, {
    onFatal: (error) => expect.unreachable(String(error.cause)),
    metrics: noMetrics,
  })
  const folder = dir
  onTestFinished(async () => {
    await store.close()
    await rm(folder, { recursive: true, force: true })
  })
  return store
}

const key = (n: number) => new KeyWriter(6).u16(1).u32(n).key()
const put = (n: number, text: string | Buffer) => ({ key: key(n), value: Buffer.from(text) })
const del = (n: number) => ({ key: key(n), value: null })

/** Makes tables as `make` says, before there is a store. `flush` merges nothing. */
async function withTables(make: (db: PlainLevel, flush: () => Promise<void>) => Promise<void>) {
  const db = new PlainLevel(dir, viewsOnly)
  await db.open()
  await make(db, () => db.compact(Uint8Array.of(0), Uint8Array.of(0)))
  await db.close()
}

test.each([
  ['alone', [put(5, 'SECRET'), del(5)], []],
  ['among others', [put(1, 'a'), put(5, 'SECRET'), put(5, 'b')], ['a', 'b']],
])('a value that lies in the deepest table beside its successor goes: %s', async (_, ops, left) => {
  await withTables(async (db, flush) => {
    await db.batchAsIs(ops.map((it) => (it.value?.includes('SECRET') ? put(5, secret) : it)))
    await flush()
  })
  const store = await open()
  expect(filesWith(dir, secret)).toHaveLength(1)
  await store.purge(run)
  expect(filesWith(dir, secret)).toEqual([])
  expect((await store.range(groupRange(1))).map(([, value]) => String(value))).toEqual(left)
})

test('in pieces, while others write and read: all that was removed goes, and all else stays', async () => {
  const rows = 4_500
  const filled = (text: string) => Buffer.concat([Buffer.from(text), randomBytes(8_000)])
  const expected = new Map<number, Buffer>()
  let store = await open()
  for (let n = 0; n < rows; n++) expected.set(n, filled(n % 50 === 0 ? secret : ''))
  await store.write([...expected].map(([n, value]) => put(n, value)))
  await store.purge(run)
  await store.close()
  await keepTables(dir)
  store = await open()
  store.scrub(new VirtualTime(), silentLogger)
  for (let n = 0; n < rows; n += 50) expected.delete(n)
  await store.write(Array.from({ length: rows / 50 }, (_, i) => del(i * 50)))
  expect(filesWith(join(dir, 'kept'), secret).length).toBeGreaterThan(16)
  let isDone = false
  const purged = store.purge(run).finally(() => (isDone = true))
  for (let n = 1; !isDone; n = (n + 7) % rows) {
    expected.set(n, Buffer.from(`new ${n}`))
    await Promise.all([store.write([put(n, `new ${n}`)]), store.get(key(n))])
  }
  await purged
  expect(filesWith(dir, secret)).toEqual([])
  expect([run.doneBytes, run.totalBytes > rows * 7_000]).toEqual([run.totalBytes, true])
  const found = await store.range(groupRange(1))
  const isRight = ([at, value]: Uint8Array[]) =>
    expected.get(Buffer.from(at!).readUInt32BE(2))?.equals(value!)
  expect([found.length, found.every(isRight)]).toEqual([expected.size, true])
})

test('a row that is changed while the purge writes it again keeps the change', async () => {
  const store = await open()
  await store.write([put(1, 'old')])
  let changed: Promise<void> | undefined
  vi.spyOn(LevelRows.prototype, 'confirm').mockImplementation(async () => {
    changed ??= store.write([put(1, 'new')])
    for (let n = 0; n < 20; n++) await store.get(key(1)) // time for it to pass, if it can
  })
  await store.purge(run)
  await changed
  expect(String(await store.get(key(1)))).toBe('new')
})

test('a view that is open keeps its rows, and the purge waits for it', async () => {
  const store = await open()
  await store.write([put(1, secret), put(2, 'stays')])
  const view = store.snapshot()
  await store.write([del(1)])
  const purged = store.purge(run)
  await vi.waitUntil(() => run.waitsFor?.includes('backup'), 30_000)
  await view.close()
  await purged
  expect(filesWith(dir, secret)).toEqual([])
})

test('so it does for the second name of a table that a view has held', async () => {
  const store = await open()
  await store.write([put(1, secret), del(1)])
  await store.sync()
  const table = (await readdir(dir)).find((name) => name.endsWith('.ldb'))!
  const held = join(dir, 'kept', `${parseInt(table, 10)}.held`)
  await mkdir(join(dir, 'kept'))
  await link(join(dir, table), held)
  const purged = store.purge(run)
  await vi.waitUntil(() => run.waitsFor?.includes('old table files'), 30_000)
  await rm(held)
  await purged
})

test('so it does for a table that is merged, and still being read', async () => {
  const store = await open()
  await store.write([put(1, secret), put(2, 'stays')])
  await store.sync()
  await store.write([del(1)])
  let reader: { close(): Promise<void> } | undefined
  vi.spyOn(PlainLevel.prototype, 'compact').mockImplementation(function (this: PlainLevel, a, b) {
    reader ??= this.iterator()
    return compact.call(this, a, b)
  })
  const purged = store.purge(run)
  await vi.waitUntil(() => run.waitsFor?.includes('old table files'), 30_000)
  await reader!.close()
  await purged
  expect(filesWith(dir, secret)).toEqual([])
})

test('a sync that has made no table is repeated', async () => {
  const store = await open()
  await store.write([put(1, secret), del(1)])
  const flush = vi.spyOn(PlainLevel.prototype, 'flush')
  flush.mockResolvedValueOnce().mockResolvedValueOnce()
  await store.purge(run)
  expect(filesWith(dir, secret)).toEqual([])
})

test('a piece is merged again if its rows have sunk deeper meanwhile', async () => {
  const store = await open()
  await store.write([put(1, 'stays')])
  let merges = 0
  vi.spyOn(PlainLevel.prototype, 'compact').mockImplementation(function (this: PlainLevel, a, b) {
    if (key(1).equals(a)) merges++
    return compact.call(this, a, b)
  })
  vi.spyOn(TableList.prototype, 'placed').mockImplementation(function (this: TableList) {
    return placed.call(this).map((it) => (merges === 0 ? it : { ...it, level: 5 }))
  })
  await store.purge(run)
  expect(merges).toBe(2)
})

test('merges that do nothing, and say nothing, are no success', async () => {
  const store = await open()
  await store.write([put(1, secret), del(1)])
  vi.spyOn(PlainLevel.prototype, 'compact').mockImplementation(function (this: PlainLevel) {
    return compact.call(this, Uint8Array.of(0), Uint8Array.of(0))
  })
  await expect(store.purge(run)).rejects.toThrow('does not rewrite')
})

test('the only node of a cluster does not give damaged rows a right checksum', async () => {
  await withTables(async (db, flush) => {
    await db.batchAsIs([put(1, secret)])
    await flush()
  })
  const table = join(
    dir,
    (await readdir(dir)).find((name) => name.endsWith('.ldb'))!,
  )
  const bytes = await readFile(table)
  bytes[bytes.indexOf(secret)]! ^= 1
  await writeFile(table, bytes)
  const store = await open()
  store.scrub(new VirtualTime(), silentLogger, () => false)
  await expect(store.purge(run)).rejects.toThrow('its store is damaged')
  expect(await readFile(table)).toEqual(bytes)
})
