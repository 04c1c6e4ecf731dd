import { expect, test } from 'vitest'
import type { Command } from '../../src/chat/command.ts'
import { maxLists } from '../../src/edge/list-turns.ts'
import { maxWatchCalls } from '../../src/edge/watch-calls.ts'
import { grpTopic, meTopic, p2pName } from '../../src/ids/topic-name.ts'
import { userIdFromHalves } from '../../src/ids/user-id.ts'
import { limits } from '../../src/limits.ts'
import { topicKinds } from '../../src/wire/topic-messages.ts'
import { account, Client, World } from './world.ts'

const upTo = (n: number) => Array.from({ length: n }, (_, i) => i + 1)
const subMe: Command = { kind: 'sub', get: { what: ['sub'] } }
const getList: Command = { kind: 'get', query: { what: ['sub'] } }

const [anna, bot] = [userIdFromHalves(3, 1), userIdFromHalves(3, 2)]
const me = meTopic(anna)

/** Each session asks for a list of its own, so those of one user can stand for a crowd. */
async function crowdOf(sessions: number, groups: number) {
  const world = await new World(3).start(1)
  await account(world, 1, anna, anna)
  const first = new Client(world, 1, anna, 'first')
  for (const n of upTo(groups)) first.send(grpTopic(9, n), { kind: 'sub', create: 'grp' })
  await world.settle()
  return { world, crowd: upTo(sessions).map((n) => new Client(world, 2, anna, `s${n}`)) }
}

async function attach(world: World, crowd: readonly Client[]): Promise<void> {
  for (const client of crowd) client.send(me, { kind: 'sub' })
  await world.settle()
}

/** From now on the owner takes 500 messages a second from the edge, in their order. Counts the questions for lists. */
function slowOwner(world: World): { questions: number } {
  const post = world.post.bind(world)
  const waiting: (() => unknown)[] = []
  const count = { questions: 0 }
  world.post = (from, to, m) => {
    if (from !== 2) return post(from, to, m)
    if (m[0] === topicKinds.entityRequest && m[3].kind.startsWith('row')) count.questions++
    return waiting.push(() => post(from, to, m)) > 0
  }
  world.time.every(10, () => waiting.splice(0, 5).forEach((arrive) => arrive()))
  return count
}

const rowsOf = ({ got }: Client): number => got.flatMap(({ meta }) => meta?.sub ?? []).length

test('a crowd that comes back at once gets all its lists, and nothing is asked twice', async () => {
  const { world, crowd } = await crowdOf(250, 8)
  const owner = slowOwner(world)
  for (const client of crowd) client.send(me, subMe)
  await world.settle(10_000)
  expect(crowd.filter((client) => rowsOf(client) === 8).length).toBe(250)
  expect(owner.questions).toBe(250 * 8 * 2)
})

test('of a crowd that asks for its lists, each gets it in time or is refused at no cost', async () => {
  const { world, crowd } = await crowdOf(250, 8)
  await attach(world, crowd)
  const owner = slowOwner(world)
  const ids = crowd.map((client) => client.send(me, getList))
  await world.settle(limits.requestDeadlineMs)
  const served = crowd.filter((client) => rowsOf(client) === 8).length
  const refused = crowd.filter((client, i) => client.answer(ids[i]!)?.code === 503).length
  expect(served).toBeGreaterThanOrEqual(2 * maxLists)
  expect(served + refused).toBe(250)
  expect(owner.questions).toBe(served * 8 * 2)
})

// The crowd that slows them may be at other nodes.
test.for([1, maxLists + 1])(
  '%i lists outlast owners that are slow for longer than a request may take',
  async (lists) => {
    const { world, crowd } = await crowdOf(lists, 2)
    const post = world.post.bind(world)
    const until = world.time.now() + 6_000
    world.post = (from, to, m) => {
      if (m[0] !== topicKinds.entityRequest || m[3].kind !== 'row-times') return post(from, to, m)
      world.time.after(Math.max(0, until - world.time.now()), () => post(from, to, m))
      return true
    }
    for (const client of crowd) client.send(me, subMe)
    await world.settle(7_000)
    expect(crowd.filter((client) => rowsOf(client) !== 2).length).toBe(0)
  },
)

test('the list of a `{sub}` fails in time if an owner is lost, and at last if one never answers', async () => {
  const { world, crowd } = await crowdOf(2, 8)
  const [patient, other] = crowd as [Client, Client]
  const codesOf = ({ got }: Client) => got.flatMap(({ ctrl }) => ctrl?.code ?? [])
  const post = world.post.bind(world)
  delay(world, (kind) => (kind === 'row-times' ? 600_000 : 0))
  patient.send(me, subMe)
  await world.settle(4 * limits.requestDeadlineMs + 500)
  expect(codesOf(patient)).toEqual([200, 503])
  world.post = post
  world.groups
    .slice(1)
    .find((it) => world.groupOf(anna) !== it)!
    .elect(3)
  await world.settle()
  world.kill(3)
  other.send(me, subMe)
  await world.settle(limits.requestDeadlineMs + 500)
  expect(codesOf(other)).toEqual([200, 503])
})

