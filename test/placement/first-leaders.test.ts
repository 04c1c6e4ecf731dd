import { afterEach, expect, test } from 'vitest'
import type { Group } from '../../src/group/group.ts'
import { FirstLeaders } from '../../src/placement/first-leaders.ts'
import type { FirstLeadersDeps } from '../../src/placement/first-leaders.ts'
import type { Table } from '../../src/ring/table.ts'
import { Cluster } from '../group/cluster.ts'

const groups = [1, 2, 3, 4, 5, 6]
const table: Table = {
  version: 1,
  partitions: groups.map((group) => ({
    replicas: [0, 1, 2].map((at) => ((group + at) % 3) + 1),
  })),
}
const preferred = groups.map((group) => table.partitions[group - 1]?.replicas[0])

let cluster: Cluster
const running: FirstLeaders[] = []

afterEach(() => {
  for (const one of running.splice(0)) one.close()
  cluster.stop()
  expect(cluster.fatal).toEqual([])
})

function watch(self: number, other: Partial<FirstLeadersDeps> = {}): void {
  running.push(
    new FirstLeaders({
      self,
      groups: () => groups.map((id) => cluster.group(self, id)),
      table: () => table,
      isUp: (node) => cluster.nodes.has(node),
      isComplete: () => true,
      clock: cluster.time,
      timers: cluster.time,
      ...other,
    }),
  )
}

const leaders = (): (number | undefined)[] => groups.map((group) => cluster.leader(group)?.id)

test('when all nodes start, those lead that should, at once', async () => {
  cluster = await Cluster.start({ groups })
  for (const id of [1, 2, 3]) watch(id)
  await cluster.time.advance(100)
  expect(leaders()).toEqual(preferred)
})

test('where the preferred owner lacks the last entries, another one leads before any timeout', async () => {
  cluster = await Cluster.start({ groups })
  for (const group of groups) await cluster.write('before', group)
  const first = cluster.kill(1)
  await cluster.linkDown(1)
  for (const group of groups) await cluster.write('missed', group)
  const left = [first, cluster.kill(2), cluster.kill(3)]
  for (const [i, disk] of left.entries()) await cluster.boot(i + 1, disk)
  for (const id of [1, 2, 3]) watch(id)
  await cluster.time.advance(400)
  expect(leaders()).toEqual(preferred.map((id) => (id === 1 ? 2 : id)))
})

test.each([60, 110, 200])(
  'disks that take %i ms: members do not depose each other',
  async (syncMs) => {
    cluster = await Cluster.start({ groups, syncMs })
    for (const id of [1, 2, 3]) watch(id)
    await cluster.time.until(
      () => !leaders().includes(undefined),
      'all groups have leaders',
      10_000,
    )
    expect(Math.max(...groups.map((group) => cluster.group(1, group).term))).toBeLessThan(8)
  },
)

test('who starts alone waits, and does not disturb those that lead', async () => {
  cluster = await Cluster.start({ groups })
  for (const group of groups) await cluster.write('before', group)
  const [before, terms] = [leaders(), groups.map((group) => cluster.group(1, group).term)]
  for (const id of [1, 2, 3]) watch(id)
  await cluster.time.advance(3_000)
  expect([leaders(), groups.map((group) => cluster.group(1, group).term)]).toEqual([before, terms])
})

test.each([
  [65, 20],
  [1_024, 3],
])('with %i groups and no answer, each campaigns %i times in 2 s', async (count, times) => {
  cluster = await Cluster.start({ groups: [] })
  const partitions = Array.from({ length: count }, () => ({ replicas: [1, 2, 3] }))
  let campaigns = 0
  const status = () => ({ config: cluster.conf, role: 'pre-candidate' })
  const campaign = (): void => void campaigns++
  const all = partitions.map((_, at) => ({ id: at + 1, lead: 0, term: 1, status, campaign }))
  watch(1, { groups: () => all as unknown as Group[], table: () => ({ version: 1, partitions }) })
  await cluster.time.advance(2_000)
  expect(campaigns).toBe(count * times)
})
