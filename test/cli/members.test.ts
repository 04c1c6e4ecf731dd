import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import {
  afterAll,
  afterEach,
  beforeAll,
  beforeEach,
  expect,
  onTestFinished,
  test,
  vi,
} from 'vitest'
import { openAdminHttp } from '../../src/admin/admin-http.ts'
import type { AdminHttp } from '../../src/admin/admin-http.ts'
import type { Administration } from '../../src/admin/administration.ts'
import type { NodeFacts, NodesReport, NodeStatus } from '../../src/admin/facts.ts'
import { MetricRegistry } from '../../src/admin/metrics.ts'
import type { MemberVitals, Vitals } from '../../src/admin/vitals.ts'
import { AdminClient } from '../../src/cli/cluster/admin-client.ts'
import { ClusterChange } from '../../src/cli/cluster/change-cluster.ts'
import { joinCommand } from '../../src/cli/commands/token.ts'
import { program } from '../../src/cli/program.ts'
import { membershipFile } from '../../src/config/membership.ts'
import type { NodeIndex } from '../../src/ids/node-index.ts'
import { fakeFacts, idleAdministration } from '../admin/fake-facts.ts'

/** The cluster file names n1 alone. n2 joined later and says where it is; n3 has a version that does not say it. */
const names = ['n1', 'n2', 'n3'] as const
let dir: string
let nodes: AdminHttp[]
let out: string

/** Nodes that neither a command nor the others reach. */
const down = new Set<string>()
/** Of nodes whose time is in doubt, ms. */
const leaps = new Map<string, number>()
/** How often nodes were asked for the members. */
let asked = 0
/** Whether n1 was removed, and whether it has ended. */
let fate: 'member' | 'removed' | 'ended' = 'member'
/** Whether all nodes have lost their data, and with it the list of members. */
let isForgotten = false
/** Whether each node is linked to no other. */
let isAlone = false
/** What differs if another node than n2 has its address on this machine. */
let stranger: { node?: Partial<NodeStatus['node']>; cluster?: NodeStatus['cluster'] } = {}

const vitalsOf = (i: number): Vitals | null => {
  if (down.has(names[i]!)) return null
  const syncs = { bounds: [], counts: [] }
  const admin = names[i] === 'n3' ? {} : { admin: nodes[i]!.address }
  return {
    ready: true,
    reasons: [],
    version: '0',
    clockAheadMs: 0,
    clockLeapMs: leaps.get(names[i]!),
    syncs,
    ...admin,
  } as unknown as Vitals
}
const members = (): MemberVitals[] =>
  names.map((name, i) => ({ index: (i + 1) as NodeIndex, name, vitals: vitalsOf(i) }))

async function open(name: string, i: number, listen = '127.0.0.1:0'): Promise<AdminHttp> {
  const usual = fakeFacts({ readiness: { ready: true, reasons: [] }, drains: 0 })
  const status = usual.status()
  const facts: NodeFacts = {
    ...usual,
    status: () => {
      asked++
      const members = names.map((it, at) => ({
        name: it,
        index: at + 1,
        peer: '',
        client: nodes[at]!.address,
        state: 'voter',
        up: !isAlone || at === i,
        bootId: status.node.bootId,
        rttMs: 1,
      }))
      const other = name === 'n2' ? stranger : {}
      const node = { ...status.node, name, index: i + 1, ...other.node }
      return { ...status, ...other, members: isForgotten ? [] : members, node }
    },
    nodes: async () => {
      const empty = {
        state: 'draining',
        up: true,
        actual: { replicas: 0, leads: 0 },
        preferred: { replicas: 0, leads: 0 },
      }
      const left = members().filter((it) => it.name !== 'n1' || fate === 'member')
      return { moving: 0, nodes: left.map((it) => ({ ...it, ...empty })) } as unknown as NodesReport
    },
    vitals: async () => ({ nodes: members() }),
  }
  const administration: Administration = {
    ...idleAdministration,
    remove: async () => {
      fate = name === 'n1' ? 'ended' : 'removed'
      if (fate === 'ended') await nodes[0]!.close() // before it has answered
      return { ok: true, value: null }
    },
  }
  return openAdminHttp({
    listen,
    token: () => 't',
    clusterName: 'c',
    facts: () => facts,
    administration: () => administration,
    people: () => undefined,
    backups: () => undefined,
    metrics: new MetricRegistry({}),
  })
}

