import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, beforeEach, expect, test, vi } from 'vitest'
import { epochMs, reserveAheadMs } from '../../src/ids/snowflake.ts'
import { Mint } from '../../src/node/mint.ts'
import { silentLogger } from '../../src/ports.ts'

const hourMs = 3_600_000
let dir: string
let now: number
beforeEach(() => {
  dir = mkdtempSync(join(tmpdir(), 'flotilla-mint-'))
  now = epochMs + hourMs
})
afterEach(() => rmSync(dir, { recursive: true }))

const clock = { now: () => now, monotonic: () => 0 }
const open = (logger = silentLogger) =>
  new Mint(dir, 1, new Uint8Array(16), { clock, logger, fatal: () => {} })
const saved = (): number => Number(readFileSync(join(dir, 'snowflake-ceiling'), 'utf8'))
const timeOf = (session: string): number => {
  const id = session.split('').reduce((sum, digit) => sum * 36n + BigInt(parseInt(digit, 36)), 0n)
  return Number(id >> 22n) + epochMs
}

test('only the first id waits for the disk; later ones stay below what is saved, and catch up', async () => {
  const mint = open()
  expect(timeOf(mint.session())).toBe(now)
  const first = saved()
  now += hourMs
  const ids = Array.from({ length: 10_000 }, () => mint.session())
  expect(saved()).toBe(first)
  expect(new Set(ids).size).toBe(ids.length)
  expect(timeOf(ids.at(-1)!)).toBeLessThan(first)
  await expect.poll(() => timeOf(mint.session())).toBe(now)
  expect(saved()).toBe(now + reserveAheadMs)
  await mint.close()
})

test('closing waits for the ceiling that is on its way, and no other follows', async () => {
  const mint = open()
  mint.session()
  now += hourMs
  mint.session()
  await mint.close()
  const last = now + reserveAheadMs
  expect(saved()).toBe(last)
  now += hourMs
  expect(timeOf(mint.session())).toBeLessThan(last)
  await mint.close()
  expect(saved()).toBe(last)
})

test('P7: ids go on while no ceiling can be saved, and a restart repeats none of them', async () => {
  const warn = vi.fn()
  const mint = open({ ...silentLogger, warn })
  const began = now
  mint.session()
  const obstacle = join(dir, 'snowflake-ceiling.draft')
  mkdirSync(obstacle)
  now += hourMs
  mint.session()
  await expect.poll(() => warn).toHaveBeenCalled()
  const last = mint.session()
  await mint.close()
  expect(warn).toHaveBeenCalledOnce()
  rmSync(obstacle, { recursive: true })
  now = began
  expect(timeOf(open().session())).toBeGreaterThan(timeOf(last))
})

test.for(['5798769757200', 'q798769757200', '17987.9757200'])(
  'a ceiling with a flipped bit, %s, stops the start and names the cure',
  (text) => {
    writeFileSync(join(dir, 'snowflake-ceiling'), text)
    expect(open).toThrow(/snowflake-ceiling cannot be used.*remove/s)
  },
)
