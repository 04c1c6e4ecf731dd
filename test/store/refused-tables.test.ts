import { randomBytes } from 'node:crypto'
import { existsSync } from 'node:fs'
import { mkdtemp, readdir, rm, symlink } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { noMetrics } from '../../src/ports.ts'
import { LevelStore } from '../../src/store/level-store.ts'

const key = (n: number): Uint8Array => Uint8Array.of(0, 1, n >> 8, n & 0xff)
const all = { gte: key(0), lt: key(9_999) }

/** The first rows lie in a table that the system refuses to open, as it does without descriptors. Further ones are in memory. */
async function withRefusedTable(): Promise<{ store: LevelStore; dir: string }> {
  const dir = await mkdtemp(join(tmpdir(), 'flotilla-refused-'))
  const options = { onFatal: () => {}, metrics: noMetrics }
  const first = await LevelStore.open(dir, options)
  await first.write([1, 2, 3].map((n) => ({ key: key(n), value: randomBytes(1_200_000) })))
  await first.sync()
  await first.write([{ key: key(0), value: null }])
  await first.reclaim(all, Infinity)
  await first.close()
  const store = await LevelStore.open(dir, options)
  onTestFinished(async () => {
    await store.close()
    await rm(dir, { recursive: true })
  })
  const [table = ''] = (await readdir(dir)).filter((name) => name.endsWith('.ldb')).sort()
  await rm(join(dir, table))
  await symlink(table, join(dir, table)) // a link to itself, which not even root can open
  await store.write(Array.from({ length: 2_000 }, (_, n) => ({ key: key(10 + n), value: key(n) })))
  return { store, dir }
}

const earlyEnds: Record<string, (store: LevelStore) => Promise<unknown>> = {
  'a range with a limit': (store) => store.range({ ...all, limit: 2 }),
  'a range with a bound in bytes': (store) => store.range({ ...all, maxBytes: 8 }),
  'a page of a view': (store) => store.snapshot().iterate(all, 8, async () => false),
  'the removal of a range': (store) => store.deleteRange({ ...all, lt: key(10 + 1_023) }),
}

test.for(Object.keys(earlyEnds))('%s leaves out no table that cannot be opened', async (name) => {
  const { store, dir } = await withRefusedTable()
  await expect(earlyEnds[name]!(store)).rejects.toThrow(/^(?!.*damaged).*the store/)
  expect(existsSync(join(dir, 'DAMAGED'))).toBe(false)
})
