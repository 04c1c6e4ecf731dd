import { randomBytes } from 'node:crypto'
import { statSync } from 'node:fs'
import { mkdtemp, readdir, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { Level } from 'level'
import { expect, onTestFinished, test, vi } from 'vitest'
import { numberKey } from '../../src/chat/row-bytes.ts'
import { tables } from '../../src/chat/tables.ts'
import { grpTopic } from '../../src/ids/topic-name.ts'
import { appliedKey, entityKey, rowKey } from '../../src/partition/rows.ts'
import { noMetrics, type Logger, type Timers } from '../../src/ports.ts'
import { fewTables } from '../../src/store/held-tables.ts'
import { groupRange, keyAfter } from '../../src/store/keys.ts'
import { readManifest } from '../../src/store/level-manifest.ts'
import { LevelRows } from '../../src/store/level-rows.ts'
import { LevelStore } from '../../src/store/level-store.ts'
import { PlainLevel } from '../../src/store/plain-level.ts'
import { formatKey } from '../../src/store/store-format.ts'
import { ViewRows } from '../../src/store/view-rows.ts'

const topic = entityKey(grpTopic(1, 1))
const message = (group: number, n: number): Buffer =>
  Buffer.concat([groupRange(group).gte, rowKey(topic, tables.messages, numberKey(n))])
const hex = (key: Uint8Array): string => Buffer.from(key).toString('hex')

async function open(): Promise<{ store: LevelStore; dir: string }> {
  const dir = await mkdtemp(join(tmpdir(), 'flotilla-pauses-'))
  const onFatal = (error: Error) => expect.fail(error.message)
  const store = await LevelStore.open(dir, { onFatal, metrics: noMetrics })
  onTestFinished(async () => {
    vi.restoreAllMocks()
    await store.close()
    await rm(dir, { recursive: true })
  })
  return { store, dir }
}

test('a view never seeks into removed rows, over which the event loop would have to step', async () => {
  const { store } = await open()
  const groups = [1, 2, 3]
  const numbers = Array.from({ length: 3_000 }, (_, n) => n + 1)
  const isLeft = (n: number): boolean => n > 500 && n % 2 === 0
  for (const group of groups) {
    const applied = Buffer.concat([groupRange(group).gte, appliedKey])
    const keys = [applied, ...numbers.map((n) => message(group, n))]
    await store.write(keys.map((key) => ({ key, value: Buffer.alloc(1_000) })))
    const removed = numbers.filter((n) => !isLeft(n))
    await store.write(removed.map((n) => ({ key: message(group, n), value: null })))
  }
  const seek = vi.spyOn(LevelRows.prototype, 'seek')
  const view = store.snapshot()
  // As a backup does: page by page, and several groups in turn.
  const read = groups.map((): Uint8Array[] => [])
  for (let page = 0; page < 13; page++) {
    for (const [i, group] of groups.entries()) {
      const keys = read[i]!
      const gte = keys.length === 0 ? message(group, 1) : keyAfter(keys.at(-1)!)
      await view.iterate({ gte, lt: groupRange(group).lt }, 2 ** 20, async (pairs) => {
        keys.push(...pairs.slice(0, 100 * (page + 1) - keys.length).map(([key]) => key))
        return keys.length < 100 * (page + 1)
      })
    }
  }
  await view.close()
  const left = groups.map((group) => numbers.filter(isLeft).map((n) => hex(message(group, n))))
  expect(read.map((keys) => keys.map(hex))).toEqual(left)
  const starts = groups.map((group) => hex(groupRange(group).gte))
  const harmless = new Set([...left.flat(), ...starts, hex(formatKey)])
  expect(seek.mock.calls.map(([key]) => hex(key)).filter((it) => !harmless.has(it))).toEqual([])
})

test('a slow reader of a view does not begin anew because a fast one has passed it', async () => {
  const { store } = await open()
  const page = Buffer.alloc(300_000)
  await store.write(Array.from({ length: 80 }, (_, n) => ({ key: message(1, n + 1), value: page })))
  const view = store.snapshot()
  const seek = vi.spyOn(LevelRows.prototype, 'seek')
  let rows = 0
  await view.iterate(groupRange(1), 1_000, async (pairs) => {
    rows += pairs.length
    if (rows !== 5) return true
    await view.iterate(groupRange(1), 1_000, async () => true)
    seek.mockClear()
    return true
  })
  await view.close()
  expect(rows).toBe(80)
  expect(seek.mock.calls.map(([key]) => hex(key))).toEqual([message(1, 5), formatKey].map(hex))
})

test('a page of the newest messages does not look at the far end of its range', async () => {
  const { store } = await open()
  const all = Array.from({ length: 200 }, (_, n) => message(1, n + 1))
  await store.write(all.map((key) => ({ key, value: key })))
  const reads: (() => number)[] = []
  vi.spyOn(PlainLevel.prototype, 'iterator').mockImplementation(function (this: Level, options) {
    const made = Level.prototype.iterator.call(this, options)
    const nextv = vi.spyOn(made, 'nextv')
    reads.push(() => nextv.mock.calls.length)
    return made as never
  })
  const query = { gte: message(1, 40), lt: groupRange(1).lt, reverse: true, limit: 5 }
  expect(await store.range(query)).toHaveLength(5)
  expect(reads.map((count) => count() > 0)).toEqual([true, false])
})

test('the tables of a view have a second name while LevelDB deletes them, and then none', async () => {
  const { store, dir } = await open()
  const never = { after: () => () => {} } as unknown as Timers
  store.scrub(never, console as unknown as Logger, () => false)
  const keys = Array.from({ length: fewTables + 4 }, (_, n) => message(1, n + 1))
  const table = randomBytes(2 ** 21)
  await store.write(keys.map((key) => ({ key, value: table })))
  await store.sync()
  await store.write([{ key: message(1, 2), value: null }])
  await store.reclaim(groupRange(1), Infinity)
  await store.write([keys[0]!, keys.at(-1)!].map((key) => ({ key, value: null })))
  const held = [...(await readManifest(dir))!.inUse].map((it) => `${it}`.padStart(6, '0') + '.ldb')
  const merging = store.reclaim(groupRange(1), Infinity)
  const view = store.snapshot()
  await merging
  let names: number[] = []
  vi.spyOn(ViewRows.prototype, 'close').mockImplementationOnce(function (this: ViewRows) {
    names = held.map((name) => statSync(join(dir, name)).nlink)
    return this.close()
  })
  await view.close()
  expect(names.filter((count) => count === 2).length).toBeGreaterThan(fewTables)
  await expect.poll(() => readdir(join(dir, 'kept')), { timeout: 20_000 }).toEqual([])
  const files = (await readdir(dir)).filter((name) => name.endsWith('.ldb'))
  expect(files).toHaveLength((await readManifest(dir))!.inUse.size)
})
