import { constants } from 'node:fs'
import { mkdtemp, open, readdir, readFile, readlink, realpath, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import * as fc from 'fast-check'
import { afterEach, beforeEach, expect, test } from 'vitest'
import { noMetrics } from '../../src/ports.ts'
import { directBlockBytes, DirectFile, WriteMemory } from '../../src/store/direct-file.ts'
import { writeSynced } from '../../src/store/disk.ts'
import { NodeDisk } from '../../src/store/node-disk.ts'

let dir: string
beforeEach(async () => void (dir = await mkdtemp(join(tmpdir(), 'flotilla-direct-'))))
afterEach(() => rm(dir, { recursive: true }))

const size = 16 * directBlockBytes
const blocks = (min: number) => fc.integer({ min, max: 3 }).map((count) => count * directBlockBytes)
const [gap, length] = [blocks(0), blocks(1)]

test('a segment holds what was written and zeroes elsewhere', async () => {
  const disk = new NodeDisk(dir, noMetrics)
  const property = fc.property(fc.array(fc.tuple(gap, length)), async (writes) => {
    const file = await disk.create('segment', size, AbortSignal.abort())
    const expected = Buffer.alloc(8 * size)
    let end = 0
    for (const [i, [skipped, count]] of writes.entries()) {
      const [at, bytes] = [end + skipped, Buffer.alloc(count, i + 1)]
      await writeSynced(file, bytes, at)
      end = at + bytes.copy(expected, at)
      expect((await file.read(at + 5, count - 9)).equals(bytes.subarray(9))).toBe(true)
    }
    expect(await file.read(9 * size + 5, 10)).toHaveLength(0)
    await file.close()
    const found = await readFile(join(dir, 'segment'))
    expect(found.length).toBeGreaterThanOrEqual(Math.max(size, end))
    expect(found.equals(expected.subarray(0, found.length))).toBe(true)
  })
  await fc.assert(property, { numRuns: 60 })
})

test('a write that is larger than the memory for writes is whole', async () => {
  const file = await new NodeDisk(dir, noMetrics).create('segment', size, AbortSignal.abort())
  const parts = [1, 700, 1].map((count, i) => Buffer.alloc(count * directBlockBytes, i + 1))
  let at = 0
  for (const part of parts) {
    await writeSynced(file, part, at)
    at += part.length
  }
  expect((await file.read(0, at)).equals(Buffer.concat(parts))).toBe(true)
  await file.close()
})

test.runIf(process.platform === 'linux')(
  'P1: a segment is open so that each write syncs itself',
  async () => {
    const file = await new NodeDisk(dir, noMetrics).create('segment', size, AbortSignal.abort())
    const path = await realpath(join(dir, 'segment'))
    const descriptors = await readdir('/proc/self/fd')
    // The one that listed them is closed by now.
    const targets = await Promise.allSettled(
      descriptors.map((fd) => readlink(`/proc/self/fd/${fd}`)),
    )
    const at = targets.findIndex((it) => it.status === 'fulfilled' && it.value === path)
    const info = await readFile(`/proc/self/fdinfo/${descriptors[at]}`, 'utf8')
    await file.close()
    const flags = parseInt(/^flags:\s*(\d+)/m.exec(info)?.[1] ?? '', 8)
    expect(flags & constants.O_DSYNC).toBe(constants.O_DSYNC)
  },
)

test('STORE-9: nothing is written over what a segment holds', async () => {
  const file = new DirectFile(await open(join(dir, 'segment'), 'w+'), new WriteMemory(), () => {})
  const block = Buffer.alloc(directBlockBytes, 1)
  await writeSynced(file, block, 0)
  await expect(writeSynced(file, block, 0)).rejects.toThrow(/STORE-9/)
  // The next write would have to share its last block.
  await expect(writeSynced(file, block.subarray(8), block.length)).rejects.toThrow(/STORE-9/)
  await file.close()
})
