import { expect, test } from 'vitest'
import { sliceMs } from '../../src/limits.ts'
import { Loopback } from '../../src/peer/loopback.ts'
import { noMetrics } from '../../src/ports.ts'
import { VirtualTime } from './virtual-time.ts'

test('of messages that take long a slice arrives in one turn, and the others before any later one', () => {
  const time = new VirtualTime()
  const got: unknown[] = []
  const loopback = new Loopback({ clock: time, timers: time }, noMetrics, 100, ([, n]) => {
    time.work(sliceMs / 2)
    got.push(n)
    if (n === 1) loopback.post([20, 4])
  })
  for (const n of [1, 2, 3]) loopback.post([20, n])
  time.advance(0)
  expect(got).toEqual([1, 2])
  loopback.post([20, 5])
  for (let n = 0; n < 2; n++) time.advance(1)
  expect(got).toEqual([1, 2, 3, 4, 5])
})
