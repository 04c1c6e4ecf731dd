import type { Backups } from '../../src/backup/backups.ts'
import type { Purges } from '../../src/admin/purge-routes.ts'
import type { People } from '../../src/admin/people.ts'
import type { Administration } from '../../src/admin/administration.ts'
import type { NodeFacts, Readiness } from '../../src/admin/facts.ts'
import { divideMachine } from '../../src/config/machine-limits.ts'
import type { StartNode } from '../../src/node/running-node.ts'

/** Facts of a node that does not exist; `state` may be changed between requests. */
export function fakeFacts(state: { readiness: Readiness; drains: number }): NodeFacts {
  const partition = { partition: 3, replicas: ['n1', 'n2'], preferred: 'n1', actual: 'n2', term: 9 }
  return {
    ready: () => state.readiness,
    status: () => ({
      node: { index: 1, name: 'n1', bootId: 'b1', version: '0.0.0', uptimeS: 1.5 },
      cluster: { id: 'id', name: 'c' },
      format: { reads: 1, cluster: 1 },
      members: [],
      groups: [],
      shares: divideMachine({ openFiles: 65_536, heapBytes: 2 ** 32 }, 2 ** 26),
      sessions: 4,
      topics: 2,
    }),
    ring: () => ({ version: 2, hash: 'abc', partitions: [partition] }),
    nodes: async () => ({ tableVersion: 2, moving: 0, nodes: [] }),
    locate: (topic) => ({ topic, ...partition }),
    digest: async () => ({ groups: [{ group: 3, applied: 7, digest: 'abc' }] }),
    clock: () => ({
      time: 0,
      source: 'machine',
      aheadMs: 0,
      believedInMs: null,
      idsAheadMs: 0,
      peers: [],
    }),
    vitals: async () => ({ nodes: [{ index: 1, name: 'n1', vitals: null }] }),
    trace: async () => [],
    trustClock: () => {},
    drain: async () => {
      state.drains++
      state.readiness = { ready: false, reasons: ['draining'] }
    },
  }
}

const idleSecret = { version: 1, missing: [], acceptsOlder: false, loginsUntilMs: null }

/** Carries out nothing; `ok` to all. */
export const idleAdministration: Administration = {
  newToken: async (validForMs) => ({
    ok: true,
    value: { id: 'a'.repeat(12), token: 'join-x', expiresAtMs: validForMs },
  }),
  revokeToken: async () => ({ ok: true, value: null }),
  tokens: () => [],
  secret: {
    report: () => idleSecret,
    rotate: async () => ({ ok: true, value: { ...idleSecret, adminToken: 'x' } }),
    endOlder: () => ({ ok: true, value: idleSecret }),
  },
  preview: () => ({ ok: false, error: 'token-unknown', says: 'no such token' }),
  admit: async () => ({ ok: false, error: 'token-unknown', says: 'no such token' }),
  setState: async (_node, state) => ({ ok: true, value: state }),
  remove: async () => ({ ok: true, value: null }),
}

export interface FakeNode {
  readonly start: StartNode
  readonly calls: string[]
  readonly state: { readiness: Readiness; drains: number }
}

/** A node for tests of what surrounds one: it is ready at once and notes what it is told. */
export function fakeNode(
  behaviour: { failStart?: Error; drain?: () => Promise<void> } = {},
): FakeNode {
  const calls: string[] = []
  const state = { readiness: { ready: true, reasons: [] as string[] }, drains: 0 }
  return {
    calls,
    state,
    start: async () => {
      calls.push('start')
      if (behaviour.failStart !== undefined) throw behaviour.failStart
      return {
        facts: {
          ...fakeFacts(state),
          get isReady() {
            return state.readiness.ready
          },
        },
        administration: idleAdministration,
        people: {} as People,
        backups: {} as Backups,
        purges: {} as Purges,
        debts: {
          chargedMs: 0,
          charge() {},
          isInDebt: () => false,
          relieve: () => 0,
          whenPaid() {},
        },
        dropUnused: async () => 0,
        drain: async () => {
          calls.push('drain')
          await behaviour.drain?.()
        },
        close: async () => void calls.push('close'),
      }
    },
  }
}