test('who has gone while the list waited causes no questions', async () => {
  const { world, crowd } = await crowdOf(3 * maxLists, 2)
  await attach(world, crowd)
  const owner = slowOwner(world)
  for (const client of crowd) client.send(me, getList)
  await world.settle(200) // the owner has answered each, and no question yet
  for (const client of crowd) client.gone()
  await world.settle(2_000)
  expect(owner.questions).toBe(maxLists * 2 * 2)
})

test('lists that wait for a lost owner do not hold up the others until their deadline', async () => {
  const { world, crowd } = await crowdOf(maxLists, 8)
  const lost = world.groups
    .slice(1)
    .find((it) => ![anna, bot].some((uid) => world.groupOf(uid) === it))!
  await account(world, 1, bot, bot)
  const other = new Client(world, 2, bot, 'bot')
  await other.me()
  await attach(world, crowd)
  lost.elect(3)
  await world.settle()
  world.kill(3)
  for (const client of crowd) client.send(me, getList)
  await world.settle()
  const id = other.send(meTopic(bot), getList)
  await world.settle(500)
  expect(crowd.filter((client) => rowsOf(client) > 0)).toEqual([])
  expect(other.answer(id)).toMatchObject({ code: 204 })
})

test('a login is answered in time while the owner is told what a crowd watches', async () => {
  const { world } = await crowdOf(0, 0)
  await account(world, 1, bot, bot)
  const post = world.post.bind(world)
  const topics = upTo(3_000).map((n) => grpTopic(8, n))
  world.post = (from, to, m) =>
    m[0] === topicKinds.entityRequest && m[3].kind === 'list'
      ? post(to, from, [topicKinds.entityResponse, m[1], topics])
      : post(from, to, m)
  new Client(world, 2, bot, 'bot').send(meTopic(bot), { kind: 'sub' })
  slowOwner(world)
  await world.settle()
  const card = world.node(2).hub.ask(anna, { kind: 'card' })
  await world.settle(limits.requestDeadlineMs)
  expect(await card).toMatchObject({ serial: 1 })
})

test.for(['p2p', 'grp'])(
  'a %s is shown as online if somebody has come while its watch waited',
  async (kind) => {
    const { world } = await crowdOf(0, 0)
    await account(world, 1, bot, bot)
    const chat = kind === 'p2p' ? p2pName(anna, bot) : grpTopic(7, 1)
    const other = new Client(world, 1, bot, 'bot')
    await other.sub(chat, kind === 'p2p' ? {} : { create: 'grp' })
    const before = new Client(world, 1, anna, 'before')
    await before.sub(chat)
    before.gone()
    other.gone()
    await world.settle(2_000)
    const post = world.post.bind(world)
    const topics = [...upTo(maxWatchCalls).map((n) => grpTopic(8, n)), chat]
    const held: (() => unknown)[] = []
    world.post = (from, to, m) => {
      if (m[0] === topicKinds.entityRequest && m[2] === anna && m[3].kind === 'list')
        return post(to, from, [topicKinds.entityResponse, m[1], topics])
      const isHeld = m[0] === topicKinds.watch && from === 2
      return isHeld ? held.push(() => post(from, to, m)) > 0 : post(from, to, m)
    }
    const a = new Client(world, 2, anna, 'sa')
    a.send(me, subMe)
    await world.settle(2_500)
    expect(rowsOf(a)).toBe(1)
    await other.beside('back').sub(kind === 'p2p' ? meTopic(bot) : chat)
    world.post = post
    for (const arrive of held) arrive()
    await world.settle()
    expect(a.pres('on')).toMatchObject([{ src: kind === 'p2p' ? bot : chat }])
  },
)

/** Questions reach their owners `delayOf` later, ms. */
function delay(world: World, delayOf: (kind: string, uid: unknown) => number) {
  const post = world.post.bind(world)
  world.post = (from, to, m) => {
    const isQuestion = m[0] === topicKinds.entityRequest
    const ms = isQuestion ? delayOf(m[3].kind, 'uid' in m[3] && m[3].uid) : 0
    if (ms === 0) return post(from, to, m)
    world.time.after(ms, () => post(from, to, m))
    return true
  }
}

/** `bot` has two groups, and a session that has asked for nothing yet. */
async function bystander(world: World): Promise<Client> {
  await account(world, 1, bot, bot)
  const first = new Client(world, 1, bot, 'first of bot')
  for (const n of upTo(2)) await first.sub(grpTopic(7, n), { create: 'grp' })
  return new Client(world, 2, bot, 'bot')
}

/** Lists of `anna` take all places for 3 s. The questions of `bot` take `botMs`. */
async function fullPlaces(botMs = 0) {
  const { world, crowd } = await crowdOf(maxLists, 2)
  const other = await bystander(world)
  delay(world, (kind, uid) => (kind !== 'row-times' ? 0 : uid === anna ? 3_000 : botMs))
  for (const client of crowd) client.send(me, subMe)
  await world.settle()
  return { world, other }
}

