import { describe, expect, test } from 'vitest'
import { MetricRegistry } from '../../src/admin/metrics.ts'
import { NodeFactsReader } from '../../src/admin/node-facts.ts'
import type { NodeFactsDeps } from '../../src/admin/node-facts.ts'
import type { ClusterMember } from '../../src/meta/meta-state.ts'
import { VirtualTime } from '../peer/virtual-time.ts'

const disk = 'a'.repeat(32)

const metaWith = (voters: number[], outgoing: number[] = []) => ({
  status: () => ({ config: { voters, outgoing } }),
})

const noLearners = { learners: [], learnersNext: [] }

const well = {
  get: () => metaWith([1]),
  refilling: 0,
  snapshotSink: { isCatchingUp: false, hasLackedSpace: false },
  leaders: () => new Map([[0, 1]]),
  statuses: () => [{ group: 0, lead: 1, lag: 0, stuck: null }],
}

const stuck = {
  ...well,
  leaders: () => new Map([[3, 1]]),
  statuses: () => [{ group: 3, lead: 1, lag: 0, stuck: 'node 2 is away' }],
} as unknown as NodeFactsDeps['groups']

/** A node alone in its cluster, in good health but for what the test says. */
function readiness(member: Partial<ClusterMember> | null, changes: Partial<NodeFactsDeps> = {}) {
  return reader(member, changes).ready()
}

function reader(member: Partial<ClusterMember> | null, changes: Partial<NodeFactsDeps>) {
  const state =
    member === null
      ? null
      : {
          members: [{ index: 1, state: 'active', incarnation: disk, ...member }],
          table: { partitions: [{ replicas: [1] }] },
        }
  const sources = {
    identity: { index: 1, incarnation: disk },
    clock: { monotonic: () => 10_000 },
    timers: { every: () => () => {} },
    metrics: new MetricRegistry({}),
    groups: well,
    meta: { state: () => state },
    peers: { isUp: () => true },
    isDraining: () => false,
    clients: () => ({ sessions: 0, complaint: null }),
    space: { reason: null },
    time: {} as any,
    idsAheadMs: () => 0,
    ...changes,
  } as unknown as NodeFactsDeps
  return new NodeFactsReader(sources)
}

test('a member in good health is ready', () => {
  expect(readiness({})).toEqual({ ready: true, reasons: [] })
})

test('requests that ask whether the node is ready do not look at all groups each time', () => {
  let now = 10_000
  let looks = 0
  let refilling = 1
  const statuses = () => (looks++, well.statuses())
  const groups = {
    ...well,
    statuses,
    leaders: well.leaders,
    get refilling() {
      return refilling
    },
  }
  const facts = reader(
    {},
    {
      clock: { monotonic: () => now } as NodeFactsDeps['clock'],
      groups: groups as unknown as NodeFactsDeps['groups'],
    },
  )
  expect(facts.isReady).toBe(false)
  refilling = 0
  expect(facts.isReady).toBe(true) // seen at once
  looks = 0
  for (let request = 0; request < 1_000; request++) expect(facts.isReady).toBe(true)
  expect(looks).toBe(0)
  refilling = 1
  now += 1_000
  expect(facts.isReady).toBe(false)
})

test('a node that is not ready spends little of its time on looks, however often it is asked', () => {
  const time = new VirtualTime()
  let looks = 0
  const statuses = () => (looks++, time.work(2), well.statuses())
  const groups = { ...well, statuses, refilling: 1 }
  const facts = reader({}, { clock: time, groups } as unknown as NodeFactsDeps)
  for (let ms = 0; ms < 1_000; ms++) {
    time.advance(1)
    expect(facts.isReady).toBe(false)
  }
  expect(looks).toBeLessThan(15)
  // Whom /readyz has told that it is ready is let in.
  groups.refilling = 0
  expect([facts.ready().ready, facts.isReady]).toEqual([true, true])
})

test.each([
  ['waits for its turn to come here', [1, 2, 3], [], true],
  ['has moved away, and waits to be removed here', [2, 3, 4], [1, 2, 3], true],
  ['stays here', [1, 2, 3], [1, 2, 3], false],
])('P8: no leader is known of a partition that %s', (_, replicas, voters, ready) => {
  const conf = { voters, outgoing: [], learners: [], learnersNext: [] }
  const members = [{ index: 1, state: 'active', incarnation: disk }]
  const [time, metrics] = [new VirtualTime(), new MetricRegistry({})]
  const sources = {
    timers: time,
    metrics,
    groups: {
      ...well,
      leaders: () => well.leaders().set(1, 0),
      get: () => ({ status: () => ({ config: conf }) }),
    },
    meta: { state: () => ({ members, table: { partitions: [{ replicas }] } }) },
  }
  expect(readiness({}, sources as unknown as NodeFactsDeps).ready).toBe(ready)
  time.advance(1_000)
  // An alert calls people out of bed for this metric.
  expect(metrics.value('groups_leaderless')).toBe(ready ? 0 : 1)
})

