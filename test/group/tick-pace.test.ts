import { afterEach, expect, test } from 'vitest'
import { defaultGroupOptions } from '../../src/group/group-options.ts'
import { TickPace } from '../../src/group/tick-pace.ts'
import { Cluster } from './cluster.ts'

let cluster: Cluster

afterEach(() => {
  cluster.stop()
  expect(cluster.fatal).toEqual([])
})

/** Groups that only this node has opened. They find no leader, so they are never quiescent. */
async function crowd(node: number, count: number): Promise<void> {
  for (let n = 0; n < count; n++) await cluster.open(cluster.node(node), 100 + n)
}

const preVotes = (): number => cluster.frames.filter((it) => it === '1>2 pre-vote').length

test.each([
  [511, 600],
  [512, 1_200],
  [1_100, 1_800],
])('with %i groups awake, the shortest election timeout is %i ms', async (count, ms) => {
  cluster = await Cluster.start({ groups: [] })
  await cluster.time.advance(250)
  await crowd(1, count)
  await cluster.time.advance(ms - 200)
  expect(preVotes()).toBe(0)
  await cluster.time.advance(250)
  expect(preVotes()).toBeGreaterThan(0)
})

test('a tick lasts three times as long at most, also if the election timeout has room for more', () => {
  let now = 0
  const pace = new TickPace({ monotonic: () => now }, { ...defaultGroupOptions, electionTick: 60 })
  let ticks = 0
  for (; now < 3_000; now += 50) if (pace.isDue(4_096)) ticks++
  expect(ticks).toBe(20)
})

test('a leader with long ticks keeps followers with short ones', async () => {
  cluster = await Cluster.start()
  const { id } = await cluster.elected()
  const { term } = cluster.group(id)
  cluster.older = id // no quiescence
  await crowd(id, 2_000)
  const asks = cluster.frames.length
  await cluster.time.advance(3_000)
  const ofOthers = cluster.frames.slice(asks).filter((it) => !it.startsWith(`${id}>`))
  expect(ofOthers.filter((it) => it.endsWith('pre-vote'))).toEqual([])
  expect([cluster.leader()?.id, cluster.group(id).term]).toEqual([id, term])
})

test('a node that comes late to its timer gives a tick each time', async () => {
  cluster = await Cluster.start({ groups: [] })
  await crowd(1, 800)
  for (let run = 0; run < 14; run++) {
    cluster.node(1).loop.stall(300)
    await cluster.time.advance(300)
  }
  expect(preVotes()).toBeGreaterThan(0)
})
