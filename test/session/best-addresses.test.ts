import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { Prng } from '../../jepsen-lite/prng.ts'
import { bestAddresses, longestAnswer } from '../../src/session/best-addresses.ts'
import type { ClientPlace, Wanted } from '../../src/session/best-addresses.ts'
import { NodeLoads } from '../../src/session/node-loads.ts'

const place = (address: string, rest: Partial<ClientPlace> = {}): ClientPlace => ({
  address,
  zone: 'a',
  isEdge: false,
  load: 0.1,
  ...rest,
})

/** How often each address comes first in 1,000 answers. */
function firsts(places: readonly ClientPlace[], wanted: Wanted = {}): Record<string, number> {
  const random = new Prng(7)
  const counts: Record<string, number> = {}
  for (let i = 0; i < 1_000; i++) {
    const [first = ''] = bestAddresses(places, wanted, random)
    counts[first] = (counts[first] ?? 0) + 1
  }
  return counts
}

test('1,000 clients spread evenly over equal nodes, and go where there is room', () => {
  const counts = Object.values(firsts([place('x'), place('y'), place('z')]))
  expect(Math.min(...counts)).toBeGreaterThan(266)
  expect(Math.max(...counts)).toBeLessThan(400)
  const { free = 0, half = 0 } = firsts([place('free', { load: 0 }), place('half', { load: 0.75 })])
  expect(free / half).toBeGreaterThan(3)
  expect(free / half).toBeLessThan(5)
})

test('the own zone comes before others, edges before nodes with data, and both before nodes that are nearly full', () => {
  const places = [
    place('data-b', { zone: 'b' }),
    place('edge-b', { zone: 'b', isEdge: true }),
    place('full-a', { load: 0.95, isEdge: true }),
    place('data-a'),
    place('edge-a', { isEdge: true }),
    place('closed-a', { load: 1 }),
  ]
  const order = (zone?: string) => bestAddresses(places, { zone }, new Prng(7))
  expect(order('a')).toEqual(['edge-a', 'data-a', 'edge-b', 'data-b', 'full-a'])
  expect(order('b')).toEqual(['edge-b', 'data-b', 'edge-a', 'data-a', 'full-a'])
  expect(new Set(order().slice(0, 2))).toEqual(new Set(['edge-a', 'edge-b']))
})

test('who is at home stays there, unless others are better', () => {
  const places = [place('home', { load: 0.5 }), place('other', { load: 0 })]
  expect(firsts(places, { home: 'home' })).toEqual({ home: 1_000 })
  const better = [...places, place('edge', { isEdge: true })]
  expect(firsts(better, { home: 'home' })).toEqual({ edge: 1_000 })
})

test('each address stands there once, with no more than fit, and never one that is closed', async () => {
  const places = fc.array(
    fc.record({
      address: fc.constantFrom(...Array.from({ length: 20 }, (_, n) => `n${n}`)),
      zone: fc.constantFrom('', 'a', 'b'),
      isEdge: fc.boolean(),
      load: fc.constantFrom(0, 0.3, 0.95, 1),
    }),
    { maxLength: 40 },
  )
  await fc.assert(
    fc.property(places, fc.constantFrom(undefined, 'a', 'c'), (some, zone) => {
      const best = bestAddresses(some, { zone }, new Prng(7))
      const open = new Set(some.filter(({ load }) => load < 1).map(({ address }) => address))
      expect(new Set(best).size).toBe(best.length)
      expect(best.length).toBe(Math.min(longestAnswer, open.size))
      expect(best.every((address) => open.has(address))).toBe(true)
    }),
  )
})

test('a node tells the others of its load when that changes, and at once when it takes nobody', () => {
  let look = (): void => {}
  const now = { taken: 0, busy: 0, isReady: true }
  const told: [number, number | undefined][] = []
  const loads = new NodeLoads({
    timers: {
      after: () => () => {},
      every: (_ms, task) => {
        look = task
        return () => {}
      },
      soon: () => {},
    },
    taken: () => now.taken,
    busy: () => now.busy,
    ready: () => now.isReady,
    tell: (load, to) => told.push([Math.round(load * 100) / 100, to]),
  })
  look()
  look() // nothing new
  expect(told.splice(0)).toEqual([[0, undefined]])
  now.taken = 0.3
  look()
  now.taken = 0.31
  look()
  expect(told.splice(0)).toEqual([[0.3, undefined]])
  now.busy = 1
  for (let second = 0; second < 60; second++) look()
  const [busiest = 0] = told.splice(0).at(-1) ?? []
  expect(busiest > 0.9 && busiest < 1).toBe(true) // busy, and still open
  now.isReady = false
  look()
  now.isReady = true
  look()
  expect(told.splice(0)).toEqual([
    [1, undefined],
    [0.99, undefined],
  ])

  loads.up(2)
  expect([told.splice(0), loads.of(2), loads.of(3)]).toEqual([[[0.99, 2]], 0.5, undefined])
  loads.heard(2, 0.7)
  loads.heard(2, 'much') // dropped
  expect(loads.of(2)).toBe(0.7)
  loads.down(2)
  expect(loads.of(2)).toBeUndefined()
  loads.leave()
  expect([told, loads.own]).toEqual([[[1, undefined]], 1])
})
