import { afterEach, expect, test } from 'vitest'
import type { RaftId } from '../../src/raft/entry.ts'
import { Cluster } from './cluster.ts'

let cluster: Cluster

afterEach(() => {
  cluster.stop()
  expect(cluster.fatal).toEqual([])
})

/** Starts a group in which something was written. */
async function started(nodes: number): Promise<{ leader: RaftId; followers: RaftId[] }> {
  cluster = await Cluster.start({ nodes, syncMs: 0 })
  await cluster.write('first')
  const { id: leader } = await cluster.elected()
  return { leader, followers: [...cluster.nodes.keys()].filter((id) => id !== leader) }
}

/** Proposes an entry every `everyMs`. Returns how many appends each follower got, and the most ms that a commit took. */
async function writeMany(leader: RaftId, count: number, everyMs: number) {
  const group = cluster.group(leader)
  const before = cluster.frames.length
  const proposedAt = new Map<number, number>()
  let longestMs = 0
  for (let ms = 0; ms < count * everyMs || proposedAt.size > 0; ms++) {
    if (ms < count * everyMs && ms % everyMs === 0) {
      const proposed = group.propose(Buffer.from(`${ms}`), group.term)
      if (proposed.error === undefined) proposedAt.set(proposed.index, ms)
    }
    await cluster.time.advance(1)
    for (const [index, at] of proposedAt) {
      longestMs = Math.max(longestMs, ms + 1 - at)
      if (index <= group.log.commit) proposedAt.delete(index)
    }
  }
  const frames = cluster.frames.slice(before)
  const appendsTo = (id: RaftId) => frames.filter((it) => it === `${leader}>${id} append`).length
  return { appendsTo, longestMs }
}

test.each([3, 5])(
  'of %i members only a quorum gets each entry at once, and all get all',
  async (nodes) => {
    const { leader, followers } = await started(nodes)
    const { appendsTo, longestMs } = await writeMany(leader, 200, 1)
    const counts = followers.map(appendsTo).sort((a, b) => a - b)
    const spare = (nodes - 1) / 2
    expect(Math.max(...counts.slice(0, spare))).toBeLessThan(20)
    expect(Math.min(...counts.slice(spare))).toBeGreaterThanOrEqual(200)
    expect(longestMs).toBeLessThanOrEqual(3)
    await cluster.time.advance(10)
    const ends = [leader, ...followers].map((id) => cluster.group(id).log.lastIndex())
    expect(new Set(ends).size).toBe(1)
  },
)

test('entries that come slowly go to all followers at once', async () => {
  const { leader, followers } = await started(3)
  const group = cluster.group(leader)
  for (let i = 0; i < 20; i++) {
    await cluster.time.advance(5)
    group.propose(Buffer.from('slow'), group.term)
    await cluster.time.advance(1)
    for (const id of followers)
      expect(cluster.group(id).log.lastIndex()).toBe(group.log.lastIndex())
  }
})

test.each([1, 200])(
  'P9: the follower that is needed falls silent: %i entries wait for moments',
  async (count) => {
    const { leader, followers } = await started(3)
    const before = await writeMany(leader, 21, 1)
    const [spare = 0, needed = 0] = followers.toSorted(
      (a, b) => before.appendsTo(a) - before.appendsTo(b),
    )
    cluster.isolate(needed)
    const { appendsTo, longestMs } = await writeMany(leader, count, 1)
    expect(longestMs).toBeLessThanOrEqual(8)
    expect(appendsTo(spare)).toBeGreaterThanOrEqual(Math.max(1, count - 10))
  },
)

test('a spare follower is never more than 20 ms of entries behind', async () => {
  const { leader, followers } = await started(3)
  const group = cluster.group(leader)
  for (let ms = 0; ms < 100; ms++) {
    group.propose(Buffer.from('fast'), group.term)
    await cluster.time.advance(1)
    for (const id of followers)
      expect(group.log.lastIndex() - cluster.group(id).log.lastIndex()).toBeLessThanOrEqual(20)
  }
})

test.each([22, 24, 26, 28, 30])(
  'P9: the follower that is needed falls silent while appends wait, after %i entries',
  async (count) => {
    const { leader, followers } = await started(3)
    const group = cluster.group(leader)
    for (let ms = 0; ms < count; ms++) {
      group.propose(Buffer.from('fast'), group.term)
      await cluster.time.advance(1)
    }
    const end = (id: RaftId) => cluster.group(id).log.lastIndex()
    cluster.isolate(followers.toSorted((a, b) => end(b) - end(a))[0]!)
    expect((await writeMany(leader, 50, 1)).longestMs).toBeLessThanOrEqual(13)
  },
)
