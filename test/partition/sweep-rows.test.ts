import { mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { tables } from '../../src/chat/tables.ts'
import { emptyHead, encodeHead, selfKeys } from '../../src/chat/topic-rows.ts'
import { PartitionRows } from '../../src/partition/partition-rows.ts'
import { entityKeyBytes, rowKey } from '../../src/partition/rows.ts'
import { noMetrics } from '../../src/ports.ts'
import { LevelStore } from '../../src/store/level-store.ts'
import { busyBytes } from '../../src/store/plain-level.ts'

const entity = (number: number): Uint8Array => Buffer.alloc(entityKeyBytes, number)

async function newRows() {
  const dir = mkdtempSync(join(tmpdir(), 'flotilla-sweep-rows-'))
  const onFatal = (error: Error): void => expect.unreachable(error.message)
  const store = await LevelStore.open(dir, { onFatal, metrics: noMetrics })
  onTestFinished(() => store.close().then(() => rmSync(dir, { recursive: true })))
  const rows = new PartitionRows(1, store, 0, () => {})
  const put = (topic: number, table: number, key: Uint8Array, value: Uint8Array) =>
    store.write([{ key: Buffer.concat([rows.prefix, rowKey(entity(topic), table, key)]), value }])
  return { dir, store, rows, put }
}

test('the rows for a sweep are those of the topic itself, whatever lies between and around them', async () => {
  const { rows, put } = await newRows()
  await put(1, tables.self, selfKeys.erasing, Buffer.from('of another topic'))
  await put(2, tables.self, selfKeys.head, Buffer.from('head'))
  await put(2, tables.self, selfKeys.description, Buffer.from('description'))
  await put(2, tables.self, selfKeys.times, Buffer.from('times'))
  await put(2, tables.member, selfKeys.erasing, Buffer.from('of another table'))
  const { head, times, isErasing } = await rows.sweepRows(entity(2))
  expect([String(head), String(times), isErasing]).toEqual(['head', 'times', false])
  const erasing = { head: encodeHead(emptyHead()), times: undefined, isErasing: true }
  expect(await rows.sweepRows(entity(1))).toEqual(erasing)
})

test('a round over many topics makes LevelDB merge no tables', async () => {
  const { dir, store, rows, put } = await newRows()
  // Two tables that reach over the same topics.
  for (const round of [0, 1]) {
    await put(1, tables.self, selfKeys.description, Buffer.alloc(busyBytes, round))
    await put(200, tables.self, selfKeys.head, encodeHead(emptyHead()))
    await store.sync()
  }
  for (let topic = 2; topic < 200; topic++) await rows.sweepRows(entity(topic))
  expect(readFileSync(join(dir, 'LOG'), 'utf8')).not.toMatch(/Compacting|Moved/)
})
