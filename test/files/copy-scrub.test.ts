import { expect, test } from 'vitest'
import { CopyDamaged } from '../../src/files/copy-format.ts'
import { CopyScrub } from '../../src/files/copy-scrub.ts'
import { fileIdFromBytes } from '../../src/ids/file-id.ts'
import type { FileId } from '../../src/ids/file-id.ts'
import { noMetrics, silentLogger } from '../../src/ports.ts'
import { VirtualTime } from '../group/virtual-time.ts'

const [mib, minute, day] = [1024 * 1024, 60_000, 86_400_000]
const block = Buffer.alloc(mib / 4)
const idOf = (partition: number, n: number): FileId =>
  fileIdFromBytes(Buffer.alloc(16, partition).fill(n * 32, 0, 1))

/** A node with two partitions, each with eight files of that size. Reading a file throws what `faults` has for it. */
function started(size: number, faults = new Map<FileId, Error>()) {
  const time = new VirtualTime()
  const seen = { files: [] as FileId[], bytes: 0, open: 0, damaged: [] as FileId[] }
  const warnings: object[] = []
  const file = { size, type: '', hash: 'h', at: 0 }
  const scrub = new CopyScrub({
    copies: {
      partitions: new Set([1, 2]),
      async *read(id, { from, to }) {
        seen.files.push(id)
        if (faults.has(id)) throw faults.get(id)!
        seen.open++
        try {
          for (let at = from; at < to; at += block.length) {
            seen.bytes += block.length
            yield block
          }
        } finally {
          seen.open--
        }
      },
    },
    async *manifests(partition) {
      for (let n = 0; n < 8; n++)
        yield [idOf(partition, n), { file, uid: '', named: 1, shown: 0, since: 0 }]
    },
    onDamaged: (id) => void seen.damaged.push(id),
    timers: time,
    logger: { ...silentLogger, warn: (fields) => void warnings.push(fields) },
    metrics: noMetrics,
  })
  scrub.start()
  return { time, scrub, seen, warnings }
}

test('it reads each copy once a week, also the empty ones', async () => {
  const { time, seen } = started(0)
  await time.advance(7 * day)
  expect([seen.files.length, new Set(seen.files).size]).toEqual([16, 16])
  await time.advance(day)
  expect(seen.files).toHaveLength(32)
})

test('it reads 1 MiB a second, and the end leaves no copy open', async () => {
  const { time, scrub, seen } = started(1_000 * mib)
  await time.advance(11 * minute)
  expect(Math.round(seen.bytes / mib / 10)).toBe(6)
  const before = seen.bytes
  scrub.close()
  await time.advance(30 * day)
  expect(seen).toMatchObject({ bytes: before, open: 0, files: [expect.anything()] })
})

test('small copies count as large ones', async () => {
  const { time, seen } = started(0)
  await time.advance(10 * minute + 8_000)
  expect(seen.files.length).toBeLessThan(9)
})

test('a node that restarts after each copy comes to all of them', async () => {
  const read = new Set<FileId>()
  for (let starts = 0; starts < 2_000 && read.size < 16; starts++) {
    const { time, scrub, seen } = started(100 * mib)
    await time.advance(10 * minute)
    scrub.close()
    read.add(seen.files[0]!)
  }
  expect(read.size).toBe(16)
})

test('it goes on behind copies that fail, and takes only damage for damage', async () => {
  const faults = new Map([
    [idOf(1, 1), new CopyDamaged('block 0 is damaged')],
    [idOf(1, 2), new Error('EMFILE')],
    [idOf(2, 2), new Error('EMFILE')],
  ])
  const { time, seen, warnings } = started(0, faults)
  await time.advance(day)
  expect([seen.files.length, seen.damaged]).toEqual([16, [idOf(1, 1)]])
  expect(warnings).toMatchObject([{ count: 2, error: 'Error: EMFILE' }])
})
