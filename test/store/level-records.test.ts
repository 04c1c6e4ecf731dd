import {
  cpSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  truncateSync,
  writeFileSync,
} from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { noMetrics } from '../../src/ports.ts'
import { damagedPart } from '../../src/store/damage.ts'
import { manifestName, readManifest, recordBlockBytes } from '../../src/store/level-manifest.ts'
import { hasLostWrites } from '../../src/store/level-records.ts'
import { LevelStore } from '../../src/store/level-store.ts'

const folder = mkdtempSync(join(tmpdir(), 'flotilla-records-'))
afterAll(() => rmSync(folder, { recursive: true }))

const options = {
  metrics: noMetrics,
  onFatal: (error: Error): void => {
    throw error
  },
}
const killed = join(folder, 'killed')
const rows = 60

const keyOf = (i: number): Uint8Array => Uint8Array.of(0, 1, i)

/** A store whose process was killed. Its rows are in some tables and in the write-ahead log. */
beforeAll(async () => {
  const live = join(folder, 'live')
  const store = await LevelStore.open(live, options)
  for (let i = 0; i < rows; i++) {
    await store.write([{ key: keyOf(i), value: Uint8Array.of(i) }])
    if (i % 20 === 19 && i < rows - 20) await store.sync()
  }
  cpSync(live, killed, { recursive: true })
  await store.close()
})

/** How many rows are left, if they are the first ones. `damaged`: the opening found damage. */
async function opened(dir: string): Promise<number | 'damaged' | 'holes'> {
  let store: LevelStore
  try {
    store = await LevelStore.open(dir, options)
  } catch (error) {
    expect(damagedPart(error), String(error)).toBe('store')
    return 'damaged'
  }
  const found: boolean[] = []
  for (let i = 0; i < rows; i++) found.push((await store.get(keyOf(i))) !== undefined)
  const { doubtful } = store
  await store.close()
  const count = found.lastIndexOf(true) + 1
  if (doubtful) return 'damaged'
  return found.slice(0, count).every(Boolean) ? count : 'holes'
}

let copies = 0
function copy(): string {
  const to = join(folder, `copy-${++copies}`)
  cpSync(killed, to, { recursive: true })
  return to
}

test('a store that was only killed has everything', async () => {
  expect(await opened(copy())).toBe(rows)
})

test('a store that was closed is whole, whatever its manifest says of compactions', async () => {
  const dir = join(folder, 'closed')
  for (let life = 0; life < 12; life++) {
    const store = await LevelStore.open(dir, options)
    expect(store.doubtful).toBe(false)
    for (let i = 0; i < 9; i++) {
      // Keys with all kinds of bytes: the manifest has the first and last of each table.
      const key = Uint8Array.of(0, 1, (life * 37 + i * 11) % 256, 2, 7, 9, i)
      await store.write([{ key, value: Buffer.alloc(50, life) }])
      if (i % 3 === 0) await store.sync()
    }
    await store.reclaim({ gte: Uint8Array.of(0), lt: Uint8Array.of(1) }, 1e9)
    await store.close()
  }
}, 60_000)

test('a manifest that was cut anywhere is damage, or nothing is missing', async () => {
  const name = readdirSync(killed).find((it) => it.startsWith('MANIFEST'))!
  const { length } = readFileSync(join(killed, name))
  const ends = new Set<unknown>()
  for (let size = 1; size < length; size += 41) {
    const dir = copy()
    truncateSync(join(dir, name), size)
    ends.add(await opened(dir))
  }
  ends.delete(rows)
  expect([...ends]).toEqual(['damaged'])
}, 60_000)

test('a flipped bit in the manifest is damage, or is left to LevelDB', async () => {
  const dir = copy()
  const path = join(
    dir,
    readdirSync(dir).find((it) => it.startsWith('MANIFEST'))!,
  )
  const manifest = readFileSync(path)
  for (const [at, byte] of manifest.entries()) {
    writeFileSync(path, manifest.with(at, byte ^ 0x80))
    await hasLostWrites(dir, await readManifest(dir)).catch((error: unknown) => {
      expect(damagedPart(error), `byte ${at}: ${String(error)}`).toBe('store')
    })
  }
})

describe('the power fails while LevelDB adds a record to its manifest', () => {
  const [before, after] = [join(folder, 'before'), join(folder, 'after')]
  /** The record names it, and so reaches into a second block. */
  const longKey = Buffer.alloc(recordBlockBytes / 2, 1)
  let name: string
  let manifest: Buffer
  let recordAt: number

  beforeAll(async () => {
    const live = copy()
    const store = await LevelStore.open(live, options)
    await store.write([{ key: longKey, value: Uint8Array.of(1) }])
    cpSync(live, before, { recursive: true })
    await store.sync()
    cpSync(live, after, { recursive: true })
    await store.close()
    name = await manifestName(after)
    manifest = readFileSync(join(after, name))
    recordAt = readFileSync(join(before, name)).length
  })

  function afterLoss(state: string, torn: Buffer): string {
    const dir = join(folder, `copy-${++copies}`)
    cpSync(state, dir, { recursive: true })
    writeFileSync(join(dir, name), torn)
    writeFileSync(join(dir, 'LIFE'), 'open another-boot\n')
    return dir
  }

  const tears: Record<string, (file: Buffer) => Buffer> = {
    'its first page never came': (file) => file.fill(0, recordAt, 4096),
    'its last page never came': (file) => file.fill(0, recordBlockBytes),
    'a sector of it is garbage': (file) => file.fill(0xa5, 4096, 4096 + 512),
  }

  test.for(Object.entries(tears))('%s: the store opens with all rows', async ([, tear]) => {
    const store = await LevelStore.open(afterLoss(before, tear(Buffer.from(manifest))), options)
    const found = await store.getMany([keyOf(0), keyOf(rows - 1), longKey])
    await store.close()
    expect(found).not.toContain(undefined)
  })

  test('a record on whose word LevelDB has deleted a file is damage, and stays', async () => {
    const torn = Buffer.from(manifest).fill(0xa5, 4096, 4096 + 512)
    const dir = afterLoss(after, torn)
    await expect(LevelStore.open(dir, options)).rejects.toSatisfy(
      (it) => damagedPart(it) === 'store',
    )
    expect(readFileSync(join(dir, name)).equals(torn)).toBe(true)
  })
})

test('a write-ahead log that was cut leaves the first rows, never a hole', async () => {
  const logs = readdirSync(killed).filter((it) => /^\d+\.log$/.test(it))
  for (const name of logs) {
    for (const size of [0, 50, 200]) {
      const dir = copy()
      truncateSync(join(dir, name), size)
      expect(await opened(dir)).not.toBe('holes')
    }
    const dir = copy()
    rmSync(join(dir, name))
    expect(await opened(dir)).toBe('damaged')
  }
}, 60_000)

test('write-ahead logs are in the order of their numbers, also when those get a seventh digit', async () => {
  const dir = mkdtempSync(join(folder, 'old-'))
  const beginsWithLog = [2, 0xbf, 0x84, 0x3d] // 999,999
  writeFileSync(join(dir, 'MANIFEST-000002'), Uint8Array.of(0, 0, 0, 0, 4, 0, 1, ...beginsWithLog))
  writeFileSync(join(dir, 'CURRENT'), 'MANIFEST-000002\n')
  for (const name of ['999999.log', '1000001.log']) writeFileSync(join(dir, name), '')
  expect(await hasLostWrites(dir, await readManifest(dir))).toBe(false)
  rmSync(join(dir, '999999.log'))
  await expect(hasLostWrites(dir, await readManifest(dir))).rejects.toThrow('999999.log is missing')
})
