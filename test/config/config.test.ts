import { describe, expect, test } from 'vitest'
import { ConfigRefused, parseClusterFile } from '../../src/config/cluster-file.ts'
import type { ClusterFile, Complaint } from '../../src/config/cluster-file.ts'
import { nodeConfig, noOverrides, resolveCluster } from '../../src/config/config.ts'
import type { Overrides } from '../../src/config/config.ts'
import { defaultOptions } from '../../src/config/options.ts'

const node = (i: number) => ({
  name: `n${i}`,
  peer: `127.0.0.1:${7000 + i}`,
  client: `127.0.0.1:${7100 + i}`,
  admin: `127.0.0.1:${7200 + i}`,
  data: `n${i}`,
})
const good = (): any => ({ cluster: { name: 'c' }, nodes: [node(1), node(2), node(3)] })

function complaints(run: () => unknown): readonly Complaint[] {
  try {
    run()
  } catch (error) {
    if (error instanceof ConfigRefused) return error.complaints
    throw error
  }
  return []
}

const load = (file: object, overrides: Overrides = noOverrides) =>
  resolveCluster(parseClusterFile(JSON.stringify(file), 'f.json'), '/etc/x/f.json', overrides)

describe('a good file', () => {
  test('gets the defaults, and paths relative to it', () => {
    const { cluster, nodes, options } = load(good())
    expect(cluster).toEqual({
      name: 'c',
      partitions: 64,
      replicationFactor: 3,
      virtualNodes: 128,
      profile: 'development',
      secret: { kind: 'file', path: '/etc/x/secret' },
    })
    expect(nodes.map((n) => n.data)).toEqual(['/etc/x/n1', '/etc/x/n2', '/etc/x/n3'])
    expect(options).toEqual(defaultOptions())
  })

  test('environment overrides file, command line overrides environment', () => {
    const file = { ...good(), options: { 'tick-ms': 60, 'max-tag-count': 5, 'p2p-delete': false } }
    const overrides = {
      environment: {
        FLOTILLA_TICK_MS: '70',
        FLOTILLA_P2P_DELETE: 'true',
        FLOTILLA_TRUSTED_PROXIES: '10.0.0.0/8, ::1',
        FLOTILLA_SERVICE_HOST: 'k8s',
      },
      flags: { 'tick-ms': '80', 'log-level': 'warn' },
    }
    const { options, sources } = load(file, overrides)
    expect(options['tick-ms']).toBe(80)
    expect(options['p2p-delete']).toBe(true)
    expect(options['trusted-proxies']).toEqual(['10.0.0.0/8', '::1'])
    expect(options['max-tag-count']).toBe(5)
    expect(options['log-level']).toBe('warn')
    expect(sources['tick-ms']).toBe('command line')
    expect(sources['p2p-delete']).toBe('environment')
    expect(sources['max-tag-count']).toBe('file')
    expect(sources['max-message-size']).toBe('default')
  })

  test('a misspelt variable is no silence, and one of somebody else no fault', () => {
    const from = (environment: Record<string, string>) => load(good(), { environment, flags: {} })
    expect(complaints(() => from({ FLOTILLA_SIGNUP: 'closed' }))).toEqual([
      expect.objectContaining({
        at: 'FLOTILLA_SIGNUP',
        cure: expect.stringContaining('_SIGN_UP?'),
      }),
    ])
    const others = ['NODE', 'API_KEY', 'ADMIN_TOKEN', 'JOIN_TOKEN', 'PORT', 'SERVICE_HOST']
    const environment = Object.fromEntries(others.map((it) => [`FLOTILLA_${it}`, 'x']))
    expect(from(environment).options['sign-up']).toBe('profile')
  })

  test('edges: a number, or auto', () => {
    expect(load({ ...good(), options: { edges: 'auto' } }).options.edges).toBe('auto')
    expect(load(good(), { environment: { FLOTILLA_EDGES: 'auto' }, flags: {} }).options.edges).toBe(
      'auto',
    )
    expect(load({ ...good(), options: { edges: 3 } }).options.edges).toBe(3)
  })

  test('names the node to run', () => {
    const resolved = load(good())
    expect(nodeConfig(resolved, 'n2', 'f').self.peer).toBe('127.0.0.1:7002')
    expect(complaints(() => nodeConfig(resolved, undefined, 'f'))[0]?.cure).toContain('n1, n2, n3')
    expect(complaints(() => nodeConfig(resolved, 'n9', 'f'))[0]?.says).toContain('"n9"')
    expect(complaints(() => nodeConfig(resolved, 'n9', 'f'))[0]?.cure).toContain('serve --join')
    const alone = load({ ...good(), nodes: [node(1)] })
    expect(nodeConfig(alone, undefined, 'f').self.name).toBe('n1')
  })
})

