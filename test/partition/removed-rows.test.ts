import { expect, test } from 'vitest'
import { RemovedRows } from '../../src/partition/removed-rows.ts'
import { keyAfter, KeyWriter } from '../../src/store/keys.ts'
import type { KeyRange } from '../../src/store/store.ts'

const mib = 1024 * 1024
const key = (topic: number, seq: number) => new KeyWriter(9).u8(topic).u64(seq).key()
const keys = (topic: number, from: number, count: number, step = 1) =>
  Array.from({ length: count }, (_, i) => key(topic, from + i * step))
const text = ({ gte, lt }: KeyRange) => [gte, lt].map((it) => Buffer.from(it).toString('hex'))
const between = (first: Uint8Array, last: Uint8Array) => text({ gte: first, lt: keyAfter(last) })

/** In its store each range that is measured takes `spanMib`. */
function removedRows(spanMib: number, isDone: boolean) {
  const asked: { range: string[]; mib: number }[] = []
  const removed = new RemovedRows({
    sizeOf: async () => spanMib * mib,
    reclaim: async (range, bytes) => {
      asked.push({ range: text(range), mib: bytes / mib })
      return isDone
    },
  })
  return { removed, asked }
}

test('asks at once when there is enough, and after a no only when there is as much again', async () => {
  const { removed, asked } = removedRows(0, false)
  await removed.add(keys(2, 1, 65_535))
  expect(asked).toEqual([])
  await removed.add([key(1, 7)])
  await removed.add(keys(3, 1, 65_535))
  await removed.add([key(2, 70_000)])
  expect(asked).toEqual([
    { range: between(key(1, 7), key(2, 65_535)), mib: 16 },
    { range: between(key(1, 7), key(3, 65_535)), mib: 32 },
  ])
})

test('messages in a row count with their size; what stays between others does not', async () => {
  const { removed, asked } = removedRows(20, true)
  await removed.add(keys(1, 250, 16))
  await removed.add([...keys(1, 300, 100, 2), ...keys(1, 600, 15), ...keys(2, 615, 15)])
  expect(asked).toEqual([{ range: between(key(1, 250), key(1, 265)), mib: 20 }])
})

test('what is removed while a range is rewritten is not forgotten', async () => {
  const asked: string[][] = []
  const removed: RemovedRows = new RemovedRows({
    sizeOf: async () => 20 * mib,
    reclaim: async (range) => {
      if (asked.push(text(range)) === 1) await removed.add(keys(1, 1, 100))
      return true
    },
  })
  await removed.add(keys(1, 101, 100))
  expect(asked).toEqual([between(key(1, 101), key(1, 200)), between(key(1, 1), key(1, 100))])
})
