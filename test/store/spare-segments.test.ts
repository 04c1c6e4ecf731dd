import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setImmediate as turn } from 'node:timers/promises'
import { crc32 } from 'node:zlib'
import { expect, onTestFinished, test, vi } from 'vitest'
import { writtenBytes } from '../../jepsen-lite/world/data-damage.ts'
import { noMetrics } from '../../src/ports.ts'
import type { Disk } from '../../src/store/disk.ts'
import { sealBytes } from '../../src/store/frame.ts'
import { unwatchedSpace } from '../../src/store/free-space.ts'
import { NodeDisk } from '../../src/store/node-disk.ts'
import { recordKinds } from '../../src/store/record.ts'
import {
  readSegmentHead,
  segmentName,
  segmentNumber,
  writeSegmentHead,
} from '../../src/store/segment.ts'
import type { SegmentHead } from '../../src/store/segment.ts'
import { SegmentedLog } from '../../src/store/segmented-log.ts'
import { maxSpareMs, maxSpares } from '../../src/store/spare-segments.ts'
import { entry, state, store } from '../conformance/log.ts'
import { VirtualTime } from '../peer/virtual-time.ts'
import { FaultyDisk } from './faulty-disk.ts'

const reused = 'log_segments_reused_total'

/** Two groups whose records are all of one size, so that those of an old frame lie exactly where those of a new one do. */
async function opened(disk: Disk, segmentBytes = 2_048) {
  const timers = new VirtualTime()
  const space = { ...unwatchedSpace }
  const seen = { fatal: [] as Error[], reused: 0 }
  const counter = (name: string) => ({ add: () => void (name === reused && seen.reused++) })
  const onFatal = (error: Error) => void seen.fatal.push(error)
  const metrics = { ...noMetrics, counter }
  const log = await SegmentedLog.openOn(disk, { onFatal, metrics, timers, space, segmentBytes })
  const last = (): number => log.group(1).lastIndex()
  /** With the usual text the second record begins with a sector. */
  const write = async (text = 'x'.repeat(32)): Promise<void> => {
    const step = { hardState: state(1, 0, last()), entries: [entry(last() + 1, 1, text)] }
    await Promise.all([store(log, 1, step), store(log, 2, step)])
  }
  const cut = async (): Promise<void> => {
    for (const group of [1, 2]) log.compact(group, last() - 1)
    await write()
  }
  /** Writes until the log has so many segments, and frees them. */
  const cycle = async (segments: number, text?: string): Promise<void> => {
    while (log.stats().segments < segments) await write(text)
    await cut()
    await write()
  }
  return { log, timers, space, seen, last, write, cycle }
}

async function segments(disk: Disk): Promise<number[]> {
  return (await disk.list()).flatMap((name) => segmentNumber(name) ?? []).sort((a, b) => a - b)
}

async function spares(disk: Disk): Promise<string[]> {
  const [first = 0] = await segments(disk)
  return (await disk.list()).filter((name) => name.endsWith('.new') && name < segmentName(first))
}

/** The last frame of this log lies over one of the same shape. `before`: its file without it. */
async function overAnOldFrame() {
  const disk = new FaultyDisk()
  const it = await opened(disk)
  await it.cycle(5)
  const { segments } = it.log.stats()
  while (it.log.stats().segments < segments + 3) await it.write()
  const name = (await disk.list())
    .filter((n) => n.endsWith('.seg'))
    .sort()
    .at(-1)!
  const before = Buffer.from(disk.content(name).live)
  await it.write()
  const after = Buffer.from(disk.content(name).live)
  const changed = after.findIndex((byte, i) => byte !== before[i])
  const at = changed - (changed % disk.sectorBytes)
  expect(before.toString('latin1', at, at + 3)).toBe('FRM')
  return { ...it, disk, name, before, after, at }
}

test('a busy log uses its files again, and the next start finds all its entries', async () => {
  const dir = await mkdtemp(join(tmpdir(), 'flotilla-spares-'))
  onTestFinished(() => rm(dir, { recursive: true }))
  const { log, seen, cycle, write, last } = await opened(new NodeDisk(dir, noMetrics), 65_536)
  for (let round = 0; round < 10; round++) await cycle(4)
  await write('the last')
  await log.close()
  expect(seen.fatal).toEqual([])
  expect(seen.reused).toBeGreaterThan(10)
  const disk = new NodeDisk(dir, noMetrics)
  // The harness must find the end, too, or it would damage bytes that do not count.
  const name = segmentName((await segments(disk)).at(-1)!)
  const behind = writtenBytes(join(dir, name)) - (await disk.read(name)).indexOf('the last')
  expect(Math.ceil(behind / disk.sectorBytes)).toBe(1)
  const next = await opened(disk, 65_536)
  const [found] = next.log.group(2).entries(last(), next.last() + 1, Infinity)
  expect(Buffer.from(found!.data).toString()).toBe('the last')
  expect([next.last(), next.log.lostTail, await spares(disk)]).toEqual([last(), false, []])
  await next.log.close()
})

