import { setImmediate as nextTurn } from 'node:timers/promises'
import { expect, test } from 'vitest'
import { clearStaging, stagingMark, stagingRange } from '../../src/group/staged-rows.ts'
import { finishInstalls, markStaged, stage, unfinishedGroups } from '../../src/group/staging.ts'
import { groupRange } from '../../src/store/keys.ts'
import { MemoryLog } from '../../src/store/memory-log.ts'
import type { Pair, Store } from '../../src/store/store.ts'
import { crashAfter } from './crash-after.ts'
import { LeakyStore } from './leaky-store.ts'
import { VirtualTime } from './virtual-time.ts'

const everything = { gte: Uint8Array.of(0), lt: Uint8Array.of(0xff, 0xff) }
/** So large that each is moved by a write of its own. */
const row = (key: number, fill: number): Pair => [
  Buffer.from([0, 9, key]),
  Buffer.alloc(1024 * 1024, fill),
]
const oldRows = [row(1, 0), row(3, 0)]
const newRows = [row(1, 1), row(2, 2)]
/** Every log holds this snapshot already. */
const meta = { index: 0 } as never
const log = new MemoryLog({ timers: new VirtualTime() })

const start = (store: Store): Promise<void> => finishInstalls(log, store)

/** What 0.3.20 writes. It always begins anew, and leaves the mark as it is until the rows are in place. */
async function startOfEarlierVersion(store: Store): Promise<void> {
  if ((await unfinishedGroups(store)).length > 0) {
    await store.deleteRange(groupRange(9))
    for (const [key, value] of await store.range(stagingRange(9)))
      await store.write([{ key: key.subarray(4), value }])
    await store.sync()
    await store.write([{ key: stagingMark(9), value: Buffer.from('{"index":0,"inPlace":true}') }])
    await store.sync()
    await clearStaging(store, 9)
  }
  await start(store)
}

/** What a start finds. */
interface Found {
  readonly rows: readonly Pair[]
  readonly doubtful: boolean
}

const read = async (store: Store): Promise<Found> => ({
  rows: await store.range(everything),
  doubtful: store.doubtful,
})

const textOf = (rows: readonly Pair[]): string =>
  rows.map(([key, value]) => `${key.join('.')}=${value.subarray(0, 12).join('.')}`).join(' ')

/** As LevelDB, it removes a range in several writes, from its first key on. */
async function storeWith({ rows, doubtful }: Found): Promise<LeakyStore> {
  const store = Object.assign(new LeakyStore(), { doubtful })
  await store.write(rows.map(([key, value]) => ({ key, value })))
  await store.sync()
  store.deleteRange = async (range) => {
    for (const [key] of await store.range(range)) await store.write([{ key, value: null }])
  }
  return store
}

async function allGathered(): Promise<Found> {
  const store = await storeWith({ rows: oldRows, doubtful: false })
  await stage(store, 9, newRows)
  await markStaged(store, 9, meta)
  return read(store)
}

/** Runs a start that crashes after so many calls, unless it ends before. */
async function run(found: Found, version: typeof start, calls: number) {
  const store = await storeWith(found)
  const deleteRange = store.deleteRange.bind(store)
  crashAfter(store, calls)
  store.deleteRange = deleteRange // its writes count
  const hasEnded = await Promise.race([version(store).then(() => true), nextTurn(false)])
  return { store, hasEnded }
}

/** After a kill, and after a loss of power with each choice of the unsynced writes. */
function* leftOf(store: LeakyStore): Generator<LeakyStore> {
  yield store.reopened('kill')
  for (let choice = 0, choices = 1; choice < choices; choice++) {
    store.survives = (at, count) => {
      choices = 2 ** count
      return ((choice >> at) & 1) === 1
    }
    yield store.reopened('power-loss')
  }
}

test('a loss of power while the mark is set leaves the old rows or all new ones', async () => {
  const gatherAndMark = async (store: Store): Promise<void> => {
    await stage(store, 9, newRows.slice(0, 1))
    await stage(store, 9, newRows.slice(1))
    await markStaged(store, 9, meta)
  }
  const outcomes = new Set<string>()
  for (let calls = 1; ; calls++) {
    const { store, hasEnded } = await run({ rows: oldRows, doubtful: false }, gatherAndMark, calls)
    for (const left of leftOf(store)) {
      await start(left)
      outcomes.add(textOf((await read(left)).rows))
    }
    if (hasEnded) break
  }
  expect([...outcomes]).toEqual([textOf(oldRows), textOf(newRows)])
})

test('an exchange ends although each start is killed after three writes and syncs', async () => {
  let found = await allGathered()
  for (let starts = 0; starts < 5; starts++) {
    const { store } = await run(found, start, 3)
    found = await read(store.reopened('kill'))
  }
  expect(textOf(found.rows)).toBe(textOf(newRows))
})

test('it ends with the rows of the snapshot after any crashes, also if starts of 0.3.20 come between', async () => {
  // The loop also comes to what it adds: all that any number of crashes can leave.
  const reachable = new Map([['', await allGathered()]])
  for (const found of reachable.values()) {
    for (const version of [start, startOfEarlierVersion]) {
      for (let calls = 1; ; calls++) {
        const { store, hasEnded } = await run(found, version, calls)
        for (const left of leftOf(store)) {
          const next = await read(left)
          reachable.set(`${next.doubtful} ${textOf(next.rows)}`, next)
        }
        if (!hasEnded) continue
        expect(textOf((await read(store)).rows), textOf(found.rows)).toBe(textOf(newRows))
        break
      }
    }
  }
  expect(reachable.size).toBeGreaterThan(50)
})
