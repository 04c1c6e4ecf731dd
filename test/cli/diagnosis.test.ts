import { expect, test } from 'vitest'
import { diagnose } from '../../src/cli/cluster/diagnosis.ts'
import type { Finding } from '../../src/cli/cluster/finding.ts'
import type { Examined } from '../../src/cli/cluster/examined.ts'

const now = Date.UTC(2026, 11, 17)
const dayMs = 24 * 3_600_000

type Said = NonNullable<Examined['said']>

/** A node without any fault, but for what the test changes. */
function node(
  name: string,
  changes: Partial<Said> = {},
  clientPort: Partial<Examined['clientPort']> = {},
): Examined {
  const member = { index: 1, name, state: 'voter', up: true, rttMs: 0.4 }
  const said = {
    readiness: { ready: true, reasons: [] },
    status: {
      node: { name, version: '1.0.0' },
      members: [member],
      groups: [],
      shares: { connections: 15_000 },
    },
    clock: { source: 'machine', aheadMs: 3 },
    ring: { partitions: [{ actual: name, replicas: [name] }] },
    nodes: { nodes: [] },
    vitals: { syncs: { bounds: [0.001, 0.025], counts: [2_000, 0, 0] }, diskFreeBytes: 2 ** 36 },
    secretVersion: 2,
    ...changes,
  } as unknown as Said
  return {
    name,
    role: 'data',
    said,
    clientPort: { address: `${name}:6060`, isOpen: true, certificateEnds: null, ...clientPort },
  }
}

function worse(findings: readonly Finding[]): object[] {
  return findings
    .filter(({ grade }) => grade !== 'good')
    .map(({ what, grade, says }) => ({ what, grade, says }))
}

test('a cluster in good health has only good findings, and no cures', () => {
  const findings = diagnose([node('n1'), node('n2')], now)
  expect(worse(findings)).toEqual([])
  expect(findings.every(({ says, cure }) => says !== '' && cure === '')).toBe(true)
})

const status = (more: object): Said['status'] =>
  ({ ...node('n2').said!.status, ...more }) as Said['status']
const vitals = (more: object): Said['vitals'] =>
  ({ ...node('n2').said!.vitals, ...more }) as unknown as Said['vitals']

test.each<[string, 'bad' | 'care', string, Examined]>([
  ['nodes', 'bad', 'n2: does not answer', { ...node('n2'), said: null }],
  [
    'clocks',
    'care',
    'n2: its time is 365 d after the one that it last knew, so it deletes nothing for its age',
    node('n2', { clock: { ...node('n2').said!.clock, leapMs: 365 * dayMs } }),
  ],
  [
    'backups',
    'care',
    'n2: the newest is dated 365 days in the future',
    node('n2', {
      status: status({ backups: { everyMs: dayMs, newestAt: now + 365 * dayMs, failure: '' } }),
    }),
  ],
  [
    'secret',
    'bad',
    'n2: it does not take the admin token that others take',
    { ...node('n2'), said: null, refusesToken: true },
  ],
  [
    'damage',
    'bad',
    'n2: 000005.ldb: its footer is gone',
    node('n2', { status: status({ damage: '000005.ldb: its footer is gone' }) }),
  ],
  [
    'uploads',
    'bad',
    'n2: the bucket is gone',
    node('n2', { status: status({ fileProblem: 'the bucket is gone' }) }),
  ],
  [
    'your programs',
    'care',
    'n2: 41 events wait for hooks, the first for 7 min: connect ECONNREFUSED',
    node('n2', {
      status: status({
        stalled: [
          { receiver: 'hooks', waiting: 41, since: now - 420_000, why: 'connect ECONNREFUSED' },
        ],
      }),
    }),
  ],
  [
    'readiness',
    'bad',
    'n2: draining',
    node('n2', { readiness: { ready: false, reasons: ['draining'] } }),
  ],
  [
    'links',
    'bad',
    'n2: no link to n1',
    node('n2', {
      status: status({
        members: [{ index: 1, name: 'n1', state: 'voter', up: false, rttMs: null }],
      }),
    }),
  ],
  [
    'clocks',
    'care',
    'n2: 9 s behind',
    node('n2', { clock: { source: 'majority', aheadMs: -9_000 } as unknown as Said['clock'] }),
  ],
  [
    'disk speed',
    'care',
    'n2: 1 sync in 100 takes 25 ms',
    node('n2', { vitals: vitals({ syncs: { bounds: [0.001, 0.025], counts: [0, 2_000, 0] } }) }),
  ],
  [
    'disk speed',
    'care',
    'n2: every other sync takes 13 ms',
    node('n2', { vitals: vitals({ syncs: { bounds: [0.001, 0.025], counts: [0, 100, 0] } }) }),
  ],
  [
    'disk space',
    'care',
    'n2: 512 MiB free',
    node('n2', { vitals: vitals({ diskFreeBytes: 2 ** 29 }) }),
  ],
  [
    'files',
    'care',
    'n2: room for 100 clients',
    node('n2', { status: status({ shares: { connections: 100 } }) }),
  ],
  ['client addresses', 'bad', 'n2: nobody answers at n2:6060', node('n2', {}, { isOpen: false })],
  [
    'certificates',
    'care',
    'n2: its certificate ends in 3 days',
    node('n2', {}, { certificateEnds: now + 3 * dayMs }),
  ],
  [
    'certificates',
    'bad',
    'n2: its certificate has expired',
    node('n2', {}, { certificateEnds: now - dayMs }),
  ],
  [
    'peer certificates',
    'care',
    'n2: its certificate ends in 3 days',
    node('n2', { status: status({ peerCertificateEnds: now + 3 * dayMs }) }),
  ],
  [
    'peer certificates',
    'bad',
    'n2: INVALID_PURPOSE',
    node('n2', { status: status({ peerCertificateFault: 'INVALID_PURPOSE' }) }),
  ],
])('%s: %s, %s', (what, grade, says, second) => {
  expect(worse(diagnose([node('n1'), second], now))).toEqual([{ what, grade, says }])
})

