import { expect, test } from 'vitest'
import { TokenBucket } from '../../src/session/token-bucket.ts'

const perSecond = 100

/** Processes that keep one limit together. */
function processes(count: number) {
  const buckets = Array.from({ length: count }, () => new TokenBucket(perSecond, 0))
  const news: { from: TokenBucket; tokens: number; at: number }[] = []
  return {
    /** One request to each. Returns how many were admitted. */
    ask(at: number): number {
      return buckets.filter((from) => {
        const used = (_by: string, tokens: number): void => void news.push({ from, tokens, at })
        return from.takeShared({ used, onUsed() {} }, 'anna', perSecond, at)
      }).length
    },
    /** They hear what the others took until then. */
    hear(until: number): void {
      while (news[0] !== undefined && news[0].at <= until) {
        const { from, tokens, at } = news.shift()!
        for (const it of buckets) if (it !== from) it.takenElsewhere(tokens, perSecond, at)
      }
    },
  }
}

test.each([2, 4])('%i processes keep one limit, though they hear of each other late', (count) => {
  const all = processes(count)
  let admitted = 0
  for (let now = 0; now < 60_000; now += 2) {
    admitted += all.ask(now)
    all.hear(now - 100)
  }
  expect(admitted / 60 / perSecond).toBeCloseTo(1, 1)
})

test('who empties all buckets at the same moment, again and again, gains nothing', () => {
  const all = processes(7)
  let admitted = 0
  for (let now = 0; now < 600_000; now += 2_000) {
    for (let n = 0; n < perSecond; n++) admitted += all.ask(now)
    all.hear(now)
  }
  expect(admitted / 600).toBeLessThan(1.05 * perSecond)
})

test('who keeps below the limit is not refused when the news of seconds come at once', () => {
  const all = processes(3)
  for (let now = 0; now < 10_000; now += 40) {
    expect(all.ask(now)).toBe(3)
    if (now < 2_000 || now > 6_000) all.hear(now)
  }
})
