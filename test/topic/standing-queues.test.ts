import { describe, expect, test } from 'vitest'
import { Pressure } from '../../src/edge/pressure.ts'
import { leastQueuedBytes, StandingQueues } from '../../src/edge/standing-queues.ts'
import { noMetrics } from '../../src/ports.ts'
import type { Timed } from '../../src/ports.ts'
import { Seen } from '../peer/surroundings.ts'
import { VirtualTime } from '../peer/virtual-time.ts'

/** One way with so many `bytes` on it. Its entries follow each other, and `commit` says whether a queue stands after the last. */
function way(bytes = leastQueuedBytes, timed: Timed = 'commits') {
  const seen = new Seen()
  const queues = new StandingQueues(seen)
  const watch = queues.watch(timed)
  let now = 1_000
  const commit = (...tookMs: number[]): boolean => {
    for (const ms of tookMs) watch.ended(now, (now += ms), bytes)
    return queues.stands(now)
  }
  const rest = (ms: number): boolean => queues.stands((now += ms))
  return { queues, watch, seen, commit, rest, now: () => now }
}

describe('a queue', () => {
  test('stands from the second slow commit on, and is forgotten soon after the last', () => {
    const { commit, rest, seen } = way()
    expect(commit(20, 71)).toBe(false)
    rest(100)
    expect(commit(71)).toBe(true)
    expect(rest(99)).toBe(true)
    expect(rest(1)).toBe(false)
    expect(seen.values.get('work_queued_commits_total')).toBe(1)
  })

  test.each([
    [1_700, 1_700],
    [60_000, 5_000],
  ])('that takes %i ms to pass stands for %i ms without news', (tookMs, standsMs) => {
    const { commit, rest } = way()
    commit(2, tookMs, tookMs)
    expect([rest(standsMs - 1), rest(1)]).toEqual([true, false])
  })

  test('on a link has a counter of its own', () => {
    const { commit, seen } = way(leastQueuedBytes, 'pings')
    expect(commit(2, 300, 300)).toBe(true)
    expect(seen.values.get('work_queued_pings_total')).toBe(1)
  })

  test.each([
    ['a slow disk', [12, 30, 44, 25, 46, 46]],
    ['a long way', [80, 95, 160, 240, 90]],
    ['a fast disk that scatters', [0.3, 9, 10, 8]],
    ['single slow commits', [2, 300, 2, 300, 2, 300]],
  ])('is not: %s', (_, tookMs) => {
    const { commit } = way()
    expect(tookMs.filter((ms) => commit(ms))).toEqual([])
  })

  test('is not: a disk that is slow for reasons of its own, with little on the way', () => {
    expect(way(leastQueuedBytes - 1).commit(2, 300, 300, 300)).toBe(false)
  })

  test('is not: one stall, however many entries it holds up', () => {
    const { queues, watch, commit, now } = way()
    commit(2)
    for (let n = 0; n < 100; n++)
      watch.ended(now() + 10 * n, now() + 2_000 + n / 10, leastQueuedBytes)
    expect(queues.stands(now() + 2_010)).toBe(false)
  })

  test('is not: slow commits that are far apart', () => {
    const { commit, rest } = way()
    commit(2, 40)
    rest(101)
    expect(commit(40)).toBe(false)
  })

  test('is seen however long it has stood while nobody waited', () => {
    expect(way().commit(2, ...Array.from({ length: 20_000 }, () => 200))).toBe(true)
  })

  test('that stays although heavy work has given way for 100 s counts as a longer way', () => {
    const { queues, commit, rest, now } = way()
    commit(2, 200, 200)
    queues.waited(99_990, now())
    expect(commit(200)).toBe(true)
    queues.waited(10, now())
    rest(200)
    expect(commit(200)).toBe(false)
    expect(commit(700, 700)).toBe(true)
  })

  test('is not judged by commits of long ago', () => {
    const { queues, commit, now } = way()
    commit(2)
    queues.waited(10_000, now())
    expect(commit(200, 200)).toBe(false)
  })
})

test.each([
  { isWaitedFor: false, isHeavy: true, expectedMs: 0 },
  { isWaitedFor: true, isHeavy: false, expectedMs: 5_000 },
  { isWaitedFor: true, isHeavy: true, expectedMs: 5_000 },
])('a node counts the time in which users wait: %o', ({ isWaitedFor, isHeavy, expectedMs }) => {
  const time = new VirtualTime()
  let waitedMs = 0
  const queues = { stands: () => false, waited: (ms: number) => void (waitedMs += ms) }
  const node = new Pressure({ clock: time, timers: time, metrics: noMetrics, queues, tell() {} })
  for (let n = 0; n < 10; n++) {
    if (isWaitedFor) node.light('anna', time.monotonic())
    if (isHeavy) node.heavy('ben', time.monotonic())
    time.advance(500)
  }
  expect(waitedMs).toBe(expectedMs)
})
