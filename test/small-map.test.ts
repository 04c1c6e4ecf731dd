import * as fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import { SmallMap } from '../src/small-map.ts'

type Key = string | number
type Change =
  | { readonly kind: 'set'; readonly key: Key; readonly value: number | undefined }
  | { readonly kind: 'delete'; readonly key: Key }
  | { readonly kind: 'clear' }

/** Few, so that maps often grow beyond two entries and become empty again. Some count as false. */
const keys: readonly Key[] = ['', 0, '0', 'a']
const anyKey = fc.constantFrom(...keys)
const removal = fc.oneof(
  { weight: 8, arbitrary: fc.record({ kind: fc.constant('delete'), key: anyKey }) },
  { weight: 1, arbitrary: fc.constant({ kind: 'clear' } as const) },
)
const change: fc.Arbitrary<Change> = fc.oneof(
  removal,
  fc.record({
    kind: fc.constant('set'),
    key: anyKey,
    value: fc.option(fc.nat(9), { nil: undefined }),
  }),
)
const changes = fc.array(change, { maxLength: 40, size: 'max' })

type Either = Map<Key, number | undefined> | SmallMap<Key, number | undefined>

function apply(map: Either, it: Change): boolean | undefined {
  if (it.kind === 'delete') return map.delete(it.key)
  if (it.kind === 'set') map.set(it.key, it.value)
  else map.clear()
  return undefined
}

function bothAfter(all: readonly Change[]): Either[] {
  const maps: Either[] = [new SmallMap(), new Map()]
  for (const map of maps) for (const it of all) apply(map, it)
  return maps
}

describe('a small map', () => {
  it('answers as a Map does, after each change', async () => {
    const seen = (map: Either, it: Change) => ({
      result: apply(map, it),
      size: map.size,
      entries: [...map],
      keys: [...map.keys()],
      values: [...map.values()],
      found: keys.map((key) => [map.has(key), map.get(key)]),
    })
    const property = fc.property(changes, (all) => {
      const [small, plain] = bothAfter([])
      for (const it of all) expect(seen(small!, it)).toEqual(seen(plain!, it))
    })
    await fc.assert(property, { numRuns: 300 })
  })

  it('leaves out what is removed during an iteration, and nothing else', async () => {
    const steps = fc.array(fc.array(removal, { maxLength: 2 }), { minLength: 5, maxLength: 5 })
    const property = fc.property(changes, steps, (before, meanwhile) => {
      const [small, plain] = bothAfter(before).map((map) => {
        const entries = map[Symbol.iterator]()
        return meanwhile.map((some) => [some.map((it) => apply(map, it)), entries.next().value])
      })
      expect(small).toEqual(plain)
    })
    await fc.assert(property, { numRuns: 1_000 })
  })

  it('goes on with the latest values when it outgrows two entries during an iteration', () => {
    const map = new SmallMap<string, number>()
    map.set('a', 1)
    map.set('b', 2)
    const values = map.values()
    expect(values.next().value).toBe(1)
    map.set('c', 3)
    map.set('b', 4)
    expect(values.next().value).toBe(4)
  })
})
