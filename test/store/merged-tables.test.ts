import {
  existsSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  writeFileSync,
} from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, beforeEach, describe, expect, onTestFinished, test, vi } from 'vitest'
import { Prng } from '../../jepsen-lite/prng.ts'
import { noMetrics, silentLogger } from '../../src/ports.ts'
import type { Logger } from '../../src/ports.ts'
import { refuseDamaged, refuseMergedDamage, StoreDamaged } from '../../src/store/damage.ts'
import { storeFolder } from '../../src/store/folders.ts'
import { keepTables, keptTables, mergedTables } from '../../src/store/kept-tables.ts'
import { groupRange } from '../../src/store/keys.ts'
import { manifestName, recordBlockBytes } from '../../src/store/level-manifest.ts'
import { LevelStore } from '../../src/store/level-store.ts'
import { PlainLevel, viewsOnly } from '../../src/store/plain-level.ts'
import { sweepEveryMs, sweepsToKeep } from '../../src/store/scrub.ts'
import { soundCopyOf } from '../../src/store/sound-copy.ts'
import { StoreBroken } from '../../src/store/store.ts'
import type { Pair } from '../../src/store/store.ts'
import { spoiledByMerge } from '../../src/store/table-file.ts'
import { TableList } from '../../src/store/table-list.ts'
import { until } from '../e2e/cluster.ts'
import { VirtualTime } from '../peer/virtual-time.ts'
import { makeUnreadable } from './unreadable-file.ts'

let data = ''
let dir = ''
let fatal: Error[] = []
beforeEach(() => {
  data = mkdtempSync(join(tmpdir(), 'flotilla-merged-'))
  dir = storeFolder(data)
  fatal = []
})
afterEach(() => rmSync(data, { recursive: true }))

const random = new Prng('merged tables')
const everything = { gte: Buffer.of(0), lt: Buffer.of(0xff) }
const keyOf = (group: number, n: number): Buffer => Buffer.of(group >> 8, group & 0xff, n)
/** LevelDB cannot compress it. */
const noise = (bytes: number): Uint8Array => Buffer.alloc(bytes).map(() => random.below(256))
const open = (at = dir): Promise<LevelStore> =>
  LevelStore.open(at, { onFatal: (error) => void fatal.push(error), metrics: noMetrics })
const tables = (): string[] => readdirSync(dir).filter((name) => name.endsWith('.ldb'))
const largeTable = (): string =>
  tables()
    .map((name) => join(dir, name))
    .find((path) => statSync(path).size > 50_000)!

/** Ten rows of 5,000 bytes for each group, in one table. Resolves with its path. */
async function fill(store: LevelStore, groups: readonly number[]): Promise<string> {
  const keys = groups.flatMap((id) => Array.from({ length: 10 }, (_, n) => keyOf(id, 2 * n + 1)))
  // The first table of a store goes to a level that no sync merges.
  await store.write([{ key: keyOf(0, 0), value: Buffer.of(0) }])
  await store.write([{ key: keyOf(20, 0), value: Buffer.of(0) }])
  await store.sync()
  await store.write(keys.map((key) => ({ key, value: noise(5_000) })))
  await store.sync()
  return largeTable()
}

function flip(path: string, at: number): void {
  const bytes = readFileSync(path)
  writeFileSync(path, bytes.with(at, bytes[at]! ^ 1))
}

/** A quiet store merges its young tables in a sync. */
async function merge(store: LevelStore, path: string): Promise<void> {
  await store.write([{ key: keyOf(0, 0), value: Buffer.of(0) }])
  await store.sync()
  expect(existsSync(path)).toBe(false)
}

/** A store with a scrub whose rounds never begin. */
async function scrubbed(logger: Logger = silentLogger) {
  const time = new VirtualTime()
  const store = await open()
  store.scrub(time, logger)
  await until('the first round has ended', () => time.waiting === 2)
  const sweep = async (times = 1): Promise<void> => {
    for (let n = 0; n < times; n++) {
      time.advance(sweepEveryMs)
      await until('a sweep', () => time.waiting === 2 || fatal.length > 0)
    }
  }
  return { store, sweep }
}

