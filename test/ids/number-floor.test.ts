import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { numberFloor } from '../../src/ids/number-floor.ts'

test('a floor leaves 2^52 numbers that a double holds exactly', async () => {
  await fc.assert(
    fc.property(fc.maxSafeNat(), (bootId) => {
      const floor = numberFloor(bootId)
      expect(floor >= 0 && Number.isSafeInteger(floor + 2 ** 52)).toBe(true)
    }),
  )
})

test('P1: the floors of two starts within half an hour are a billion apart', () => {
  const first = Date.UTC(2027, 0, 15)
  const floor = numberFloor(first)
  let least = Infinity
  for (let ms = 1; ms <= 30 * 60_000; ms++) {
    const apart = Math.abs(numberFloor(first + ms) - floor)
    // Measured around the circle, the distance is the same for any first start.
    least = Math.min(least, apart, 2 ** 52 - apart)
  }
  expect(least).toBeGreaterThan(1e9)
})
