import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, onTestFinished, test, vi } from 'vitest'
import { noMetrics } from '../../src/ports.ts'
import { unwatchedSpace } from '../../src/store/free-space.ts'
import { groupRange } from '../../src/store/keys.ts'
import { LevelStore } from '../../src/store/level-store.ts'
import { PlainLevel } from '../../src/store/plain-level.ts'

type Call = (this: PlainLevel, ...of: unknown[]) => Promise<void>
const calls = PlainLevel.prototype as unknown as Record<'compactRange' | '_batch', Call>
const { compactRange, _batch: syncedWrite } = calls

const group = groupRange(1)
const row = (n: number) => ({
  key: Buffer.concat([group.gte, Buffer.of(n)]),
  value: Buffer.from('value'),
})

async function openStore(): Promise<LevelStore> {
  const dir = await mkdtemp(join(tmpdir(), 'flotilla-turns-'))
  const space = { ...unwatchedSpace, freed: () => Promise.resolve(true) }
  const onFatal = (error: Error) => expect.unreachable(error.message)
  const store = await LevelStore.open(dir, { metrics: noMetrics, space, onFatal })
  onTestFinished(async () => {
    vi.restoreAllMocks()
    await store.close()
    await rm(dir, { recursive: true })
  })
  return store
}

test('nothing syncs or compacts while LevelDB compacts a range', async () => {
  const store = await openStore()
  let [running, most] = [0, 0]
  const syncs: Promise<void>[] = []
  const watched = (call: Call): Call =>
    async function (...of) {
      most = Math.max(most, ++running)
      if (syncs.length === 0) {
        syncs.push(store.sync())
        await store.write([row(2)]) // the sync is before it in the queue
      }
      await call.apply(this, of)
      running--
    }
  vi.spyOn(calls, 'compactRange').mockImplementation(watched(compactRange))
  vi.spyOn(calls, '_batch').mockImplementation(watched(syncedWrite))
  await store.write([row(1)])
  await store.reclaim(group, Infinity)
  await Promise.all(syncs)
  expect([syncs.length, most]).toEqual([1, 1])
})

test('a row stays that LevelDB takes behind a synced write that found no space', async () => {
  const store = await openStore()
  let written: Promise<void> | undefined
  vi.spyOn(calls, '_batch').mockImplementationOnce(async function (this: PlainLevel) {
    const { key } = row(1)
    written = store.write([row(1)])
    await vi.waitUntil(() => this.get(key))
    await this.del(key) // as the next opening does with what lies behind a torn record
    throw Object.assign(new Error('write'), { code: 'ENOSPC' })
  })
  await store.sync()
  await written
  expect(await store.range(group)).toHaveLength(1)
})