describe('a table that was written while the node runs', () => {
  test('ends the node if it was damaged when LevelDB merged it', async () => {
    const { store, sweep } = await scrubbed()
    const path = await fill(store, [1])
    await sweep(sweepsToKeep)
    flip(path, 100)
    await merge(store, path)
    expect(fatal).toEqual([])
    await sweep()
    expect(String(fatal[0]?.cause)).toMatch(/ldb: the checksum of the block at 0 is wrong/)
    await store.close()
    await expect(refuseMergedDamage(dir)).rejects.toThrow(StoreDamaged)
  })

  test('is told of and let go if it is merged, and the disk fails to read it', async () => {
    const warnings: object[] = []
    const { store, sweep } = await scrubbed({
      ...silentLogger,
      warn: (it) => void warnings.push(it),
    })
    const path = await fill(store, [1])
    await sweep(sweepsToKeep)
    await merge(store, path)
    makeUnreadable(join(dir, (await mergedTables(dir))[0]!))
    await sweep()
    expect([await mergedTables(dir), warnings]).toEqual([[], [{ error: 'Error: EIO' }]])
    await store.close()
  })

  test('is verified when the store closes, if no sweep came', async () => {
    const { store, sweep } = await scrubbed()
    const path = await fill(store, [1])
    await sweep(sweepsToKeep)
    flip(path, 100)
    await merge(store, path)
    await expect(store.close()).rejects.toThrow(/a damaged table was merged.*start the node again/)
    await expect(refuseMergedDamage(dir)).rejects.toThrow(StoreDamaged)
    // Somebody deletes the file that the error names.
    rmSync(join(dir, 'kept'), { recursive: true })
    await expect(refuseDamaged(dir)).rejects.toThrow(StoreDamaged)
  })

  test('is damaged if it has lost its footer, which LevelDB reads only once', async () => {
    const { store, sweep } = await scrubbed()
    const path = await fill(store, [1])
    await sweep(sweepsToKeep)
    writeFileSync(path, readFileSync(path).fill(0))
    await merge(store, path)
    expect(await store.range(groupRange(1))).toEqual([])
    await expect(soundCopyOf(data)).rejects.toThrow('its footer is gone')
    await expect(store.close()).rejects.toThrow('its footer is gone')
  })

  test('takes no space after a sweep, a reclaim or the close, if it was sound', async () => {
    const { store, sweep } = await scrubbed()
    const path = await fill(store, [1])
    await sweep(sweepsToKeep)
    await merge(store, path)
    expect(await mergedTables(dir)).not.toEqual([])
    await sweep(sweepsToKeep)
    expect(await mergedTables(dir)).toEqual([])

    const kept = await keptTables(dir)
    await store.deleteRange(groupRange(1))
    await store.reclaim(groupRange(1), Infinity)
    expect(await keptTables(dir)).not.toEqual(kept)
    expect(await mergedTables(dir)).toEqual([])
    await store.close()
    expect(readdirSync(dir)).not.toContain('kept')
    expect(fatal).toEqual([])
  })

  test('costs one warning if it cannot be kept', async () => {
    const warnings: unknown[] = []
    const { store, sweep } = await scrubbed({ ...silentLogger, warn: (it) => warnings.push(it) })
    writeFileSync(join(dir, 'kept'), '')
    await fill(store, [1])
    await sweep(2 * sweepsToKeep)
    expect(warnings).toEqual([{ error: expect.stringContaining('EEXIST') }])
    rmSync(join(dir, 'kept'))
    await store.close()
    expect(fatal).toEqual([])
  })
})

test('a stop that has no time for all links leaves the rest to the next start', async () => {
  const first = await open()
  await fill(first, [1])
  await first.close()
  await keepTables(dir)
  const store = await open()
  let now = performance.now()
  const slowMachine = vi.spyOn(performance, 'now').mockImplementation(() => (now += 10_000))
  onTestFinished(() => slowMachine.mockRestore())
  await store.close()
  expect(await keptTables(dir)).not.toEqual([])
  await refuseMergedDamage(dir)
  expect(readdirSync(dir)).not.toContain('kept')
})

