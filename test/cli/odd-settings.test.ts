import { expect, test } from 'vitest'
import type { Found } from '../../src/cli/cluster/examined.ts'
import { otherOptions } from '../../src/cli/cluster/other-options.ts'

test.for([
  [['a', 'b', 'a'], ['n2: hooks is b (on most nodes: a)']],
  [[undefined, undefined, 'a'], ['n3: hooks is a (on most nodes: not set)']],
  [
    ['a', 'b', 'a', 'b'],
    ['n1: hooks is a', 'n2: hooks is b', 'n3: hooks is a', 'n4: hooks is b'],
  ],
] as const)('of nodes with %j doctor names those that differ from most', ([values, lines]) => {
  const found = values.map((hooks, i) => ({
    name: `n${i + 1}`,
    status: { node: { version: '1.0.0' }, settings: { hooks, 'sign-up': 'open' } },
  }))
  expect(otherOptions(found as unknown as Found[]).says).toBe(lines.join('\n'))
})
