import { fsyncSync, mkdtempSync, rmSync } from 'node:fs'
import { open, rename, rm } from 'node:fs/promises'
import type { FileHandle } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, beforeEach, describe, expect, test, vi } from 'vitest'
import { ClusterSecrets } from '../../src/config/secret-versions.ts'
import { Copies } from '../../src/files/copies.ts'
import { CopyDisk } from '../../src/files/copy-disk.ts'
import { fileIdFromBytes } from '../../src/ids/file-id.ts'
import { epochMs, reserveAheadMs } from '../../src/ids/snowflake.ts'
import { Mint } from '../../src/node/mint.ts'
import { noMetrics, silentLogger } from '../../src/ports.ts'
import { NodeDisk } from '../../src/store/node-disk.ts'
import { VirtualTime } from '../peer/virtual-time.ts'

vi.mock('node:fs', { spy: true })
vi.mock('node:fs/promises', { spy: true })

let dir: string
let stoppedBy: unknown
const fatal = (error: Error): void => void (stoppedBy = error.cause)
beforeEach(() => {
  dir = mkdtempSync(join(tmpdir(), 'flotilla-failed-sync-'))
  stoppedBy = null
})
afterEach(() => {
  vi.resetAllMocks()
  rmSync(dir, { recursive: true })
})

/** What a file system says to the removal of a draft after its disk has failed. */
const readOnly = Object.assign(new Error('EROFS'), { code: 'EROFS' })

async function failNextSync(error: Error): Promise<void> {
  await using some = await open(dir)
  vi.spyOn(Object.getPrototypeOf(some) as FileHandle, 'sync').mockRejectedValueOnce(error)
}

test('P11: the failed sync of a new segment is reported, although its file cannot be removed', async () => {
  const error = Object.assign(new Error('EIO'), { code: 'EIO' })
  const disk = new NodeDisk(dir, noMetrics)
  disk.remove = () => Promise.reject(readOnly)
  await failNextSync(error)
  await expect(disk.create('next', 4_096)).rejects.toBe(error)
})

describe.for([
  { code: 'EIO', stops: true },
  { code: 'EMFILE', stops: false },
])('P11: a file fails with $code; the node stops: $stops', ({ code, stops }) => {
  const error = Object.assign(new Error(code), { code })
  const fail = (): never => {
    throw error
  }
  const expected = stops ? error : null
  let now = epochMs + 1
  const clock = { now: () => now, monotonic: () => 0 }
  const openMint = () =>
    new Mint(dir, 1, new Uint8Array(16), { clock, logger: silentLogger, fatal })

  test('the first ceiling of ids', () => {
    const mint = openMint()
    vi.mocked(fsyncSync).mockImplementationOnce(fail)
    vi.mocked(rmSync).mockImplementationOnce(() => {
      throw readOnly
    })
    expect(() => mint.session()).toThrow(error)
    expect(stoppedBy).toBe(expected)
  })

  test('a later ceiling, in the background', async () => {
    const mint = openMint()
    mint.session()
    await failNextSync(error)
    vi.mocked(rm).mockRejectedValueOnce(readOnly)
    now += reserveAheadMs
    mint.session()
    await mint.close()
    expect(stoppedBy).toBe(expected)
  })

  test('the copy of an upload, on the way to its place', async () => {
    const log = { stats: () => ({ lastSequence: 0 }) }
    const deps = {
      place: () => 1,
      log,
      clock,
      timers: new VirtualTime(),
      metrics: noMetrics,
      fatal,
    }
    const copies = await Copies.open(dir, 1, new CopyDisk({ ...deps, space: { refused() {} } }))
    vi.mocked(rename).mockRejectedValueOnce(error)
    await expect(copies.place('draft', fileIdFromBytes(new Uint8Array(16)))).rejects.toBe(error)
    expect(stoppedBy).toBe(expected)
  })

  test('a new secret, when its file has been renamed already', () => {
    const secrets = new ClusterSecrets(new Uint8Array(32), dir, 'c', fatal)
    vi.mocked(fsyncSync).mockReturnValueOnce().mockImplementationOnce(fail)
    expect(() => secrets.rotate(now, 0)).toThrow(error)
    expect(stoppedBy).toBe(expected)
  })
})
