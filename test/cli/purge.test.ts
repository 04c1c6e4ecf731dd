import { afterEach, beforeEach, expect, test, vi } from 'vitest'
import { openAdminHttp } from '../../src/admin/admin-http.ts'
import type { AdminHttp } from '../../src/admin/admin-http.ts'
import type { MemberReport, NodesReport } from '../../src/admin/facts.ts'
import { MetricRegistry } from '../../src/admin/metrics.ts'
import type { PurgeReport } from '../../src/admin/purge-routes.ts'
import type { VitalsReport } from '../../src/admin/vitals.ts'
import { program } from '../../src/cli/program.ts'
import { fakeFacts } from '../admin/fake-facts.ts'

const names = ['n1', 'n2', 'edge']
const done = {
  bootId: '1',
  asked: 1,
  ended: 1,
  error: null,
  leftovers: [],
} as unknown as PurgeReport
const usual = () => ({
  /** What n2 says otherwise than a node that is purged at once. */
  n2: { name: 'n2', unprepared: null as string | null, report: {} as Partial<PurgeReport> },
  table: { moving: 0, tableVersion: 1 },
  started: () => {},
  asked: [] as string[],
})
let world: ReturnType<typeof usual>
let nodes: AdminHttp[]
let out: string

function open(name: string): Promise<AdminHttp> {
  const facts = fakeFacts({ readiness: { ready: true, reasons: [] }, drains: 0 })
  const status = facts.status()
  const isN2 = name === 'n2'
  const members = names.map((it) => ({ name: it, role: it === 'edge' ? it : 'data', up: true }))
  const vitals = () => members.map((it, i) => ({ ...it, vitals: { admin: nodes[i]!.address } }))
  return openAdminHttp({
    listen: '127.0.0.1:0',
    token: () => 't',
    clusterName: 'c',
    facts: () => ({
      ...facts,
      status: () => ({
        ...status,
        members: members as MemberReport[],
        node: { ...status.node, name: isN2 ? world.n2.name : name },
      }),
      nodes: async () => ({ ...world.table, nodes: members }) as unknown as NodesReport,
      vitals: async () => ({ nodes: vitals() }) as unknown as VitalsReport,
    }),
    purges: () => ({
      prepare: async () => {
        world.asked.push(`prepare ${name}`)
        return { error: isN2 ? world.n2.unprepared : null }
      },
      start: () => {
        world.asked.push(`purge ${name}`)
        world.started()
        return done
      },
      report: () => ({ ...done, ...(isN2 ? world.n2.report : {}) }),
    }),
    administration: () => undefined,
    people: () => undefined,
    backups: () => undefined,
    metrics: new MetricRegistry({}),
  })
}

beforeEach(async () => {
  world = usual()
  nodes = await Promise.all(names.map(open))
  out = ''
  vi.spyOn(process.stdout, 'write').mockImplementation((text) => ((out += String(text)), true))
  vi.spyOn(process.stderr, 'write').mockImplementation(() => true)
})
afterEach(async () => {
  vi.restoreAllMocks()
  for (const node of nodes) await node.close()
})

async function purge(...words: string[]): Promise<void> {
  const where = ['--admin', nodes[0]!.address, '--admin-token', 't']
  await program(['purge', ...where, ...words]).parseAsync()
}

test('all nodes with data are prepared, and then purged one after the other', async () => {
  await purge()
  expect(world.asked).toEqual(['prepare n1', 'prepare n2', 'purge n1', 'purge n2'])
  expect(out).toBe('n1 is purged\nn2 is purged\n')
})

function moveForEver(): void {
  world.table.moving = 1
  const now = performance.now.bind(performance)
  vi.spyOn(performance, 'now').mockImplementation(() => 50 * now())
}

test.each([
  ['only the other nodes reach n2', 'unhealthy', () => (world.n2.name = 'a stranger')],
  ['partitions move', 'unhealthy', moveForEver],
  ['n2: its disk is full', 'failed', () => (world.n2.unprepared = 'its disk is full')],
])('nothing is begun: %s', async (says, exit, happen) => {
  happen()
  await expect(purge()).rejects.toMatchObject({ exit, message: expect.stringContaining(says) })
  expect(world.asked).not.toContain('purge n1')
})

test.each([
  ['n2 is not purged: it has restarted', () => (world.n2.report = { bootId: '2' })],
  ['n2 is not purged: no leader', () => (world.n2.report = { error: 'no leader' })],
  ['not complete: partitions move', () => (world.started = () => world.table.tableVersion++)],
])('it is no success: %s', async (says, happen) => {
  happen()
  const failure = { exit: 'failed', message: expect.stringContaining(says) }
  await expect(purge('--json')).rejects.toMatchObject(failure)
  expect(JSON.parse(out)).toMatchObject({ purged: false })
})

test('one node alone, whatever the others do', async () => {
  world.n2.name = 'a stranger'
  await purge('--node', 'n1')
  expect(out).toBe('n1 is purged\n')
  await expect(purge('--node', 'edge')).rejects.toThrow('These are: n1, n2')
})

test.each(['POST /v1/purge', 'POST /v1/purge/prepare', 'GET /v1/purge'])(
  '%s needs the admin token',
  async (request) => {
    const [method, path] = request.split(' ') as [string, string]
    expect((await fetch(`http://${nodes[0]!.address}${path}`, { method })).status).toBe(401)
  },
)