beforeAll(async () => {
  dir = mkdtempSync(join(tmpdir(), 'flotilla-members-'))
  nodes = await Promise.all(names.map((name, i) => open(name, i)))
  const [first] = nodes
  const n1 = { name: 'n1', client: '127.0.0.1:1', peer: '127.0.0.1:2', admin: first!.address }
  writeFileSync(
    join(dir, 'c.json'),
    JSON.stringify({ cluster: { name: 'c' }, nodes: [{ ...n1, data: 'n1' }] }),
  )
})
afterAll(async () => {
  for (const node of nodes) await node.close()
  rmSync(dir, { recursive: true })
})
beforeEach(() => {
  out = ''
  vi.spyOn(process.stdout, 'write').mockImplementation((text) => ((out += String(text)), true))
  vi.spyOn(process.stderr, 'write').mockImplementation(() => true)
})
afterEach(async () => {
  if (fate === 'ended') nodes[0] = await open('n1', 0, nodes[0]!.address)
  fate = 'member'
  isForgotten = false
  stranger = {}
  vi.restoreAllMocks()
  down.clear()
})

const doors = (): string[][] => [
  ['--config', join(dir, 'c.json')],
  ['--admin', nodes[0]!.address],
]

async function json(...words: string[]): Promise<any> {
  out = ''
  await program([...words, '--json']).parseAsync()
  return JSON.parse(out)
}

test('every command that asks all nodes also asks those that joined later', async () => {
  for (const door of doors()) {
    const status = await json('status', ...door)
    expect(status.nodes.map((it: any) => [it.name, it.status?.node.name, it.ready])).toEqual([
      ['n1', 'n1', true],
      ['n2', 'n2', true],
      ['n3', undefined, true],
    ])
    const { toldBy, silent } = await json('ring', ...door)
    expect([toldBy, silent]).toEqual([['n1', 'n2'], ['n3: only the other nodes reach it']])
    const clocks = (await json('clock', ...door)).nodes
    expect(clocks.map((it: any) => [it.node, it.clock?.source, it.aheadMs])).toEqual([
      ['n1', 'machine', undefined],
      ['n2', 'machine', undefined],
      ['n3', undefined, 0],
    ])
  }
})

test('nobody is told to start a node whose folder is left from the cluster before a restore', async () => {
  const folder = join(dir, 'old')
  mkdirSync(folder)
  onTestFinished(() => rmSync(folder, { recursive: true }))
  const self = { name: 'old', admin: '127.0.0.1:1' }
  const cluster = { name: 'c', profile: 'production' }
  const membership = { format: 1, clusterId: '', index: 4, cluster, self, members: [] }
  writeFileSync(join(folder, membershipFile), JSON.stringify(membership))
  const [door] = doors()

  await expect(json('status', ...door!)).rejects.toThrow('not ready: old')
  expect(JSON.parse(out).nodes.at(-1).reasons.at(-1)).toContain('do not start it')
  await expect(json('purge', '--node', 'old', ...door!)).rejects.toThrow('do not start it')

  // A node that waits to be refilled knows nobody, and one of a minority may have missed who has joined.
  onTestFinished(() => void (isForgotten = isAlone = false))
  for ([isForgotten, isAlone] of [
    [true, false],
    [false, true],
  ] as const) {
    await expect(json('purge', '--node', 'old', ...door!)).rejects.toThrow('Start it')
    await expect(json('status', ...door!)).rejects.toThrow('not ready: old')
    expect(out).not.toContain('do not start it')
  }
})

test('clock tells of a time in doubt at a node that only the others reach', async () => {
  leaps.set('n3', 30 * 86_400_000)
  onTestFinished(() => leaps.clear())
  await expect(json('clock', ...doors()[0]!)).rejects.toThrow('n3: its time is 30 d after')
})

test.each(['ring', 'clock'])(
  '%s shows what it has, and complains of a silent node',
  async (command) => {
    const [door] = doors()
    await json(command, ...door!) // n3 answers the others: that is enough
    down.add('n2').add('n3')
    await expect(json(command, ...door!)).rejects.toMatchObject({
      exit: 'unhealthy',
      message: 'no answer from n2, n3; flotilla doctor says what helps',
    })
    expect(JSON.parse(out)).toHaveProperty(command === 'ring' ? 'silent' : 'nodes')
  },
)

test('doctor examines every member, and asks for the members once', async () => {
  asked = 0
  const { findings } = await json('doctor', ...doors()[0]!).catch((why) =>
    JSON.parse(out || String(why)),
  )
  expect(findings[0]).toMatchObject({ what: 'nodes', says: 'all 3 answer' })
  expect(asked).toBe(1 + 2) // and two nodes answer for themselves
})

