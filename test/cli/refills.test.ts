import { expect, test } from 'vitest'
import type { Found } from '../../src/cli/cluster/examined.ts'
import { beyondRefill } from '../../src/cli/cluster/refills.ts'

/** Of nine nodes the first ones hold the partition. Each is `m`uted without its log, or silent. */
test.each([
  ['mmm', [1]],
  ['m', [1]],
  ['m--', []],
])('whether a refill can come for a partition of a large cluster: %s', (letters, stuck) => {
  const names = Array.from({ length: 9 }, (_, at) => `n${at + 1}`)
  const ring = { partitions: [{ replicas: names.slice(0, letters.length) }] }
  const found = names.flatMap((name, at) => {
    const groups = letters[at] === 'm' ? [{ group: 1, commit: 0, muted: true, voters: [] }] : []
    return letters[at] === '-' ? [] : [{ name, ring, status: { node: { index: at + 1 }, groups } }]
  })
  expect([...beyondRefill(found as unknown as Found[], names.length)]).toEqual(stuck)
})

test('a partition that moves back to a node is not lost while the node that has it is silent', () => {
  const ring = { partitions: [{ replicas: ['n2'] }] }
  // Who had a partition before gives no vote in it until it has caught up.
  const groups = [{ group: 1, commit: 0, muted: true, voters: [] }]
  const found = [
    { name: 'n2', role: 'data', ring, status: { node: { index: 2 }, groups } },
    { name: 'e3', role: 'edge', ring, status: { node: { index: 3 }, groups: [] } },
  ]
  expect([...beyondRefill(found as unknown as Found[], 2)]).toEqual([])
})
