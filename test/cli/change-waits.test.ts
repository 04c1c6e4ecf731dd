import { expect, test, vi } from 'vitest'
import type { MemberProgress } from '../../src/admin/facts.ts'
import { refusalOf } from '../../src/admin/admin-refusals.ts'
import { AdminRefused } from '../../src/cli/cluster/admin-client.ts'
import type { AdminClient } from '../../src/cli/cluster/admin-client.ts'
import { ClusterChange } from '../../src/cli/cluster/change-cluster.ts'
import type { KnownNode } from '../../src/cli/cluster/find-cluster.ts'
import { Replacement } from '../../src/cli/cluster/replacement.ts'
import { zoneFlag } from '../../src/cli/cluster/zones.ts'

/** A change through a node that answers so, and the lines of its progress. */
function through(answers: object) {
  const lines: string[] = []
  const listener = { progress: (line: string) => void lines.push(line) }
  const change = new ClusterChange([{ admin: answers as AdminClient } as KnownNode], listener)
  return { change, listener, lines }
}

function member(index: number, replicas: number, more: object = {}): MemberProgress {
  const counts = { actual: { replicas, leads: 0 }, preferred: { replicas, leads: 0 } }
  const node = { index, name: `n${index}`, state: 'active', up: true, ...counts, ...more }
  return node as MemberProgress
}

test('who waits for a drain is told what for', async () => {
  const leaving = (replicas: number, holds: number, up = true) =>
    member(2, replicas, { state: 'draining', up, files: { holds } })
  const reports = [
    { moving: 3, nodes: [leaving(2, 2), member(5, 3, { up: false })] },
    { moving: 3, nodes: [leaving(1, 2)] },
    { moving: 0, nodes: [leaving(0, 2)] },
    { moving: 0, nodes: [leaving(0, 1, false)] },
    { moving: 3, nodes: [leaving(0, 0)] },
    { moving: 0, nodes: [leaving(0, 0)] },
  ]
  const { change, lines } = through({ nodes: async () => reports.shift() })
  await change.drained('n2')
  expect(lines).toEqual([
    'n2 still holds 2 partitions; no answer from n5, which should take some: start, or remove with --dead',
    'n2 still holds 1 partition',
    'n2 still holds files of 2 partitions',
    'n2 may have the only copies of files of 1 partition: start it, or flotilla nodes remove n2 --dead --lose-files',
    'n2 holds no partitions; waiting for 3 partitions to settle',
    'n2 holds no partitions',
  ])
})

test('a drain is not done while partitions without a leader may depend on the node', async () => {
  const report = (leads: number) => ({
    moving: 4 - leads,
    nodes: [
      member(1, 4, { preferred: { replicas: 4, leads: 4 }, actual: { replicas: leads, leads } }),
      member(2, 0, { state: 'draining' }),
    ],
  })
  const reports = [report(1), report(1), report(4)]
  let nowMs = 0
  const now = vi.spyOn(performance, 'now').mockImplementation(() => nowMs)
  const { change, lines } = through({ nodes: async () => ((nowMs += 60_000), reports.shift()) })
  await change.drained('n2').finally(() => now.mockRestore())
  const waiting = 'n2 may still hold 3 partitions without a known leader (flotilla doctor)'
  expect(lines).toEqual([waiting, waiting, 'n2 holds no partitions'])
})

test('a node that is down replaces nobody', async () => {
  const nodes = [member(1, 1), member(2, 1, { up: false })]
  const { change, listener } = through({ nodes: async () => ({ nodes }) })
  const replacement = new Replacement(change, listener, nodes[0]!)
  await expect(replacement.named('n2')).rejects.toThrow('n2 does not answer')
})

test('one new node replaces only one of two, though both see it at the same moment', async () => {
  const before = [member(1, 1), member(2, 1)]
  let nodes = [...before, member(3, 0)]
  const { change, listener, lines } = through({
    nodes: async () => ({ nodes }),
    setState: async (name: string, state: string) => {
      nodes = nodes.map((it) => (it.name === name ? { ...it, state } : it))
    },
  })
  const both = before.map((old) => new Replacement(change, listener, old).joined(before))
  expect(await Promise.race(both)).toMatchObject({ name: 'n3' })
  lines.length = 0
  await vi.waitFor(() => expect(lines.join()).toContain('another new node: n3 came'), 10_000)
  expect(nodes.filter(({ state }) => state === 'draining')).toHaveLength(1)
  nodes = [...nodes, member(4, 0)]
  expect((await Promise.all(both)).map(({ name }) => name).toSorted()).toEqual(['n3', 'n4'])
})

test('a removal whose answer was lost is not repeated for a new node of the same name', async () => {
  let nodes = [member(1, 1), member(2, 1, { up: false })]
  const { error, says } = refusalOf('no-answer')
  const { change } = through({
    nodes: async () => ({ nodes }),
    remove: async (name: string) => {
      const isFirst = nodes.some(({ index }) => index === 2)
      nodes = nodes.filter((it) => it.name !== name)
      if (!isFirst) return
      nodes.push(member(3, 0, { name }))
      throw new AdminRefused(error, says)
    },
  })
  await change.remove('n2', true)
  expect(nodes.map(({ index }) => index)).toEqual([1, 3])
})

test('nobody is advised to lose files before the wait for them has lasted', async () => {
  const { error, says } = refusalOf('endangers-files', 'n1')
  const now = vi.spyOn(performance, 'now').mockReturnValue(0)
  const times = [0, 12_000]
  const { change, lines } = through({})
  await change.ask(async () => {
    if (times.length === 0) return now.mockRestore()
    now.mockReturnValue(times.shift()!)
    throw new AdminRefused(error, says)
  })
  expect(lines.map((it) => it.includes('--lose-files'))).toEqual([false, true])
})

test.each([
  ['', '', undefined, ''],
  ['a', 'b', undefined, ' --zone ZONE'],
  ['a', 'b', 'n2', ' --zone b'],
  ['a', '', 'n2', ' --zone ZONE'],
])('a node that joins the zones "%s" and "%s" in place of %s', (one, two, leaving, flag) => {
  const nodes = [member(1, 1, { zone: one }), member(2, 1, { zone: two })]
  expect(zoneFlag(nodes, leaving)).toBe(flag)
})
