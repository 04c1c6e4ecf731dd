import { randomBytes } from 'node:crypto'
import * as fc from 'fast-check'
import { createHash } from 'node:crypto'
import { mkdtemp, readdir, rm, stat } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, beforeEach, expect, test } from 'vitest'
import { noMetrics } from '../../src/ports.ts'
import { groupRange, keyAfter, KeyWriter } from '../../src/store/keys.ts'
import { LevelStore } from '../../src/store/level-store.ts'
import { RemovedRanges } from '../../src/store/removed-ranges.ts'
import { middleOf, Space } from '../../src/store/space.ts'
import type { KeyRange } from '../../src/store/store.ts'

const options = {
  onFatal: (error: Error): void => {
    throw error
  },
  metrics: noMetrics,
}
const mib = 1024 * 1024

let dir: string
beforeEach(async () => {
  dir = await mkdtemp(join(tmpdir(), 'flotilla-space-'))
})
afterEach(() => rm(dir, { recursive: true, force: true }))

async function diskMib(): Promise<number> {
  const sizes = await Promise.all((await readdir(dir)).map((name) => stat(join(dir, name))))
  return sizes.reduce((sum, { size }) => sum + size, 0) / mib
}

const key = (topic: number, seq: number) => new KeyWriter(11).u16(1).u8(topic).u64(seq).key()
const topicRange = (topic: number): KeyRange => ({ gte: key(topic, 0), lt: key(topic + 1, 0) })

/** Bytes that do not compress. */
function body(seed: number): Uint8Array {
  return createHash('shake128', { outputLength: 250 }).update(String(seed)).digest()
}

test('what was removed from a quiet range is given back, and what is kept stays', async () => {
  const store = await LevelStore.open(dir, options)
  const [topics, messages] = [4, 24_000]
  for (let topic = 0; topic < topics; topic++) {
    for (let seq = 0; seq < messages; seq += 1_000) {
      const ops = Array.from({ length: 1_000 }, (_, i) => ({
        key: key(topic, seq + i),
        value: body(topic * messages + seq + i),
      }))
      await store.write(ops)
    }
  }
  for (let seq = 0; seq < messages - 100; seq += 100) {
    await store.write(
      Array.from({ length: 100 }, (_, i) => ({ key: key(1, seq + i), value: null })),
    )
  }
  await store.sync()
  const before = await diskMib()
  // Next to nothing of the whole is gone, of topic 1 almost everything.
  const all = { gte: key(0, 0), lt: key(topics, 0) }
  expect(await store.reclaim(all, mib)).toBe(false)
  expect(await store.reclaim(topicRange(1), messages * 256)).toBe(true)
  expect(before - (await diskMib())).toBeGreaterThan(4)
  const left = await store.range(topicRange(1))
  expect(left.map(([found]) => Buffer.from(found))).toEqual(
    Array.from({ length: 100 }, (_, i) => Buffer.from(key(1, messages - 100 + i))),
  )
  expect(await store.range(topicRange(2))).toHaveLength(messages)
  await store.close()
  expect(await store.reclaim(topicRange(2), mib)).toBe(false)
})

test('on a full disk the space of removed rows is given back at once, however few they are', async () => {
  const space = { isFull: false, freed: () => Promise.resolve(false) }
  const store = await LevelStore.open(dir, { ...options, space })
  const large = randomBytes(100_000)
  for (let seq = 0; seq < 300; seq++) {
    for (const topic of [1, 2]) await store.write([{ key: key(topic, seq), value: large }])
  }
  await store.sync()
  const before = await diskMib()
  space.isFull = true
  for (let seq = 0; seq < 300; seq += 10) {
    await store.write(Array.from({ length: 10 }, (_, i) => ({ key: key(1, seq + i), value: null })))
  }
  await expect.poll(async () => before - (await diskMib()), { timeout: 10_000 }).toBeGreaterThan(25)
  expect(await store.range(topicRange(2))).toHaveLength(300)
  await store.close()
})

