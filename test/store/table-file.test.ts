import { randomBytes } from 'node:crypto'
import { mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest'
import { Prng } from '../../jepsen-lite/prng.ts'
import { noMetrics, silentLogger } from '../../src/ports.ts'
import { forgetStart, noteStart, refuseDamaged, StoreDamaged } from '../../src/store/damage.ts'
import { storeFolder } from '../../src/store/folders.ts'
import { groupRange } from '../../src/store/keys.ts'
import { LevelStore } from '../../src/store/level-store.ts'
import { busyBytes } from '../../src/store/plain-level.ts'
import { Scrub, scrubGauges } from '../../src/store/scrub.ts'
import { soundCopyOf } from '../../src/store/sound-copy.ts'
import { StoreBroken } from '../../src/store/store.ts'
import { checkTable } from '../../src/store/table-file.ts'
import { until } from '../e2e/cluster.ts'
import { VirtualTime } from '../peer/virtual-time.ts'

const dir = mkdtempSync(join(tmpdir(), 'flotilla-tables-'))
const random = new Prng('tables')
let tables: Buffer[] = []

/** Tables of rows of every size, some of which can be compressed. */
beforeAll(async () => {
  const onFatal = (error: Error): void => {
    throw error
  }
  const store = await LevelStore.open(dir, { onFatal, metrics: noMetrics })
  for (let round = 0; round < 4; round++) {
    const ops = Array.from({ length: 1_500 }, (_, i) => {
      const key = Buffer.from(`${String(i * 7).padStart(6, '0')} ${round}`)
      const bytes = random.below(10) === 0 ? 9_000 : random.below(400)
      const plain = Buffer.alloc(bytes, `row ${i} `)
      const value = i % 3 === 0 ? plain.map(() => random.below(256)) : plain
      return { key, value }
    })
    await store.write(ops)
    await store.sync()
  }
  await store.close()
  const names = readdirSync(dir).filter((name) => name.endsWith('.ldb'))
  tables = names.map((name) => readFileSync(join(dir, name)))
})
afterAll(() => rmSync(dir, { recursive: true }))

test('what LevelDB has written is whole', () => {
  const blocks = tables.flatMap((table) => [...checkTable(table)])
  expect(blocks.length).toBeGreaterThan(300)
  expect(blocks.filter((fault) => fault !== null)).toEqual([])
})

test('a flipped bit is found wherever it is', () => {
  for (let n = 0; n < 60; n++) {
    const table = Buffer.from(tables[n % tables.length]!)
    const at = random.below(table.length - 48)
    table[at]! ^= 1 << random.below(8)
    const faults = [...checkTable(table)].filter((fault) => fault !== null)
    expect(faults, `byte ${at} of ${table.length}`).toHaveLength(1)
  }
})

test('a copy lacks only rows of the groups that it names, or there is none', async () => {
  const data = mkdtempSync(join(tmpdir(), 'flotilla-groups-'))
  onTestFinished(() => rmSync(data, { recursive: true }))
  const open = (at: string) =>
    LevelStore.open(storeFolder(at), { onFatal: () => {}, metrics: noMetrics })
  const groups = [0, 1, 2, 5, 255, 256, 300, 0xfffe]
  const rowsOf = async (store: LevelStore, id: number): Promise<string> =>
    Buffer.concat((await store.range(groupRange(id))).flat()).toString('base64')
  const store = await open(data)
  for (const id of groups) {
    const keys = Array.from({ length: 8 }, (_, n) => Buffer.of(id >> 8, id & 0xff, n))
    await store.write(keys.map((key) => ({ key, value: randomBytes(5_000) })))
  }
  const written = await Promise.all(groups.map((id) => rowsOf(store, id)))
  await store.close()
  const name = readdirSync(storeFolder(data)).find((it) => it.endsWith('.ldb'))!
  const path = join(storeFolder(data), name)
  const table = readFileSync(path)
  let sound = 0
  for (let at = table.length - 60; at > 0; at -= 20_000) {
    writeFileSync(path, table.with(at, table[at]! ^ 1))
    const copy = await soundCopyOf(data).catch((error: unknown) => {
      expect(error).toBeInstanceOf(StoreDamaged)
    })
    if (copy === undefined) continue
    const opened = await open(copy!.data)
    for (const [n, id] of groups.entries()) {
      if (copy!.damaged.includes(id)) continue
      expect((await rowsOf(opened, id)) === written[n], `group ${id}, byte ${at}`).toBe(true)
      sound++
    }
    await opened.close()
    await copy!.close()
  }
  expect(sound).toBeGreaterThan(70)
})

test('the scrub finds it in a store that runs', async () => {
  const time = new VirtualTime()
  const path = join(
    dir,
    readdirSync(dir).find((name) => name.endsWith('.ldb'))!,
  )
  const faults: string[] = []
  const failed = (error: unknown): void => void faults.push(String(error))
  const scrub = new Scrub({
    dir,
    timers: time,
    ...scrubGauges(noMetrics),
    keepsTables: () => true,
    damaged: (it) => void faults.push(it),
    failed,
  })
  const passes = (what: string, isOver: () => boolean): Promise<unknown> =>
    until(what, () => {
      time.advance(100_000)
      return isOver()
    })
  await passes('two rounds', () => time.now() > 9_000_000)
  expect(faults).toEqual([])
  const bytes = readFileSync(path)
  bytes[100]! ^= 1
  writeFileSync(path, bytes)
  await passes('the fault', () => faults.length > 0)
  expect(faults).toEqual([expect.stringMatching(/\.ldb: the checksum of the block at 0 is wrong/)])
  await scrub.close()
})

test('the files of a range are verified on demand, and only those', async () => {
  const folder = mkdtempSync(join(tmpdir(), 'flotilla-verify-'))
  const fatal: Error[] = []
  const onFatal = (error: Error): void => void fatal.push(error)
  const store = await LevelStore.open(folder, { onFatal, metrics: noMetrics })
  const rangeOf = (n: number) => ({ gte: Buffer.of(0, 1, n), lt: Buffer.of(0, 1, n + 1) })
  try {
    await store.write([{ key: Buffer.of(0, 1, 0x9c, 0x0a), value: Buffer.alloc(8) }])
    await store.sync()
    store.scrub(new VirtualTime(), silentLogger) // it stands still, so no round begins
    await store.verify(rangeOf(0x9c))
    for (const name of readdirSync(folder).filter((it) => it.endsWith('.ldb'))) {
      const bytes = readFileSync(join(folder, name))
      bytes[10]! ^= 1
      writeFileSync(join(folder, name), bytes)
    }
    await store.verify(rangeOf(0x9b))
    expect(fatal).toEqual([])
    await expect(store.verify(rangeOf(0x9c))).rejects.toThrow(StoreBroken)
    expect(fatal).toHaveLength(1)
    await expect(refuseDamaged(folder)).rejects.toThrow('could not read')
  } finally {
    await store.close()
    rmSync(folder, { recursive: true })
  }
})

test('a file that is still being written says nothing', () => {
  const [table] = tables
  for (const length of [0, 40, 5_000])
    expect([...checkTable(table!.subarray(0, length))]).toEqual([])
})

test('a start that was cut short has the next one look at the tables', async () => {
  const folder = mkdtempSync(join(tmpdir(), 'flotilla-start-'))
  try {
    const table = Buffer.from(tables[0]!)
    table[100]! ^= 1
    writeFileSync(join(folder, '000005.ldb'), table)
    writeFileSync(join(folder, 'CURRENT'), 'MANIFEST-000001\n')
    await refuseDamaged(folder) // it is read while the node runs
    await noteStart(folder)
    await expect(refuseDamaged(folder)).rejects.toThrow('000005.ldb')
    await forgetStart(folder)
    await refuseDamaged(folder)
  } finally {
    rmSync(folder, { recursive: true })
  }
})

test('a table that a loss of power has torn before the manifest named it is no damage', async () => {
  const data = mkdtempSync(join(tmpdir(), 'flotilla-torn-'))
  onTestFinished(() => rmSync(data, { recursive: true }))
  const folder = storeFolder(data)
  const store = await LevelStore.open(folder, { onFatal: () => {}, metrics: noMetrics })
  const keys = Array.from({ length: 20 }, (_, n) => Buffer.of(0, 1, n))
  await store.write(keys.map((key) => ({ key, value: randomBytes(5_000) })))
  await store.close()
  const name = readdirSync(folder).find((it) => it.endsWith('.ldb'))!
  const table = readFileSync(join(folder, name))
  // The disk has taken its last sector, but not the one before.
  writeFileSync(
    join(folder, '000099.ldb'),
    Buffer.from(table).fill(0, table.length - 4_200, table.length - 48),
  )
  await noteStart(folder)
  await refuseDamaged(folder)
  expect(await soundCopyOf(data)).toBe(null)

  writeFileSync(join(folder, name), table.with(100, table[100]! ^ 1))
  await expect(refuseDamaged(folder)).rejects.toThrow(name)
  const copy = await soundCopyOf(data)
  await copy?.close()
  expect(copy?.damaged).toEqual([0, 1])
})

describe('a sync', () => {
  async function newStore() {
    const own = mkdtempSync(join(tmpdir(), 'flotilla-syncs-'))
    const onFatal = (error: Error): void => expect.unreachable(error.message)
    const store = await LevelStore.open(own, { onFatal, metrics: noMetrics })
    onTestFinished(() => store.close().then(() => rmSync(own, { recursive: true })))
    const list = (): string[] => readdirSync(own).filter((name) => name.endsWith('.ldb'))
    const holds = (text: string): boolean =>
      list().some((name) => readFileSync(join(own, name)).includes(text))
    const put = async (value: Buffer | null): Promise<void> => {
      await store.write([{ key: Buffer.from('row'), value }])
      await store.sync()
    }
    return { list, holds, put }
  }

  test('of a busy store writes one table, and leaves the others as they are', async () => {
    const { list, put } = await newStore()
    // LevelDB itself merges none before it has four at its first level.
    for (let round = 0; round < 5; round++) {
      const before = list()
      await put(Buffer.alloc(busyBytes, round))
      expect(list()).toEqual([...before, expect.any(String)])
    }
  })

  test('of a quiet store takes a removed text out of the tables', async () => {
    const { holds, put } = await newStore()
    await put(Buffer.from('first'))
    await put(Buffer.from('my secret'))
    expect(holds('my secret')).toBe(true)
    await put(null)
    expect(holds('my secret')).toBe(false)
  })
})
