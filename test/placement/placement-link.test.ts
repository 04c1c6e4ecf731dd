import { pack, unpack } from 'msgpackr'
import { expect, test } from 'vitest'
import { MetaGroup } from '../../src/meta/meta-group.ts'
import type { ChangeOrder, ConfStep, NodeReport } from '../../src/meta/node-report.ts'
import { preferredTable } from '../../src/meta/placement.ts'
import { PlacementLink } from '../../src/placement/placement-link.ts'
import type { PlacementLinkDeps } from '../../src/placement/placement-link.ts'
import { noMetrics, silentLogger } from '../../src/ports.ts'
import { MemoryStore } from '../../src/store/memory-store.ts'
import { peerKinds } from '../../src/wire/peer-kinds.ts'
import { HandRaft } from '../meta/hand-raft.ts'
import { frozenState } from '../meta/seeds.ts'
import { conf, viewOf } from '../meta/view-of.ts'
import { Seen } from '../peer/surroundings.ts'
import { VirtualTime } from '../peer/virtual-time.ts'

/** The link of node 1, which leads one group that sleeps. `reports`: what it has sent. */
function leadingOne() {
  const time = new VirtualTime()
  const config = { voters: [1, 2], outgoing: [], learners: [], learnersNext: [], autoLeave: false }
  const status = { id: 1, term: 2, config, commit: 5, progress: {}, confPending: false }
  const group = {
    id: 3,
    isLeader: true,
    isQuiescent: true,
    isMuted: false,
    diskWatch: {},
    leaderCommit: { index: 0, lacksMissed: false },
    log: { conf: null },
    status: () => status,
  }
  const space = { isFull: false }
  const reports: NodeReport[] = []
  const deps = {
    self: 1,
    bootId: 7,
    meta: {
      removals: { judgeBy() {} },
      state: () => ({ members: [{ index: 1, state: 'active' }] }),
    },
    replicas: { groups: () => [group], get: () => undefined, held: [3], tableVersion: 1 },
    others: () => [2],
    files: () => ({ left: [], lacking: [] }),
    isUp: () => true,
    secrets: { accepted: [] },
    space,
    post: (_to: number, [, bytes]: [number, Uint8Array]) => reports.push(unpack(bytes)) > 0,
    clock: time,
    timers: time,
    logger: silentLogger,
    metrics: noMetrics,
  }
  const link = new PlacementLink(deps as unknown as PlacementLinkDeps)
  return { time, status, group, space, reports, link }
}

test('a node reports what is new, also after a while in which nothing happened', () => {
  const { time, status, group, space, reports, link } = leadingOne()
  const latest = (): unknown[] => {
    time.advance(1_000)
    const { full, leads } = reports.at(-1)!
    return [full, leads.map((it) => it.commit)]
  }
  expect([latest(), latest()]).toEqual([
    [false, [5]],
    [false, [5]],
  ])
  space.isFull = true
  expect(latest()).toEqual([true, [5]])
  group.isQuiescent = false
  status.commit = 6
  expect(latest()).toEqual([true, [6]])
  group.isQuiescent = true
  expect(latest()).toEqual([true, [6]])
  expect(reports.at(-1)?.muted).toEqual([])
  group.isMuted = true
  latest()
  expect(reports.at(-1)?.muted).toEqual([3])
  link.close()
})

test('a node reports a seal for which its group woke, and slept again, between two turns', () => {
  const { time, status, group, reports, link } = leadingOne()
  const propose = (): object => {
    status.progress = { 1: { match: 6 }, 2: { match: 6 } }
    return { index: 6 }
  }
  Object.assign(group, { log: { conf: { index: 4 } }, appliedIndex: 5, propose })
  time.advance(2_000)
  expect(reports.map(({ leads }) => leads[0]?.sealed)).toEqual([false, true])
  link.close()
})

