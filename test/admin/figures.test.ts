import { expect, test } from 'vitest'
import {
  eventsBetween,
  healthOf,
  movedPartitions,
  percentile,
  ratesOf,
  waitedBetween,
} from '../../src/admin/figures.ts'
import type { Look } from '../../src/admin/figures.ts'
import type { Vitals } from '../../src/admin/vitals.ts'

const calm: Vitals = {
  ready: true,
  reasons: [],
  version: '1',
  upMs: 10_000,
  sessions: 0,
  topics: 0,
  groups: 2,
  leads: 1,
  stored: 100,
  received: 200,
  sent: 300,
  requests: { bounds: [0.001, 0.01], counts: [5, 5, 0] },
  syncs: { bounds: [], counts: [] },
  cpuMs: 1_000,
  memoryBytes: 1,
  diskFreeBytes: 1,
  clockAheadMs: 0,
}

/** Nodes n1, n2 … as given, and partitions 1, 2 … led by `leaders`. */
function look(nodes: readonly (Vitals | null)[], leaders: readonly (string | null)[]): Look {
  return {
    at: 0,
    nodes: nodes.map((vitals, i) => ({ index: i + 1, name: `n${i + 1}`, vitals })),
    ring: {
      version: 1,
      hash: '',
      partitions: leaders.map((actual, i) => ({
        partition: i + 1,
        replicas: ['n1', 'n2'],
        preferred: 'n1',
        actual,
        term: 1,
      })),
    },
  }
}

test('rates are differences by the clock of the node itself', () => {
  const later = { ...calm, upMs: 12_000, stored: 300, received: 200, sent: 700, cpuMs: 1_500 }
  const [before, now] = [look([calm], ['n1']), look([later], ['n1'])]
  expect(ratesOf('n1', before, now)).toEqual({ stored: 100, received: 0, sent: 200, cpu: 0.25 })
})

test('a node that began anew, or did not answer, has no rates', () => {
  const before = look([calm, calm, null], [])
  const now = look([{ ...calm, upMs: 5 }, null, calm], [])
  expect(['n1', 'n2', 'n3'].map((name) => ratesOf(name, before, now))).toEqual([null, null, null])
})

test('only answers between the looks count for waiting times', () => {
  const later = { ...calm, upMs: 11_000, requests: { bounds: [0.001, 0.01], counts: [5, 15, 0] } }
  const waited = waitedBetween(look([calm], []), look([later], []))
  expect(waited.counts).toEqual([0, 10, 0])
  expect(percentile(waited, 0.5)).toBeCloseTo(0.0055)
  expect(percentile({ bounds: [1], counts: [0, 3] }, 0.5)).toBe(1)
  expect(percentile({ bounds: [1], counts: [0, 0] }, 0.5)).toBeNull()
})

test('a dead node and what the others take over are told in sentences', () => {
  const before = look([calm, calm], ['n1', 'n1', 'n2'])
  const now = look([null, calm], ['n2', 'n2', 'n2'])
  expect(eventsBetween(before, now)).toEqual([
    'n1 does not answer',
    '2 partitions are led by n2 instead of n1',
  ])
  expect(movedPartitions(before.ring, now.ring)).toEqual(new Set([1, 2]))
  expect(eventsBetween(now, before)).toContain('n1 answers again')
  expect(eventsBetween(before, before)).toEqual([])
})

test('a node that catches up is told of once, and not at each step', () => {
  const lacking = (entries: number) =>
    look([{ ...calm, reasons: [`1 group is catching up (entries to go: ${entries})`] }], ['n1'])
  expect(eventsBetween(look([calm], ['n1']), lacking(90))).toHaveLength(1)
  expect(eventsBetween(lacking(90), lacking(7))).toEqual([])
})

test('the health of a cluster is one sentence', () => {
  expect(healthOf(look([calm, calm], ['n1']))).toEqual({
    isWell: true,
    says: 'All 2 nodes are well',
  })
  const full = { ...calm, reasons: ['the disk is full'] }
  expect(healthOf(look([null, full], [null, 'n2']))).toEqual({
    isWell: false,
    says: 'n1 does not answer · 1 of 2 partitions have no leader · n2: the disk is full',
  })
})

test('a node that goes on with a damaged store is not well, although it is ready', () => {
  expect(healthOf(look([{ ...calm, damage: 'a table file' }], ['n1']))).toEqual({
    isWell: false,
    says: 'n1 has a damaged store: see flotilla doctor',
  })
})

test('ready nodes are not well while more than one publish in twenty fails', () => {
  const first = { ...calm, failed: 7 }
  const before = look([first, calm], ['n1'])
  // The second node is of a version that does not count failures.
  const after = (failed: number, upMs = 11_000) => {
    const nodes = [
      { ...first, upMs, failed: 7 + failed },
      { ...calm, upMs: 11_000, stored: 119 },
    ]
    return healthOf(look(nodes, ['n1']), before)
  }
  expect(after(2)).toEqual({ isWell: false, says: '2 of 21 publishes have just failed' })
  expect(after(1).isWell).toBe(true)
  expect(after(2, 5).isWell).toBe(true) // it began anew
  expect(healthOf(before).isWell).toBe(true)
})

test('a node that is draining is named, although all is well', () => {
  const before = look([calm, calm], ['n1'])
  const as = (state: 'active' | 'draining'): Look => ({
    ...before,
    nodes: [before.nodes[0]!, { ...before.nodes[1]!, state }],
  })
  const says = 'All 2 nodes are well · n2 is draining'
  expect(healthOf(as('draining'))).toEqual({ isWell: true, says })
  expect(eventsBetween(as('active'), as('draining'))).toEqual(['n2 is draining'])
  expect(eventsBetween(as('draining'), as('active'))).toEqual(['n2 is active'])
  expect(eventsBetween(before, as('active'))).toEqual([])
})
