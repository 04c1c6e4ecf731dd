import { expect, test } from 'vitest'
import { TokenBucket } from '../../src/session/token-bucket.ts'

test.each([2, 4])(
  '%i processes keep one limit, though requests know only the time of the last tick',
  (count) => {
    const perSecond = 100
    const buckets = Array.from({ length: count }, () => new TokenBucket(perSecond, 0))
    let admitted = 0
    for (let now = 0; now < 20_000; now += 2) {
      for (const bucket of buckets) {
        const used = (_by: string, tokens: number): void => {
          for (const other of buckets)
            if (other !== bucket) other.takenElsewhere(tokens, perSecond, now)
        }
        if (bucket.takeShared({ used, onUsed() {} }, 'anna', perSecond, now - (now % 250)))
          admitted++
      }
    }
    expect(admitted / 20).toBeGreaterThan(0.95 * perSecond)
    expect(admitted / 20).toBeLessThan(1.1 * perSecond)
  },
)
