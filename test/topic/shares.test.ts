import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { Shares } from '../../src/limits.ts'

test('somebody is admitted while they have no more than is free, whatever others take and leave', async () => {
  const who = fc.constantFrom('a', 'b', 'c')
  const step = fc.tuple(who, fc.integer({ min: -9, max: 9 }), who, fc.nat(12))
  await fc.assert(
    fc.property(fc.array(step, { maxLength: 40, size: 'max' }), fc.nat(3), (steps, keptUpTo) => {
      const shares = new Shares(keptUpTo)
      const taken = { a: 0, b: 0, c: 0 }
      for (const [user, count, asker, free] of steps) {
        if (count < 0) shares.leave(user, -count)
        else shares.take(user, count)
        taken[user] = Math.max(0, taken[user] + count)
        expect(shares.admits(asker, free)).toBe(free > 0 && taken[asker] <= free)
      }
    }),
  )
})

test.each([0, 2])('of those who have nothing, the table keeps %i if it is told to', (keptUpTo) => {
  const shares = new Shares(keptUpTo)
  const users = ['a', 'b', 'c', 'd', 'e']
  for (const user of users) shares.take(user)
  for (const user of users) shares.leave(user)
  expect(shares.size).toBe(keptUpTo)
})
