import { readdirSync, rmSync, symlinkSync } from 'node:fs'
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, onTestFinished, test, vi } from 'vitest'
import { noMetrics } from '../../src/ports.ts'
import { unwatchedSpace } from '../../src/store/free-space.ts'
import { groupRange } from '../../src/store/keys.ts'
import { LevelStore } from '../../src/store/level-store.ts'
import { PlainLevel } from '../../src/store/plain-level.ts'
import { StoreBroken } from '../../src/store/store.ts'

const row = (n: number) => ({
  key: Buffer.concat([groupRange(1).gte, Buffer.of(n)]),
  value: Buffer.from('value'),
})

/** A store with one row in its WAL. When LevelDB is opened next, the system refuses to open that file. */
async function withRefusedWal() {
  const dir = await mkdtemp(join(tmpdir(), 'flotilla-wal-'))
  onTestFinished(async () => {
    vi.restoreAllMocks()
    await rm(dir, { recursive: true })
  })
  const fatal: Error[] = []
  const space = { ...unwatchedSpace, freed: () => Promise.resolve(true) }
  const options = { metrics: noMetrics, space, onFatal: (error: Error) => void fatal.push(error) }
  const store = await LevelStore.open(dir, options)
  await store.write([row(1)])
  vi.spyOn(PlainLevel.prototype, 'open').mockImplementationOnce(function (this: PlainLevel) {
    const wal = join(
      dir,
      readdirSync(dir).find((name) => name.endsWith('.log'))!,
    )
    // Rights do not stop root, but a link to itself does.
    rmSync(wal)
    symlinkSync(wal, wal)
    return this.open()
  })
  return { store, fatal, again: () => LevelStore.open(dir, options) }
}

test('P11: a store whose WAL is passed over after a full disk stops, and is replayed', async () => {
  const { store, fatal, again } = await withRefusedWal()
  const noSpace = Object.assign(new Error('write'), { code: 'ENOSPC' })
  vi.spyOn(PlainLevel.prototype, 'batchAsIs').mockRejectedValueOnce(noSpace)
  await expect(store.write([row(2)])).rejects.toThrow(StoreBroken)
  await expect(store.get(row(1).key)).rejects.toThrow(StoreBroken)
  expect(fatal).toHaveLength(1)
  await store.close()
  const next = await again()
  expect(next.doubtful).toBe(true)
  await next.close()
})

test('P11: a store whose WAL is passed over at its start is replayed', async () => {
  const { store, again } = await withRefusedWal()
  await store.close()
  const next = await again()
  expect(next.doubtful).toBe(true)
  await next.close()
})
