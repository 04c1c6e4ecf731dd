import { afterEach, beforeEach, expect, test, vi } from 'vitest'
import type { Op } from '../../jepsen-lite/op.ts'
import { warmUp } from '../../jepsen-lite/warm-up.ts'

beforeEach(() => void vi.useFakeTimers())
afterEach(() => void vi.useRealTimers())

/** By how much the run is put off if clients do `rateAt(s)` operations in second s. The quiet time has 4 s. ms */
async function putOffMs(due: number, rateAt: (second: number) => number): Promise<number> {
  const ops: Op[] = []
  const work = (second: number): void => {
    const rate = rateAt(second)
    for (let n = 0; n < rate; n++) {
      const op = { process: 1, f: 'publish', time: (second + n / rate) * 1e9, index: ops.length }
      ops.push({ ...op, type: 'invoke' }, { ...op, type: 'ok' })
      ops.push({ ...op, process: 'observer', f: 'ring', type: 'ok' })
    }
  }
  let second = 0
  while (second < 4) work(second++)
  setInterval(() => work(second++), 1_000)
  const end = { at: 0 }
  const waiting = warmUp({ ops }, due, end, () => {})
  await vi.advanceTimersByTimeAsync(60_000)
  await waiting
  return end.at
}

test('faults wait until the cluster is fast enough, but not for ever', async () => {
  expect(await putOffMs(100, () => 120)).toBe(0)
  // Six slow seconds more, and three in which it is fast.
  expect(await putOffMs(100, (second) => (second < 10 ? 20 : 120))).toBe(9_000)
  expect(await putOffMs(100, () => 90)).toBe(30_000)
  expect(await putOffMs(0, () => 0)).toBe(0)
})