describe('a view, which snapshots and backups read,', () => {
  async function rowsBeforeTheEnd(store: LevelStore): Promise<Pair[]> {
    const view = store.snapshot()
    const rows: Pair[] = []
    const read = view.iterate(groupRange(1), 1_000, async (pairs) => rows.push(...pairs) > 0)
    await expect(read).rejects.toThrow(StoreBroken)
    await view.close()
    await store.close()
    expect(fatal).toHaveLength(1)
    return rows
  }

  test('gives no row of a damaged table', async () => {
    const { store } = await scrubbed()
    flip(await fill(store, [1]), 100)
    expect(await rowsBeforeTheEnd(store)).toEqual([])
  })

  test('gives none that a merge has taken from one', async () => {
    const { store, sweep } = await scrubbed()
    const path = await fill(store, [1])
    await sweep(sweepsToKeep)
    flip(path, 100)
    await merge(store, path)
    expect(await rowsBeforeTheEnd(store)).toEqual([])
  })

  test.for([
    ['its blocks', (bytes: Buffer) => bytes.indexOf('filter.leveldb') - 100],
    ['its footer, too', (bytes: Buffer) => bytes.length],
  ] as const)('does not end well if damage hides all rows of a table: %s', async ([, end]) => {
    const { store } = await scrubbed()
    const path = await fill(store, [1])
    // To LevelDB zeroes are blocks without rows.
    const bytes = readFileSync(path)
    writeFileSync(path, bytes.fill(0, 0, end(bytes)))
    expect(await rowsBeforeTheEnd(store)).toEqual([])
  })

  test('verifies a table anew after a minute', async () => {
    const { store, sweep } = await scrubbed()
    const path = await fill(store, [1])
    await store.verify(everything)
    flip(path, 100)
    await sweep(sweepsToKeep)
    expect(await rowsBeforeTheEnd(store)).toEqual([])
  })
})

test('after a merge of damage a copy names the groups whose rows may have changed', async () => {
  const groups = [1, 2, 3, 9]
  const rowsOf = async (store: LevelStore, id: number): Promise<string> =>
    Buffer.concat((await store.range(groupRange(id))).flat()).toString('base64')
  const first = await open()
  await fill(first, groups)
  const written = await Promise.all(groups.map((id) => rowsOf(first, id)))
  await first.close()
  flip(largeTable(), 100)
  await keepTables(dir)
  const store = await open()
  await store.write([{ key: keyOf(0, 0), value: Buffer.of(0) }])
  await store.reclaim(everything, Infinity)
  await expect(store.close()).rejects.toThrow(StoreDamaged)

  const copy = (await soundCopyOf(data))!
  const opened = await open(storeFolder(copy.data))
  const rows = await Promise.all(groups.map((id) => rowsOf(opened, id)))
  await opened.close()
  await copy.close()
  expect(groups.filter((_, n) => rows[n] !== written[n])).toEqual([1])
  expect(copy.damaged).toEqual([0, 1])
})

test('a merge spoils also the rows among which a changed key belongs', async () => {
  const store = await open()
  const table = readFileSync(await fill(store, [1]))
  await store.close()
  const lastGroup = () => spoiledByMerge(table)?.map(({ last }) => last[1])
  expect(lastGroup()).toEqual([])
  table[100]! ^= 1
  expect(lastGroup()).toEqual([1])
  // The first entry begins with three lengths, which take four bytes, and then has its key.
  table[5] = 3
  expect(lastGroup()).toEqual([3])
})

test('the list of tables follows a manifest of many blocks, and an opening', async () => {
  const db = new PlainLevel(dir, viewsOnly)
  const list = new TableList(dir)
  const long = (n: number): Buffer => Buffer.concat([Buffer.of(n), noise(2_000)])
  for (let round = 0; round < 30; round++) {
    if (round === 25) {
      expect(statSync(join(dir, await manifestName(dir))).size).toBeGreaterThan(
        3 * recordBlockBytes,
      )
      await db.close().then(() => db.open())
    }
    const n = random.below(12)
    await db.put(long(n), Buffer.of(round))
    await db.compact(Buffer.of(n), Buffer.of(n + 1))
    await list.update()
    expect(list.all().sort((a, b) => a - b)).toEqual(tables().map((name) => parseInt(name, 10)))
    expect(list.within({ gte: Buffer.of(n), lt: Buffer.of(n + 1) })).not.toEqual([])
    expect(list.within({ gte: Buffer.of(12), lt: Buffer.of(13) })).toEqual([])
  }
  await db.close()
})

test('a gauge has the size of the manifest', async () => {
  const gauges = new Map<string, number>()
  const gauge = (name: string) => ({ set: (value: number) => void gauges.set(name, value) })
  const metrics = { ...noMetrics, gauge } as typeof noMetrics
  const store = await LevelStore.open(dir, { onFatal: (error) => void fatal.push(error), metrics })
  store.scrub(new VirtualTime(), silentLogger)
  await fill(store, [1])
  await store.verify(everything)
  const { size } = statSync(join(dir, await manifestName(dir)))
  await store.close()
  expect(gauges.get('store_manifest_bytes')).toBe(size)
})
