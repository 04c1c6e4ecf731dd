import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { Unanswered } from '../../bench/load/unanswered.ts'

test('each request is taken once by its number, in whatever order answers come, and unknown numbers take nothing', async () => {
  const step = fc.oneof(
    fc.constant('add'),
    fc.constant('add'),
    fc.constant('even'),
    fc.integer({ min: -1, max: 30 }),
    fc.constant(NaN),
  )
  await fc.assert(
    fc.property(fc.array(step, { maxLength: 100, size: 'max' }), (steps) => {
      const unanswered = new Unanswered<number>(1)
      const waiting = new Set<number>()
      let last = 0
      for (const it of steps) {
        if (it === 'add') {
          waiting.add(++last)
          expect(unanswered.add(last)).toBe(last)
        } else if (it === 'even') {
          const even = [...waiting].filter((n) => n % 2 === 0 && waiting.delete(n))
          expect(unanswered.takeAll((n) => n % 2 === 0)).toEqual(even)
        } else expect(unanswered.take(it)).toBe(waiting.delete(it) ? it : undefined)
      }
      expect(unanswered.takeAll()).toEqual([...waiting])
    }),
  )
})