test('STORE-3: a frame of which any sectors are still those of an old one is cut whole', async () => {
  const { disk, name, before, after, at, last } = await overAnOldFrame()
  const sectors = 4
  for (let lost = 0; lost < 2 ** sectors; lost++) {
    const image = Buffer.from(after)
    for (let sector = 0; sector < sectors; sector++) {
      const from = at + sector * disk.sectorBytes
      if ((lost >> sector) & 1) before.copy(image, from, from, from + disk.sectorBytes)
    }
    const left = disk.crash(
      () => true,
      () => 1,
    )
    left.damage(name, () => image)
    const { log } = await opened(left)
    const end = image.equals(after) ? last() : last() - 1
    expect([log.group(1).lastIndex(), log.group(2).lastIndex(), log.lostTail]).toEqual([
      end,
      end,
      false,
    ])
  }
})

test('STORE-3: an old text that looks like a record is not read as one', async () => {
  const { disk, name, after, at, last } = await overAnOldFrame()
  const second = at + 2 * disk.sectorBytes
  const text = after.subarray(second, second + after.readUInt32LE(second))
  text[10] = recordKinds.length
  text.writeUInt32LE(crc32(text.subarray(8)), 4)
  const left = disk.kill()
  left.damage(name, () => after)
  expect((await opened(left)).last()).toBe(last() - 1)
})

test('a frame without its seal is damage in an older segment, unless a version without seals has gone on behind it', async () => {
  const disk = new FaultyDisk()
  for (let run = 0; run < 2; run++) {
    const { write, log } = await opened(disk)
    await write()
    await log.close()
  }
  const head = readSegmentHead(await disk.read(segmentName(2))) as SegmentHead
  disk.damage(segmentName(1), (bytes) => bytes.fill(0, head.previousEnd - sealBytes))
  await expect(opened(disk)).rejects.toMatchObject({ damage: 'corrupt-middle' })
  disk.damage(segmentName(2), (bytes) => {
    bytes.set(writeSegmentHead({ ...head, isSealed: false }))
    return bytes
  })
  expect((await opened(disk)).last()).toBe(2)
})

test('P11: an old record that the disk returns for a new one ends the log', async () => {
  const { disk, name, before, log, last, seen } = await overAnOldFrame()
  disk.damage(name, () => before)
  log.release(1, last())
  await expect(log.load(1, last(), last() + 1)).rejects.toThrow('checksum mismatch')
  expect(seen.fatal).toHaveLength(1)
})

test('STORE-3: whenever the power goes, the log has all that it reported as done', async () => {
  for (let changes = 1, isOver = false; !isOver; changes++) {
    const disk = new FaultyDisk()
    const { cycle, last, seen } = await opened(disk)
    disk.dieIn = changes
    let hasEnded = false
    void (async () => {
      while (seen.reused < 4) await cycle(2)
      hasEnded = true
    })()
    while (!(isOver = hasEnded) && !disk.isDead) await turn()
    const next = await opened(
      disk.crash(
        () => true,
        () => (changes % 3) / 2,
      ),
    )
    expect(next.last()).toBeGreaterThanOrEqual(last() - 1) // one was under way
    expect(next.log.lostTail).toBe(false)
  }
})

test('a few files wait, and not for long', async () => {
  const disk = new FaultyDisk()
  const { cycle, timers, seen } = await opened(disk)
  await cycle(maxSpares + 3)
  timers.advance(maxSpareMs - 1)
  await turn()
  expect(await spares(disk)).toHaveLength(maxSpares)
  timers.advance(1)
  await turn()
  expect(await spares(disk)).toHaveLength(seen.reused)
})

test('none waits on a full disk', async () => {
  const disk = new FaultyDisk()
  const { cycle, space } = await opened(disk)
  space.isFull = true
  await cycle(5)
  expect(await spares(disk)).toEqual([])
})

test('P11: one that cannot be deleted ends the log', async () => {
  const disk = new FaultyDisk()
  const { cycle, timers, seen } = await opened(disk)
  await cycle(5)
  const cause = new Error('EIO')
  vi.spyOn(disk, 'remove').mockRejectedValue(cause)
  timers.advance(maxSpareMs)
  await turn()
  expect(seen.fatal).toMatchObject([{ name: 'LogBroken', cause }])
})

test('a log that is closed leaves no timer, and no file that waited', async () => {
  const disk = new FaultyDisk()
  const { cycle, timers, log, seen } = await opened(disk)
  await cycle(5)
  expect(timers.waiting).toBeGreaterThan(0)
  await log.close()
  expect(timers.waiting).toBe(0)
  expect(await spares(disk)).toHaveLength(seen.reused)
})

test.each([
  ['at the end of a file, where later frames do not reach', 'secret'],
  ['that was larger than a segment', 'secret'.repeat(400)],
])('an old text does not last: one %s', async (_, text) => {
  const disk = new FaultyDisk()
  const { cycle } = await opened(disk)
  await cycle(4, text)
  for (let round = 0; round < 6; round++) await cycle(4, 'x'.repeat(450))
  const names = await disk.list()
  expect(names.filter((name) => disk.content(name).live.includes('secret'))).toEqual([])
})