test('some slow syncs while a node starts say nothing about its disk', () => {
  const syncs = { bounds: [0.001, 0.025], counts: [60, 0, 20] }
  expect(worse(diagnose([node('n1'), node('n2', { vitals: vitals({ syncs }) })], now))).toEqual([])
})

test('a node whose admin address is not known here is judged by what others have heard', () => {
  const second = (more: object): Examined => {
    const heard = { ready: true, reasons: [], version: '1.0.0', clockAheadMs: 0, ...more }
    return { ...node('n2'), said: null, heard: vitals(heard)! }
  }
  expect(worse(diagnose([node('n1'), second({})], now))).toEqual([])
  const behind = { ready: false, reasons: ['draining'], version: '0.9.0', clockAheadMs: 3_600_000 }
  expect(worse(diagnose([node('n1'), second(behind)], now))).toEqual([
    { what: 'readiness', grade: 'bad', says: 'n2: draining' },
    { what: 'versions', grade: 'care', says: 'n1: 1.0.0\nn2: 0.9.0' },
    { what: 'clocks', grade: 'care', says: 'n2: 1 h ahead' },
  ])
  expect(worse(diagnose([node('n1'), second({ clockLeapMs: -365 * dayMs })], now))).toMatchObject([
    { what: 'clocks', says: expect.stringContaining('n2: its time is 365 d before') },
  ])
})

test('an option that differs is named with what each node has', () => {
  const nodes = [{ 'sign-up': 'invitation', hooks: 'set' }, { hooks: 'set' }].map((settings, i) =>
    node(`n${i + 1}`, { status: status({ settings }) }),
  )
  expect(worse(diagnose(nodes, now))).toEqual([
    { what: 'options', grade: 'care', says: 'n1: sign-up is invitation\nn2: sign-up is not set' },
  ])
})

test('profiles that differ are bad, and a node that does not tell its own differs from none', () => {
  const found = (...profiles: (string | undefined)[]) => {
    const nodes = profiles.map((profile, i) => node(`n${i + 1}`, { status: status({ profile }) }))
    return worse(diagnose(nodes, now))
  }
  expect(found('production', undefined)).toEqual([])
  const says = 'n1: its profile is production\nn3: its profile is development'
  expect(found('production', undefined, 'development')).toEqual([
    { what: 'options', grade: 'bad', says },
  ])
})

test('during an upgrade each node says its version, and options that only one tells of do not differ', () => {
  const first = node('n1', {
    status: status({ node: { name: 'n1', version: '1.0.0' }, settings: {} }),
  })
  const newer = { node: { name: 'n2', version: '1.1.0' }, settings: { 'p2p-delete': 'false' } }
  expect(worse(diagnose([first, node('n2', { status: status(newer) })], now))).toEqual([
    { what: 'versions', grade: 'care', says: 'n1: 1.0.0\nn2: 1.1.0' },
  ])
})

