import { expect, test } from 'vitest'
import type { Entity } from '../../src/chat/entity.ts'
import { EntityCache } from '../../src/partition/entity-cache.ts'
import { EntityMemory } from '../../src/partition/entity-memory.ts'
import { noMetrics } from '../../src/ports.ts'

const weighing = (bytes: number): Entity => ({ weight: () => bytes }) as unknown as Entity

function hold(cache: EntityCache, name: string, bytes = 100): ReturnType<EntityCache['touch']> {
  const slot = cache.touch(`tag:${name}`)
  slot.entity = weighing(bytes)
  cache.reweigh(slot)
  return slot
}

test('partitions share one bound: what was not used for longest goes first, wherever it is', () => {
  const memory = new EntityMemory(1_000, noMetrics)
  const [one, two] = [new EntityCache(memory, () => 0), new EntityCache(memory, () => 0)]
  for (let i = 0; i < 5; i++) {
    hold(one, `a${i}`)
    hold(two, `b${i}`)
  }
  one.touch('tag:a0')
  memory.settle()
  expect([one.size, two.size, memory.bytes]).toEqual([5, 5, 1_000])
  hold(two, 'b5')
  memory.settle()
  expect([one.size, two.size, memory.bytes]).toEqual([4, 5, 900])
  expect(one.touch('tag:a0').entity).not.toBeNull()
  expect(two.touch('tag:b0').entity).toBeNull()
})

test('an entity stays while it is in use or its changes are not in the store', () => {
  const memory = new EntityMemory(100, noMetrics)
  let applied = 3
  const cache = new EntityCache(memory, () => applied)
  hold(cache, 'open').touched = true
  const written = hold(cache, 'written')
  written.lastIndex = 4
  cache.touch('tag:loading')
  memory.settle()
  expect([cache.size, memory.bytes]).toEqual([3, 200])
  applied = 4
  memory.settle()
  expect([cache.size, memory.bytes]).toEqual([2, 100])
})

test('a full heap leaves entities only a share of their bound', () => {
  const memory = new EntityMemory(1_000, noMetrics)
  const cache = new EntityCache(memory, () => 0)
  for (let i = 0; i < 10; i++) hold(cache, `a${i}`)
  memory.settle(0.5)
  expect(memory.bytes).toBe(400)
})

test('a partition that is lost gives its memory back', () => {
  const memory = new EntityMemory(1_000, noMetrics)
  const cache = new EntityCache(memory, () => 0)
  hold(cache, 'a', 700)
  cache.close()
  expect(memory.bytes).toBe(0)
  memory.settle()
})

test('to drop one entity does not look at all others, however many partitions there are', () => {
  const memory = new EntityMemory(10_000 * 100, noMetrics)
  let looks = 0
  const applied = (): number => {
    looks++
    return 0
  }
  const caches = Array.from({ length: 64 }, () => new EntityCache(memory, applied))
  for (let i = 0; i < 20_000; i++) {
    hold(caches[i % 64] as EntityCache, `${i}`)
    memory.settle()
  }
  const left = caches.reduce((sum, { size }) => sum + size, 0)
  expect(left).toBeLessThanOrEqual(10_000)
  expect(looks).toBe(20_000 - left) // one for each that was dropped
})

test('an idle node keeps only entities that were needed since its last look, are heavy, or are not stored yet', () => {
  const memory = new EntityMemory(Infinity, noMetrics)
  const cache = new EntityCache(memory, () => 3)
  hold(cache, 'unused', 1)
  hold(cache, 'used', 20)
  hold(cache, 'written', 300).lastIndex = 4
  hold(cache, 'heavy', 4_000_000)
  memory.dropUnused()
  expect(memory.bytes).toBe(4_000_321)
  cache.touch('tag:used')
  memory.dropUnused()
  expect(memory.bytes).toBe(4_000_320)
  memory.dropUnused()
  expect(memory.bytes).toBe(4_000_300)
})
