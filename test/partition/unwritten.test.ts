import { randomBytes } from 'node:crypto'
import { statSync } from 'node:fs'
import { mkdtemp, readdir, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import * as fc from 'fast-check'
import { afterEach, beforeEach, expect, test } from 'vitest'
import { numberKey } from '../../src/chat/row-bytes.ts'
import { tables } from '../../src/chat/tables.ts'
import { emptyHead, encodeHead, selfKeys } from '../../src/chat/topic-rows.ts'
import { groupPrefix } from '../../src/ids/group-id.ts'
import { decodeEffects, encodeEffects } from '../../src/partition/effect.ts'
import type { Effect } from '../../src/partition/effect.ts'
import { PartitionRows } from '../../src/partition/partition-rows.ts'
import { dueRow, rowKey, tableRange } from '../../src/partition/rows.ts'
import { Unwritten } from '../../src/partition/unwritten.ts'
import { noMetrics } from '../../src/ports.ts'
import { groupRange, keyAfter } from '../../src/store/keys.ts'
import { LevelStore } from '../../src/store/level-store.ts'
import { MemoryStore } from '../../src/store/memory-store.ts'
import { isNumbered, withBlocks, withoutBlocks } from '../../src/store/message-blocks.ts'
import { PlainLevel, viewsOnly } from '../../src/store/plain-level.ts'
import type { Pair, RangeQuery, Store } from '../../src/store/store.ts'
import { WriteQueue } from '../../src/store/write-queue.ts'

const prefix = groupPrefix(1)
const options = { onFatal: (error: Error) => expect.unreachable(error.message), metrics: noMetrics }
const topics = [0, 1].map((n) => new Uint8Array(17).fill(5 + n))
const inStore = (key: Uint8Array) => Buffer.concat([prefix, key])
const message = (topic: number, seq: number) =>
  rowKey(topics[topic]!, tables.messages, numberKey(seq))
const numbers = (from: number, count: number) => Array.from({ length: count }, (_, i) => from + i)
const texts = (pairs: readonly Pair[]) =>
  pairs.map((pair) => pair.map((bytes) => Buffer.from(bytes).toString('hex')).join(' '))

function head(topic: number, seq: number, state: 'live' | 'gone' = 'live'): Effect {
  const key = rowKey(topics[topic]!, tables.self, selfKeys.head)
  return { key, value: encodeHead({ ...emptyHead(), state, seq }) }
}

function put(topic: number, from: number, count: number, text: string): Effect[] {
  const row = (seq: number) => ({ key: message(topic, seq), value: Buffer.from(text + seq) })
  return numbers(from, count).map(row)
}

function published(topic: number, from: number, count: number, text = 'text '): Effect[] {
  return [head(topic, from + count - 1), ...put(topic, from, count, text)]
}

function removed(topic: number, from: number, count: number): Effect[] {
  return numbers(from, count).map((seq) => ({ key: message(topic, seq), value: null }))
}

/** Applies entries as a partition does, all in one batch. */
async function apply(store: Store, ...entries: Effect[][]): Promise<void> {
  const rows = new PartitionRows(1, store, 0, () => {})
  for (const [i, entry] of entries.entries()) rows.write([encodeEffects(entry)], i + 1, false)
  await new Promise<void>((resolve) => rows.whenApplied(entries.length, resolve))
}

let dir: string
beforeEach(async () => {
  dir = await mkdtemp(join(tmpdir(), 'flotilla-blocks-'))
})
afterEach(() => rm(dir, { recursive: true, force: true }))

async function inLevel<T>(look: (db: PlainLevel) => Promise<T>): Promise<T> {
  const db = new PlainLevel(dir, viewsOnly)
  const found = await look(db)
  await db.close()
  return found
}

/** Applies the entries to the store in `dir`. Returns the values that LevelDB itself has for the first topic's messages. */
async function storedAfter(upgrade: boolean, ...entries: Effect[][]): Promise<string[]> {
  const store = await LevelStore.open(dir, { ...options, upgrade })
  await apply(store, ...entries)
  await store.close()
  const { gte, lt } = tableRange(topics[0]!, tables.messages, tables.messages + 1)
  const values = await inLevel((db) => db.values({ gte: inStore(gte), lt: inStore(lt) }).all())
  return values.map((value) => Buffer.from(value).toString())
}

test('the store knows the keys of messages, and takes no others for them', () => {
  const isMessage = (table: number) => isNumbered(inStore(rowKey(topics[0]!, table, numberKey(1))))
  expect(Object.values(tables).filter(isMessage)).toEqual([tables.messages])
})

test('of a row that many entries change only the last value is written', () => {
  const unwritten = new Unwritten(prefix, () => {})
  for (const seq of [1, 2, 3]) unwritten.add([encodeEffects(published(0, seq, 1))], seq)
  const [last, messages, applied, ...others] = unwritten.take()
  expect(last).toEqual({ key: inStore(head(0, 3).key), value: head(0, 3).value })
  expect(messages).toMatchObject({ values: { length: 3 } })
  expect(applied).toMatchObject({ value: Buffer.from(numberKey(3)) })
  expect(others).toEqual([])
  expect(() => unwritten.add([], 4)).toThrow(/PARTITION-5/)
})

test('whatever is left out, also of keys with one hash, the store ends as if each effect had been written', async () => {
  // Zeroes at the start of a key do not change its hash.
  const key = fc.constantFrom([7], [0, 7], [0, 0, 7], [8], [0], []).map((it) => Uint8Array.from(it))
  const value = fc.option(fc.uint8Array({ minLength: 1, maxLength: 1 }))
  const entries = fc.array(fc.array(fc.record({ key, value }), { minLength: 1, maxLength: 4 }))
  const property = fc.property(entries, async (all) => {
    const [direct, joined] = [new MemoryStore(), new MemoryStore()]
    const unwritten = new Unwritten(prefix, () => {})
    unwritten.add(all.map(encodeEffects), 1)
    await joined.write(withoutBlocks(unwritten.take().slice(0, -1)))
    await direct.write(all.flat().map((it) => ({ key: inStore(it.key), value: it.value })))
    expect(texts(await joined.range(groupRange(1)))).toEqual(
      texts(await direct.range(groupRange(1))),
    )
  })
  await fc.assert(property, { numRuns: 300 })
})

test('only rows of messages count as removed messages, whatever stands in the keys of others', () => {
  const entity = new Uint8Array(17).fill(tables.messages)
  const keys = [
    rowKey(entity, tables.messages, numberKey(1)),
    rowKey(entity, tables.member, numberKey(1)),
    dueRow(entity, new Uint8Array(24).fill(tables.messages), true).key,
  ]
  const noted: Uint8Array[] = []
  const unwritten = new Unwritten(prefix, (key) => noted.push(key))
  unwritten.add([encodeEffects(keys.map((key) => ({ key, value: null })))], 1)
  unwritten.take()
  expect(noted).toEqual([inStore(keys[0]!)])
})

test('sixteen messages share a row, also if they came in several entries', async () => {
  expect(await storedAfter(false, published(0, 1, 20), published(0, 21, 30))).toHaveLength(
    15 + 2 + 3,
  )
})

test('large messages, and those of a backup, share none', async () => {
  const restored = [head(0, 99, 'gone'), ...put(0, 32, 16, 'old')]
  const large = published(0, 16, 16, 'x'.repeat(520))
  expect(await storedAfter(false, large, restored)).toHaveLength(32)
})

test('a removed message is in no row of LevelDB any more, and its neighbours are', async () => {
  expect(await storedAfter(false, published(0, 16, 16))).toHaveLength(1)
  const others = numbers(16, 16).filter((seq) => seq !== 20)
  expect(await storedAfter(false, removed(0, 20, 1))).toEqual(others.map((seq) => `text ${seq}`))
})

test('scattered removals split blocks in small steps, and whole blocks go without being read', async () => {
  const block = Buffer.concat([Buffer.from(numbers(0, 16).flatMap(() => [0, 1])), Buffer.alloc(16)])
  const removals = [...numbers(1, 200).flatMap((n) => removed(0, 16 * n, 1)), ...removed(1, 16, 64)]
  const steps: number[] = []
  const ops = await withBlocks(
    removals.map(({ key }) => ({ key: inStore(key), value: null })),
    (keys) => Promise.resolve(keys.map(() => block)),
    (split) => Promise.resolve(void steps.push(split.length / 17)),
  )
  expect(steps).toEqual([64, 64, 64, 8])
  expect(ops).toHaveLength(removals.length + 4)
})

async function diskMib(): Promise<number> {
  const sizes = (await readdir(dir)).map((name) =>
    statSync(join(dir, name), { throwIfNoEntry: false }),
  )
  return sizes.reduce((sum, file) => sum + (file?.size ?? 0), 0) / 2 ** 20
}

test('a few large messages that are removed give their space back', async () => {
  const store = await LevelStore.open(dir, options)
  const large = (seq: number) => ({ key: message(0, seq), value: randomBytes(100_000) })
  await apply(store, ...numbers(1, 400).map((seq) => [head(0, seq), large(seq)]))
  await store.reclaim(groupRange(1), Infinity)
  const rows = new PartitionRows(1, store, 0, () => {})
  // As sweeps do it. The second comes while the space of the first is being given back.
  for (const [i, from] of [201, 1].entries()) {
    rows.write([encodeEffects(removed(0, from, 200))], i + 1, true)
    await new Promise<void>((resolve) => rows.whenApplied(i + 1, resolve))
    await store.sync()
  }
  await expect.poll(diskMib, { timeout: 20_000 }).toBeLessThan(4)
  await store.close()
})

test('on a full disk scattered removals take little more than the messages did', async () => {
  const space = { isFull: false, freed: () => Promise.resolve(false) }
  const store = await LevelStore.open(dir, { ...options, space })
  const blocks = numbers(1, 5_000)
  const random = (seq: number) => ({ key: message(0, seq), value: randomBytes(500) })
  const filled = (n: number) => [head(0, 16 * n + 15), ...numbers(16 * n, 16).map(random)]
  await apply(store, ...blocks.map(filled))
  await store.sync()
  await store.reclaim(groupRange(1), Infinity)
  const before = await diskMib()
  space.isFull = true
  await apply(
    store,
    blocks.flatMap((n) => removed(0, 16 * n, 1)),
  )
  expect((await diskMib()) - before).toBeLessThan(before / 2)
  await store.close()
}, 60_000)

test('entries that come while the store is busy fill one batch after the other, and overtake nothing', async () => {
  const written: string[] = []
  const note = (what: string) => Promise.resolve(void written.push(what))
  const batch = (ops: readonly object[]) => note(`${ops.length - 1} rows`)
  const queue = new WriteQueue(
    { batch, clear: () => note('clear'), flush: () => note('') },
    options,
  )
  const rows = new PartitionRows(1, Object.assign(queue, {} as Store), 0, () => {})
  const write = (n: number) =>
    rows.write([encodeEffects(put(0, n, 1, 'x'.repeat(2 ** 20)))], n, false)
  numbers(1, 9).forEach(write)
  void queue.clear(groupRange(2))
  write(10)
  await new Promise<void>((resolve) => rows.whenApplied(10, resolve))
  expect(written).toEqual(['4 rows', '4 rows', '1 rows', 'clear', '1 rows'])
})

test('a store of format 1 stays so, and gets no blocks, until it is upgraded', async () => {
  const formatKey = Uint8Array.of(0xff, 0xff, 0)
  await inLevel((db) => db.put(formatKey, Uint8Array.of(1)))
  const format = async () => (await inLevel((db) => db.get(formatKey)))?.[0]
  expect(await storedAfter(false, published(0, 16, 16))).toHaveLength(16)
  expect(await format()).toBe(1)
  expect(await storedAfter(true, published(0, 32, 16))).toHaveLength(17)
  expect(await storedAfter(false, published(0, 48, 16))).toHaveLength(18)
  expect(await format()).toBe(2)
})

test('a block whose lengths are wrong stops the node (STORE-10)', async () => {
  await storedAfter(false, published(0, 16, 16))
  await inLevel((db) => db.put(keyAfter(inStore(message(0, 15))), new Uint8Array(40)))
  const fatal: Error[] = []
  const store = await LevelStore.open(dir, { ...options, onFatal: (error) => fatal.push(error) })
  await expect(store.range(groupRange(1))).rejects.toThrow(/damaged/)
  expect(String(fatal[0]?.cause)).toMatch(/STORE-10/)
  await store.close()
})

const topic = fc.nat(1)
const seq = fc.integer({ min: 1, max: 130 })
const count = fc.integer({ min: 1, max: 45 })
const kinds = ['publish', 'publish', 'publish', 'remove', 'restore'] as const
const step = fc.record({ kind: fc.constantFrom(...kinds), topic, seq, count })
/** Batches of entries, each of one or two steps. */
const history = fc.array(
  fc.array(fc.array(step, { minLength: 1, maxLength: 2 }), { minLength: 1, maxLength: 4 }),
  { minLength: 1, maxLength: 5 },
)
const bound = fc
  .tuple(topic, seq, fc.boolean())
  .map(([n, at, isBehind]) => inStore(isBehind ? keyAfter(message(n, at)) : message(n, at)))
const query: fc.Arbitrary<RangeQuery> = fc.record(
  {
    gte: fc.oneof(bound, fc.constant(groupRange(1).gte)),
    lt: fc.oneof(bound, fc.constant(groupRange(1).lt)),
    reverse: fc.boolean(),
    limit: count,
    maxBytes: fc.integer({ min: 1, max: 400 }),
  },
  { requiredKeys: ['gte', 'lt', 'reverse'] },
)

/** Publishes count on; removals and restores hit any number, also those that publishes will have later. */
function entriesOf(batches: ReturnType<(typeof history)['generate']>['value']): Effect[][][] {
  const last = [0, 0]
  let made = 0
  const effectsOf = (it: (typeof batches)[0][0][0]): Effect[] => {
    const before = last[it.topic]!
    if (it.kind === 'remove') return removed(it.topic, it.seq, it.count)
    if (it.kind === 'restore') {
      return [head(it.topic, before, 'gone'), ...put(it.topic, it.seq, it.count, `${++made}.`)]
    }
    last[it.topic] = before + it.count
    return published(it.topic, before + 1, it.count, `${++made}.`)
  }
  return batches.map((entries) => entries.map((steps) => steps.flatMap(effectsOf)))
}

async function iterated(store: Store, range: RangeQuery): Promise<Pair[]> {
  const [view, pairs] = [store.snapshot(), [] as Pair[]]
  await view.iterate(range, range.maxBytes ?? 1, (chunk) =>
    Promise.resolve(pairs.push(...chunk) > 0),
  )
  await view.close()
  return pairs
}

test('whatever is joined, split or left out, reads find what single effects would have left; also after a replay', async () => {
  const queries = fc.array(query, { minLength: 6, maxLength: 6 })
  const replay = fc.option(fc.nat(8), { freq: 2 })
  const property = fc.property(history, queries, replay, async (steps, ranges, from) => {
    const store = await LevelStore.open(await mkdtemp(join(dir, 'run-')), options)
    const batches = entriesOf(steps)
    for (const batch of batches) await apply(store, ...batch)
    // After a loss of power entries are applied again, in other batches.
    const entries = batches.flat()
    for (const entry of from === null ? [] : entries.slice(from)) await apply(store, entry)
    const plain = new MemoryStore()
    for (const entry of entries) await plain.write(decodeEffects(encodeEffects(entry), prefix))
    await store.write([{ key: inStore(Uint8Array.of(1)), value: null }]) // the applied index
    for (const range of [groupRange(1), ...ranges]) {
      const { gte, lt } = range
      expect(texts(await store.range(range))).toEqual(texts(await plain.range(range)))
      expect(texts(await iterated(store, range))).toEqual(texts(await plain.range({ gte, lt })))
      expect((await store.get(gte))?.join()).toBe((await plain.get(gte))?.join())
    }
    await store.close()
  })
  await fc.assert(property, { numRuns: 100 })
}, 120_000)

test('messages of two topics stay apart, although their numbers follow each other', () => {
  const unwritten = new Unwritten(prefix, () => {})
  unwritten.add([encodeEffects([...published(0, 1, 2), ...published(1, 3, 1)])], 1)
  expect(unwritten.take().filter((write) => 'values' in write)).toMatchObject([
    { key: inStore(message(0, 1)), values: { length: 2 } },
    { key: inStore(message(1, 3)), values: { length: 1 } },
  ])
})
