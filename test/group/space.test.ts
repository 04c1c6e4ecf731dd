import { randomBytes } from 'node:crypto'
import { mkdtempSync, readdirSync, rmSync, statSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { forgetGroup } from '../../src/group/removal.ts'
import { finishInstalls, stage, swapIn } from '../../src/group/staging.ts'
import { realSystem } from '../../src/node/system.ts'
import { noMetrics } from '../../src/ports.ts'
import { groupRange, KeyWriter } from '../../src/store/keys.ts'
import { LevelStore } from '../../src/store/level-store.ts'
import { MemoryLog } from '../../src/store/memory-log.ts'
import type { Pair } from '../../src/store/store.ts'

const mib = 1024 * 1024
const soon = { timeout: 20_000 }

function onFatal(error: unknown): never {
  throw error
}

/** A store in which the groups 1 to 3 have come by snapshots of 4 MiB each. */
async function withSnapshots() {
  const dir = mkdtempSync(join(tmpdir(), 'flotilla-group-space-'))
  const store = await LevelStore.open(dir, { onFatal, metrics: noMetrics })
  onTestFinished(() => store.close().then(() => rmSync(dir, { recursive: true })))
  for (const group of [1, 2, 3]) {
    const row = (n: number): Pair => [
      new KeyWriter(4).u16(group).u16(n).key(),
      randomBytes(mib / 16),
    ]
    await stage(
      store,
      group,
      Array.from({ length: 64 }, (_, n) => row(n)),
    )
    await store.sync()
    await swapIn(store, group, { index: 0 } as never)
  }
  const sizeOf = (name: string) => statSync(join(dir, name), { throwIfNoEntry: false })?.size ?? 0
  return { store, diskMib: () => readdirSync(dir).reduce((sum, it) => sum + sizeOf(it), 0) / mib }
}

test('the rows of a snapshot take space once', async () => {
  const { diskMib } = await withSnapshots()
  await expect.poll(diskMib, soon).toBeLessThan(13)
})

test('a start gives back the space of a snapshot that had not arrived', async () => {
  const { store, diskMib } = await withSnapshots()
  const row = (n: number): Pair => [new KeyWriter(4).u16(4).u16(n).key(), randomBytes(mib)]
  await stage(store, 4, [0, 1, 2, 3].map(row))
  await store.sync()
  await finishInstalls(new MemoryLog(realSystem(onFatal)), store)
  await expect.poll(diskMib, soon).toBeLessThan(13)
  expect(await store.range(groupRange(3))).toHaveLength(64)
})

test('groups that have left give their space back', async () => {
  const { store, diskMib } = await withSnapshots()
  await expect.poll(diskMib, soon).toBeLessThan(13)
  const log = new MemoryLog(realSystem(onFatal))
  await Promise.all([1, 3].map((group) => forgetGroup(log, store, group)))
  await expect.poll(diskMib, soon).toBeLessThan(5)
  expect(await store.range(groupRange(2))).toHaveLength(64)
})
