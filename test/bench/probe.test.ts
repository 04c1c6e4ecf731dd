import { afterEach, expect, test, vi } from 'vitest'
import type { BenchSession } from '../../bench/load/bench-session.ts'
import { Probe } from '../../bench/measurements/probe.ts'

afterEach(() => void vi.useRealTimers())

/** When a probe has caught up, ms, if the server answers what was sent at a time after `waitMs` of that time. */
async function caughtUpAt(waitMs: (sentAt: number) => number): Promise<number | undefined> {
  vi.useFakeTimers({ toFake: ['setTimeout', 'setInterval', 'clearInterval', 'performance'] })
  const began = performance.now()
  let seq = 0
  const publish = (): Promise<number> =>
    new Promise((resolve) => setTimeout(resolve, waitMs(performance.now() - began), ++seq))
  const session = { publish } as unknown as BenchSession
  const probe = new Probe(
    { publisher: session, reader: session },
    'grpA',
    { size: 20, everyMs: 10 },
    {},
  )
  let at: number | undefined
  void probe.caughtUp().then(() => (at = performance.now() - began))
  await vi.advanceTimersByTimeAsync(6_000)
  return at
}

test('has caught up when its backlog is gone, and not with the first acknowledgement', async () => {
  // What was sent in the first second comes back at twice its pace, from 500 ms on.
  expect(await caughtUpAt((sentAt) => Math.max(1, 500 - sentAt / 2))).toBe(950)
})

test('goes on after five seconds if every acknowledgement is slow', async () => {
  expect(await caughtUpAt(() => 80)).toBe(5_000)
})