const changed = (change: (file: any) => unknown) => {
  const file = good()
  change(file)
  return file as ClusterFile
}

const badFiles: readonly (readonly [(file: any) => unknown, string, string])[] = [
  // what is wrong                                               at                       cure
  [(f) => (f.cluster.partions = 4), 'cluster', 'partitions'],
  [(f) => (f.colour = 1), 'the file', 'known keys'],
  [(f) => (f.options = { 'tick-msec': 1 }), 'options', 'tick-ms'],
  [(f) => (f.options = { tickMs: 1 }), 'options', 'tick-ms'],
  [(f) => (f.nodes[0].address = 'x'), 'nodes.0', 'known keys'],
  [(f) => delete f.nodes[1].peer, 'nodes.1', 'add it'],
  [(f) => delete f.cluster.name, 'cluster', 'add it'],
  [(f) => (f.nodes = []), 'nodes', 'change the value'],
  [(f) => (f.nodes[0].peer = '6060'), 'nodes.0.peer', 'host:port'],
  [(f) => (f.nodes[0].name = 'Node 1'), 'nodes.0.name', 'small letters'],
  [(f) => (f.cluster.profile = 'test'), 'cluster.profile', 'development, production'],
  [(f) => (f.cluster.secret = 'short'), 'cluster.secret', 'secretFile'],
  [(f) => (f.cluster.partitions = 65), 'cluster.partitions', '64 or 128'],
  [(f) => (f.cluster.partitions = 0), 'cluster.partitions', 'from 1 to 4096'],
  [(f) => (f.options = { 'tick-ms': '50' }), 'options.tick-ms', 'from 10 to 1000 (ms)'],
  [(f) => (f.options = { 'tick-ms': 5 }), 'options.tick-ms', 'from 10 to 1000 (ms)'],
  [(f) => (f.options = { edges: 'many' }), 'options.edges', 'or auto'],
  [(f) => (f.options = { edges: 65 }), 'options.edges', 'from 0 to 64'],
  [(f) => (f.nodes[1].name = 'n1'), 'nodes.1', 'its own name'],
  [(f) => (f.nodes[1].admin = f.nodes[0].client), 'nodes.1.admin', 'its own address'],
  [(f) => (f.nodes[1].data = 'n1'), 'nodes.1.data', 'its own data folder'],
  [(f) => (f.nodes[1].client = '127.0.0.1:70000'), 'nodes.1.client', '65535'],
  [(f) => (f.nodes[1].client = '10.0.0.256:6060'), 'nodes.1.client', 'from 0 to 255'],
  [(f) => (f.nodes[1].zone = 'a'), 'nodes', 'every node a zone'],
  [(f) => (f.options = { 'heartbeat-ticks': 5 }), 'options.election-ticks', 'at least 15'],
  [
    (f) => (f.options = { 'required-credentials': ['email'] }),
    'options.required-credentials',
    'the option code-delivery',
  ],
  [(f) => (f.options = { 'ice-servers': ['stun'] }), 'options.ice-servers', 'write stun:HOST:PORT'],
  [(f) => (f.options = { 'tick-ms': 10 }), 'options.tick-ms', '150 ms'],
  [
    (f) => (f.options = { 'session-queue-bytes': 65_536 }),
    'options.session-queue-bytes',
    'max-message-size',
  ],
  [(f) => (f.options = { 'trusted-proxies': ['proxy'] }), 'options.trusted-proxies', 'no names'],
  [(f) => (f.options = { 'trusted-proxies': '::1' }), 'options.trusted-proxies', 'write a list'],
  [(f) => (f.options = { 'web-app': 'no' }), 'options.web-app', 'true or false'],
  [(f) => (f.options = { 'proxy-protocol': true }), 'options.proxy-protocol', 'trusted-proxies'],
  [
    (f) => (f.cluster = { name: 'c', secretFile: 's', secret: 'a'.repeat(43) }),
    'cluster',
    'keep secretFile',
  ],
  [(f) => Object.assign(f, production({ secret: 'a'.repeat(43) })), 'cluster.secret', '0600'],
  [
    (f) => Object.assign(f, production({ replicationFactor: 5 })),
    'cluster.replicationFactor',
    'list 5 nodes',
  ],
]

