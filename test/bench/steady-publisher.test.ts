import { afterEach, expect, test, vi } from 'vitest'
import { SteadyPublisher } from '../../bench/load/steady-publisher.ts'

afterEach(() => void vi.useRealTimers())

test.for([10, 4_000])('keeps a rate of %i a second, also above that of timers', async (rate) => {
  vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout', 'performance'] })
  const publisher = new SteadyPublisher(() => Promise.resolve(), rate)
  await vi.advanceTimersByTimeAsync(1_000)
  await publisher.stop()
  expect(publisher.take().count).toBeGreaterThanOrEqual(rate)
})
