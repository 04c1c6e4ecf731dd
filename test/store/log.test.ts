import { once } from 'node:events'
import { mkdtemp, rm, stat } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { describe, expect, test } from 'vitest'
import type { Timers } from '../../src/ports.ts'
import { noMetrics } from '../../src/ports.ts'
import { emptyConfState } from '../../src/raft/entry.ts'
import type { DiskFile } from '../../src/store/disk.ts'
import { MemoryLog } from '../../src/store/memory-log.ts'
import { NodeDisk } from '../../src/store/node-disk.ts'
import { segmentName } from '../../src/store/segment.ts'
import { SegmentedLog } from '../../src/store/segmented-log.ts'
import { logConformance, remove, run, state, store, tell } from '../conformance/log.ts'
import type { LogUnderTest } from '../conformance/log.ts'
import { FaultyDisk } from './faulty-disk.ts'
import { GatedDisk } from './gated-disk.ts'

const options = {
  onFatal: (error: Error): void => {
    throw error
  },
  metrics: noMetrics,
  segmentBytes: 64 * 1024,
}

async function onFiles(dir: string): Promise<LogUnderTest> {
  const log = await SegmentedLog.open(dir, options)
  return {
    log,
    reopen: async () => {
      await log.close()
      return onFiles(dir)
    },
    destroy: async () => {
      await log.close()
      await rm(dir, { recursive: true })
    },
  }
}

async function onDisk(disk: FaultyDisk, segmentBytes: number): Promise<LogUnderTest> {
  const log = await SegmentedLog.openOn(disk, { ...options, segmentBytes })
  return {
    log,
    reopen: async () => {
      await log.close()
      return onDisk(disk, segmentBytes)
    },
    destroy: () => log.close(),
  }
}

const timers: Timers = {
  after: (ms, task) => {
    const timer = setTimeout(task, ms)
    return () => clearTimeout(timer)
  },
  every: () => () => {},
  soon: (task) => void setImmediate(task),
}

function inMemory(log: MemoryLog): LogUnderTest {
  return {
    log,
    reopen: async () => {
      await log.close()
      return inMemory(log.crash())
    },
    destroy: () => log.close(),
  }
}

logConformance('SegmentedLog on files', async () =>
  onFiles(await mkdtemp(join(tmpdir(), 'flotilla-log-'))),
)
logConformance('SegmentedLog in tiny segments', () => onDisk(new FaultyDisk(), 512))
logConformance('MemoryLog', () => Promise.resolve(inMemory(new MemoryLog({ timers }))))

test('a start takes and reads little space, however often it happens, and segments grow with use', async () => {
  const mebibyte = 1024 * 1024
  const disk = new FaultyDisk()
  const segments = async (): Promise<number[]> =>
    (await disk.list())
      .filter((name) => name.endsWith('.seg'))
      .toSorted()
      .map((name) => disk.content(name).live.length / mebibyte)
  let read = 0
  const readWhole = disk.read.bind(disk)
  disk.read = async (name, bytes) => {
    const found = await readWhole(name, bytes)
    read += found.length
    return found
  }
  const open = () => SegmentedLog.openOn(disk, { ...options, segmentBytes: 16 * mebibyte })
  for (let start = 1; start <= 5; start++) {
    const log = await open()
    await store(log, 1, { hardState: state(1, 1, 0), entries: run(start, start, 1) })
    await log.close()
  }
  expect(await segments()).toEqual([2, 2, 2, 2, 2])
  read = 0
  const log = await open()
  expect(read).toBeLessThan(3 * mebibyte)
  for (let at = 6; at <= 35; at++) {
    const [entry] = run(at, at, 1)
    const entries = [{ ...entry!, data: new Uint8Array(mebibyte) }]
    await store(log, 1, { hardState: state(1, 1, 0), entries })
  }
  expect((await segments()).slice(-5)).toEqual([2, 4, 8, 16, 16])
  await log.close()
})

describe('MemoryLog', () => {
  test('a crash takes what was not synced, and leaves the survivors', async () => {
    const log = new MemoryLog({ timers })
    await store(log, 1, { hardState: state(1, 1, 0), entries: run(1, 2, 1) })
    log.append(
      1,
      { hardState: null, entries: run(3, 3, 1), snapshot: null, conf: null },
      true,
      () => {
        throw new Error('answered after the crash')
      },
    )
    log.append(
      1,
      { hardState: state(2, 2, 0), entries: [], snapshot: null, conf: null },
      true,
      () => {
        throw new Error('answered after the crash')
      },
    )
    expect(tell(log.crash(1).group(1))).toBe('t1 v1 c0 (0:0) 1:1 2:1 3:1')
    await new Promise((resolve) => setImmediate(resolve))
  })
})

