import { expect, test } from 'vitest'
import { decide } from '../../src/meta/placement.ts'
import { frozenState } from './seeds.ts'
import { conf, viewOf } from './view-of.ts'

test('copies that are done do not wait for a node whose places are all taken', () => {
  const before = frozenState(5)
  const partitions = before.table.partitions.map(() => ({ replicas: [3, 4, 5] }))
  const state = { ...before, table: { version: 7, partitions } }
  // These copies began under an earlier table, which gave each partition only one new node.
  const learners = [4, 4, 4, 4, 5, 5, 5, 5]
  const confs = Object.fromEntries(
    partitions.map((_, at) => [at + 1, conf([1, 2, 3], learners.slice(at, at + 1))]),
  )
  const { orders } = decide(viewOf(state, { confs, dead: [1] }), state.table)
  expect(orders).toMatchObject(
    learners.map((id, at) => ({
      group: at + 1,
      steps: [
        { kind: 'add-voter', id },
        { kind: 'remove', id: 1 },
      ],
    })),
  )
})
