import fc from 'fast-check'
import { expect, test } from 'vitest'
import { IdTable } from '../../src/edge/id-table.ts'

test('it finds what a Map would, however long some stay, and gives no number twice', () => {
  const step = fc.record({ add: fc.nat(100), keepEvery: fc.integer({ min: 1, max: 50 }) })
  fc.assert(
    fc.property(fc.array(step), (steps) => {
      const [table, map] = [new IdTable<object>(), new Map<number, object>()]
      let last = 0
      for (const { add, keepEvery } of steps) {
        for (let i = 0; i < add; i++) {
          const value = {}
          const id = table.add(value)
          expect(id).toBeGreaterThan(last)
          map.set((last = id), value)
        }
        for (let id = 0; id <= last + 200; id++) {
          if (table.get(id) !== map.get(id)) throw new Error(`${id} is another one`)
          if (id % keepEvery === 0) continue
          table.delete(id)
          map.delete(id)
        }
      }
    }),
  )
})
