import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, test, vi } from 'vitest'
import { noMetrics } from '../../src/ports.ts'
import type { DiskFile } from '../../src/store/disk.ts'
import { SegmentedLog } from '../../src/store/segmented-log.ts'
import { run, state, store } from '../conformance/log.ts'
import { FaultyDisk } from './faulty-disk.ts'

const groups = [1, 2, 3, 4, 5, 6, 7, 8]

class CountingDisk extends FaultyDisk {
  readBytes = 0
  mostAtOnce = 0
  beforeRead = (): Promise<void> => Promise.resolve()
  #reading = 0

  override async create(name: string, bytes: number): Promise<DiskFile> {
    const file = await super.create(name, bytes)
    const read = async (position: number, length: number): Promise<Buffer> => {
      this.readBytes += length
      this.mostAtOnce = Math.max(this.mostAtOnce, ++this.#reading)
      await this.beforeRead()
      return file.read(position, length).finally(() => this.#reading--)
    }
    return { ...file, read }
  }
}

/** The groups have written `count` entries each, in turns. None is in memory. */
async function written(
  count: number,
  bytes: number,
  segmentBytes: number,
  { maxSegments = 1_000, isCommitted = true } = {},
) {
  const disk = new CountingDisk()
  const onFatal = vi.fn()
  const log = await SegmentedLog.openOn(disk, {
    onFatal,
    metrics: noMetrics,
    segmentBytes,
    maxSegments,
  })
  for (let at = 1; at <= count; at++) {
    await Promise.all(
      groups.map((id) =>
        store(log, id, {
          hardState: state(1, 1, isCommitted ? at : 0),
          entries: run(at, at, 1, `${id}`.repeat(bytes)),
        }),
      ),
    )
    for (const id of groups) log.release(id, at)
  }
  return { disk, log, onFatal }
}

test('groups that read back at the same time read each segment once, and one at a time', async () => {
  const { disk, log } = await written(40, 1_000, 64 * 1024)
  await Promise.all(
    groups.map(async (id) => {
      for (let next = 3 * id; next <= 40;) {
        await log.load(id, next, 41)
        for (const { index, data } of log.group(id).entries(next, 41, Infinity)) {
          expect(index).toBe(next++)
          expect(String(data)).toContain(`${id}`.repeat(1_000))
        }
      }
    }),
  )
  expect(disk.readBytes).toBeLessThan(2 * 40 * 8_000)
  expect(disk.mostAtOnce).toBe(1)
  await log.close()
})

test('what was read back leaves memory when all of it is released', async () => {
  const { log } = await written(3, 10, 64 * 1024)
  await log.load(1, 1, 4)
  const isHeld = (upTo: number): boolean => (log.release(1, upTo), log.group(1).hasReadBack)
  expect([isHeld(2), isHeld(3)]).toEqual([true, false])
  await log.close()
})

test.for([false, true])(
  'a read that fails ends the node, unless the log has closed: %s',
  async (isClosed) => {
    const { disk, log, onFatal } = await written(3, 10, 64 * 1024)
    disk.beforeRead = async () => {
      if (isClosed) await log.close()
      throw new Error('EBADF')
    }
    const loads = await Promise.allSettled([log.load(1, 1, 4), log.load(2, 1, 4)])
    expect(loads.map(({ status }) => status)).toEqual(['rejected', 'rejected'])
    expect(onFatal).toHaveBeenCalledTimes(isClosed ? 0 : 1)
  },
)

test.for([true, false])(
  'a segment that many groups have filled is written again only if they cannot cut it; committed: %s',
  async (isCommitted) => {
    const { disk, log } = await written(3, 700_000, 8 * 1024 * 1024, {
      maxSegments: 2,
      isCommitted,
    })
    await log.close()
    expect(disk.readBytes > 0).toBe(!isCommitted)
  },
)

test('a start keeps only the last entries of each group in memory, and no segment', async () => {
  const { disk, log, onFatal } = await written(12, 100_000, 4 * 1024 * 1024)
  await log.close()
  const again = await SegmentedLog.openOn(disk, { onFatal, metrics: noMetrics })
  expect(again.stats().memoryBytes).toBeLessThanOrEqual(4 * 1024 * 1024)
  for (const id of groups) {
    await again.load(id, 1, 2)
    for (const at of [1, 12]) {
      const { data } = again.group(id).entries(at, at + 1, Infinity)[0]!
      expect(data.buffer.byteLength).toBe(data.length)
    }
  }
  await again.close()
})

test('entries that were released leave memory, and come back from the disk, many with each read', async () => {
  const dir = await mkdtemp(join(tmpdir(), 'flotilla-release-'))
  const onFatal = vi.fn()
  const log = await SegmentedLog.open(dir, { onFatal, metrics: noMetrics, segmentBytes: 2 ** 21 })
  const entries = run(1, 300, 1, 'x'.repeat(500))
  for (const entry of entries) {
    await store(log, 1, { hardState: state(1, 1, 0), entries: [entry] })
    await store(log, 2, { hardState: state(1, 1, 0), entries: run(entry.index, entry.index, 1) })
  }
  const held = log.stats().memoryBytes
  log.release(1, 100)
  expect(log.group(1).heldFrom).toBe(101)
  log.release(1, 300)
  expect(log.group(1).heldFrom).toBe(301)
  expect(log.stats().memoryBytes).toBeLessThan(held - 290 * 500)
  await log.load(1, 1, 290) // to the end of the first segment
  const first = log.group(1).entries(1, 290, Infinity)
  await log.load(1, first.length + 1, 290)
  const rest = log.group(1).entries(first.length + 1, 290, Infinity)
  const texts = (some: readonly { index: number; data: Uint8Array }[]) =>
    some.map(({ index, data }) => `${index} ${Buffer.from(data).toString()}`)
  expect(texts([...first, ...rest])).toEqual(texts(entries.slice(0, 289)))
  await log.close()
  expect(onFatal).not.toHaveBeenCalled()
  await rm(dir, { recursive: true })
})
