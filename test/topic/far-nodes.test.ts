import { describe, expect, test } from 'vitest'
import type { Command } from '../../src/chat/command.ts'
import { Distance } from '../../src/edge/distance.ts'
import { listBeginning } from '../../src/edge/inspection.ts'
import { grpTopic, meTopic } from '../../src/ids/topic-name.ts'
import { userIdFromHalves } from '../../src/ids/user-id.ts'
import { topicKinds } from '../../src/wire/topic-messages.ts'
import { VirtualTime } from '../peer/virtual-time.ts'
import { account, Client, World } from './world.ts'

// Long answers are the same whether their owners are near or far. Of far ones they ask more at once.

const anna = userIdFromHalves(3, 1)

test.each([
  [[undefined, 0.2], 1],
  [[1, 4], 1],
  [[1, 30], 8],
  [[300, 1], 16],
])('with round trips of %j ms, %i times as much is asked at once', (rtts, spread) => {
  const linkTo = (node: number) => ({ leastRttMs: rtts[node] })
  expect(new Distance({ nodes: () => rtts.keys(), linkTo, clock: new VirtualTime() }).spread).toBe(
    spread,
  )
})

test.each([
  { rowMs: 0.1, sizes: [16, 64, 128, 128] },
  { rowMs: 5, sizes: [16, 50, 50, 50] },
  { rowMs: 60, sizes: [16, 16, 16, 16] },
])('batches whose rows take $rowMs ms of the line each have $sizes', async ({ rowMs, sizes }) => {
  const clock = new VirtualTime()
  const distance = new Distance({ nodes: () => [2], linkTo: () => ({ leastRttMs: 280 }), clock })
  const batches = distance.batches(16, 128)
  for (const size of sizes) {
    expect(batches.size).toBe(size)
    await batches.run(async () => clock.advance(2 * 280 + size * rowMs))
  }
  await batches.run(async () => clock.advance(4_000))
  expect(batches.size).toBe(16)
})

/** Anna is on node 2, and has so many groups, which node 1 owns. `rounds` counts how often node 2 must wait for node 1. */
async function scene(rttMs: number, groups: number, partitions = 4) {
  const world = await new World(2, undefined, partitions).start(1)
  await account(world, 1, anna, 'anna')
  const client = new Client(world, 2, anna, 'sa')
  const names = Array.from({ length: groups }, (_, i) => grpTopic(9, i + 1))
  for (const name of names) client.send(name, { kind: 'sub', create: 'grp' })
  await world.settle(1_000)
  await client.me()
  world.links.set('2 1', { leastRttMs: rttMs, whenArrived: () => false })

  const rounds = async (begin: () => unknown): Promise<number> => {
    const { topics } = world.node(1)
    const receive = topics.receive.bind(topics)
    const held: Parameters<typeof receive>[] = []
    topics.receive = (...it) => void (it[0] === 1 ? receive(...it) : held.push(it))
    client.got.length = 0
    begin()
    let count = 0
    for (; ; count++) {
      await world.settle(60)
      if (held.length === 0) break
      for (const it of held.splice(0)) receive(...it)
    }
    topics.receive = receive
    return count
  }
  return { world, client, names, rounds }
}

describe.each([
  { rttMs: 1, list: 24, search: 44, jump: 10, groups: 32 },
  { rttMs: 80, list: 6, search: 7, jump: 6, groups: 4 },
])('with round trips of $rttMs ms', ({ rttMs, list, search, jump, groups }) => {
  test(`a list of 300 chats takes ${list} rounds`, async () => {
    const { client, names, rounds } = await scene(rttMs, 300)
    const get: Command = { kind: 'get', query: { what: ['sub'] } }
    expect(await rounds(() => client.send(meTopic(anna), get))).toBe(list)
    const rows = client.got.flatMap(({ meta }) => meta?.sub ?? [])
    expect(rows.map(({ topic }): string => topic).toSorted()).toEqual(names.toSorted())
  })

  test(`a search in 40 chats takes ${search}`, async () => {
    const { world, client, names, rounds } = await scene(rttMs, 40)
    const [long, short] = [names[3]!, names[30]!]
    for (const topic of [long, short]) client.publish(topic, 'lunch')
    for (let n = 0; n < 2_100; n++) {
      client.publish(long, n === 1_500 ? 'lunch' : 'other')
      if (n % 100 === 0) await world.settle()
    }
    await world.settle()
    const get: Command = { kind: 'get', query: { what: ['data'], data: { search: 'lunch' } } }
    expect(await rounds(() => client.send(meTopic(anna), get))).toBe(search)
    expect(client.got.at(-1).ctrl.params).toEqual({
      what: 'data',
      count: 3,
      found: { [long]: [1_502, 1], [short]: [1] },
    })
    expect(client.got.filter(({ data }) => data !== undefined)).toHaveLength(3)
  })

  test(`the first of 300 messages since a time is found in at most ${jump}`, async () => {
    const { world, client, names, rounds } = await scene(rttMs, 1)
    const [topic] = names as [(typeof names)[0]]
    const times: number[] = []
    for (let n = 0; n < 300; n++) {
      times.push(world.time.now())
      client.publish(topic, 'hello')
      await world.settle(10)
    }
    for (const seq of [1, 2, 17, 18, 150, 299, 300]) {
      const data = { time: times[seq - 1]!, limit: 1 }
      const get: Command = { kind: 'get', query: { what: ['data'], data } }
      expect(await rounds(() => client.send(topic, get))).toBeLessThanOrEqual(jump)
      expect(client.got).toMatchObject([{ ctrl: { code: 200, params: { seq } } }])
    }
  })

  test(`the groups of 32 partitions are listed in ${groups}`, async () => {
    const { world, names, rounds } = await scene(rttMs, 50, 32)
    const { inspection } = world.node(2).hub
    let page: ReturnType<typeof inspection.list> | undefined
    const begin = () => (page = inspection.list('groups', listBeginning, () => true, 100))
    expect(await rounds(begin)).toBe(groups)
    expect(await page).toMatchObject({ found: { length: names.length }, next: null })
  })
})

test.each([
  [1, { count: 20 }],
  [Infinity, { count: 19, more: true }],
])(
  'a search asks a topic alone whose answer was lost beside others, %d times',
  async (times, said) => {
    const { world, client, names } = await scene(80, 20)
    for (const topic of names) {
      client.publish(topic, 'lunch')
      await world.settle(10)
    }
    const { topics } = world.node(1)
    const receive = topics.receive.bind(topics)
    let lost = 0
    topics.receive = (from, m) => {
      if (m[0] === topicKinds.request && m[2] === names[3] && lost < times) lost++
      else receive(from, m)
    }
    client.send(meTopic(anna), {
      kind: 'get',
      query: { what: ['data'], data: { search: 'lunch' } },
    })
    await world.settle(10_000)
    const { count, more } = client.got.at(-1).ctrl.params
    expect({ count, more, lost }).toEqual({ ...said, lost: Math.min(times, 2) })
  },
)