test.each<[string, number[], number[], ConfStep['kind'], number, boolean]>([
  ['a second voter that has died', [1], [2], 'add-voter', 2, false],
  ['a second voter that lives', [1], [3], 'add-voter', 3, true],
  ['one voter less, and another has died', [1, 2, 3], [], 'remove', 3, false],
  ['the same in meta, where it goes on learning', [1, 2, 3], [], 'add-learner', 3, false],
  ['one voter less, the dead one', [1, 2, 3], [], 'remove', 2, true],
  ['a dead learner, which has no vote', [1], [], 'add-learner', 2, true],
])('a late order must leave a majority: %s', (_what, voters, learners, kind, id, isDone) => {
  const steps = [{ kind, id }]
  const config = conf(voters, learners)
  expect(proposedOn({ conf: config, steps }, config)).toEqual(isDone ? steps : [])
})

test.each<[string, Partial<ChangeOrder>, boolean]>([
  ['an earlier term', { term: 1 }, true],
  ['an earlier table', { tableVersion: 0 }, true],
  ['a table that is not open here yet', { tableVersion: 2 }, true],
  ['other voters', { conf: conf([1], [2]) }, true],
  ['other learners', { conf: conf([1, 3]) }, true],
  ['a leader that has stepped down', {}, false],
])('an order to change members is not obeyed if it was given for %s', (_, stale, isLeader) => {
  const order = { conf: conf([1, 3], [2]), steps: [{ kind: 'remove', id: 2 }] } as const
  expect(proposedOn(order, order.conf)).toEqual(order.steps)
  expect(proposedOn({ ...order, ...stale }, order.conf, isLeader)).toEqual([])
})

/** What node 1 proposes on an order. It is in term 2, has table 1, and is linked to node 3 only. */
function proposedOn(
  given: Partial<ChangeOrder>,
  config: ChangeOrder['conf'],
  isLeader = true,
): ConfStep[] {
  const time = new VirtualTime()
  const proposed: ConfStep[] = []
  const group = {
    isLeader,
    term: 2,
    status: () => ({ config }),
    proposeConfChange: ({ steps }: { steps: ConfStep[] }) => proposed.push(...steps),
  }
  const deps = {
    self: 1,
    meta: { removals: { judgeBy() {} } },
    replicas: { get: () => group, tableVersion: 1 },
    isUp: (node: number) => node === 3,
    timers: time,
    logger: silentLogger,
    metrics: noMetrics,
  }
  const link = new PlacementLink(deps as unknown as PlacementLinkDeps)
  const order = { kind: 'change', to: 1, group: 3, term: 2, tableVersion: 1, ...given }
  link.receive(3, [peerKinds.orders, pack([order])])
  link.close()
  return proposed
}

test('a removal is judged by what the groups of this node are now, not at its last report', () => {
  const time = new VirtualTime()
  const status = { id: 1, term: 2, config: conf([1], [2]), progress: {}, confPending: false }
  const meta = {
    id: 0,
    isLeader: true,
    isQuiescent: true,
    log: {},
    diskWatch: {},
    leaderCommit: { index: 0, lacksMissed: false },
    status: () => status,
  }
  let judgedBy = (): ReadonlyMap<number, NodeReport> => new Map()
  const deps = {
    self: 1,
    meta: {
      removals: { judgeBy: (reports: typeof judgedBy) => (judgedBy = reports) },
      state: () => ({ members: [{ index: 1, state: 'active' }] }),
    },
    replicas: { groups: () => [meta], get: () => undefined },
    others: () => [],
    files: () => ({}),
    secrets: { accepted: [] },
    space: {},
    clock: time,
    timers: time,
    metrics: noMetrics,
  }
  const link = new PlacementLink(deps as unknown as PlacementLinkDeps)
  time.advance(1_000)
  status.confPending = true
  expect(judgedBy().get(1)?.leads).toMatchObject([{ group: 0, pending: true }])
  link.close()
})

