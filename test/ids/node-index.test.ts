import { expect, test } from 'vitest'
import { isSameNodes } from '../../src/ids/node-index.ts'

test('lists of nodes are the same in any order', () => {
  const others = [[2, 1], [1, 3], [1, 2, 3], [1]]
  expect(others.map((nodes) => isSameNodes([1, 2], nodes))).toEqual([true, false, false, false])
})
