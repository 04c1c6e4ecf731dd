import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { knownTime } from '../../src/node/known-time.ts'
import { silentLogger } from '../../src/ports.ts'

test('only the first time waits for the disk; closing waits for the last, and no other follows', async () => {
  const data = mkdtempSync(join(tmpdir(), 'flotilla-time-'))
  const saved = () => knownTime(data, silentLogger).remembered
  const memory = knownTime(data, silentLogger)
  for (const time of [1_000, 2_000, 3_000]) memory.remember(time)
  expect(saved()).toBe(1_000)
  await memory.close()
  expect(saved()).toBe(3_000)
  memory.remember(4_000)
  await memory.close()
  expect(saved()).toBe(3_000)
  rmSync(data, { recursive: true })
})
