import { expect, test } from 'vitest'
import { Pressure } from '../../src/edge/pressure.ts'
import type { Strain } from '../../src/edge/pressure.ts'
import { StandingQueues } from '../../src/edge/standing-queues.ts'
import { requestWork, WorkDebts } from '../../src/edge/work-debts.ts'
import { noMetrics } from '../../src/ports.ts'
import { VirtualTime } from '../peer/virtual-time.ts'

const longBytes = 100_000
const longInFlight = 32

/**
 * An owner whose event loop is never late, and another node with all users. One writes small messages all the time, and one long ones
 * as fast as it may. The owner's disk, or its link, takes one entry after the other. `latencyMs`: what a commit takes besides.
 */
function cluster(bytesPerMs: number, latencyMs: number) {
  const time = new VirtualTime()
  const deps = { clock: time, timers: time, metrics: noMetrics }
  const queues = new StandingQueues(noMetrics)
  const watch = queues.watch('commits')
  const tellEdge = (strain: Strain, isHeavy: boolean): void => edge.heard(1, strain, isHeavy)
  const owner = new Pressure({ ...deps, queues, tell: tellEdge })
  const edge = new Pressure({ ...deps, tell: (...told) => owner.heard(2, ...told) })
  const debts = new WorkDebts({ ...deps, pressure: edge })
  const way = { latencyMs }
  let [freeAt, uncommitted] = [0, 0]
  const publish = (user: string, bytes: number, then: (tookMs: number) => void): void => {
    const since = time.monotonic()
    debts.charge(user, requestWork(bytes))
    uncommitted += bytes
    freeAt = Math.max(freeAt, since) + bytes / bytesPerMs
    time.after(freeAt - since + way.latencyMs, () => {
      watch.ended(since, time.monotonic(), uncommitted)
      uncommitted -= bytes
      then(time.monotonic() - since)
    })
  }
  let [longestMs, written] = [0, 0]
  let inFlight = 0
  /** As a session does: it begins requests until its user is in debt. */
  const writeLong = (): void => {
    for (; inFlight < longInFlight && !debts.isInDebt('heavy'); inFlight++) {
      publish('heavy', longBytes, () => {
        written += longBytes
        inFlight--
        writeLong()
      })
    }
    if (debts.isInDebt('heavy') && debts.waitingOf('heavy') === 0)
      debts.whenPaid('heavy', writeLong)
  }
  return {
    way,
    lightBegins: () =>
      time.every(20, () => publish('light', 100, (ms) => (longestMs = Math.max(longestMs, ms)))),
    heavyBegins: writeLong,
    /** The longest that a small message waited in the queue, ms, and the share of the disk that long ones got. */
    run(ms: number) {
      ;[longestMs, written] = [0, 0]
      time.advance(ms)
      return { queuedMs: longestMs - way.latencyMs, used: written / bytesPerMs / ms }
    },
  }
}

test.each([8, 20, 40])(
  'P10: long messages at a disk of %i MB/s give way to short ones, and still get half of it',
  (megabytesPerS) => {
    const it = cluster(megabytesPerS * 1_000, 1)
    it.lightBegins()
    it.run(2_000)
    it.heavyBegins()
    it.run(1_000) // what a user may cause at once is not held back
    const { queuedMs, used } = it.run(60_000)
    expect(queuedMs).toBeLessThan(35)
    expect(used).toBeGreaterThan(0.5)
  },
)

test('who is alone gets the whole disk, and gives way when somebody comes', () => {
  const it = cluster(10_000, 1)
  it.heavyBegins()
  expect(it.run(60_000).used).toBeGreaterThan(0.95)
  it.lightBegins()
  expect(it.run(2_000).queuedMs).toBeGreaterThan(300)
  expect(it.run(30_000).queuedMs).toBeLessThan(30)
})

test('heavy work is not held back for long because the way to the majority has become longer', () => {
  const it = cluster(1e6, 1)
  it.lightBegins()
  it.heavyBegins()
  it.run(10_000)
  it.way.latencyMs = 80
  it.run(25_000)
  const most = (longInFlight * longBytes) / 80 / 1e6
  expect(it.run(5_000).used).toBeGreaterThan(0.9 * most)
})
