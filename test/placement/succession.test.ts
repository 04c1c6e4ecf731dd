import { afterEach, expect, test } from 'vitest'
import { succeed } from '../../src/placement/succession.ts'
import type { Table } from '../../src/ring/table.ts'
import { Cluster } from '../group/cluster.ts'

const groups = [1, 2, 3, 4]
const table: Table = {
  version: 1,
  partitions: groups.map((group) => ({ replicas: group % 2 === 1 ? [1, 2, 3] : [1, 3, 2] })),
}

let cluster: Cluster

afterEach(() => {
  cluster.stop()
  expect(cluster.fatal).toEqual([])
})

const leaders = (): (number | undefined)[] => groups.map((group) => cluster.leader(group)?.id)

const isUp = (node: number): boolean => cluster.nodes.has(node)

async function ledByFirst(nodes = 3): Promise<void> {
  cluster = await Cluster.start({ groups, nodes })
  for (const group of groups) cluster.group(1, group).campaign()
  await cluster.time.advance(100)
  expect(leaders()).toEqual([1, 1, 1, 1])
}

/** What a node does when its link to node 1 breaks. */
function loseFirst(self: number, draining: number[] = []): void {
  cluster.nodes.get(self)?.host.linkDown(1)
  const here = groups.map((group) => cluster.group(self, group))
  const isDraining = (node: number): boolean => draining.includes(node)
  succeed({ self, timers: cluster.time, isUp, isDraining }, 1, here, table)
}

async function killFirst(): Promise<void> {
  cluster.kill(1)
  await cluster.time.advance(2) // what it has sent arrives before the end of its links
  cluster.heal()
  for (const self of [2, 3]) loseFirst(self)
}

test.each([
  ['were in use', 0],
  ['were quiescent', 5_000],
])('P9: groups that %s get the next in the table as leader, without a tick', async (_, idleMs) => {
  await ledByFirst()
  await cluster.time.advance(idleMs)
  await killFirst()
  await cluster.time.advance(20)
  expect(leaders()).toEqual([2, 3, 2, 3])
})

test('the same if the other follower notices the break only after the campaign has come', async () => {
  await ledByFirst()
  cluster.kill(1)
  await cluster.time.advance(2)
  loseFirst(2)
  await cluster.time.advance(5)
  loseFirst(3)
  await cluster.time.advance(30)
  expect(leaders()).toEqual([2, 3, 2, 3])
})

test('where the next lacks entries, the other one leads after one tick', async () => {
  await ledByFirst()
  cluster.isolate(2)
  for (const group of groups.map((id) => cluster.group(1, id))) {
    group.propose(Buffer.from('missed'), group.term)
  }
  await cluster.time.advance(10)
  await killFirst()
  await cluster.time.advance(60)
  expect(leaders()).toEqual([3, 3, 3, 3])
})

test('a node that is about to stop is passed over', async () => {
  await ledByFirst()
  cluster.kill(1)
  await cluster.time.advance(2)
  for (const self of [2, 3]) loseFirst(self, [2])
  await cluster.time.advance(20)
  expect(leaders()).toEqual([3, 3, 3, 3])
})

test('so is one that is down', async () => {
  await ledByFirst(5)
  for (const node of [2, 1]) cluster.kill(node)
  await cluster.time.advance(2)
  for (const self of [3, 4, 5]) loseFirst(self)
  await cluster.time.advance(20)
  expect(leaders()).toEqual([3, 3, 3, 3])
})

test('a leader that the others still hear stays', async () => {
  await ledByFirst()
  const terms = () => groups.map((group) => cluster.group(1, group).term)
  const before = terms()
  loseFirst(2)
  await cluster.time.advance(2_000)
  expect([leaders(), terms()]).toEqual([[1, 1, 1, 1], before])
})

test('a node that stops loses all links, and campaigns nowhere', async () => {
  await ledByFirst()
  const here = groups.map((group) => cluster.group(2, group))
  cluster.node(2).host.stop()
  succeed({ self: 2, timers: cluster.time, isUp, isDraining: () => false }, 1, here, table)
  expect(new Set(here.map((group) => group.status().role))).toEqual(new Set(['follower']))
})
