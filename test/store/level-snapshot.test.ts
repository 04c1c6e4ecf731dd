import { mkdtemp, readdir, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import * as fc from 'fast-check'
import { expect, onTestFinished, test } from 'vitest'
import { numberKey } from '../../src/chat/row-bytes.ts'
import { tables } from '../../src/chat/tables.ts'
import { grpTopic } from '../../src/ids/topic-name.ts'
import { entityKey, rowKey } from '../../src/partition/rows.ts'
import { noMetrics } from '../../src/ports.ts'
import { groupRange, keyAfter, KeyWriter } from '../../src/store/keys.ts'
import { readRange } from '../../src/store/level-snapshot.ts'
import { LevelStore } from '../../src/store/level-store.ts'
import { PlainLevel, viewsOnly } from '../../src/store/plain-level.ts'
import type { KeyRange, StoreSnapshot } from '../../src/store/store.ts'

const group = groupRange(1)
const topic = entityKey(grpTopic(1, 1))

test('a view that is closed while somebody reads it is no damage of the store', async () => {
  const dir = await mkdtemp(join(tmpdir(), 'flotilla-view-'))
  onTestFinished(() => rm(dir, { recursive: true }))
  const fatal: Error[] = []
  const store = await LevelStore.open(dir, { onFatal: (it) => fatal.push(it), metrics: noMetrics })
  const messages = Array.from({ length: 100 }, (_, n) => ({
    key: Buffer.concat([group.gte, rowKey(topic, tables.messages, numberKey(n + 1))]),
    value: Buffer.alloc(1_000),
  }))
  await store.write(messages)
  const view = store.snapshot()
  const reading = view.iterate(group, 20_000, () => Promise.resolve(true))
  const [read] = await Promise.allSettled([reading, view.close()])
  expect(fatal).toEqual([])
  expect(read.status).toBe('rejected')
  expect(await store.range(group)).toHaveLength(100)
  await store.close()
  expect(await readdir(dir)).not.toContain('DAMAGED')
})

test('a read of a range leaves its blocks in the cache of LevelDB', async () => {
  const dir = await mkdtemp(join(tmpdir(), 'flotilla-cache-'))
  onTestFinished(() => rm(dir, { recursive: true }))
  const db = new PlainLevel(dir, viewsOnly)
  await db.open()
  for (let n = 0; n < 100; n++) await db.put(Uint8Array.of(0, 1, 255, n), Buffer.alloc(10_000))
  await db.close()
  await db.open() // now they are in a table
  const { getProperty } = db as unknown as { getProperty: (name: string) => string }
  const memory = (): number => Number(getProperty.call(db, 'leveldb.approximate-memory-usage'))
  const before = memory()
  expect(await readRange(db, group)).toHaveLength(100)
  expect(memory() - before).toBeGreaterThan(1_000_000)
  await db.close()
})

/** The numbers of the rows in a range, read as a backup does: it ends after so many, and begins anew behind the last. */
async function paged(view: StoreSnapshot, { gte, lt }: KeyRange, rows: number): Promise<number[]> {
  const page: Buffer[] = []
  await view.iterate({ gte, lt }, 50_000, async (pairs) => {
    page.push(...pairs.slice(0, rows - page.length).map(([key]) => Buffer.from(key)))
    return page.length < rows
  })
  const last = page[rows - 1]
  const rest = last === undefined ? [] : await paged(view, { gte: keyAfter(last), lt }, rows)
  return [...page.map((key) => key.readUInt16BE(2)), ...rest]
}

test('readers of one view get their own rows, wherever each begins and ends', async () => {
  const dir = await mkdtemp(join(tmpdir(), 'flotilla-view-'))
  onTestFinished(() => rm(dir, { recursive: true }))
  const store = await LevelStore.open(dir, { onFatal: () => {}, metrics: noMetrics })
  const key = (n: number) => new KeyWriter(4).u16(1).u16(n).key()
  const stored = Array.from({ length: 1_500 }, (_, n) => 2 * n)
  const value = (n: number) => Buffer.alloc(n % 500 === 0 ? 300_000 : 600)
  await store.write(stored.map((n) => ({ key: key(n), value: value(n) })))
  const view = store.snapshot()
  await store.deleteRange(group)
  await store.sync()
  const reader = fc.tuple(fc.nat(3_100), fc.nat(3_100), fc.constantFrom(37, 256, 257, 2_000))
  const property = fc.property(fc.array(reader, { maxLength: 3 }), async (readers) => {
    const read = readers.map(([from, to, rows]) =>
      paged(view, { gte: key(from), lt: key(to) }, rows),
    )
    const right = readers.map(([from, to]) => stored.filter((n) => n >= from && n < to))
    expect(await Promise.all(read)).toEqual(right)
  })
  await fc.assert(property, { numRuns: 100 })
  await view.close()
  await store.close()
})