test.each([
  ['votes', [1, 2, 3], false],
  ['only learns', [2, 3, 4], true],
])('P8: a group is catching up in which the node %s', (_, voters, ready) => {
  const statuses = () => [{ group: 1, lead: 2, lag: 7_000, stuck: null, voters }]
  const sources = { groups: { ...well, statuses } } as unknown as NodeFactsDeps
  expect(readiness({}, sources).ready).toBe(ready)
})

test.each([
  ['waits for them', {}, false],
  ['has a full disk, which may refuse them', { space: { reason: 'full' } }, true],
  ['had no room for a snapshot', { snapshotSink: { hasLackedSpace: true } }, true],
  ['is the last voter that is up', { peers: { isUp: () => false } }, true],
])('P8: a node lacks a few entries of what it has missed, and %s', (_, changes, ready) => {
  const conf = { voters: [1, 2, 3], outgoing: [], ...noLearners }
  const groups = {
    ...well,
    ...changes,
    get: (id: number) => (id === 0 ? metaWith([1]) : { status: () => ({ config: conf }) }),
    statuses: () => [{ group: 1, lag: 3, lacksMissed: true, stuck: null, voters: conf.voters }],
  }
  const reports = () => new Map([[1, { leads: [{ group: 0, members: [] }] }]])
  const sources = { groups, reports, ...changes } as unknown as NodeFactsDeps
  const said = readiness({}, sources)
  expect(said.ready).toBe(ready)
  expect(said.reasons.includes('1 group is catching up (entries to go: 3)')).toBe(!ready)
})

test('a node that has started waits a moment to hear what it has missed', () => {
  let now = 10_000
  const statuses = () => [{ group: 1, lead: 2, lag: null, stuck: null, voters: [1, 2, 3] }]
  const sources = { clock: { monotonic: () => now }, groups: { ...well, statuses } }
  const facts = reader({}, sources as unknown as NodeFactsDeps)
  expect(facts.ready().reasons).toEqual(['1 group is catching up'])
  now += 1_000
  expect(facts.ready().ready).toBe(true)
})

test('P8: a node that starts waits for the snapshots of what it has missed, and one that has long served goes on', () => {
  const time = new VirtualTime()
  const groups = { ...well, snapshotSink: { isCatchingUp: false } }
  const facts = reader({}, { groups, clock: time, timers: time } as unknown as NodeFactsDeps)
  const reasonsAfter = (ms: number, isCatchingUp: boolean): readonly string[] => {
    groups.snapshotSink.isCatchingUp = isCatchingUp
    time.advance(ms)
    return facts.ready().reasons
  }
  expect(reasonsAfter(3_000, false)).toEqual([]) // the first one is late
  expect(reasonsAfter(600_000, true)).toEqual(['groups are catching up by snapshots'])
  expect(reasonsAfter(30_000, false)).toEqual([])
  expect(reasonsAfter(1_000, true)).toEqual([])
})

/** Each digit is a node, and 1 is asked. `voters`: of meta; after a slash the outgoing ones. */
test.each([
  ['a zone with half of the nodes is lost', '123', '123 124', '2', true],
  ['drained nodes are switched off', '123', '123', '2', true],
  ['an edge reaches two of three voters', '234', '234 345', '23', true],
  ['an edge reaches one', '234', '234 345', '2', false],
  ['a zone with most nodes is cut off', '145', '145 245 345', '23', false],
  ['meta is reached, but few partitions and few nodes', '123', '345 245', '2', false],
  ['the node is alone', '123', '123', '', false],
  ['only the new voters are reached', '123/345', '345', '2', false],
  ['meta is lost, but most partitions go on', '345', '123 124 345', '2', true],
  ['the node has lost its log, and knows no voters', '', '123', '2', true],
])('P9: a majority is one of voters: %s', (_, voters, table, linked, isMajority) => {
  const nodes = (digits: string): number[] => digits.split('').map(Number)
  const [incoming = [], outgoing] = voters.split('/').map(nodes)
  const members = nodes('12345').map((index) => ({ index, state: 'active', incarnation: disk }))
  const partitions = table.split(' ').map((it) => ({ replicas: nodes(it) }))
  const facts = reader({}, {
    groups: { ...well, get: () => metaWith(incoming, outgoing) },
    meta: { state: () => ({ members, table: { partitions } }) },
    peers: { isUp: (node: number) => nodes(linked).includes(node) },
  } as unknown as NodeFactsDeps)
  expect(facts.reachesMajority).toBe(isMajority)
  expect(facts.ready().reasons).toEqual(isMajority ? [] : [expect.stringContaining('a minority')])
})