test('a range waits for the views that may hold its removed rows, and for no later one', async () => {
  const store = await LevelStore.open(dir, options)
  const seen: string[] = []
  const earlier = store.snapshot()
  const done = store.reclaim(topicRange(1), Infinity).then(() => seen.push('rewritten'))
  const later = store.snapshot()
  for (let n = 0; n < 5; n++) await store.sync() // a rewrite that had begun would be through
  seen.push('closed')
  await earlier.close()
  await done
  expect(seen).toEqual(['closed', 'rewritten'])
  const waiting = store.reclaim(topicRange(1), Infinity)
  await store.close()
  expect(await waiting).toBe(false)
  await later.close()
})

test('a gauge counts the ranges that wait', async () => {
  const seen: number[] = []
  const gauge = () => ({ ...noMetrics.gauge('', ''), set: (count: number) => seen.push(count) })
  const space = new Space({ size: async () => 0, compact: async () => {} }, { ...noMetrics, gauge })
  const view = space.watch({ iterate: async () => {}, close: async () => {} })
  space.emptied(topicRange(1))
  const done = space.reclaim(topicRange(2), mib)
  expect(seen.at(-1)).toBe(2)
  await view.close()
  await done
  expect(seen.at(-1)).toBe(0)
})

test('a middle lies between the ends; only neighbours have none', async () => {
  const bytes = fc.uint8Array({ minLength: 1, maxLength: 12 })
  await fc.assert(
    fc.property(bytes, bytes, (a, b) => {
      const [gte, lt] = Buffer.compare(a, b) <= 0 ? [a, b] : [b, a]
      const middle = middleOf({ gte, lt })
      if (middle === null) return
      expect(Buffer.compare(gte, middle)).toBeLessThan(0)
      expect(Buffer.compare(middle, lt)).toBeLessThan(0)
    }),
  )
  expect(middleOf({ gte: Uint8Array.of(1, 2), lt: Uint8Array.of(1, 2, 0) })).toBe(null)
  expect(middleOf(groupRange(5))).toEqual(Uint8Array.of(0, 5, 128))
  expect([...(middleOf({ gte: Uint8Array.of(1), lt: Uint8Array.of(3) }) ?? [])]).toEqual([2])
})

test('a large range goes in pieces that leave nothing out, one range at a time', async () => {
  // A database of 1 GiB, spread evenly over the first byte.
  const weight = ({ gte, lt }: KeyRange) =>
    (((lt[0] ?? 0) + (lt[1] ?? 0) / 256 - (gte[0] ?? 0) - (gte[1] ?? 0) / 256) / 256) * 1024 * mib
  const pieces: KeyRange[] = []
  let wake = (): void => {}
  const space = new Space(
    {
      size: async (range) => weight(range),
      compact: async (range) => {
        if (pieces.length === 3) await new Promise<void>((resolve) => (wake = resolve))
        pieces.push(range)
      },
    },
    noMetrics,
  )
  const range = { gte: Uint8Array.of(0, 0), lt: Uint8Array.of(255, 255) }
  const done = space.reclaim(range, 512 * mib)
  await new Promise((resolve) => setImmediate(resolve))
  const last = { gte: Uint8Array.of(255, 0), lt: range.lt }
  const next = space.reclaim(last, 512 * mib)
  wake()
  expect(await Promise.all([done, next])).toEqual([true, true])
  expect(pieces.pop()).toEqual(last)
  for (const piece of pieces) expect(weight(piece)).toBeLessThanOrEqual(64 * mib)
  expect(pieces[0]?.gte).toEqual(range.gte)
  expect(pieces.at(-1)?.lt).toEqual(range.lt)
  for (let i = 1; i < pieces.length; i++) expect(pieces[i]?.gte).toEqual(pieces[i - 1]?.lt)
})

test('short keys of two groups do not make a full disk rewrite all groups between them', async () => {
  const rewritten: KeyRange[] = []
  const removed = new RemovedRanges(async (range) => rewritten.push(range))
  const keys = [groupRange(1).gte, groupRange(60).gte]
  removed.note(keys.map((key) => ({ key, value: null })))
  await removed.giveBack()
  expect(rewritten).toEqual(keys.map((key) => ({ gte: key, lt: keyAfter(key) })))
})
