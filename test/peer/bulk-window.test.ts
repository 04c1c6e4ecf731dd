import { expect, test } from 'vitest'
import { Arrivals, BulkWindow, reportBytes } from '../../src/peer/bulk-window.ts'

const chunk = Buffer.alloc(1024 * 1024)
const runMs = 4_000

interface Case {
  readonly mbit: number
  readonly rttMs: number
  /** For each stream: its receiver reads once in so many ms. */
  readonly turnsMs: readonly number[]
  /** The receiver of the first stream reads nothing from then on. */
  readonly hangsAt?: number
}

/** Streams that never run dry, through one line with a queue without end. The figures are of the second half of the run. */
function simulate({ mbit, rttMs, turnsMs, hangsAt = Infinity }: Case) {
  let now = 0
  const bytesPerMs = mbit * 125
  const queue: { readonly to: { came: number }; bytes: number }[] = []
  const reports = new Map<number, (() => void)[]>()
  const arrivals = new Arrivals({ monotonic: () => now })
  const streams = turnsMs.map((turnMs) => {
    const to = { came: 0, reported: 0, counted: 0 }
    const window = new BulkWindow({
      arrivals,
      leastRttMs: () => rttMs,
      streams: () => turnsMs.length,
      write: (slices) => queue.push(...slices.map(({ length }) => ({ to, bytes: length }))),
    })
    window.arrived(0)
    return { to, window, turnMs }
  })
  let queueMs = 0
  for (; now < runMs; now++) {
    for (const report of reports.get(now) ?? []) report()
    for (const { window } of streams) while (window.heldBytes === 0) window.send([chunk])
    for (let left = bytesPerMs, head = queue[0]; left > 0 && head; head = queue[0]) {
      const bytes = Math.min(left, head.bytes)
      left -= bytes
      head.to.came += bytes
      if ((head.bytes -= bytes) === 0) queue.shift()
    }
    for (const [n, { to, window, turnMs }] of streams.entries()) {
      if (now === runMs / 2) to.counted = to.came
      const reads = (now + n * 37) % turnMs === 0 && (n > 0 || now < hangsAt)
      if (!reads || to.came - to.reported < reportBytes) continue
      const total = (to.reported = to.came)
      reports.set(now + rttMs, [...(reports.get(now + rttMs) ?? []), () => window.arrived(total)])
    }
    const waiting = queue.reduce((sum, { bytes }) => sum + bytes, 0)
    if (now >= runMs / 2) queueMs = Math.max(queueMs, waiting / bytesPerMs)
  }
  const parts = streams.map(({ to }) => (to.came - to.counted) / bytesPerMs / (runMs / 2))
  return { queueMs, parts, used: parts.reduce((sum, part) => sum + part) }
}

const idle = (streams: number): number[] => Array.from({ length: streams }, () => 1)

test.for([
  { mbit: 10, rttMs: 1, streams: 1, withinMs: 70 },
  { mbit: 10, rttMs: 1, streams: 2, withinMs: 70 },
  { mbit: 10, rttMs: 1, streams: 24, withinMs: 150 },
  { mbit: 1, rttMs: 1, streams: 2, withinMs: 400 },
  { mbit: 50, rttMs: 20, streams: 8, withinMs: 70 },
  { mbit: 10, rttMs: 100, streams: 8, withinMs: 200 },
  { mbit: 1_000, rttMs: 100, streams: 2, withinMs: 160 },
])(
  '$streams streams fill $mbit Mbit/s with round trips of $rttMs ms, and a message waits $withinMs ms at most',
  ({ streams, withinMs, ...line }) => {
    const { queueMs, used, parts } = simulate({ ...line, turnsMs: idle(streams) })
    expect(queueMs).toBeLessThan(withinMs)
    expect(used).toBeGreaterThan(0.95)
    expect(Math.min(...parts)).toBeGreaterThan(0.25 / streams)
  },
)

test('receivers that are busy are not taken for a narrow line', () => {
  const { used } = simulate({ mbit: 1_000, rttMs: 1, turnsMs: [100, 100] })
  expect(used).toBeGreaterThan(0.7)
})

test('a receiver that hangs leaves the line to the others', () => {
  const { parts } = simulate({ mbit: 1_000, rttMs: 20, turnsMs: idle(2), hangsAt: 1_500 })
  expect(parts[1]).toBeGreaterThan(0.95)
})

test('a stream that has had little to send keeps its window', () => {
  let [now, sent] = [0, 0]
  const window = new BulkWindow({
    arrivals: new Arrivals({ monotonic: () => now }),
    leastRttMs: () => 100,
    streams: () => 1,
    write: (slices) => slices.forEach(({ length }) => (sent += length)),
  })
  window.arrived(0)
  window.send([chunk, chunk, chunk, chunk])
  for (; window.heldBytes > 0; now += 100) window.arrived(sent)
  for (let n = 0; n < 5; n++, now += 200) {
    window.arrived(sent)
    window.send([chunk.subarray(0, reportBytes)])
  }
  window.send([chunk])
  expect(window.heldBytes).toBe(0)
})

test.for([NaN, -1e9, 1e9])('a report of %s bytes changes nothing', (total) => {
  const arrivals = new Arrivals({ monotonic: () => 0 })
  const window = new BulkWindow({ arrivals, leastRttMs: () => 0, streams: () => 1, write() {} })
  window.arrived(0)
  window.send([chunk])
  const { heldBytes } = window
  window.arrived(total)
  expect([window.heldBytes, arrivals.total]).toEqual([heldBytes, 0])
})

test('nothing is held back from a node that makes no reports', () => {
  const written: Buffer[] = []
  const window = new BulkWindow({
    arrivals: new Arrivals({ monotonic: () => 0 }),
    leastRttMs: () => 0,
    streams: () => 1,
    write: (slices) => written.push(...slices),
  })
  window.send([chunk, chunk])
  expect(written.map(({ length }) => length)).toEqual([chunk.length, chunk.length])
})
