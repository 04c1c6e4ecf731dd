import { expect, test } from 'vitest'
import { Cluster } from './cluster.ts'

/** Node 1 leads all groups, and needs node 2 for each commit. */
async function ledByOne(count: number) {
  const groups = Array.from({ length: count }, (_, i) => i + 1)
  const cluster = await Cluster.start({ nodes: 2, groups })
  for (const id of groups) {
    const { id: leader } = await cluster.elected(id)
    if (leader !== 1) cluster.group(leader, id).transferLeader(1)
    await cluster.time.until(() => cluster.group(1, id).lead === 1, 'node 1 leads')
  }
  await cluster.time.advance(100)
  Object.assign(cluster.lines, { bytesPerMs: 1_000_000, lumpBytes: 2 ** 20 })
  return { cluster, led: groups.map((id) => cluster.group(1, id)) }
}

test.each([
  { groups: 6, entries: 24, entryMiB: 0.5, mostMiB: 32 },
  { groups: 40, entries: 1, entryMiB: 2, mostMiB: 60 },
])(
  '$groups groups do not fill a link together, and all their entries are committed',
  async (it) => {
    const { cluster, led } = await ledByOne(it.groups)
    const entry = Buffer.alloc(it.entryMiB * 2 ** 20, 'x')
    const ends = led.map((group) => group.log.lastIndex() + it.entries)
    for (const group of led) for (let n = 0; n < it.entries; n++) group.propose(entry, group.term)
    let most = 0
    await cluster.time.until(() => {
      most = Math.max(most, cluster.lines.waiting('1>2'))
      return led.every((group, i) => group.appliedIndex >= ends[i]!)
    }, 'all are applied')
    expect(most).toBeGreaterThan(8 * 2 ** 20)
    expect(most).toBeLessThan(it.mostMiB * 2 ** 20)
    cluster.stop()
  },
)
