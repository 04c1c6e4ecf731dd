import { createHash, randomBytes } from 'node:crypto'
import { mkdirSync, mkdtempSync, readFileSync, readdirSync, rmSync, writeFileSync } from 'node:fs'
import { open } from 'node:fs/promises'
import type { FileHandle } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import * as fc from 'fast-check'
import { afterAll, expect, onTestFinished, test, vi } from 'vitest'
import { Copies } from '../../src/files/copies.ts'
import { CopyDisk } from '../../src/files/copy-disk.ts'
import { blockBytes, CopyDamaged } from '../../src/files/copy-format.ts'
import { CopyReader } from '../../src/files/copy-reader.ts'
import { fileIdFromBytes } from '../../src/ids/file-id.ts'
import { noMetrics } from '../../src/ports.ts'
import { VirtualTime } from '../group/virtual-time.ts'

const root = mkdtempSync(join(tmpdir(), 'flotilla-copies-'))
afterAll(() => rmSync(root, { recursive: true, force: true }))

async function written(copies: Copies, content: Buffer, cuts: readonly number[]): Promise<string> {
  const writer = await copies.begin()
  let at = 0
  for (const cut of [...cuts, content.length].toSorted((a, b) => a - b)) {
    await writer.write(content.subarray(at, cut))
    at = Math.max(at, cut)
  }
  const { hash, size } = await writer.finish()
  expect({ hash, size }).toEqual({
    hash: createHash('sha256').update(content).digest('hex'),
    size: content.length,
  })
  return writer.path
}

async function content(reader: CopyReader, from: number, to: number): Promise<Buffer> {
  const found: Buffer[] = []
  for await (const chunk of reader.read(from, to)) found.push(chunk)
  return Buffer.concat(found)
}

test('any part of a copy can be read, however it was written', async () => {
  const copies = await Copies.open(join(root, 'any'), 4)
  const size = fc.oneof(fc.constantFrom(0, 1, blockBytes, blockBytes * 6 + 1), fc.nat(700_000))
  await fc.assert(
    fc.property(size, fc.array(fc.nat(700_000)), fc.nat(), fc.nat(), async (n, cuts, a, b) => {
      const bytes = randomBytes(n)
      const within = cuts.filter((cut) => cut <= n)
      const reader = (await CopyReader.open(await written(copies, bytes, within)))!
      const [from, to] = [a % (n + 1), b % (n + 1)].toSorted((x, y) => x - y) as [number, number]
      expect((await content(reader, from, to)).equals(bytes.subarray(from, to))).toBe(true)
      let at = from
      const blocksAtOnce = 1 + (a % 4)
      for await (const chunk of reader.read(from, to, { reusesMemory: true, blocksAtOnce })) {
        await new Promise(setImmediate) // whatever is read ahead must not touch this chunk
        expect(chunk.equals(bytes.subarray(at, at + chunk.length))).toBe(true)
        at += chunk.length
      }
      expect(at).toBe(to)
      await reader.close()
    }),
    { numRuns: 40 },
  )
})

test('a copy with any bit flipped, or cut short, is not taken for whole', async () => {
  const copies = await Copies.open(join(root, 'bits'), 4)
  const path = await written(copies, randomBytes(2_000), [])
  const good = readFileSync(path)
  await fc.assert(
    fc.property(fc.nat(good.length * 8 - 1), async (bit) => {
      const bad = Buffer.from(good)
      bad[bit >> 3]! ^= 1 << (bit & 7)
      writeFileSync(path, bad)
      await expect(readAll(path)).rejects.toThrow(CopyDamaged)
      writeFileSync(path, good.subarray(0, bit >> 3))
      await expect(readAll(path)).rejects.toThrow(CopyDamaged)
    }),
    { numRuns: 100 },
  )
  writeFileSync(path, good)
  expect(await readAll(path)).toBe(2_000)
})

async function readAll(path: string): Promise<number> {
  const reader = (await CopyReader.open(path))!
  try {
    return (await content(reader, 0, reader.foot.size)).length
  } finally {
    await reader.close()
  }
}

test('a start removes what was not finished, and keeps what was', async () => {
  const folder = join(root, 'start')
  const first = await Copies.open(folder, 4)
  const file = fileIdFromBytes(randomBytes(16))
  await first.place(await written(first, Buffer.from('whole'), []), file)
  const half = await first.begin()
  await half.write(Buffer.from('half'))
  expect(readdirSync(join(folder, 'coming'))).toHaveLength(1)
  const second = await Copies.open(folder, 4)
  expect(readdirSync(join(folder, 'coming'))).toEqual([])
  const [partition] = second.partitions
  expect([...(await second.of(partition!))]).toEqual([file])
  await second.remove(file)
  expect(await second.reader(file)).toBe(null)
  expect((await second.of(partition!)).size + second.partitions.size).toBe(0)
  await half.abort()
})

test.for([
  // the error, syncs that succeed before it, the copies that are there whenever the node is stopped
  ['EIO', 0, [0]],
  ['EIO', 1, [0]],
  ['ENOSPC', 0, []],
] as const)('after %s in sync %i a copy is not in its place', async ([code, good, atStops]) => {
  const folder = mkdtempSync(join(root, 'sync-'))
  const file = fileIdFromBytes(randomBytes(16))
  const time = new VirtualTime()
  const seen: number[] = []
  const fatal = () => void seen.push(readdirSync(join(folder, '1')).length)
  const log = { stats: () => ({ lastSequence: 0 }) }
  const deps = { place: () => 1, log, clock: time, timers: time, metrics: noMetrics, fatal }
  const disk = new CopyDisk({ ...deps, space: { refused: () => undefined } })
  const copies = await Copies.open(folder, 1, disk)
  const path = await written(copies, Buffer.from('whole'), [])
  const handle = await open(path)
  await handle.close()
  const sync = vi.spyOn(Object.getPrototypeOf(handle) as FileHandle, 'sync')
  onTestFinished(() => sync.mockRestore())
  if (good > 0) sync.mockResolvedValueOnce()
  sync.mockRejectedValueOnce(Object.assign(new Error(code), { code }))
  await expect(copies.place(path, file)).rejects.toMatchObject({ code })
  expect(seen).toEqual(atStops)
  expect(await copies.of(1)).toEqual(new Set())
})

test('one copy is looked for by its name, so that each lost file does not cost a list of all', async () => {
  const copies = await Copies.open(join(root, 'has'), 1)
  const [file, other] = [fileIdFromBytes(randomBytes(16)), fileIdFromBytes(randomBytes(16))]
  expect(await copies.has(file)).toBe(false)
  await copies.place(await written(copies, Buffer.from('whole'), []), file)
  const pathOf = (id: string): string => join(root, 'has', '1', id.slice('fil:'.length))
  writeFileSync(pathOf(file), 'damaged')
  // A list would take this for the copy, which no reader finds.
  writeFileSync(`${pathOf(other)}.old`, '')
  expect([await copies.has(file), await copies.has(other)]).toEqual([true, false])
  await copies.remove(file)
  expect(await copies.has(file)).toBe(false)
})

test('what else lies in the folder, as on a disk of its own, is not taken for a partition', async () => {
  const folder = join(root, 'foreign')
  for (const name of ['lost+found', '0', '1', '4', '5', '2.5']) {
    mkdirSync(join(folder, name), { recursive: true })
  }
  expect((await Copies.open(folder, 4)).partitions).toEqual(new Set([1, 4]))
})