/** Makes files only while somebody waits for them. */
class CalmDisk extends FaultyDisk {
  /** Files that were begun before anybody waited. */
  calm = 0

  override async create(name: string, bytes: number, hurry?: AbortSignal): Promise<DiskFile> {
    if (hurry?.aborted === false) {
      this.calm++
      await once(hurry, 'abort')
    }
    return super.create(name, bytes)
  }
}

test('the next segment is made in advance and leaves the disk to the log, which gets it when it needs it', async () => {
  const disk = new CalmDisk()
  const log = await SegmentedLog.openOn(disk, { ...options, segmentBytes: 4_096 })
  for (let at = 1; at <= 40; at++) {
    await store(log, 1, { hardState: state(1, 1, 0), entries: run(at, at, 1, 'x'.repeat(500)) })
  }
  expect(disk.calm).toBeGreaterThan(3)
  expect(disk.calm).toBeGreaterThanOrEqual(log.stats().segments - 1)
  await log.close()
})

test('a file that nobody waits for is made slowly, and at once when somebody does', async () => {
  const dir = await mkdtemp(join(tmpdir(), 'flotilla-calm-'))
  const disk = new NodeDisk(dir, noMetrics)
  const [mib, hurry] = [1024 * 1024, new AbortController()]
  const began = performance.now()
  await (await disk.create('calm', 8 * mib, hurry.signal)).close()
  expect(performance.now() - began).toBeGreaterThan(200) // at most 32 MiB a second
  const file = disk.create('hurried', 16 * mib, hurry.signal)
  hurry.abort()
  await (await file).close()
  expect((await stat(join(dir, 'hurried'))).size).toBe(16 * mib)
  await rm(dir, { recursive: true })
})

test('entries that a start has read keep no fillers in memory', async () => {
  const dir = await mkdtemp(join(tmpdir(), 'flotilla-fillers-'))
  const before = await SegmentedLog.open(dir, options)
  for (const entry of run(1, 200, 1)) {
    await store(before, 1, { hardState: state(1, 1, 0), entries: [entry] })
  }
  await before.close()
  const log = await SegmentedLog.open(dir, options)
  const entries = log.group(1).entries(1, 201, Infinity)
  await log.close()
  await rm(dir, { recursive: true })
  let kept = 0
  for (const { byteLength } of new Set(entries.map(({ data }) => data.buffer))) kept += byteLength
  expect(kept).toBeLessThan(200 * 1_024)
})

test('what other groups wrote between two entries is not read with them, unless it is little', async () => {
  const disk = new FaultyDisk()
  const reads: number[] = []
  const create = disk.create.bind(disk)
  disk.create = async (name, bytes) => {
    const file = await create(name, bytes)
    const read = file.read.bind(file)
    file.read = (position, length) => (reads.push(length), read(position, length))
    return file
  }
  const log = await SegmentedLog.openOn(disk, {
    ...options,
    segmentBytes: 2 ** 21,
    groupFloorBytes: 0,
  })
  for (let at = 1; at <= 20; at++) {
    const between = 'y'.repeat(at === 10 ? 60_000 : 100)
    await store(log, 1, { hardState: state(1, 1, 0), entries: run(at, at, 1, 'x') })
    await store(log, 2, { hardState: state(1, 1, 0), entries: run(at, at, 1, between) })
  }
  log.release(1, 20)
  await log.load(1, 1, 21)
  expect(log.group(1).entries(1, 21, Infinity)).toHaveLength(20)
  expect(reads.map((bytes) => bytes < 5_000)).toEqual([true, true])
  await log.close()
})

test('entries that are overwritten while they are read back do not return', async () => {
  const disk = new GatedDisk()
  const log = await SegmentedLog.openOn(disk, { ...options, memoryBytes: 500, groupFloorBytes: 0 })
  await store(log, 1, { hardState: state(1, 1, 0), entries: run(1, 5, 1, 'x'.repeat(500)) })
  await store(log, 2, { hardState: state(1, 1, 0) })
  const open = disk.hold()
  const loading = log.load(1, 1, 6)
  await store(log, 1, { hardState: state(2, 0, 0), entries: run(4, 5, 2) })
  open()
  await loading
  const found = log.group(1).entries(1, 6, Infinity)
  expect(found.map(({ index, term }) => `${index}:${term}`)).toEqual(['1:1', '2:1', '3:1'])
  await log.close()
})

