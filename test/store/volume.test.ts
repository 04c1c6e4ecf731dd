import { ftruncateSync } from 'node:fs'
import { mkdtemp, readFile, rm, stat } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, beforeEach, expect, test } from 'vitest'
import { silentLogger } from '../../src/ports.ts'
import type { Logger } from '../../src/ports.ts'
import { loadFallocate } from '../../src/store/fallocate.ts'
import type { Fallocate } from '../../src/store/fallocate.ts'
import { NodeVolume } from '../../src/store/volume.ts'

const mib = 1024 * 1024
let dir: string
let lines: unknown[]
const logger: Logger = { ...silentLogger, info: (fields) => lines.push(fields) }

beforeEach(async () => {
  dir = await mkdtemp(join(tmpdir(), 'flotilla-reserve-'))
  lines = []
})
afterEach(() => rm(dir, { recursive: true }))

/** The sizes that the reserve has on its way to `bytes`. At each it must have taken its space. */
async function stepsTo(volume: NodeVolume, bytes: number): Promise<number[]> {
  const sizes: number[] = []
  while (sizes.at(-1) !== bytes && sizes.length < 10) {
    await volume.reserve(bytes)
    const size = await volume.reserved()
    expect((await stat(join(dir, 'reserve'))).blocks * 512).toBeGreaterThanOrEqual(size)
    sizes.push(size)
  }
  return sizes
}

test('the reserve takes space on a real disk, and gives it back', async () => {
  const volume = new NodeVolume(dir, logger)
  expect(await volume.reserved()).toBe(0)
  for (const bytes of [3 * mib, 2 * mib, 2.5 * mib, 2.5 * mib + 1, 5 * mib]) {
    expect((await stepsTo(volume, bytes)).at(-1)).toBe(bytes)
  }
  await volume.reserve(0)
  expect(await volume.reserved()).toBe(0)
  expect((await volume.free()).bytes).toBeGreaterThan(0)
})

test.runIf(process.platform === 'linux')('it grows at once, and one piece is written', async () => {
  expect(await stepsTo(new NodeVolume(dir, logger), 16 * mib)).toEqual([16 * mib])
  const bytes = await readFile(join(dir, 'reserve'))
  const isEmpty = (part: Buffer): boolean => part.equals(Buffer.alloc(part.length))
  expect([bytes.subarray(0, mib), bytes.subarray(mib)].map(isEmpty)).toEqual([false, true])
  expect(lines).toEqual([])
})

test.for<[string, () => Promise<Fallocate>]>([
  ['there is no glibc', () => Promise.reject(new Error('no glibc'))],
  ['the file system has no fallocate', async () => async () => false],
  [
    'it says yes and takes no space, as ZFS',
    async () => async (fd, offset, bytes) => {
      ftruncateSync(fd, offset + bytes)
      return true
    },
  ],
  [
    'it gives only a part',
    async () => async (fd, offset) => {
      if (process.platform === 'linux') await (await loadFallocate())(fd, offset, 1.5 * mib)
      return false
    },
  ],
])('if %s, the reserve is written piece by piece, and the log says so once', async ([, load]) => {
  const steps = await stepsTo(new NodeVolume(dir, logger, load), 4 * mib)
  expect(steps).toEqual([mib, 2 * mib, 3 * mib, 4 * mib])
  expect(lines).toHaveLength(1)
})

test.runIf(process.platform === 'linux')(
  'after one failure it goes on in steps of 64 MiB',
  async () => {
    const results = [async () => false]
    const fallocate = await loadFallocate()
    const failsOnce: Fallocate = (...call) => results.pop()?.() ?? fallocate(...call)
    const steps = await stepsTo(new NodeVolume(dir, logger, async () => failsOnce), 80 * mib)
    expect(steps).toEqual([mib, 65 * mib, 80 * mib])
  },
)
