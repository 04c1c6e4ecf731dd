import { afterEach, expect, test } from 'vitest'
import { isCaughtUp, sceneOf } from '../../src/meta/group-scene.ts'
import { defaultPlacementLimits } from '../../src/meta/node-report.ts'
import type { ConfStep, DropOrder } from '../../src/meta/node-report.ts'
import { PlacementLink } from '../../src/placement/placement-link.ts'
import type { PlacementLinkDeps } from '../../src/placement/placement-link.ts'
import { Replicas } from '../../src/placement/replicas.ts'
import type { ReplicaDeps } from '../../src/placement/replicas.ts'
import { noMetrics, silentLogger } from '../../src/ports.ts'
import { Cluster } from '../group/cluster.ts'
import { ListMachine } from '../group/list-machine.ts'
import { frozenState } from '../meta/seeds.ts'

let cluster: Cluster

afterEach(() => {
  cluster.stop()
  expect(cluster.fatal).toEqual([])
})

const movedAway = { version: 2, partitions: [{ replicas: [1, 2] }] }

async function backWithLostTail(table = movedAway) {
  const back = await backAfter(() => Promise.resolve(1), table)
  const { log, host } = cluster.node(3)
  expect([log.lostTail, host.refilling]).toEqual([true, 1])
  return back
}

/** Node 3 is down while group 1 moves away from it, and comes back. `atLast` gives the number of records that its log loses. */
async function backAfter(
  atLast: () => Promise<number>,
  table = movedAway,
): Promise<{ replicas: Replicas; order: DropOrder }> {
  cluster = await Cluster.start({ losable: 5 })
  cluster.group(1).campaign()
  for (const text of ['a', 'b', 'c']) await cluster.write(text)
  const left = cluster.kill(3, 'kill', 0, await atLast())
  const leader = cluster.group(1)
  const steps = [{ kind: 'remove', id: 3 }] as const
  leader.proposeConfChange({ transition: 'auto', steps, context: new Uint8Array(0) })
  await cluster.write('d')
  await cluster.time.advance(1_000)
  const replicas = await startThird(left, table)
  await cluster.time.advance(5_000)
  return { replicas, order: orderOfNow() }
}

function orderOfNow(): DropOrder {
  const { term, commit } = cluster.group(1).status()
  return { kind: 'drop', to: 3, group: 1, term, commit, tableVersion: 2 }
}

async function startThird(left: ReturnType<Cluster['kill']>, table = movedAway): Promise<Replicas> {
  const { host, log, store } = await cluster.boot(3, left, [])
  const machine = await ListMachine.open(1, store)
  const state = { partitions: 1, table }
  const deps = {
    self: 3,
    seed: null,
    meta: { state: () => state, attach() {}, onChange: () => () => {} },
    groups: {
      // Meta is left out: it would be refilled like any group that the node is a member of.
      open: (id: number) => (id === 0 ? {} : host.open(id, { machine, bootstrap: null })),
      remove: (id: number) => host.remove(id),
    },
    log: { fence: log.fence, groups: () => [1], group: () => ({ isNew: false }) },
    store: { get: () => Promise.resolve(undefined) },
    owner: { add() {}, remove() {} },
    memory: { entityBytes: 1, uncommittedBytes: 1 },
    deliveries: null,
    timers: cluster.time,
    clock: cluster.time,
    logger: silentLogger,
    metrics: noMetrics,
    onFatal: (error: Error) => cluster.node(3).fatal.push(error),
  }
  const replicas = new Replicas(deps as unknown as ReplicaDeps)
  await replicas.start()
  machine.group = cluster.group(3)
  return replicas
}

test('P8: a node that has lost the end of its log drops a group that has moved away', async () => {
  const { replicas, order } = await backWithLostTail()
  replicas.drop(order)
  await cluster.time.advance(1_000)
  expect([replicas.held, cluster.node(3).host.refilling]).toEqual([[0], 0])
})

test('but not once a leader has begun to refill it', async () => {
  const { replicas, order } = await backWithLostTail()
  const steps = [{ kind: 'add-learner', id: 3 }] as const
  cluster.group(1).proposeConfChange({ transition: 'auto', steps, context: new Uint8Array(0) })
  await cluster.time.advance(5_000)
  replicas.drop(order)
  await cluster.time.advance(1_000)
  expect(replicas.held).toEqual([0, 1])
})

test.for([
  ['is of another table', 3, [1, 2]],
  ['names a group that the table gives it', 2, [1, 2, 3]],
] as const)('nor by an order that %s', async ([, version, holders]) => {
  const table = { version, partitions: [{ replicas: [...holders] }] }
  const { replicas, order } = await backWithLostTail(table)
  replicas.drop(order)
  await cluster.time.advance(1_000)
  expect(replicas.held).toEqual([0, 1])
})

test.for([
  ['that it has opened', 2],
  ['that it has not opened yet', 3],
] as const)('nor between two tables, by an order of the one %s', async ([, tableVersion]) => {
  const table = { ...movedAway }
  const { replicas, order } = await backWithLostTail(table)
  table.version = 3
  replicas.drop({ ...order, tableVersion })
  await cluster.time.advance(1_000)
  expect(replicas.held).toEqual([0, 1])
})