test('doctor examines nodes that know of no members', async () => {
  isForgotten = true
  await json('doctor', ...doors()[0]!).catch((why) =>
    expect(why).toHaveProperty('exit', 'unhealthy'),
  )
  expect(JSON.parse(out).findings[0]).toMatchObject({ what: 'nodes', says: 'all 3 answer' })
})

test('a profile comes from the node that was named', async () => {
  const file = join(dir, 'a.cpuprofile')
  const [door] = doors()
  const options = ['--seconds', '1', '--file', file, '--admin-token', 't']
  expect(await json('profile', 'n2', ...door!, ...options)).toMatchObject({ node: 'n2', file })
  expect(JSON.parse(readFileSync(file, 'utf8'))).toHaveProperty('nodes')
  await expect(json('profile', 'n9', ...door!, ...options)).rejects.toThrow(
    'say which node: n1, n2, n3',
  )
})

test('what every node refuses is refused, and not unreachable', async () => {
  const [door] = doors()
  const replay = json('hooks', 'replay', '--since', '1h', ...door!, '--admin-token', 'wrong')
  await expect(replay).rejects.toMatchObject({ exit: 'refused' })
})

test('a new node is sent to members of now, and not to the one that it replaces', async () => {
  const known = [{ name: 'n1', admin: new AdminClient(nodes[0]!.address) }]
  const joins = async (without?: string) => (await joinCommand(known, without))('join-x')
  const [first, second] = nodes.map(({ address }) => address)
  expect(await joins()).toBe(`flotilla serve --join ${first} --join ${second} --token join-x`)
  expect(await joins('n1')).toBe(`flotilla serve --join ${second} --token join-x`)
})

test('a new node is sent to the one that it replaces, if no other can let it in', async () => {
  down.add('n2')
  const { address } = nodes[0]!
  const command = await joinCommand([{ name: 'n1', admin: new AdminClient(address) }], 'n1')
  expect(command('join-x')).toBe(`flotilla serve --join ${address} --token join-x`)
})

test('an IPv6 address in the command for a new node is quoted for the shell', async () => {
  const second = nodes[1]!
  nodes[1] = { ...second, address: '[fd00::2]:7000' }
  const known = [{ name: 'n1', admin: new AdminClient(nodes[0]!.address) }]
  const command = await joinCommand(known).finally(() => (nodes[1] = second))
  expect(command('join-x')).toContain(' --join "[fd00::2]:7000" ')
})

const removal = ['nodes', 'remove', 'n1', '--admin-token', 't']

test('a node is removed through another one, though only its own address is known', async () => {
  for (const door of doors()) {
    fate = 'member'
    const { done } = await json(...removal, ...door)
    expect([done, fate]).toEqual([expect.stringContaining('n1 is removed'), 'removed'])
  }
})

test.for([
  { node: { name: 'n3' } },
  { node: { bootId: 'of a cluster that was founded again' } },
  { cluster: { id: 'other', name: 'c' } },
])('a removal that nobody confirms says so, and does not ask %j for n2', async (other) => {
  stranger = other
  const now = performance.now.bind(performance)
  let waitedMs = 0 // the silence after the request passes quickly
  vi.spyOn(performance, 'now').mockImplementation(
    () => now() + (waitedMs += fate === 'member' ? 0 : 10_000),
  )
  await expect(json(...removal, ...doors()[1]!)).rejects.toMatchObject({
    exit: 'unreachable',
    message: expect.stringMatching(/^n1 may be removed.*flotilla nodes --admin/s),
  })
  expect(JSON.parse(out)).toEqual({ node: 'n1', done: null })
})

test('a removal outlasts a restart of all nodes, at whichever step', async () => {
  const flaky = (answer: object, calls: number) => async () => {
    if (++calls % 2 === 0) throw new Error('nobody listens there')
    return answer
  }
  const client = {
    nodes: flaky({ nodes: [{ name: 'n2' }] }, 0),
    remove: flaky({}, 1),
  } as unknown as AdminClient
  const change = new ClusterChange([{ name: 'n1', admin: client }], { progress() {} })
  await change.report()
  await expect(change.remove('n2', false)).resolves.toBeUndefined()
})

test('ring also counts a data node that holds no partition', async () => {
  await program(['ring', '--admin', nodes[0]!.address]).parseAsync()
  expect(out).toMatch(/^n3 +data +0 +0 +0$/m)
})
