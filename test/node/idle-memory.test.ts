import { expect, test } from 'vitest'
import { IdleMemory, collectGarbage } from '../../src/node/idle-memory.ts'
import { VirtualTime } from '../peer/virtual-time.ts'

test('memory is given back long after a busy time, and then four times an hour', () => {
  const time = new VirtualTime()
  let cpuMs = 0
  let collected = 0
  const memory = new IdleMemory({
    clock: time,
    timers: time,
    cpuMs: () => cpuMs,
    collect: () => collected++,
  })
  const pass = (seconds: number, share: number): number => {
    for (let i = 0; i < seconds; i++) {
      cpuMs += 1_000 * share
      time.advance(1_000)
    }
    return collected
  }
  expect(pass(60, 0.3)).toBe(0)
  expect(pass(240, 0.01)).toBe(0)
  expect(pass(10, 0.3)).toBe(0)
  expect(pass(240, 0.01)).toBe(0)
  expect(pass(600, 0.01)).toBe(2)
  expect(pass(20, 0.3)).toBe(2)
  expect(pass(600, 0.01)).toBe(4)
  expect(pass(3_600, 0.01)).toBe(8)
  memory.close()
})

test('garbage is collected without a flag of the process', async () => {
  let isGone = false
  const registry = new FinalizationRegistry(() => (isGone = true))
  registry.register({}, 'garbage')
  for (let i = 0; i < 50 && !isGone; i++) {
    await new Promise((resolve) => setImmediate(resolve))
    collectGarbage()
  }
  expect(isGone).toBe(true)
})
