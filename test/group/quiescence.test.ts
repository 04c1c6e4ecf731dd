import { afterEach, expect, test } from 'vitest'
import { Cluster } from './cluster.ts'
import { seeded } from './virtual-time.ts'

let cluster: Cluster
const groups = [1, 2, 3, 4, 5]

afterEach(() => {
  cluster.stop()
  expect(cluster.fatal).toEqual([])
})

/** Groups that have been written to, and in which nothing has happened since. */
async function calm(nodes = 3, older: number | null = null, seed = 1): Promise<void> {
  cluster = await Cluster.start({ nodes, groups, seed })
  cluster.older = older
  for (const group of groups) await cluster.write('first', group)
  await cluster.time.advance(2_000)
}

const areQuiescent = (group: number): boolean[] =>
  cluster.up.map(({ id }) => cluster.group(id, group).isQuiescent)
const terms = (): number[] => groups.map((group) => cluster.group(1, group).term)

test('groups with nothing to do need one heartbeat between two nodes, however many they are', async () => {
  await calm()
  const before = terms()
  for (const group of groups) expect(areQuiescent(group)).toEqual([true, true, true])
  const sent = cluster.frames.length
  await cluster.time.advance(10_000)
  const kinds = cluster.frames.slice(sent).map((frame) => frame.split(' ')[1])
  expect(new Set(kinds)).toEqual(new Set(['node']))
  expect(kinds.length).toBeLessThanOrEqual(6 * 51)
  expect(terms()).toEqual(before)
})

test('a write wakes its group alone, and everybody learns at once that it is committed', async () => {
  await calm()
  const before = terms()
  await cluster.write('second', 3)
  expect(areQuiescent(3)).toContain(false)
  for (const group of [1, 2, 4, 5]) expect(areQuiescent(group)).toEqual([true, true, true])
  await cluster.time.advance(2_000)
  expect(areQuiescent(3)).toEqual([true, true, true])
  expect(terms()).toEqual(before)
})

/** Asks the node for a read. Resolves with the answer, which must come within `ms`. */
async function read(node: number, ms: number): Promise<number | null> {
  const answers: (number | null)[] = []
  cluster.group(node).readIndex((at) => answers.push(at))
  await cluster.time.until(() => answers.length > 0, 'the read is answered', ms)
  return answers[0]!
}

test.each([1, 3, 5])('reads of a leader wake none of %i members', async (nodes) => {
  await calm(nodes)
  const { id } = cluster.leader()!
  for (let n = 0; n < 20; n++) {
    expect(await read(id, 20)).toBe(cluster.group(id).log.commit)
    await cluster.time.advance(17 * n)
    expect(areQuiescent(1)).not.toContain(false)
  }
})

test('a read whose heartbeats are lost is asked again', async () => {
  await calm()
  let lost = 0
  cluster.isLost = (_from, _to, m) => m.kind === 'heartbeat' && ++lost <= 2
  expect(await read(cluster.leader()!.id, 600)).not.toBeNull()
  expect(lost).toBeGreaterThan(2)
})

test('a quiescent leader that is cut off confirms no read', async () => {
  await calm()
  const { id } = cluster.leader()!
  cluster.isolate(id)
  expect(await read(id, 2_000)).toBeNull()
})

test('a follower can read', async () => {
  await calm()
  const follower = cluster.up.find(({ id }) => !cluster.group(id).isLeader)!
  let index: number | null = null
  cluster.group(follower.id).readIndex((at) => (index = at))
  await cluster.time.until(() => index !== null, 'the read is answered', 500)
})

test('a leader that falls silent is replaced as soon as if its groups were busy, and steps down', async () => {
  await calm()
  const old = cluster.leader()!.id
  cluster.isolate(old)
  // The longest election timeout is two short ones of 600 ms; then comes the vote.
  await cluster.time.until(() => cluster.leader()!.id !== old, 'another leader', 1_500)
  await cluster.time.until(() => !cluster.group(old).isLeader, 'the old one steps down', 1_500)
  cluster.heal()
  await cluster.write('after')
})

