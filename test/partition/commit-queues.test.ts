import { describe, expect, test } from 'vitest'
import { CommitQueues, CommitTimes, periodMs } from '../../src/partition/commit-queues.ts'
import { noMetrics } from '../../src/ports.ts'
import { publish, withGroup } from './world.ts'

/** One partition. Its entries follow each other, and `commit` says whether a queue stands after the last. */
function partition() {
  const queues = new CommitQueues(noMetrics)
  const times = new CommitTimes(queues)
  let now = 1_000
  const commit = (...tookMs: number[]): boolean => {
    for (const ms of tookMs) times.committed(now, (now += ms))
    return queues.stands(now)
  }
  const rest = (ms: number): boolean => queues.stands((now += ms))
  return { queues, times, commit, rest, now: () => now }
}

describe('a queue', () => {
  test('stands from the second slow commit on, and is forgotten soon after the last', () => {
    const { commit, rest } = partition()
    expect(commit(2, 40)).toBe(false)
    expect(commit(40)).toBe(true)
    expect(rest(99)).toBe(true)
    expect(rest(1)).toBe(false)
  })

  test.each([
    ['a slow disk', [12, 30, 44, 25, 40, 46]],
    ['a long way', [80, 95, 160, 240, 90]],
    ['a fast disk that scatters', [0.3, 9, 10, 8]],
    ['single slow commits', [2, 300, 2, 300, 2, 300]],
  ])('is not: %s', (_, tookMs) => {
    const { commit } = partition()
    expect(tookMs.filter((ms) => commit(ms))).toEqual([])
  })

  test('is not: one stall, however many entries it holds up', () => {
    const { queues, times, commit, now } = partition()
    commit(2)
    for (let n = 0; n < 100; n++) times.committed(now() + 10 * n, now() + 2_000 + n / 10)
    expect(queues.stands(now() + 2_010)).toBe(false)
  })

  test('is not: slow commits that are far apart', () => {
    const { commit, rest } = partition()
    commit(2, 40)
    rest(101)
    expect(commit(40)).toBe(false)
  })

  test('is seen however long it has stood while nobody waited', () => {
    const { commit } = partition()
    expect(commit(2, ...Array.from({ length: 20_000 }, () => 200))).toBe(true)
  })

  test('that stays although heavy work has given way counts as a longer way', () => {
    const { queues, commit } = partition()
    commit(2)
    queues.waited(periodMs)
    expect(commit(200, 200)).toBe(true)
    queues.waited(periodMs)
    expect(commit(200)).toBe(false)
    expect(commit(700, 700)).toBe(true)
  })

  test('is not judged by commits of long ago', () => {
    const { queues, commit } = partition()
    commit(2)
    queues.waited(2 * periodMs)
    expect(commit(200, 200)).toBe(false)
  })
})

test('an owner reports the queue of its entries, and judges each term by itself', async () => {
  const it = await withGroup()
  let n = 0
  const standsAfterTwo = async (): Promise<boolean> => {
    for (let i = 0; i < 2; i++) {
      it.ask('pub', publish(++n))
      await it.run()
      it.time.advance(150)
      await it.commit()
    }
    expect(it.sent.splice(0)).toEqual(['pub 202', 'pub 202'])
    return it.memory.queues.stands(it.time.monotonic())
  }
  expect(await standsAfterTwo()).toBe(true)
  await it.lead(2)
  expect(await standsAfterTwo()).toBe(false)
})