/** Node 1 of four has just begun to lead meta. Node 2 leads the partitions, of which some should move to node 4. */
async function newLeader() {
  const time = new VirtualTime()
  const metrics = new Seen()
  const ports = { clock: time, timers: time, metrics }
  const before = frozenState(4)
  const partitions = before.table.partitions.map(() => ({ replicas: [1, 2, 3] }))
  const table = { version: 1, partitions }
  const seed = { ...before, table: preferredTable({ ...before, table }) }
  const meta = await MetaGroup.open({
    ...ports,
    store: new MemoryStore(),
    seed,
    log: silentLogger,
    forward: () => expect.unreachable(),
    onFatal: (error) => expect.unreachable(error.message),
  })
  const raft = new HandRaft()
  const commit = () =>
    meta.committed(raft.log.slice(raft.committed, (raft.committed = raft.log.length)))
  meta.attach(raft)
  meta.lead(1)
  commit()
  const groups = [0, ...partitions.map((_, at) => at + 1)]
  const { reports } = viewOf(seed, {
    confs: Object.fromEntries(groups.slice(1).map((id) => [id, conf([1, 2, 3])])),
    leaders: Object.fromEntries(groups.map((id) => [id, 2])),
  })
  let orders = 0
  const deps = {
    ...ports,
    self: 1,
    meta,
    replicas: { groups: () => [], get: () => raft, held: [], tableVersion: seed.table.version },
    others: () => [],
    files: () => ({}),
    secrets: { accepted: [] },
    space: {},
    post: () => ++orders > 0,
    logger: silentLogger,
  }
  const link = new PlacementLink(deps as unknown as PlacementLinkDeps)
  const hear = () => {
    for (const node of [2, 3, 4]) link.receive(node, [peerKinds.report, pack(reports.get(node))])
  }
  time.every(100, hear)
  hear()
  const ordersIn = (ms: number): number => ((orders = 0), time.advance(ms), orders)
  const remove = () =>
    meta.accept({ kind: 'remove-member', index: 4, expect: 'active', force: true })
  return { raft, commit, ordersIn, remove, seed, metrics }
}

test('the leader of meta counts the partitions that wait for their turn to move, too', async () => {
  const { ordersIn, seed, metrics } = await newLeader()
  ordersIn(2_000)
  const toMove = seed.table.partitions.filter(({ replicas }) => replicas.includes(4))
  expect(metrics.values.get('placement_moving_partitions')).toBe(toMove.length)
})

test('a former leader of meta counts no partitions that move', async () => {
  const { raft, ordersIn, metrics } = await newLeader()
  ordersIn(2_000)
  expect(metrics.values.get('placement_moving_partitions')).toBeGreaterThan(0)
  raft.isLeader = false
  ordersIn(1_000)
  expect(metrics.values.get('placement_moving_partitions')).toBe(0)
})

test('a new leader of meta removes no node before all have had the time to report to it', async () => {
  const { raft, commit, ordersIn, remove } = await newLeader()
  const removed = () => {
    const outcome = remove()
    commit()
    return outcome
  }
  expect(await removed()).toEqual({ ok: false, failed: 'not-owner' })
  ordersIn(2_000)
  raft.term = 3 // another node has led between two turns
  raft.append(new Uint8Array(0))
  commit()
  expect(await removed()).toEqual({ ok: false, failed: 'not-owner' })
  ordersIn(2_000)
  expect(await removed()).toEqual({ ok: true, value: 0 })
})

test('no orders are given while a removal is in the log, also by the next leader', async () => {
  const { raft, commit, ordersIn, remove } = await newLeader()
  expect(ordersIn(2_000)).toBeGreaterThan(0)
  void remove()
  expect(ordersIn(1_000)).toBe(0)
  raft.term = 2
  expect(ordersIn(2_000)).toBe(0)
  raft.truncate()
  raft.append(new Uint8Array(0))
  commit()
  expect(ordersIn(1_000)).toBeGreaterThan(0)
})

test.each([
  [1, 16],
  [40, 8],
  [200, 4],
])('if a report takes %i ms, the leader of meta gets %i in 4 s', (takesMs, count) => {
  const time = new VirtualTime()
  let reports = 0
  const deps = {
    self: 1,
    meta: { removals: { judgeBy() {} }, state: () => null },
    replicas: { groups: () => [], get: () => ({ lead: 2 }) },
    others: () => [2],
    files() {
      time.work(takesMs)
      return {}
    },
    secrets: { accepted: [] },
    space: {},
    post: () => ++reports > 0,
    clock: time,
    timers: time,
    metrics: noMetrics,
  }
  const link = new PlacementLink(deps as unknown as PlacementLinkDeps)
  time.advance(4_000)
  expect(reports).toBe(count)
  link.close()
})
