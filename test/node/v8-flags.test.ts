import { spawnSync } from 'node:child_process'
import { expect, test } from 'vitest'
import { setV8Flags } from '../../src/node/v8-flags.ts'
import { VirtualTime } from '../peer/virtual-time.ts'

/** The flags that a node sets while it takes these shares of a core, each for a second. */
function flagsAfter(version: string, shares: readonly number[]): string[] {
  const time = new VirtualTime()
  const flags: string[] = []
  let cpuMs = 0
  const set = (flag: string) => void flags.push(flag)
  setV8Flags({ version, set, clock: time, timers: time, cpuMs: () => cpuMs })
  for (const share of shares.flatMap((it) => [it, it])) {
    cpuMs += 500 * share
    time.advance(500)
  }
  return flags
}

test('this Node knows each flag that a busy node gives it', () => {
  const flags = flagsAfter(process.versions.v8, [1, 1, 1, 0])
  const ran = spawnSync(process.execPath, [...flags, '--eval', ''], { encoding: 'utf8' })
  expect(ran).toMatchObject({ status: 0, stderr: '' })
})

test('only Node 20 is told to compile sooner, from two busy seconds on, and no longer than it is busy', () => {
  const budgets = (version: string, shares: number[]) =>
    flagsAfter(version, shares).flatMap((flag) => /interrupt-budget=(\d+)/.exec(flag)?.[1] ?? [])
  expect(budgets('11.3.244.8', [1, 0.01, 0.5, 0.01])).toEqual([])
  expect(budgets('11.3.244.8', [0.01, 0.2, 0.2, 0.2, 0.01, 0.01])).toEqual(['12000', '67584'])
  expect(budgets('12.4.254.21', [1, 1, 1])).toEqual([])
})