test('a leader whose connections break is replaced at once', async () => {
  await calm()
  const old = cluster.leader()!.id
  cluster.kill(old)
  await cluster.linkDown(old)
  await cluster.time.until(() => cluster.leader() !== null, 'another leader', 600)
  await cluster.write('after')
})

test('nobody loses a leader while nodes are late again and again, by less than an election timeout', async () => {
  await calm()
  const before = terms()
  for (let round = 0; round < 60; round++) {
    cluster.isolate((round % 3) + 1)
    await cluster.time.advance(350)
    cluster.heal()
    await cluster.time.advance(300 + 7 * (round % 40))
  }
  expect(terms()).toEqual(before)
})

/** How many terms pass in 40 s in which each node gets no processor time now and then, up to 2 s at once. */
async function termsOnBusyMachine(seed: number, older: number | null): Promise<number> {
  await calm(3, older, seed)
  const before = terms()
  const random = seeded(seed)
  const runsAgain = new Map(cluster.up.map(({ id }) => [id, 0]))
  for (let at = 0; at < 40_000; at += 5) {
    for (const { id, loop } of cluster.up) {
      if (at < runsAgain.get(id)!) continue
      const stall = random.below([200, 200, 200, 200, 900, 2_000][random.below(6)]!)
      loop.stall(stall)
      runsAgain.set(id, at + stall + 5 + random.below(10))
    }
    await cluster.time.advance(5)
  }
  await cluster.time.advance(5_000)
  const after = terms()
  cluster.stop()
  return after.reduce((sum, term, n) => sum + term - before[n]!, 0)
}

test('on a machine that is too busy, leaders stay as long as if no group were ever quiescent', async () => {
  let [quiescent, others] = [0, 0]
  for (let seed = 1; seed <= 10; seed++) {
    quiescent += await termsOnBusyMachine(seed, null)
    others += await termsOnBusyMachine(seed, 3)
  }
  expect(others).toBeGreaterThan(0)
  expect(quiescent).toBeLessThanOrEqual(others)
})

test('a node that comes late to all its ticks still says in time that it is there', async () => {
  await calm()
  const { loop } = cluster.node(1)
  const sent = cluster.frames.length
  for (let at = 0; at < 10_000; at += 250) {
    // One group is busy, so the node needs every tick.
    cluster.group(1).askAgain()
    loop.stall(245)
    await cluster.time.advance(250)
  }
  const told = cluster.frames.slice(sent).filter((frame) => frame === '1>2 node').length
  expect(told).toBeGreaterThan(25)
})

test('nothing changes when the event loop stands still', async () => {
  await calm()
  const before = terms()
  cluster.time.stall(5_000)
  await cluster.time.advance(5_000)
  expect(terms()).toEqual(before)
})

test('a group that is opened while all others are quiescent has a leader as soon as ever', async () => {
  await calm()
  for (const node of cluster.up) await cluster.open(node, 9)
  await cluster.time.until(() => cluster.leader(9) !== null, 'a leader', 1_800)
})

test('a leadership can be passed on', async () => {
  await calm()
  const old = cluster.leader()!.id
  const next = old === 1 ? 2 : 1
  cluster.group(old).transferLeader(next)
  await cluster.time.until(() => cluster.leader()?.id === next, 'the next leader', 500)
})

test('beside a node of an older version groups are led by heartbeats of their own', async () => {
  await calm(3, 3)
  const before = terms()
  await cluster.time.advance(10_000)
  for (const group of groups) expect(cluster.group(3, group).isQuiescent).toBe(false)
  expect(terms()).toEqual(before)
})

test('a group without other members needs nobody', async () => {
  await calm(1)
  for (const group of groups) expect(areQuiescent(group)).toEqual([true])
  await cluster.write('after')
})
