import { afterEach, expect, test } from 'vitest'
import { CatchUpWindow, isBehind } from '../../src/group/catch-up.ts'
import { payloadBytes } from '../../src/raft/log.ts'
import { Cluster } from './cluster.ts'

const mebibyte = 1024 * 1024
let cluster: Cluster | undefined

afterEach(() => {
  cluster?.stop()
  expect(cluster?.fatal ?? []).toEqual([])
})

/** Node 3 misses `count` entries in each group, and is started again. */
async function missed(
  groups: number[],
  count: number,
  bytes: number,
  meanwhile: (it: Cluster) => Promise<void> = async () => {},
): Promise<Cluster> {
  const it = (cluster = await Cluster.start({ groups }))
  for (const id of groups) await it.write('first', id)
  const left = it.kill(3)
  await it.linkDown(3)
  for (const id of groups) {
    const group = it.group((await it.elected(id)).id, id)
    for (let n = 0; n < count; n++) group.propose(Buffer.alloc(bytes, 'x'), group.term)
    await it.write('last', id)
  }
  await meanwhile(it)
  await it.boot(3, left)
  return it
}

test('a node that comes back and answers no more is sent only a part of what it has missed', async () => {
  const groups = [1, 2, 3, 4, 5, 6, 7, 8]
  const it = await missed(groups, 100, 64 * 1024)
  let sent = 0
  it.isLost = (from, to, m) => {
    if (to === 3) sent += payloadBytes(m.entries)
    return from === 3 && m.kind === 'append-response' && m.index > 30
  }
  await it.time.advance(2_000)
  const answered = groups.length * 30 * 64 * 1024
  expect(sent - answered).toBeLessThan(8 * mebibyte) // of 35
  it.isLost = () => false
  for (const id of groups) await it.write('afterwards', id)
})

test('a node knows that it is behind before it has got the entries', async () => {
  const it = await missed([1, 2], 2_500, 10)
  const seen = () => ({
    isBehind: isBehind([it.group(3, 1), it.group(3, 2)]),
    lags: it
      .node(3)
      .host.statuses()
      .map(({ lag }) => lag && Math.min(lag, 2_500)),
  })
  expect(seen()).toEqual({ isBehind: false, lags: [null, null] })
  it.isLost = (_from, to, m) => to === 3 && m.entries.length > 0
  await it.time.advance(1_000)
  expect(seen()).toEqual({ isBehind: true, lags: [2_500, 2_500] })
  it.isLost = () => false
  await it.time.advance(2_000)
  expect(seen()).toEqual({ isBehind: false, lags: [0, 0] })
})

test('P8: on a narrow link a node hears at once that it has missed a few large entries, and knows when it has them', async () => {
  const groups = [1, 2, 3, 4]
  const it = await missed(groups, 4, 256 * 1024, async (it) => {
    // New leaders do not know where its logs end, so it refuses their first appends.
    for (const id of groups) {
      const leader = it.leader(id)!.id
      it.group(leader, id).transferLeader(3 - leader)
      await it.time.until(() => it.leader(id)?.id === 3 - leader, 'the other one leads')
      await it.write('after', id)
    }
    Object.assign(it.lines, { narrowAt: 3, bytesPerMs: 250 })
  })
  const here = groups.map((id) => it.group(3, id))
  const ends = groups.map((id) => it.leader(id)!.host.get(id)!.status().commit)
  const lacking = (): number => here.filter((group, i) => group.status().commit < ends[i]!).length
  await it.time.advance(700)
  expect(here.map((group) => group.leaderCommit.lacksMissed)).toEqual([true, true, true, true])
  expect(isBehind(here)).toBe(true)
  for (let s = 0; s < 30; s++) {
    await it.time.advance(1_000)
    const told = it.node(3).host.statuses()
    expect(told.filter(({ lacksMissed }) => lacksMissed)).toHaveLength(lacking())
  }
  expect([lacking(), isBehind(here)]).toEqual([0, false])
})

test('a node that had all that it missed lacks nothing of it when it falls back later', async () => {
  const it = await missed([1], 4, 10)
  await it.time.advance(1_000)
  it.isLost = (_from, to, m) => to === 3 && m.entries.length > 0
  const leader = it.group((await it.elected(1)).id, 1)
  leader.propose(Buffer.from('later'), leader.term)
  await it.time.advance(1_000)
  expect(it.node(3).host.statuses()).toMatchObject([{ lag: 1, lacksMissed: false }])
})

test('groups share the window of each node, and the last one gets all of it', () => {
  let now = 0
  const catchUp = new CatchUpWindow({ now: () => now, monotonic: () => now })
  for (const group of [1, 2, 3, 4]) catchUp.share(group, 2)
  expect(catchUp.share(1, 3)).toBe(2 * mebibyte)
  const shares = [0, 250, 500].map((at) => ((now = at), catchUp.share(1, 2) / mebibyte))
  expect(shares).toEqual([0.5, 0.5, 2])
})
