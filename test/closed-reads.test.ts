import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setImmediate as turn } from 'node:timers/promises'
import { getHeapSpaceStatistics, getHeapStatistics } from 'node:v8'
import { expect, onTestFinished, test } from 'vitest'
import { LevelRows } from '../src/store/level-rows.ts'
import { readRange } from '../src/store/level-snapshot.ts'
import { PlainLevel, viewsOnly } from '../src/store/plain-level.ts'
import { collectYoung, liveHeap } from './session/heap.ts'

// A read of the store leaves nothing for a collection of all garbage (decision 0035). These tests count what their process
// holds, so they have one of their own.

const range = { gte: Uint8Array.of(1), lt: Uint8Array.of(2) }
const many = 2_000

async function opened(): Promise<PlainLevel> {
  const dir = await mkdtemp(join(tmpdir(), 'flotilla-reads-'))
  const db = new PlainLevel(dir, viewsOnly)
  onTestFinished(() => db.close().then(() => rm(dir, { recursive: true })))
  await db.open()
  await db.batchAsIs([1, 2].map((n) => ({ key: Uint8Array.of(1, n), value: Uint8Array.of(n) })))
  return db
}

/** By how much `measure` has grown for each of many steps, when only young garbage is collected. */
async function leftBy(step: () => unknown, measure: () => number): Promise<number> {
  await step()
  liveHeap()
  liveHeap() // all that the database has is old now
  await turn()
  const before = measure()
  for (let i = 0; i < many; i++) await step()
  collectYoung()
  await turn() // Node frees native parts in a turn of their own
  return (measure() - before) / many
}

test.each([
  ['to its end', range],
  ['up to a limit', { ...range, limit: 1 }],
])('the native parts of a range that was read %s go with young garbage', async (_, query) => {
  const db = await opened()
  const handleBytes = await leftBy(
    () => readRange(db, query),
    () => getHeapStatistics().used_global_handles_size,
  )
  expect(handleBytes).toBeLessThan(4) // each native part has a handle of 32
})

test('the database makes none of its resources old', async () => {
  const db = await opened()
  const open: never[] = []
  const oldBytes = await leftBy(
    () => {
      const resource = { close: () => Promise.resolve(), ballast: Array(500).fill(0) } as never
      db.attachResource(resource)
      if (open.push(resource) > 16) db.detachResource(open.shift()!)
    },
    () => getHeapSpaceStatistics().find((it) => it.space_name === 'old_space')!.space_used_size,
  )
  for (const resource of open) db.detachResource(resource)
  expect(oldBytes).toBeLessThan(1_000) // the ballast has 4,000
})

test('it closes all iterators that are open, also after it was opened anew', async () => {
  const db = await opened()
  for (let life = 0; life < 2; life++) {
    const all = LevelRows.open(db, [range, range, range, range])
    await all[1].close()
    await db.close()
    for (const rows of all) {
      await expect(rows.next(1)).rejects.toMatchObject({ code: 'LEVEL_ITERATOR_NOT_OPEN' })
      await rows.close()
    }
    await db.open()
    await db.batchAsIs([{ key: Uint8Array.of(1, 3), value: Uint8Array.of(life) }])
    expect(await readRange(db, range)).toHaveLength(3)
  }
})