/** Node 1 of five holds partition 1 with nodes 4 and 5. Node 2 leads meta. Each digit is a node. */
describe.each([
  ['its other voters are down', '23', '23', [], true],
  ['they live, and only this node does not reach them', '23', '2345', [], false],
  ['one of them is there, so that they could elect', '234', '234', [2], false],
  ['one of them is there, but has lost its vote with its log', '234', '234', [1], true],
  ['this node does not hear the leader of meta', '3', '', [], false],
])('P8: a partition of five nodes has lost its leader: %s', (_, linked, active, muted, ready) => {
  function scene(lead: number) {
    const nodes = (digits: string): number[] => digits.split('').map(Number)
    const members = nodes('12345').map((index) => ({ index, state: 'active', incarnation: disk }))
    const partitions = ['145', '123', '134'].map((it) => ({ replicas: nodes(it) }))
    const voters = (group: number) => nodes(group === 0 ? '123' : '145')
    const config = (group: number) => ({
      ...metaWith(voters(group)).status().config,
      ...noLearners,
    })
    const heard = members.map(({ index }) => ({ node: index, active: active.includes(`${index}`) }))
    const reports = new Map<number, object>()
    if (active !== '') reports.set(2, { leads: [{ group: 0, members: heard }] })
    if (linked.includes('4')) reports.set(4, { leads: [], muted })
    const leaders = well.leaders().set(1, lead)
    const time = new VirtualTime()
    const facts = reader({}, {
      clock: time,
      timers: time,
      groups: {
        ...well,
        leaders: () => leaders,
        get: (group: number) => ({ status: () => ({ config: config(group) }) }),
      },
      meta: { state: () => ({ members, table: { partitions } }) },
      peers: { isUp: (node: number) => nodes(linked).includes(node) },
      reports: () => reports,
    } as unknown as NodeFactsDeps)
    return { facts, time, leaders }
  }

  test('while the node runs', () => {
    const { facts, time, leaders } = scene(4)
    time.advance(1_000)
    leaders.set(1, 0)
    time.advance(3_000)
    const { reasons, ...rest } = facts.ready()
    expect(rest.ready).toBe(ready)
    expect(reasons).toContain('1 group has no leader that this node knows of')
  })

  test('before it starts. It first waits for nodes that start with it', () => {
    const { facts, time } = scene(0)
    time.advance(10_000)
    expect(facts.ready().ready).toBe(false)
    time.advance(10_000)
    expect(facts.ready().ready).toBe(ready)
  })
})

test('a node with a full disk is ready, and says so', () => {
  const reason = 'the disk is full: 1 MiB free, 320 MiB needed'
  expect(readiness({}, { space: { reason } })).toEqual({ ready: true, reasons: [reason] })
})

test.each<[string, Partial<ClusterMember> | null, Partial<NodeFactsDeps>, RegExp]>([
  ['no member list yet', null, {}, /not a member/],
  ['removed', { state: 'removed' }, {}, /not a member/],
  // Were it ready, its disk could be emptied now and nobody would know.
  ['its disk never announced', { incarnation: '' }, {}, /has not taken the announcement/],
  ['another disk known', { incarnation: 'b'.repeat(32) }, {}, /has not taken the announcement/],
  ['draining', {}, { isDraining: () => true }, /draining/],
  [
    'no edge that takes its clients',
    {},
    { clients: () => ({ sessions: 0, complaint: 'none of the 2 edges' }) },
    /none of the 2 edges/,
  ],
  [
    'groups that others refill',
    {},
    { groups: { ...well, refilling: 2 } as unknown as NodeFactsDeps['groups'] },
    /2 groups were damaged here/,
  ],
  [
    'a group that commits nothing',
    {},
    { groups: stuck },
    /leads 1 groups that commit nothing: node 2 is/,
  ],
])('not ready: %s', (_, member, changes, reason) => {
  const { ready, reasons } = readiness(member, changes)
  expect(ready).toBe(false)
  expect(reasons.join('; ')).toMatch(reason)
})

test.each([
  ['this node leads', 1, 1, [1, 2, 3], '1'],
  ['this node has stepped down', 1, 0, [1, 2, 3], null],
  ['this node has stepped down, and no longer holds it', 1, undefined, [2, 3, 4], null],
  ['another node leads', 2, 2, [1, 2, 3], '2'],
  ['another node has stepped down', 2, 0, [1, 2, 3], null],
  ['it has moved away, so that no leader talks to this node', 2, 0, [2, 3, 4], '2'],
  ['only others hold it', 2, undefined, [2, 3, 4], '2'],
])('the owner of a partition, if %s', (_, lastOwner, lead, replicas, actual) => {
  const config = { voters: replicas, outgoing: [], learners: [], learnersNext: [] }
  const group = { lead, isLeader: lead === 1, status: () => ({ config }) }
  const sources = {
    groups: { get: () => (lead === undefined ? undefined : group) },
    hub: { ownerOf: () => lastOwner, termOf: () => 1 },
    meta: { state: () => ({ members: [], partitions: 1, table: { partitions: [{ replicas }] } }) },
  }
  expect(reader({}, sources as unknown as NodeFactsDeps).locate('sys').actual).toBe(actual)
})

test.each([
  [undefined, false],
  ['edge', true],
])('a node with the role %s that has got no further than joining is ready: %s', (role, ready) => {
  const config = { joined: { role } } as NodeFactsDeps['config']
  expect(readiness({ state: 'joining' }, { config }).ready).toBe(ready)
})
