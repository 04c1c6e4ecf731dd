import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { IdTable } from '../../src/edge/id-table.ts'

test('it finds what a Map would, however long some stay, and gives no number twice', async () => {
  const step = fc.record({ add: fc.nat(100), keepEvery: fc.integer({ min: 1, max: 50 }) })
  // Also where the numbers pass a multiple of 2^31 or 2^32.
  const floors = fc.constantFrom(0, 2 ** 31 - 50, 2 ** 52 - 50)
  await fc.assert(
    fc.property(fc.array(step), floors, (steps, floor) => {
      const [table, map] = [new IdTable<object>(floor), new Map<number, object>()]
      let last = floor
      for (const { add, keepEvery } of steps) {
        for (let i = 0; i < add; i++) {
          const value = {}
          const id = table.add(value)
          expect(id).toBeGreaterThan(last)
          map.set((last = id), value)
        }
        for (let id = floor; id <= last + 200; id++) {
          if (table.get(id) !== map.get(id)) throw new Error(`${id} is another one`)
          if (id % keepEvery === 0) continue
          table.delete(id)
          map.delete(id)
        }
        const held = table.values()
        expect([held.length, new Set([...held, ...map.values()]).size]).toEqual([
          map.size,
          map.size,
        ])
      }
    }),
  )
})