test('a cluster that has shrunk below its number of replicas says so', () => {
  const ring = (...replicas: string[]) =>
    ({ copies: 2, partitions: [{ actual: 'n1', replicas }] }) as unknown as Said['ring']
  expect(worse(diagnose([node('n1', { ring: ring('n1', 'n2') })], now))).toEqual([])
  const says = 'n1: there are partitions with 1 of 2 replicas, so fewer nodes may be lost'
  expect(worse(diagnose([node('n1', { ring: ring('n1') })], now))).toEqual([
    { what: 'copies', grade: 'care', says },
  ])
})

test.each([
  [1, ['data', 'data'], 'lost with its disk'],
  [2, ['data', 'data', 'data'], 'stop when it is down, however'],
  [3, ['data', 'data', 'data'], 'as many replicas as it should'],
  [1, ['data', 'edge'], 'as many replicas as it should'],
])('a replication factor of %i on the nodes %j', (copies, roles, says) => {
  const said = {
    nodes: { nodes: roles.map((role) => ({ role })) },
    ring: { copies, partitions: [{ actual: 'n1', replicas: roles.slice(0, copies) }] },
  } as unknown as Said
  const findings = diagnose([node('n1', said)], now)
  expect(findings.find(({ what }) => what === 'copies')?.says).toContain(says)
})

test('what a node passes on from elsewhere has no control characters', () => {
  const stalled = [{ receiver: 'push', waiting: 1, since: now, why: 'one\ttwo\nthree' }]
  expect(worse(diagnose([node('n2', { status: status({ stalled }) })], now))).toMatchObject([
    { says: expect.stringContaining('one·two·three') },
  ])
})

const unlinked = [{ index: 1, name: 'n2', state: 'voter', up: false, rttMs: null }]

test('for a node that was shut out, neither the network nor the partitions are blamed', () => {
  const out = node('n1', {
    secretVersion: 1,
    readiness: { ready: false, reasons: ['a minority'] },
    status: status({ members: unlinked }),
    ring: { partitions: [{ actual: null, replicas: ['n1'] }] } as unknown as Said['ring'],
  })
  expect(diagnose([out, node('n2')], now).filter(({ grade }) => grade !== 'good')).toMatchObject([
    { what: 'readiness' },
    { says: 'n1: it has secret 1, and 2 counts', cure: expect.stringContaining('secrets.json') },
    { what: 'links', cure: expect.stringContaining('"secret"') },
  ])
})

test('what an edge remembers of leaders does not count against what the data nodes say', () => {
  const muted = node('n1', {
    readiness: { ready: false, reasons: ['1 group has no leader'] },
    ring: { partitions: [{ actual: null, replicas: ['n1'] }] } as unknown as Said['ring'],
  })
  const found = diagnose([{ ...node('e1'), role: 'edge' }, muted], now)
  expect(found.find(({ what }) => what === 'partitions')?.grade).toBe('bad')
})

test.for([now + 99 * dayMs, null])('the cure for links names TLS where it is used: %s', (ends) => {
  const alone = node('n1', { status: status({ members: unlinked, peerCertificateEnds: ends }) })
  const links = diagnose([alone], now).find(({ what }) => what === 'links')
  expect(links?.cure.includes('TLS')).toBe(ends !== null)
})

test('the network is not blamed for links that an expired certificate prevents', () => {
  const expired = node('n1', {
    status: status({ members: unlinked, peerCertificateEnds: now - 1 }),
  })
  expect(diagnose([expired], now).filter(({ grade }) => grade === 'bad')).toMatchObject([
    { what: 'links', cure: expect.stringContaining('"peer certificates"') },
    { what: 'peer certificates', says: 'n1: its certificate has expired' },
  ])
})

test('a cluster in which no member is found is not well', () => {
  expect(worse(diagnose([], now))).toMatchObject([{ what: 'nodes', grade: 'bad' }])
})

