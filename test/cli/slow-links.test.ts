import { expect, test } from 'vitest'
import type { Found } from '../../src/cli/cluster/examined.ts'
import { slowLinks } from '../../src/cli/cluster/slow-links.ts'

const node = (name: string, ...members: object[]): Found =>
  ({ name, status: { members } }) as unknown as Found

test('doctor names the slow links, and the cure', () => {
  const near = { name: 'n2', rttMs: 0.4, isSlow: false }
  const far = { name: 'n3', rttMs: 612.4, isSlow: true }
  expect(slowLinks([node('n1', near, far), node('n4', near)])).toEqual([
    {
      what: 'link speed',
      grade: 'care',
      says: 'n1: 612 ms to n3 and back',
      cure: expect.stringContaining('raise tick-ms'),
    },
  ])
})

test('and says nothing of an average that one stall has raised, or of an older node', () => {
  const stalled = { name: 'n2', rttMs: 900, isSlow: false }
  expect(slowLinks([node('n1', stalled, { name: 'n3', rttMs: 900 })])).toEqual([])
})

test('an edge may be far away', () => {
  const far = { rttMs: 400, isSlow: true }
  const edge: Found = { ...node('e1', { ...far, name: 'n1' }), role: 'edge' }
  expect(slowLinks([node('n1', { ...far, name: 'e1', role: 'edge' }), edge])).toEqual([])
})
