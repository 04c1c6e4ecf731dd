import { pack, unpack } from 'msgpackr'
import { expect, test } from 'vitest'
import type { ConfStep, NodeReport } from '../../src/meta/node-report.ts'
import { PlacementLink } from '../../src/placement/placement-link.ts'
import type { PlacementLinkDeps } from '../../src/placement/placement-link.ts'
import { noMetrics, silentLogger } from '../../src/ports.ts'
import { peerKinds } from '../../src/wire/peer-kinds.ts'
import { conf } from '../meta/view-of.ts'
import { VirtualTime } from '../peer/virtual-time.ts'

test('a node reports what is new, also after a while in which nothing happened', () => {
  const time = new VirtualTime()
  const config = { voters: [1, 2], outgoing: [], learners: [], learnersNext: [], autoLeave: false }
  let commit = 5
  const group = {
    id: 3,
    isLeader: true,
    isQuiescent: true,
    isMuted: false,
    diskWatch: {},
    log: { conf: null },
    status: () => ({ id: 1, term: 2, config, commit, progress: {}, confPending: false }),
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
  commit = 6
  expect(latest()).toEqual([true, [6]])
  group.isQuiescent = true
  expect(latest()).toEqual([true, [6]])
  expect(reports.at(-1)?.muted).toEqual([])
  group.isMuted = true
  latest()
  expect(reports.at(-1)?.muted).toEqual([3])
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
  const time = new VirtualTime()
  const config = conf(voters, learners)
  const proposed: ConfStep[] = []
  const group = {
    isLeader: true,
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
  const steps = [{ kind, id }]
  const order = { kind: 'change', to: 1, group: 3, term: 2, conf: config, tableVersion: 1, steps }
  link.receive(3, [peerKinds.orders, pack([order])])
  expect(proposed).toEqual(isDone ? steps : [])
  link.close()
})

test('a removal is judged by what the groups of this node are now, not at its last report', () => {
  const time = new VirtualTime()
  const status = { id: 1, term: 2, config: conf([1], [2]), progress: {}, confPending: false }
  const meta = {
    id: 0,
    isLeader: true,
    isQuiescent: true,
    log: {},
    diskWatch: {},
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