function production(cluster: object): object {
  return { cluster: { name: 'c', profile: 'production', ...cluster } }
}

describe('a bad file is refused with its place and a cure', () => {
  test.for(badFiles)('%s', ([change, at, cure]) => {
    const found = complaints(() => load(changed(change)))
    expect(found).toEqual([expect.objectContaining({ at, cure: expect.stringContaining(cure) })])
  })

  test.for([
    ['ice-servers', 'turn:chat:word@example.org'],
    ['trace-collectors', 'https://chat:word/@example.org'],
  ])('a bad address in %s is refused without its password', ([name = '', url]) => {
    const [found] = complaints(() => load(changed((f) => (f.options = { [name]: [url] }))))
    expect(found?.says).toMatch(/^(https:..)?\[redacted\]@example.org is no /)
  })

  test('text that is not JSON', () => {
    const at = 'line 1, column 2'
    expect(complaints(() => parseClusterFile('{', 'f'))).toEqual([
      expect.objectContaining({ at, says: 'the file ends too early' }),
    ])
  })

  test('all complaints come at once', () => {
    const found = complaints(() =>
      load(changed((f) => ((f.a = 1), (f.cluster.b = 2), delete f.nodes[0].data))),
    )
    expect(found).toHaveLength(3)
  })

  test.for([
    ['tick-ms', '5'],
    ['tick-ms', '1e2'],
    ['tick-ms', ''],
    ['p2p-delete', 'yes'],
    ['log-level', 'loud'],
    ['edges', 'all'],
    ['tick-ms', 'auto'],
  ] as const)('%s=%j from outside', ([name, text]) => {
    const environment = { [`FLOTILLA_${name.toUpperCase().replaceAll('-', '_')}`]: text }
    expect(complaints(() => load(good(), { environment, flags: {} }))).toHaveLength(1)
    expect(
      complaints(() => load(good(), { environment: {}, flags: { [name]: text } })),
    ).toHaveLength(1)
  })
})

describe('listening elsewhere', () => {
  test('an address that nobody can connect to is refused, with the cure', () => {
    const file = good()
    file.nodes[0].client = '0.0.0.0:6060'
    expect(complaints(() => load(file))).toEqual([
      {
        at: 'nodes.0.client',
        says: 'nobody can connect to 0.0.0.0:6060',
        cure: 'write the address that others reach it under, and this one into listen.client',
      },
    ])
  })

  test('a node is known by one address and listens on another', () => {
    const file = good()
    file.nodes[0].listen = { client: '0.0.0.0:6060' }
    const config = nodeConfig(load(file), 'n1', 'f.json')
    expect(config.self).toMatchObject({
      client: '127.0.0.1:7101',
      listen: { client: '0.0.0.0:6060' },
    })
  })
})
