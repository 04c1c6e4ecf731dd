import { expect, test } from 'vitest'
import { cutTo } from '../../src/kim/contents.ts'

test.for([
  [10, 90, 10, 90],
  [1_000, 0, 100, 0],
  [1_000, 10, 90, 10],
  [10, 1_000, 10, 90],
  [1_000, 1_000, 50, 50],
] as const)('a body of %i and an extra of %i share 100 characters', ([body, extra, ...left]) => {
  const cut = cutTo(100, { type: 1, body: 'b'.repeat(body), extra: 'e'.repeat(extra) })
  expect([cut.body.length, cut.extra.length]).toEqual(left)
})
