import { expect, test } from 'vitest'
import { PositionIndex } from '../../src/store/position-index.ts'
import type { Position } from '../../src/store/position-index.ts'

const at = (segment: number): Position => ({ segment, offset: segment * 1_000, bytes: 10 })
const where = (
  index: PositionIndex,
  lo: number,
  hi: number,
): (readonly [number, number, number])[] =>
  [...index.locate(lo, hi)].map(({ from, to, segment }) => [from, to, segment] as const)

test('an append cuts what it overlaps', () => {
  const index = new PositionIndex()
  index.add(1, 5, at(1))
  index.add(3, 4, at(2))
  expect(where(index, 1, 9)).toEqual([
    [1, 2, 1],
    [3, 4, 2],
  ])
  expect([index.last, index.oldestSegment]).toEqual([4, 1])
})

test('what is written again leaves the segments that it was in', () => {
  const index = new PositionIndex()
  index.add(1, 2, at(1))
  index.add(3, 4, at(1))
  index.add(5, 9, at(2))
  index.relocate(1, 4, at(3))
  expect(where(index, 1, 20)).toEqual([
    [1, 4, 3],
    [5, 9, 2],
  ])
  expect(index.oldestSegment).toBe(2)
})

test('what is written again up to the middle of a record leaves the rest of it where it was', () => {
  const index = new PositionIndex()
  index.add(1, 1, at(1))
  index.add(1, 3, at(5)) // overwrote it, while entry 1 was on its way to be written again
  index.relocate(1, 1, at(6))
  expect(where(index, 1, 9)).toEqual([
    [1, 1, 6],
    [2, 3, 5],
  ])
  // Segment 5 must stay: entries 2 and 3 are nowhere else.
  expect(index.oldestSegment).toBe(5)
  expect(index.pinned(5)).toMatchObject({ to: 3 })
})

test('what is written again twice, and less of it the second time, keeps the segment with the rest', () => {
  const index = new PositionIndex()
  index.add(1, 5, at(1))
  index.relocate(1, 3, at(2))
  index.relocate(1, 1, at(3))
  index.add(6, 9, at(4))
  expect(where(index, 1, 9)).toEqual([
    [1, 1, 3],
    [2, 3, 2],
    [4, 5, 1],
    [6, 9, 4],
  ])
  // Entries 4 and 5 are nowhere else.
  expect(index.oldestSegment).toBe(1)
  expect(index.pinned(1)).toEqual({ to: 5, bytes: 30 })
  expect(index.pinned(3)).toEqual({ to: 5, bytes: 30 })
  expect(index.pinned(4)).toEqual({ to: 9, bytes: 40 })
  expect(index.pinned(0)).toBe(null)
})

test('it counts what keeps a segment only until that is more than enough', () => {
  const index = new PositionIndex()
  for (let entry = 1; entry <= 100; entry++) index.add(entry, entry, at(1))
  expect(index.pinned(1, 20)?.bytes).toBe(30)
  expect(index.pinned(1, 1_000)).toEqual({ to: 100, bytes: 1_000 })
})
