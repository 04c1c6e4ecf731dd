import { createHash, randomBytes } from 'node:crypto'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import * as fc from 'fast-check'
import { afterAll, expect, test, vi } from 'vitest'
import { Copies } from '../../src/files/copies.ts'
import { CopyDisk, inPieces, restAfter, sizeAfter, waitForTurn } from '../../src/files/copy-disk.ts'
import { CopyReader } from '../../src/files/copy-reader.ts'
import { placeAmongDataMembers } from '../../src/meta/meta-state.ts'
import { seedState } from '../../src/meta/seed.ts'
import { realClock, realSystem } from '../../src/node/system.ts'
import { noMetrics } from '../../src/ports.ts'
import { VirtualTime } from '../group/virtual-time.ts'
import { seedOf } from '../meta/seeds.ts'

const root = mkdtempSync(join(tmpdir(), 'flotilla-copy-disk-'))
afterAll(() => rmSync(root, { recursive: true, force: true }))

const kib = 1024

test.each([
  // bytes, took ms, copies waiting, rests ms
  [128 * kib, 0, 0, 0],
  [128 * kib, 1, 0, 9],
  [128 * kib, 3, 0, 27],
  [128 * kib, 4, 0, 28], // from here on the lowest rate counts: 32 ms for each piece
  [128 * kib, 31, 0, 1],
  [128 * kib, 500, 0, 0],
  [128 * kib, 1, 2, 3],
  [1024 * kib, 20, 0, 180],
  [1 * kib, 1, 0, 0],
])('after %i bytes that took %i ms, while %i wait, copies rest for %i ms', (...numbers) => {
  const [bytes, took, waiting, rest] = numbers
  expect(restAfter(bytes, took, waiting)).toBe(rest)
})

const sizes = fc.integer({ min: 1, max: 1024 * kib })
const times = fc.double({ min: 0, max: 1e4, noNaN: true })

test('a copy uses a tenth of the time at most, or goes at the lowest rate, and slower only if the disk is', async () => {
  await fc.assert(
    fc.property(sizes, times, fc.nat(100), (bytes, took, waiting) => {
      const rest = restAfter(bytes, took, 0)
      const atLowestRate = bytes / (4 * kib)
      expect(rest).toBeGreaterThanOrEqual(0)
      expect(took + rest).toBeLessThanOrEqual(Math.max(took, atLowestRate) + 1e-9)
      expect(took + rest).toBeGreaterThanOrEqual(Math.min(10 * took, atLowestRate) - 1e-9)
      expect(restAfter(bytes, took, waiting) * (1 + waiting)).toBeCloseTo(rest)
    }),
  )
})

test.each([
  // ms for any sync, ms for each MiB; size of the pieces in the end, KiB, from the smallest and from the largest
  [0.1, 0.5, 128, 128],
  [1.3, 3, 128, 128],
  [3, 5, 128, 128],
  [10, 7, 256, 512],
  [40, 20, 1024, 1024],
])('where a sync takes %f ms, and %f ms for each MiB, pieces have %i to %i KiB', (...numbers) => {
  const [sync, perMib, least, most] = numbers
  const after = (bytes: number): number => sizeAfter(bytes, sync + (perMib * bytes) / (1024 * kib))
  const end = (bytes: number): number => (after(bytes) === bytes ? bytes : end(after(bytes)))
  expect(end(128 * kib)).toBe(least * kib)
  expect(end(1024 * kib)).toBe(most * kib)
})

function shared() {
  const time = new VirtualTime()
  const log = { writes: 0 }
  const fatal: Error[] = []
  const space = { isFull: false, refused: () => void (space.isFull = true) }
  const disk = new CopyDisk({
    place: () => 3,
    log: { stats: () => ({ lastSequence: log.writes }) },
    clock: time,
    timers: time,
    metrics: noMetrics,
    fatal: (error) => fatal.push(error),
    space,
  })
  return { time, log, disk, fatal, space }
}

test.each([
  ['EIO', 2],
  ['ENOSPC', 0],
])('P11: after %s in a write and in a piece the node is stopped %i times', async (code, times) => {
  const { time, disk, fatal, space } = shared()
  const fail = (): Promise<void> => Promise.reject(Object.assign(new Error(code), { code }))
  const ends = Promise.allSettled([disk.run(fail), disk.piece(kib, fail)])
  await time.advance(1_000)
  expect(await ends).toMatchObject([{ reason: { code } }, { reason: { code } }])
  expect(fatal).toHaveLength(times)
  expect(space.isFull).toBe(code === 'ENOSPC')
})

test.each([
  // ms since the last look, writes of the log meanwhile
  [500, 0, false],
  [500, 4, false],
  [500, 5, true],
  [60_000, 8, false],
  [60_000, 600, true], // somebody uploads slowly while others write
])('after %i ms with %i writes of the log the disk is shared: %s', async (ms, writes, isShared) => {
  const { time, log, disk } = shared()
  log.writes += writes
  await time.advance(ms)
  expect(disk.isShared).toBe(isShared)
  await time.advance(499)
  expect(disk.isShared, 'too early to say anything else').toBe(isShared)
  await time.advance(1)
  expect(disk.isShared).toBe(false)
})

