import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, beforeEach, describe, expect, test, vi } from 'vitest'
import { CommandFailed } from '../../src/cli/exit-codes.ts'
import { program } from '../../src/cli/program.ts'
import type { ClusterMember } from '../../src/meta/meta-state.ts'
import { openAdminHttp } from '../../src/admin/admin-http.ts'
import type { AdminHttp } from '../../src/admin/admin-http.ts'
import type { NodeFacts } from '../../src/admin/facts.ts'
import { MetricRegistry } from '../../src/admin/metrics.ts'
import { nodesReport } from '../../src/admin/nodes-report.ts'
import { accessKeys } from '../../src/config/secrets.ts'
import { fakeFacts } from '../admin/fake-facts.ts'
import { administrationOf, FakeMeta, foundedBy, settledReports } from '../admin/fake-meta.ts'

const secret = new Uint8Array(32).fill(3)
const { adminToken } = accessKeys(secret, 'c')
let dir: string
let meta: FakeMeta
let admin: AdminHttp
let down: Set<number>
/** No partition has a leader now. */
let isElecting: boolean
/** Every node lacks files of these partitions. */
let lacks: number[]
/** What happens in the cluster each time that somebody looks at it. */
let looking: () => void
let out: string
let err: string

beforeEach(async () => {
  dir = mkdtempSync(join(tmpdir(), 'flotilla-change-'))
  writeFileSync(join(dir, 'secret'), secret, { mode: 0o600 })
  meta = new FakeMeta(foundedBy(4))
  down = new Set()
  isElecting = false
  lacks = []
  looking = movesOn
  out = err = ''
  vi.spyOn(process.stdout, 'write').mockImplementation((text) => ((out += String(text)), true))
  vi.spyOn(process.stderr, 'write').mockImplementation((text) => ((err += String(text)), true))
  const administration = administrationOf(meta, secret, {
    profile: 'production',
    reports: () => (isElecting ? new Map() : reports()),
  })
  const usual = fakeFacts({ readiness: { ready: true, reasons: [] }, drains: 0 })
  const facts: NodeFacts = {
    ...usual,
    status: () => ({ ...usual.status(), members: meta.state().members.map(reported) }),
    nodes: async () => {
      looking()
      return nodesReport(meta.state(), reports(), (node) => !down.has(node))
    },
  }
  admin = await openAdminHttp({
    listen: '127.0.0.1:0',
    token: () => adminToken,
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
  rmSync(dir, { recursive: true })
})

const reported = ({ index, name, state, clientAddress }: ClusterMember) => ({
  index,
  name,
  peer: '',
  client: clientAddress,
  state: state === 'removed' ? 'gone' : 'voter',
  up: true,
  bootId: null,
  rttMs: null,
})

function reports() {
  const all = [...settledReports(meta.state())]
  return new Map(all.map(([node, report]) => [node, { ...report, lacks }]))
}

/** One partition leaves a node that drains. */
function movesOn(): void {
  const { members, table } = meta.state()
  const draining = members.find((it) => it.state === 'draining')?.index ?? 0
  const at = table.partitions.findIndex(({ replicas }) => replicas.includes(draining))
  if (at < 0) return
  const { replicas } = table.partitions[at]!
  const other = members.find((it) => it.state === 'active' && !replicas.includes(it.index))!
  const moved = replicas.map((it) => (it === draining ? other.index : it))
  const partitions = table.partitions.with(at, { replicas: moved })
  const next = { ...table, version: table.version + 1, partitions }
  void meta.submit({ kind: 'set-table', base: table.version, table: next })
}

async function run(...words: string[]): Promise<string> {
  const where = ['--admin', admin.address, '--secret-file', join(dir, 'secret')]
  return runAt(words, where)
}

/** How it ended: `ok` or the name of the exit code. */
async function runAt(words: readonly string[], where: readonly string[]): Promise<string> {
  try {
    await program([...words, ...where]).parseAsync()
    return 'ok'
  } catch (error) {
    if (!(error instanceof CommandFailed)) throw error
    err += error.message
    return error.exit
  }
}

const stateOf = (name: string) => meta.state().members.find((it) => it.name === name)?.state

/** With the first token. */
function joins(name: string, address: string) {
  const node = { name, address, clientAddress: '', zone: '', bootId: 1, incarnation: '' }
  const token = { tokenHash: meta.state().tokens[0]!.hash, nowMs: Date.now() }
  return meta.submit({ kind: 'add-member', ...node, ...token })
}

describe('nodes', () => {
  test('shows the members as a table and as JSON', async () => {
    await meta.submit({ kind: 'set-state', index: 2, expect: 'active', state: 'draining' })
    looking = () => {}
    expect(await run('nodes')).toBe('ok')
    expect(out).toMatch(/n2 +2 +data +draining +yes/)
    expect(out).not.toContain('\x1b')
    out = ''
    expect(await run('nodes', '--json')).toBe('ok')
    expect(JSON.parse(out)).toMatchObject({ moving: 0, nodes: [{ name: 'n1' }, {}, {}, {}] })
  })

  test('drain returns at once, or waits until the node holds nothing', async () => {
    expect(await run('nodes', 'drain', 'n2')).toBe('ok')
    expect(stateOf('n2')).toBe('draining')
    expect(await run('nodes', 'drain', 'n2', '--wait', '--json')).toBe('ok')
    expect(JSON.parse(out)).toEqual({ node: 'n2', done: 'n2 holds nothing' })
    expect(meta.state().table.partitions.some(({ replicas }) => replicas.includes(2))).toBe(false)
    expect(await run('nodes', 'activate', 'n2')).toBe('ok')
    expect(stateOf('n2')).toBe('active')
  })

  test('a dead node that may have the only copies of files goes only if that is meant', async () => {
    lacks = [1, 2, 3, 4]
    down.add(3)
    await run('nodes')
    expect(out).toContain('on their way; files are still being fetched or checked by n1, n2, n4')
    const waiting = run('nodes', 'remove', 'n3', '--dead')
    await vi.waitFor(() => expect(err).toContain('nodes check their files'), 10_000)
    expect(stateOf('n3')).toBe('active')
    expect(await run('nodes', 'remove', 'n3', '--lose-files')).toBe('usage')
    expect(await run('nodes', 'remove', 'n3', '--dead', '--lose-files')).toBe('ok')
    expect([await waiting, stateOf('n3')]).toEqual(['ok', 'removed'])
  })

  test('who waits for a drain that somebody ends is told', async () => {
    let looks = 0
    looking = () => {
      if (++looks !== 3) return
      void meta.submit({ kind: 'set-state', index: 2, expect: 'draining', state: 'active' })
    }
    expect(await run('nodes', 'drain', 'n2', '--wait')).toBe('refused')
    expect(err).toContain('somebody has made n2 active')
  })

  test('remove drains, waits and removes; again there is nothing left to do', async () => {
    expect(await run('nodes', 'remove', 'n3')).toBe('ok')
    expect(stateOf('n3')).toBe('removed')
    expect(err).toContain('n3 still holds')
    expect(await run('nodes', 'remove', 'n3')).toBe('ok')
    expect(err).toContain('n3 is removed already')
    expect(await run('nodes', 'replace', 'n3', '--with', 'n4')).toBe('ok')
    expect(await run('nodes', 'replace', 'n3')).toBe('ok')
  })

  test('remove may be interrupted, and ends well when somebody else has done it', async () => {
    await meta.submit({ kind: 'set-state', index: 3, expect: 'active', state: 'draining' })
    let looks = 0
    looking = () => {
      if (++looks < 3) return
      void meta.submit({ kind: 'remove-member', index: 3, expect: 'draining', force: true })
    }
    expect(await run('nodes', 'remove', 'n3')).toBe('ok')
    expect(err).toContain('somebody else has removed n3')
  })

  test('a node that got no further than joining goes without a drain', async () => {
    await run('token', 'new')
    await joins('n5', '127.0.0.1:7005')
    expect(await run('nodes', 'remove', 'n5')).toBe('ok')
    expect(stateOf('n5')).toBe('removed')
  })

  test('a dead node goes at once, one that lives does not', async () => {
    expect(await run('nodes', 'remove', 'n3', '--dead')).toBe('refused')
    expect(err).toContain('not dead')
    down.add(3)
    expect(await run('nodes', 'remove', 'n3', '--dead')).toBe('ok')
    expect(stateOf('n3')).toBe('removed')
  })

  test('the edges beside a dead node go with it, and doubtful ones are named', async () => {
    const own = '127.0.0.1:6003'
    const announce = (index: number, clientAddress: string, role: { role?: 'edge' }) => {
      const at = { address: `127.0.0.1:${7100 + index}`, clientAddress, bootId: 1, incarnation: '' }
      return meta.submit({ kind: 'set-address', index, ...at, ...role })
    }
    await announce(3, own, {})
    await run('token', 'new')
    const token = { tokenHash: meta.state().tokens[0]!.hash, nowMs: Date.now() }
    const edges = { 'n3-e1': own, 'n3-e2': own, 'n3-e3': 'far:1', front: own, 'n2-e1': 'far:2' }
    for (const [name, clientAddress] of Object.entries(edges)) {
      const index = meta.state().nextIndex
      const at = { address: `127.0.0.1:${7100 + index}`, clientAddress, bootId: 1, incarnation: '' }
      await meta.submit({ kind: 'add-member', name, zone: '', ...at, ...token })
      await announce(index, clientAddress, { role: 'edge' })
      await meta.submit({ kind: 'set-state', index, expect: 'joining', state: 'active' })
      if (name !== 'n3-e2') down.add(index)
    }
    down.add(3)
    expect(await run('nodes', 'remove', 'n3', '--dead')).toBe('ok')
    expect(Object.keys(edges).filter((name) => stateOf(name) === 'removed')).toEqual(['n3-e1'])
    expect(err.match(/(?<=flotilla nodes remove )\S+/g)).toEqual(['n3-e2', 'n3-e3', 'front'])
    down.add(meta.state().members.find((it) => it.name === 'n3-e2')!.index)
    expect(await run('nodes', 'remove', 'n3', '--dead')).toBe('ok') // as after an interruption
    expect(stateOf('n3-e2')).toBe('removed')
  })

  test('while partitions have no leader, a removal waits and says so', async () => {
    down.add(3)
    isElecting = true
    const ended = run('nodes', 'remove', 'n3', '--dead')
    await vi.waitFor(() => expect(err).toContain('waiting: without n3 some partitions'), 10_000)
    expect(stateOf('n3')).toBe('active')
    isElecting = false
    expect(await ended).toBe('ok')
    expect(stateOf('n3')).toBe('removed')
  })

  test.for([true, false])('replace, when the old node is up: %s', async (isUp) => {
    if (!isUp) down.add(2)
    let looks = 0
    looking = () => {
      looks++
      const token = meta.state().tokens[0]
      if (looks === 5 && token !== undefined) {
        void joins('n5', '127.0.0.1:7005')
      }
      if (looks === 7) {
        void meta.submit({ kind: 'set-state', index: 5, expect: 'joining', state: 'active' })
      }
      if (err.includes('still holds')) movesOn()
    }
    expect(await run('nodes', 'replace', 'n2')).toBe('ok')
    expect(out).toMatch(/^flotilla serve --join 127\.0\.0\.1:\d+ --token join-\S{43}\n$/)
    expect([stateOf('n5'), stateOf('n2')]).toEqual(['active', 'removed'])
    expect(err.includes('still holds')).toBe(isUp)
  })

  test.for(['n5', 'n2'])('replace ends well when n2 is removed to let %s join', async (name) => {
    const ended = run('nodes', 'replace', 'n2')
    await vi.waitFor(() => expect(err).toContain('waiting for the new node'), 10_000)
    await meta.submit({ kind: 'remove-member', index: 2, expect: 'active', force: true })
    await joins(name, '127.0.0.1:7002')
    await meta.submit({ kind: 'set-state', index: 5, expect: 'joining', state: 'active' })
    expect(await ended).toBe('ok')
    expect(err).toContain('somebody else has removed n2')
    expect(meta.state().members[4]).toMatchObject({ name, state: 'active' })
  })

  test('replace waits for a node that holds data, though an edge joins first', async () => {
    const join = (index: number, role: { role?: 'edge' }): void => {
      void joins(`n${index}`, `127.0.0.1:700${index}`)
      const at = { address: `127.0.0.1:700${index}`, clientAddress: '', bootId: 1, incarnation: '' }
      void meta.submit({ kind: 'set-address', index, ...at, ...role })
      void meta.submit({ kind: 'set-state', index, expect: 'joining', state: 'active' })
    }
    down.add(2)
    let looks = 0
    looking = () => {
      if (++looks === 5) join(5, { role: 'edge' })
      if (looks === 7) join(6, {})
    }
    expect(await run('nodes', 'replace', 'n2')).toBe('ok')
    expect(err).toContain('n6 is active')
    expect(await run('nodes', 'replace', 'n3', '--with', 'n5')).toBe('refused')
  })

  test.for([
    [['nodes', 'replace', 'n2', '--with', 'n2'], 'refused', 'Name the new node'],
    [['nodes', 'drain', 'n9'], 'refused', 'no member is called n9'],
    [['nodes', 'remove', 'n9'], 'refused', 'n1, n2, n3, n4'],
    [['token', 'revoke', 'abc'], 'refused', 'token new'],
    [['token', 'new', '--valid', 'soon'], 'usage', '30s'],
    [['token', 'new', '--valid', '99d'], 'refused', '30 days'],
  ] as const)('%j ends as %s', async ([words, exit, cure]) => {
    expect(await run(...words)).toBe(exit)
    expect(err).toContain(cure)
  })
})

describe('token', () => {
  test('new, list and revoke', async () => {
    expect(await run('token', 'new', '--valid', '2h', '--json')).toBe('ok')
    const made = JSON.parse(out) as { id: string; token: string; expires: string; join: string }
    expect(made.join).toContain(made.token)
    expect(Date.parse(made.expires) - Date.now()).toBeGreaterThan(7_100_000)
    out = ''
    expect(await run('token', 'list')).toBe('ok')
    expect(out).toContain(made.id)
    expect(out).not.toContain(made.token)
    out = ''
    expect(await run('token', 'revoke', made.id)).toBe('ok')
    expect(await run('token', 'list', '--json')).toBe('ok')
    expect(JSON.parse(out)).toEqual({ tokens: [] })
  })
})

describe('who may', () => {
  const node = (i: number, at: string) => ({
    name: `n${i}`,
    peer: `127.0.0.1:${7000 + i}`,
    client: `127.0.0.1:${6000 + i}`,
    admin: at,
    data: `n${i}`,
  })

  const asked = ['nodes', 'drain', 'n2']

  test('only who knows the secret or the admin token', async () => {
    const where = ['--admin', admin.address]
    expect(await runAt(asked, where)).toBe('refused')
    expect(await runAt(asked, [...where, '--admin-token', 'x'])).toBe('refused')
    writeFileSync(join(dir, 'other'), new Uint8Array(32), { mode: 0o600 })
    expect(await runAt(asked, [...where, '--secret-file', join(dir, 'other')])).toBe('refused')
    expect(err).toContain('FLOTILLA_ADMIN_TOKEN')
    expect(err).toContain('Was its secret changed, or is it another cluster?')
    expect(stateOf('n2')).toBe('active')
    expect(await runAt(asked, [...where, '--admin-token', adminToken])).toBe('ok')
    vi.stubEnv('FLOTILLA_ADMIN_TOKEN', adminToken)
    expect(await runAt(['nodes', 'activate', 'n2'], where)).toBe('ok')
    vi.unstubAllEnvs()
  })

  test('a founder that was removed is no reason to worry', async () => {
    const file = join(dir, 'cluster.json')
    const nodes = [node(1, admin.address), node(2, '127.0.0.1:1')]
    writeFileSync(file, JSON.stringify({ cluster: { name: 'c' }, nodes }))
    expect(await runAt(['status'], ['--config', file])).toBe('unhealthy')
    await meta.submit({ kind: 'remove-member', index: 2, expect: 'active', force: true })
    out = ''
    expect(await runAt(['status'], ['--config', file])).toBe('ok')
    expect(out).toMatch(/n2 .*gone/)
  })

  test('when all nodes of the file were replaced, those that joined on this machine answer', async () => {
    const file = join(dir, 'cluster.json')
    const cluster = { name: 'c', secretFile: 'secret' }
    writeFileSync(file, JSON.stringify({ cluster, nodes: [node(1, '127.0.0.1:1')] }))
    expect(await runAt(asked, ['--config', file])).toBe('unreachable')
    const joined = (name: string, of: string, at: string): void => {
      const self = { ...node(4, at), name, zone: '' }
      const membership = {
        format: 1,
        clusterId: 'x',
        index: 4,
        cluster: { name: of, profile: 'production' },
        self,
      }
      mkdirSync(join(dir, name))
      writeFileSync(
        join(dir, name, 'membership.json'),
        JSON.stringify({ ...membership, members: [] }),
      )
    }
    joined('stranger', 'another', admin.address)
    expect(await runAt(asked, ['--config', file])).toBe('unreachable')
    joined('n4', 'c', admin.address)
    expect(await runAt(asked, ['--config', file])).toBe('ok')
  })

  test('a cluster file tells where and who; a node that is gone is passed over', async () => {
    const file = join(dir, 'cluster.json')
    const nodes = [node(1, '127.0.0.1:1'), node(2, admin.address)]
    writeFileSync(file, JSON.stringify({ cluster: { name: 'c', secretFile: 'secret' }, nodes }))
    expect(await runAt(asked, ['--config', file])).toBe('ok')
    expect(await runAt(['nodes', 'activate', 'n2'], ['--dir', dir])).toBe('ok')
    expect(await runAt(['nodes'], ['--dir', dir])).toBe('ok')
    expect(await runAt(asked, ['--admin', '127.0.0.1:1', '--admin-token', 'x'])).toBe('unreachable')
  })
})
