import { expect, test } from 'vitest'
import { nodesReport } from '../../src/admin/nodes-report.ts'
import type { AdminClient } from '../../src/cli/cluster/admin-client.ts'
import { ClusterChange } from '../../src/cli/cluster/change-cluster.ts'
import type { KnownNode } from '../../src/cli/cluster/find-cluster.ts'
import { foundedBy } from '../admin/fake-meta.ts'

test.for([
  [[3], 'the disk of n3 is full, so nothing moves there: make space, or add nodes and drain n3'],
  [[2, 3], 'the disks of n2, n3 are full'],
] as const)('who waits for a drain is told of the full disks %j', async ([full, says]) => {
  const state = foundedBy(4)
  const members = state.members.with(3, { ...state.members[3]!, state: 'draining' })
  const heard = new Map(full.map((node) => [node, { tableVersion: 0, leads: [], full: true }]))
  const reports = [members, members.slice(0, 3)].map((it) =>
    nodesReport({ ...state, members: it }, heard, () => true),
  )
  const admin = { nodes: async () => reports.shift() } as unknown as AdminClient
  const lines: string[] = []
  const listener = { progress: (line: string) => void lines.push(line) }
  await new ClusterChange([{ admin } as KnownNode], listener).drained('n4')
  expect(lines).toEqual([expect.stringContaining(says)])
})