test('what uploads write to the log is not taken for messages', async () => {
  const { time, log, disk } = shared()
  const count = async (copies: number, writes: number): Promise<boolean> => {
    for (let i = 0; i < copies; i++) disk.uploaded()
    log.writes += writes
    await time.advance(500)
    return disk.isShared
  }
  expect(await count(50, 290), 'some come later').toBe(false)
  expect(await count(50, 310)).toBe(false)
  expect(await count(50, 310), 'people write as well').toBe(true)
  expect(await count(50, 0)).toBe(false)
  expect(await count(0, 300), 'later than that they are no uploads').toBe(false)
  expect(await count(0, 5)).toBe(true)
})

test('pieces of all copies are written one after the other, with rests between them', async () => {
  const { time, disk } = shared()
  const began: number[] = []
  const piece = (): Promise<void> =>
    disk.piece(128 * kib, async () => {
      began.push(time.monotonic())
      await new Promise<void>((done) => time.after(2, done))
    })
  void Promise.all([piece(), piece(), piece()])
  await time.advance(100)
  const all = 18 / 3
  expect(began, 'the third comes too late for this turn of the node').toEqual([0, 2 + all, 32])
})

test('of three neighbours exactly one begins pieces at any moment, each in its turn', async () => {
  const nodes = fc.integer({ min: 1, max: 60_000 })
  const moments = fc.integer({ min: 0, max: 2e12 })
  await fc.assert(
    fc.property(nodes, moments, (first, now) => {
      const waits = [first, first + 1, first + 2].map((node) => waitForTurn(node, now))
      expect(waits.filter((ms) => ms === 0)).toHaveLength(1)
      for (const [i, ms] of waits.entries()) {
        expect(ms).toBeLessThan((32 * 2) / 3 + 1e-3)
        // Timers are late rather than early.
        expect(waitForTurn(first + i, now + ms + 0.01)).toBe(0)
      }
    }),
  )
})

test.for([
  ['the second was replaced', [1, 3, 4], { state: 'removed' }],
  ['each has joined with two edges', [1, 4, 7], { role: 'edge' }],
] as const)('three nodes take turns, also if %s', ([, nodes, other]) => {
  const all = seedState(seedOf(7))
  const members = all.members.map((it) =>
    nodes.some((node) => node === it.index) ? it : { ...it, ...other },
  )
  const waits = nodes.map((node) =>
    waitForTurn(placeAmongDataMembers({ ...all, members }, node), 0),
  )
  expect(new Set(waits).size).toBe(3)
})

test('a piece that fails is reported, and the next one is written', async () => {
  const { disk } = shared()
  await expect(disk.piece(1, () => Promise.reject(new Error('no space')))).rejects.toThrow(
    'no space',
  )
  let isWritten = false
  void disk.piece(1, async () => void (isWritten = true))
  await new Promise(setImmediate)
  expect(isWritten).toBe(true)
})

test('pieces are the chunk, cut', async () => {
  await fc.assert(
    fc.property(fc.nat(800 * kib), (size) => {
      const chunk = Buffer.alloc(size, 'abc')
      const pieces = inPieces(chunk, 64 * kib)
      expect(Buffer.concat(pieces).equals(chunk)).toBe(true)
      expect(pieces.every(({ length }) => length > 0 && length <= 64 * kib)).toBe(true)
    }),
    { numRuns: 30 },
  )
})

test('a copy is the same whenever people begin and stop to write messages', async () => {
  let isLogged = false
  let writes = 0
  // Time runs fast, so that pauses of the log are seen.
  const clock = { ...realClock, monotonic: () => performance.now() * 1_000 }
  const { timers } = realSystem((error) => expect.unreachable(String(error)))
  const disk = new CopyDisk({
    place: () => 1,
    log: { stats: () => ({ lastSequence: isLogged ? (writes += 1e6) : writes }) },
    clock,
    timers,
    metrics: noMetrics,
    fatal: (error) => expect.unreachable(String(error)),
    space: { refused: () => expect.unreachable() },
  })
  const ways = [vi.spyOn(disk, 'piece'), vi.spyOn(disk, 'run')]
  const copies = await Copies.open(join(root, 'changing'), 4, disk)
  const chunks = fc.array(fc.tuple(fc.nat(700 * kib), fc.boolean()), { maxLength: 12 })
  await fc.assert(
    fc.property(chunks, async (parts) => {
      const writer = await copies.begin()
      const hash = createHash('sha256')
      for (const [size, logged] of parts) {
        isLogged = logged
        const bytes = randomBytes(size)
        hash.update(bytes)
        await writer.write(bytes)
      }
      await writer.finish()
      const reader = (await CopyReader.open(writer.path))!
      const found = createHash('sha256')
      for await (const chunk of reader.read(0, reader.foot.size)) found.update(chunk)
      await reader.close()
      expect(found.digest('hex')).toBe(hash.digest('hex'))
    }),
    { numRuns: 15 },
  )
  for (const way of ways) expect(way).toHaveBeenCalled()
})