/** For each node, in meta: `m`uted without its log, muted and `k`nows the voters, `v`otes, `l`eads, or is silent. */
test.each([
  ['vm', true],
  ['mmv', true],
  ['mmm', true],
  ['kk-', true],
  ['vvm', false],
  ['v-m', false],
  ['lmm', false],
  ['m--', false],
  ['m', false],
])('whether a refill can come: %s', (letters, isStuck) => {
  const all = letters.split('').map((_, at) => at + 1)
  const nodes = letters.split('').map((letter, at) => {
    const name = `n${at + 1}`
    if (letter === '-') return { ...node(name), said: null }
    const role = letter === 'l' ? 'leader' : 'follower'
    const [muted, voters] = ['mk'.includes(letter), letter === 'm' ? [] : all]
    const groups = [{ group: 0, role, commit: 1, muted, voters }]
    const readiness = { ready: false, reasons: ['no leader'] }
    return node(name, { readiness, status: status({ node: { index: at + 1 }, groups }) })
  })
  const cureFor = (what: string) => diagnose(nodes, now).find((it) => it.what === what)!.cure
  expect(cureFor('refills').includes('lost-majority.md')).toBe(isStuck)
  expect(cureFor('readiness').startsWith('wait')).toBe(!isStuck)
})

test('copies are not in order while a node lacks files', () => {
  const nodes = { nodes: [{ name: 'n2', files: { lacks: 3 } }] } as unknown as Said['nodes']
  expect(worse(diagnose([node('n1', { nodes })], now))).toEqual([
    { what: 'copies', grade: 'care', says: 'n1: files are still being fetched or checked by n2' },
  ])
})

/** `zones`: of the nodes 1, 2 and so on, '-' for none. `voters` of meta and `table`: each digit is a node. */
test.each([
  ['---', '123', '123', undefined],
  ['aabc', '134', '134 234', 'the loss of any one leaves every majority'],
  ['aaabc', '12345', '145 245', 'without zone a there is no majority for meta'],
  ['aab', '123', '123', 'without zone a there is no majority for meta and 1 of 1 partitions'],
  ['abc-', '123', '123 124', 'n4 has no zone, so it may share a site with other replicas'],
])('zones %s with the voters %s', (zones, voters, table, says) => {
  const nodes = zones.split('').map((zone, at) => ({
    index: at + 1,
    name: `n${at + 1}`,
    zone: zone.replace('-', ''),
  }))
  const partitions = table
    .split(' ')
    .map((it) => ({ replicas: it.split('').map((one) => `n${one}`) }))
  const said = {
    nodes: { nodes },
    ring: { partitions },
    status: status({ groups: [{ group: 0, voters: voters.split('').map(Number) }] }),
  } as unknown as Said
  expect(diagnose([node('n1', said)], now).find(({ what }) => what === 'zones')?.says).toBe(says)
})

test.each([
  [2, 'abc', 'found the cluster with 3 replicas'],
  [3, 'aab', 'use three zones or more'],
  [5, 'aaabc', 'until no zone holds half of the replicas'],
])('the cure for %i replicas in the zones %s', (copies, zones, cure) => {
  const nodes = zones.split('').map((zone, at) => ({ index: at + 1, name: `n${at + 1}`, zone }))
  const replicas = nodes.slice(0, copies).map(({ name }) => name)
  const said = { nodes: { nodes }, ring: { copies, partitions: [{ replicas }] } } as unknown as Said
  const found = diagnose([node('n1', said)], now).find(({ what }) => what === 'zones')
  expect(found?.cure).toContain(cure)
})

test.each([
  ['', 'n1 has none; zone a in its file is ignored'],
  ['b', 'n1 has zone b; zone a in its file is ignored'],
  ['a', 'the loss of any one leaves every majority'],
])('a file names zone a for a node that began with "%s"', (zone, says) => {
  const said = { nodes: { nodes: [{ name: 'n1', zone }] }, ring: { partitions: [] } }
  const examined = { ...node('n1', said as unknown as Said), zoneInFile: 'a' }
  expect(diagnose([examined], now).find(({ what }) => what === 'zones')?.says).toBe(says)
})

test.for([
  [768, []],
  [769, [{ grade: 'care', says: expect.stringMatching(/^254 more nodes can ever join/) }]],
  [1023, [{ grade: 'bad', says: expect.stringMatching(/^0 more nodes can ever join/) }]],
] as const)('a cluster that has granted %i node indexes', ([index, expected]) => {
  const members = [
    { index: 1, name: 'n2', state: 'voter', up: true, rttMs: 0.4 },
    { index, name: 'removed', state: 'gone', up: false, rttMs: null },
  ]
  const findings = diagnose([node('n2', { status: status({ members }) })], now)
  expect(findings.filter(({ what }) => what === 'node indexes')).toMatchObject(expected)
})
