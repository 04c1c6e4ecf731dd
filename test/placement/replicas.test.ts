import { afterEach, expect, test } from 'vitest'
import type { DropOrder } from '../../src/meta/node-report.ts'
import { Replicas } from '../../src/placement/replicas.ts'
import type { ReplicaDeps } from '../../src/placement/replicas.ts'
import { noMetrics, silentLogger } from '../../src/ports.ts'
import { Cluster } from '../group/cluster.ts'
import { ListMachine } from '../group/list-machine.ts'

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
  await cluster.time.advance(5_000)
  const { term, commit } = leader.status()
  return { replicas, order: { kind: 'drop', to: 3, group: 1, term, commit, tableVersion: 2 } }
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
