import { randomBytes } from 'node:crypto'
import { mkdtemp, readdir, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { describe, expect, onTestFinished, test, vi } from 'vitest'
import { noMetrics, type Timers } from '../../src/ports.ts'
import { groupRange } from '../../src/store/keys.ts'
import { readManifest } from '../../src/store/level-manifest.ts'
import { LevelRows } from '../../src/store/level-rows.ts'
import { LevelStore } from '../../src/store/level-store.ts'
import { PlainLevel } from '../../src/store/plain-level.ts'
import type { Pair, StoreSnapshot } from '../../src/store/store.ts'

const group = groupRange(1)
const key = (n: number): Uint8Array => Uint8Array.of(0, 1, n)
const hot = key(5)
/** Two of these fill a table. */
const large = (): Buffer => randomBytes(1_200_000)

async function open(dir: string, timers?: Timers): Promise<LevelStore> {
  const onFatal = (error: Error) => expect.fail(error.message)
  const store = await LevelStore.open(dir, {
    onFatal,
    metrics: noMetrics,
    ...(timers && { timers }),
  })
  onTestFinished(() => store.close())
  return store
}

/** Has the rows 1, 6, 7 and 8, in two old tables. */
async function agedStore(timers?: Timers): Promise<{ store: LevelStore; dir: string }> {
  const dir = await mkdtemp(join(tmpdir(), 'flotilla-split-'))
  onTestFinished(() => rm(dir, { recursive: true }))
  const store = await open(dir, timers)
  await store.write([1, 6, 7, 8].map((n) => ({ key: key(n), value: large() })))
  await store.sync()
  await store.write([{ key: key(0), value: null }])
  await store.reclaim(group, Infinity)
  return { store, dir }
}

/** Writes `hot` so often that its values would not fit one table, if a merge kept them all. Adds the row 9. */
async function overwrite(store: LevelStore, last: Uint8Array | null): Promise<void> {
  for (const value of [large(), large(), large()]) await store.write([{ key: hot, value }])
  await store.sync()
  await store.write([
    { key: hot, value: last },
    { key: key(9), value: key(9) },
  ])
  await store.sync()
}

const numbers = (pairs: readonly Pair[]): unknown[] => pairs.map(([own]) => own[2])

async function rowsOf(view: StoreSnapshot): Promise<unknown[]> {
  const pairs: Pair[] = []
  await view.iterate(group, 1_000, async (some) => pairs.push(...some) > 0)
  return numbers(pairs)
}

describe('a row that is removed', () => {
  test('while a view is open does not come back', async () => {
    const { store, dir } = await agedStore()
    const view = store.snapshot()
    await overwrite(store, null)
    await view.close()
    expect((await readManifest(dir))?.splitKeys).toEqual(new Set())
    await store.reclaim(group, Infinity)
    expect(numbers(await store.range(group))).toEqual([1, 6, 7, 8, 9])
  })

  test('during a slow read does not come back', async () => {
    const { store } = await agedStore()
    const slow = vi.spyOn(LevelRows.prototype, 'next').mockImplementationOnce(async () => {
      await overwrite(store, null)
      return []
    })
    onTestFinished(() => slow.mockRestore())
    await store.range(group)
    await store.reclaim(group, Infinity)
    expect(numbers(await store.range(group))).toEqual([1, 6, 7, 8, 9])
  })
})

describe('a store in which an older version has split a key', () => {
  async function splitStore(last: Uint8Array | null): Promise<LevelStore> {
    const written = vi.spyOn(PlainLevel.prototype, 'batchAsIs')
    const { store, dir } = await agedStore()
    const snapshot = (written.mock.contexts[0] as PlainLevel).snapshot()
    written.mockRestore()
    await overwrite(store, last)
    await snapshot.close()
    await store.close()
    expect((await readManifest(dir))?.splitKeys).toContain(Buffer.from(hot).toString('latin1'))
    return open(dir)
  }

  test('does not forget its removal', async () => {
    const store = await splitStore(null)
    await store.reclaim(group, Infinity)
    expect(numbers(await store.range(group))).toEqual([1, 6, 7, 8, 9])
  })

  test('keeps its newest value', async () => {
    const store = await splitStore(Uint8Array.of(42))
    await store.reclaim(group, Infinity)
    expect([...((await store.get(hot)) ?? [])]).toEqual([42])
  })
})

test('a view keeps its rows over merges, and their files go after its end', async () => {
  const due: (() => void)[] = []
  const after: Timers['after'] = (_ms, task) => (due.push(task), () => {})
  const { store, dir } = await agedStore({ after } as Timers)
  const unused = async (): Promise<number> => {
    const tables = (await readdir(dir)).filter((name) => name.endsWith('.ldb'))
    return tables.length - ((await readManifest(dir))?.inUse.size ?? 0)
  }
  await store.write([{ key: hot, value: large() }])
  await store.sync()
  const view = store.snapshot()
  await overwrite(store, null)
  expect(await rowsOf(view)).toEqual([1, 5, 6, 7, 8])
  await view.close()
  expect(await unused()).toBeGreaterThan(0)
  for (const task of due) task()
  await expect.poll(unused, { timeout: 20_000 }).toBe(0)
})
