import { fsyncSync, mkdtempSync, rmSync } from 'node:fs'
import { open } from 'node:fs/promises'
import type { FileHandle } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, beforeEach, describe, expect, test, vi } from 'vitest'
import { ClusterSecrets } from '../../src/config/secret-versions.ts'
import { epochMs, reserveAheadMs } from '../../src/ids/snowflake.ts'
import { Mint } from '../../src/node/mint.ts'
import { silentLogger } from '../../src/ports.ts'

vi.mock('node:fs', { spy: true })

let dir: string
let stoppedBy: unknown
const fatal = (error: Error): void => void (stoppedBy = error.cause)
beforeEach(() => {
  dir = mkdtempSync(join(tmpdir(), 'flotilla-failed-sync-'))
  stoppedBy = null
})
afterEach(() => {
  vi.restoreAllMocks()
  rmSync(dir, { recursive: true })
})

describe.for([
  { code: 'EIO', stops: true },
  { code: 'EMFILE', stops: false },
])('P11: a small file fails with $code; the node stops: $stops', ({ code, stops }) => {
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
    expect(() => mint.session()).toThrow(error)
    expect(stoppedBy).toBe(expected)
  })

  test('a later ceiling, in the background', async () => {
    const mint = openMint()
    mint.session()
    await using some = await open(dir)
    vi.spyOn(Object.getPrototypeOf(some) as FileHandle, 'sync').mockRejectedValueOnce(error)
    now += reserveAheadMs
    mint.session()
    await mint.close()
    expect(stoppedBy).toBe(expected)
  })

  test('a new secret, when its file has been renamed already', () => {
    const secrets = new ClusterSecrets(new Uint8Array(32), dir, 'c', fatal)
    vi.mocked(fsyncSync).mockReturnValueOnce().mockImplementationOnce(fail)
    expect(() => secrets.rotate(now, 0)).toThrow(error)
    expect(stoppedBy).toBe(expected)
  })
})