test('P8: a node that the same leader has added again keeps the group', async () => {
  const { replicas, order } = await backAfter(() => Promise.resolve(0))
  await change('add-learner')
  const { term, log } = cluster.group(3)
  expect([term, log.lastIndex() > order.commit]).toEqual([order.term, true])
  replicas.drop(order)
  await cluster.time.advance(1_000)
  expect(replicas.held).toEqual([0, 1])
})

/** Node 3 is told to take over, and enters the next term. No other node hears of that. */
async function campaignUnheard(): Promise<number> {
  cluster.cut.add('3>1').add('3>2')
  cluster.group(1).transferLeader(3)
  await cluster.time.advance(1_000)
  cluster.time.after(1, () => cluster.heal())
  return 0
}

test('P8: a node whose last campaign nobody has heard drops a group that has moved away', async () => {
  const { replicas, order } = await backAfter(campaignUnheard)
  expect(cluster.group(3).term).toBe(order.term + 1)
  replicas.drop(order)
  await cluster.time.advance(1_000)
  expect(replicas.held).toEqual([0])
})

test('but not once a later leader has given it an entry, even if that leader is gone', async () => {
  const { replicas, order } = await backAfter(campaignUnheard)
  const steps = [{ kind: 'add-voter', id: 3 }] as const
  cluster.group(1).proposeConfChange({ transition: 'auto', steps, context: new Uint8Array(0) })
  await cluster.time.advance(5_000)
  cluster.isolate(3)
  await cluster.time.advance(5_000)
  expect(cluster.group(3).lead).toBe(0)
  replicas.drop(order)
  await cluster.time.advance(1_000)
  expect(replicas.held).toEqual([0, 1])
})

test('nor while it follows a later leader, who may count on its old entries', async () => {
  const { replicas, order } = await backAfter(campaignUnheard)
  cluster.isLost = (_from, to, m) => to === 3 && m.kind === 'append'
  await change('add-learner')
  await cluster.time.advance(5_000)
  const { lead, log } = cluster.group(3)
  expect([lead > 0, log.term(log.lastIndex())]).toEqual([true, order.term])
  replicas.drop(order)
  await cluster.time.advance(1_000)
  expect(replicas.held).toEqual([0, 1])
})

async function change(kind: ConfStep['kind']): Promise<void> {
  const steps = [{ kind, id: 3 }]
  cluster.group(1).proposeConfChange({ transition: 'auto', steps, context: new Uint8Array(0) })
  await cluster.time.advance(1_000)
}

/** Node 1 reports, and makes node 3 a voter if placement would. */
async function promoteIfFit(): Promise<void> {
  const state = frozenState(3)
  const deps = {
    self: 1,
    meta: { removals: { judgeBy() {} }, state: () => state },
    replicas: { groups: () => [cluster.group(1)], get: () => undefined },
    others: () => [],
    files: () => ({}),
    isUp: () => true,
    secrets: { accepted: [] },
    space: {},
    clock: cluster.time,
    timers: cluster.time,
    metrics: noMetrics,
  }
  const link = new PlacementLink(deps as unknown as PlacementLinkDeps)
  await cluster.time.advance(1_000)
  link.close()
  const reports = link.reports()
  reports.set(3, { node: 3, bootId: 1, tableVersion: 3, holds: [1], leads: [] })
  const scene = sceneOf({ state, reports, limits: defaultPlacementLimits })
  if (isCaughtUp(scene, scene.leaders.get(1)!, 3)) await change('add-voter')
}

test.for(['the same term', 'a later term'])(
  'P8: a learner that has only old entries gets no vote, because it would obey an old order to drop: %s',
  async (when) => {
    cluster = await Cluster.start({ voters: [1, 3], group: { maxSizePerMsg: 1 } })
    cluster.kill(2)
    cluster.group(1).campaign()
    await cluster.write('a')
    await change('remove')
    cluster.cut.add('1>3')
    cluster.group(1).propose(Buffer.from('b'), cluster.group(1).term)
    await cluster.time.advance(100)
    const order = orderOfNow()
    if (when === 'a later term') await cluster.boot(1, cluster.kill(1))
    await cluster.time.advance(5_000)
    // The move is taken back. Node 3 gets what the order knows of, and no more.
    cluster.heal()
    const { log } = cluster.group(3)
    cluster.isLost = (_from, _to, m) => m.kind === 'append' && log.lastIndex() >= order.commit
    await change('add-learner')
    await promoteIfFit()
    expect(cluster.group(1).status().progress[3]?.match).toBe(order.commit)
    // A start takes it back to the table of the order, which comes only now.
    const replicas = await startThird(cluster.kill(3))
    replicas.drop(order)
    await cluster.time.advance(5_000)
    expect(replicas.held).toEqual([0])
    cluster.isLost = () => false
    await cluster.open(cluster.node(3), 1, null)
    await cluster.time.advance(5_000)
    await cluster.write('c')
    await promoteIfFit()
    expect(cluster.group(1).status().config.voters).toEqual([1, 3])
  },
)
