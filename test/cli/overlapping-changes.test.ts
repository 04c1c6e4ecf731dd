import { afterEach, beforeEach, expect, test, vi } from 'vitest'
import { openAdminHttp } from '../../src/admin/admin-http.ts'
import type { AdminHttp } from '../../src/admin/admin-http.ts'
import type { NodeFacts } from '../../src/admin/facts.ts'
import { MetricRegistry } from '../../src/admin/metrics.ts'
import { nodesReport } from '../../src/admin/nodes-report.ts'
import { program } from '../../src/cli/program.ts'
import { preferredTable } from '../../src/meta/placement.ts'
import { fakeFacts } from '../admin/fake-facts.ts'
import { administrationOf, FakeMeta, foundedBy, settledReports } from '../admin/fake-meta.ts'

let meta: FakeMeta
let admin: AdminHttp
let down: number[]
let err: string

/** Three nodes with three replicas. The table follows the members only when a test says so. */
beforeEach(async () => {
  meta = new FakeMeta(foundedBy(3))
  down = []
  err = ''
  vi.spyOn(process.stdout, 'write').mockReturnValue(true)
  vi.spyOn(process.stderr, 'write').mockImplementation((text) => ((err += String(text)), true))
  const administration = administrationOf(meta, new Uint8Array(32))
  const usual = fakeFacts({ readiness: { ready: true, reasons: [] }, drains: 0 })
  const partitions = () =>
    meta.state().table.partitions.map(({ replicas }) => ({
      ...usual.locate('x'),
      replicas: replicas.map((index) => `n${index}`),
    }))
  const facts: NodeFacts = {
    ...usual,
    ring: () => ({ ...usual.ring(), copies: 3, partitions: partitions() }),
    nodes: async () =>
      nodesReport(meta.state(), settledReports(meta.state()), (node) => !down.includes(node)),
  }
  admin = await openAdminHttp({
    listen: '127.0.0.1:0',
    token: () => 'token',
    clusterName: 'c',
    facts: () => facts,
    administration: () => administration,
    people: () => undefined,
    backups: () => undefined,
    metrics: new MetricRegistry({}),
  })
})
afterEach(async () => {
  vi.restoreAllMocks()
  await admin.close()
})

function nodes(...words: string[]): Promise<unknown> {
  const where = ['--admin', admin.address, '--admin-token', 'token']
  return program(['nodes', ...words, ...where]).parseAsync()
}

const said = (text: string) => vi.waitFor(() => expect(err).toContain(text), 3_000)
const stateOf = (index: number) => meta.state().members[index - 1]?.state

async function tableFollows(): Promise<void> {
  const state = meta.state()
  await meta.submit({ kind: 'set-table', base: state.table.version, table: preferredTable(state) })
}

async function n4Joins(): Promise<void> {
  await meta.submit({ kind: 'new-token', hash: 'h', expiresAtMs: 2 ** 50, nowMs: 0, sealed: '' })
  const node = { name: 'n4', address: 'n4:1', clientAddress: '', zone: '', bootId: 1 }
  await meta.submit({ kind: 'add-member', ...node, incarnation: '', tokenHash: 'h', nowMs: 0 })
}

const n4IsActive = () =>
  meta.submit({ kind: 'set-state', index: 4, expect: 'joining', state: 'active' })

test.for([
  { words: ['drain', 'n3'], isBehind: false },
  { words: ['drain', 'n3'], isBehind: true },
  { words: ['remove', 'n3', '--dead'], isBehind: false },
  { words: ['remove', 'n3', '--dead'], isBehind: true },
])('$words warns of too few copies before the table shows them', async ({ words, isBehind }) => {
  down = [3]
  meta.isBehind = isBehind
  await nodes(...words)
  expect(err).toContain('2 of 3 replicas')
})

test('who ends a drain is not warned of the copies that this brings back', async () => {
  await nodes('drain', 'n3')
  await tableFollows()
  err = ''
  await nodes('activate', 'n3')
  expect(err).toBe('n3 is active\n')
})

test('replace keeps the old node if the new one is removed before it has taken over', async () => {
  await n4Joins()
  await n4IsActive()
  const replaced = nodes('replace', 'n3', '--with', 'n4')
  await said('n3 still holds')
  await meta.submit({ kind: 'remove-member', index: 4, expect: 'active', force: true })
  await tableFollows()
  await expect(replaced).rejects.toThrow('flotilla nodes activate n3')
  expect(stateOf(3)).toBe('draining')
})

test('a replace that is repeated takes the node that was still joining for the first one', async () => {
  down = [3]
  await n4Joins()
  const replaced = nodes('replace', 'n3')
  await said('waiting for the new node')
  await n4IsActive()
  await said('n4 is active')
  await replaced
  expect(stateOf(3)).toBe('removed')
  expect(err).not.toContain('2 of 3 replicas')
})