test('a read of entries in two segments ends well, although they are written again meanwhile', async () => {
  const disk = new GatedDisk()
  const log = await SegmentedLog.openOn(disk, { ...options, segmentBytes: 2_048, maxSegments: 3 })
  const has = async (segment: number) => (await disk.list()).includes(segmentName(segment))
  let at = 0
  const fill = async (): Promise<void> => {
    at++
    await store(log, 2, { hardState: state(1, 1, 0), entries: run(at, at, 1, 'x'.repeat(900)) })
    log.compact(2, at)
  }
  await store(log, 1, { hardState: state(1, 1, 0), entries: run(1, 1, 1) })
  while (!(await has(2))) await fill()
  await store(log, 1, { entries: run(2, 2, 1) })
  while (await has(1)) await fill() // now entry 1 lies behind entry 2
  const open = disk.hold()
  const loading = log.load(1, 1, 3)
  await expect.poll(() => disk.waiting).toBe(1)
  disk.gate = null
  for (let i = 0; i < 4; i++) await fill()
  open()
  await loading
  await fill()
  expect(await has(2)).toBe(false)
  await log.close()
})

test.for([
  ['an append', null],
  ['a snapshot', { index: 2, term: 2, conf: emptyConfState }],
] as const)(
  'entries that replace others by %s stay in memory until they are on disk',
  async ([, snapshot]) => {
    const log = await SegmentedLog.openOn(new FaultyDisk(), options)
    await store(log, 1, { hardState: state(1, 1, 0), entries: run(1, 6, 1) })
    const first = store(log, 1, { hardState: state(2, 0, 0), snapshot, entries: run(3, 6, 2) })
    await Promise.resolve() // its write begins, so the next record gets another one
    const second = store(log, 1, { hardState: state(3, 0, 0), entries: run(5, 6, 3) })
    const heldFrom = (): number => (log.release(1, 6), log.group(1).heldFrom)
    expect(heldFrom()).toBe(3)
    await first
    expect(heldFrom()).toBe(5)
    await second
    expect(heldFrom()).toBe(7)
    await log.load(1, 3, 7)
    expect(
      log
        .group(1)
        .entries(3, 7, Infinity)
        .map(({ term }) => term),
    ).toEqual([2, 2, 3, 3])
    await log.close()
  },
)

test('a segment that was cut while it was read is deleted when the read ends', async () => {
  const disk = new GatedDisk()
  const log = await SegmentedLog.openOn(disk, { ...options, segmentBytes: 2_048 })
  let last = 0
  while (!(await disk.list()).includes(segmentName(2))) {
    last++
    await store(log, 1, {
      hardState: state(1, 1, last),
      entries: run(last, last, 1, 'x'.repeat(300)),
    })
  }
  const open = disk.hold()
  const loading = log.load(1, 1, 2)
  await expect.poll(() => disk.waiting).toBe(1)
  disk.gate = null
  log.compact(1, last)
  await store(log, 1, { hardState: state(2, 0, last) })
  expect(await disk.list()).toContain(segmentName(1))
  open()
  await loading
  await expect.poll(() => disk.list()).not.toContain(segmentName(1))
  await log.close()
})

test.each<[string, (log: SegmentedLog) => Promise<void>]>([
  ['a removal', (log) => remove(log, 1)],
  ['a new entry', (log) => store(log, 1, { hardState: state(2, 0, 0), entries: run(1, 1, 2) })],
])('a segment is deleted if %s, the second record of a write, frees it', async (_, free) => {
  const disk = new FaultyDisk()
  const before = await SegmentedLog.openOn(disk, options)
  await store(before, 1, { hardState: state(1, 1, 0), entries: run(1, 1, 1) })
  await before.close()
  const log = await SegmentedLog.openOn(disk, options)
  await Promise.all([
    store(log, 2, { hardState: state(1, 1, 0), entries: run(1, 1, 1) }),
    free(log),
  ])
  await expect.poll(() => disk.list()).not.toContain(segmentName(1))
  await log.close()
})

test('a log whose last mark cannot be written gives up its folder all the same', async () => {
  const disk = new FaultyDisk()
  const log = await SegmentedLog.openOn(disk, options)
  disk.failWriteIn = 1
  await expect(log.close()).rejects.toThrow('the write failed')
  await expect(disk.lock()).resolves.toBeUndefined()
})
