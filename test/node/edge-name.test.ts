import { expect, test } from 'vitest'
import { edgeName } from '../../src/node/edge-name.ts'

test('edges of nodes whose long names differ only at the end have names of their own', () => {
  const names = [1, 2].map((n) => edgeName(`flotilla-production-eu-west-${n}`, 63))
  expect(new Set(names).size).toBe(2)
  for (const name of names) expect(name.length).toBeLessThanOrEqual(32)
  expect(edgeName('n1', 0)).toBe('n1-e1')
})