test('the long lists of one user do not keep others from theirs', async () => {
  const { world, crowd } = await crowdOf(maxLists, 2)
  const other = await bystander(world)
  await other.me()
  await attach(world, crowd)
  const topics = upTo(1_000).map((n) => ({ topic: grpTopic(8, n), updated: 1 }))
  const post = world.post.bind(world)
  world.post = (from, to, m) => {
    const [part] = m[0] === topicKinds.answer ? m[3] : []
    if (part?.kind === 'list' && part.topics.some(({ topic }) => topic === grpTopic(9, 1)))
      Object.assign(part, { topics })
    return post(from, to, m)
  }
  delay(world, (kind, uid) => (kind === 'row-times' && uid === anna ? 1_000 : 0))
  for (const client of crowd) client.send(me, getList)
  await world.settle(50)
  other.send(meTopic(bot), getList)
  await world.settle(500)
  expect(rowsOf(other)).toBe(2)
})

test('nor do they keep others from long lists', async () => {
  const { world, crowd } = await crowdOf(8, 2)
  const other = await bystander(world)
  await other.me()
  await attach(world, crowd)
  const topics = upTo(513).map((n) => ({ topic: grpTopic(7, n), updated: 1 }))
  const post = world.post.bind(world)
  world.post = (from, to, m) => {
    const [part] = m[0] === topicKinds.answer ? m[3] : []
    if (part?.kind === 'list') Object.assign(part, { topics })
    return post(from, to, m)
  }
  delay(world, (kind, uid) => (kind === 'row-times' && uid === anna ? 3_000 : 0))
  for (const client of crowd) client.send(me, getList)
  await world.settle(50)
  other.send(meTopic(bot), getList)
  await world.settle(2_500)
  expect(rowsOf(other)).toBe(2)
})

test.for([
  [129, 8],
  [513, 4],
])(
  'of lists with %i topics only %i ask at a time, however long that takes',
  async ([size, most]) => {
    const { world, crowd } = await crowdOf(maxLists, 2)
    await attach(world, crowd)
    const topics = upTo(size!).map((n) => ({ topic: grpTopic(8, n), updated: 1 }))
    const post = world.post.bind(world)
    let begun = 0
    world.post = (from, to, m) => {
      const [part] = m[0] === topicKinds.answer ? m[3] : []
      if (part?.kind === 'list') Object.assign(part, { topics })
      if (m[0] !== topicKinds.entityRequest || m[3].kind !== 'row-times') return post(from, to, m)
      if (m[2] === grpTopic(8, 1)) begun++
      return true
    }
    for (const client of crowd) client.send(me, getList)
    await world.settle(1_000)
    expect(begun).toBe(most)
  },
)

test('a list that is begun again lets those go first who wait', async () => {
  const { world, crowd } = await crowdOf(maxLists, 2)
  const other = await bystander(world)
  delay(world, (kind, uid) => (kind === 'row-times' && uid === anna ? 60_000 : 0))
  for (const client of crowd) client.send(me, subMe)
  await world.settle()
  other.send(meTopic(bot), subMe)
  await world.settle(limits.requestDeadlineMs)
  expect(rowsOf(other)).toBe(2)
})

test('the question for one row does not wait for the lists of a crowd', async () => {
  const { world, other } = await fullPlaces()
  await other.me()
  const sub = { topic: grpTopic(7, 1) }
  other.send(meTopic(bot), { kind: 'get', query: { what: ['sub'], sub } })
  await world.settle()
  expect(rowsOf(other)).toBe(1)
})

test('news does not overtake a list that waits for its turn, which would undo it', async () => {
  const { world, other } = await fullPlaces()
  const [first, chat] = [new Client(world, 1, bot, 'device'), p2pName(anna, bot)]
  await first.sub(chat)
  await first.ask(chat, { kind: 'leave', unsub: true })
  other.send(meTopic(bot), { kind: 'sub', get: { what: ['sub'], sub: { ims: 1 } } })
  await world.settle()
  await first.sub(chat)
  await world.settle(3_000)
  const told = other.got.flatMap(({ meta, pres }) => [
    ...(meta?.sub ?? []).flatMap((row: any) => (row.topic === anna && row.deleted ? 'gone' : [])),
    ...(pres?.src === anna && pres.what === 'acs' ? ['back'] : []),
  ])
  expect(told).toEqual(['gone', 'back'])
})

test('but a list that is slow in its turn holds news back no longer than any other', async () => {
  const { world, other } = await fullPlaces(3_500)
  other.send(meTopic(bot), subMe)
  await world.settle()
  await new Client(world, 1, bot, 'device').sub(p2pName(anna, bot))
  await world.settle(5_000)
  expect([other.pres('acs').length, rowsOf(other)]).toEqual([1, 0])
})

test('who leaves `me` while the list waits gives up the place in the line', async () => {
  const { world, other } = await fullPlaces()
  const id = other.send(meTopic(bot), subMe)
  await world.settle()
  other.send(meTopic(bot), { kind: 'leave', unsub: false })
  await world.settle(300)
  const codes = other.got.filter(({ ctrl }) => ctrl?.id === id).map(({ ctrl }) => ctrl.code)
  expect(codes).toEqual([200, 503])
  await world.settle(3_000)
  expect(rowsOf(other)).toBe(0)
})
