import { expect, test, vi } from 'vitest'
import type { GetQuery } from '../../src/chat/command.ts'
import { readable } from '../../src/edge/phone-apps.ts'
import { work } from '../../src/edge/work-debts.ts'
import { grpTopic, meTopic, p2pName } from '../../src/ids/topic-name.ts'
import { userIdFromHalves } from '../../src/ids/user-id.ts'
import type { UserId } from '../../src/ids/user-id.ts'
import { limits } from '../../src/limits.ts'
import { Client, World, account } from './world.ts'

const team = grpTopic(5, 6)
const users = Array.from({ length: 41 }, (_, i) => userIdFromHalves(3, i + 1))
const [anna] = users as [UserId]

/** A user on a node that owns nothing. Everybody has a picture of 20 kB. */
async function scene(nodes = 2): Promise<{
  world: World
  a: Client
  join: (uid: UserId) => Promise<Client>
}> {
  const world = await new World(nodes).start(1)
  const picture = 'x'.repeat(20_000)
  const join = async (uid: UserId): Promise<Client> => {
    await account(world, 1, uid, uid, 'auth', { picture })
    return new Client(world, 2, uid, `s${uid}`)
  }
  const a = await join(anna)
  await a.sub(team, { create: 'grp' })
  return { world, a, join }
}

const get = (what: 'data' | 'sub', more: Partial<GetQuery> = {}) =>
  ({ kind: 'get', query: { what: [what], ...more } }) as const

/** The rows of all messages with this id. */
function rowsOf(client: Client, id: string): Record<string, any>[] {
  return client.got.filter((m) => m.meta?.id === id).flatMap((m) => m.meta.sub)
}

test('a page of history that is larger than a frame comes whole, at the pace of its reader', async () => {
  const { world, a } = await scene()
  for (let i = 0; i < 30; i++) a.publish(team, `${i} ${'x'.repeat(100_000)}`)
  await world.settle()
  const id = a.send(team, get('data'))
  await world.settle(10)
  a.isSlow = true
  const before = a.data(team).length
  await world.settle(5_000)
  expect(a.data(team).length - before).toBeLessThanOrEqual(1)
  expect(a.data(team).length).toBeLessThan(30)
  expect(a.answer(id)).toBeUndefined()
  a.ease()
  await world.settle()
  expect(a.data(team).map(([seq]) => seq)).toEqual(Array.from({ length: 30 }, (_, i) => 30 - i))
  expect(a.answer(id)).toMatchObject({ code: 208, params: { what: 'data', count: 30 } })
})

test.for([
  [{ limit: 3 }, { count: 3, before: 2 }],
  [
    { limit: 2, before: 6 },
    { count: 2, before: 2 },
  ],
  [{ limit: 3, before: 3 }, { count: 2 }],
])('only a full page says where it ends, also across a hole: %j', async ([data, params]) => {
  const { a } = await scene()
  for (let i = 0; i < 6; i++) a.publish(team, 'hello')
  await a.ask(team, { kind: 'del', what: 'msg', delseq: [{ low: 3, hi: 5 }], hard: true })
  const answer = await a.ask(team, get('data', { data: data! }))
  expect(answer.params).toEqual({ what: 'data', ...params })
})

test.for([{}, { search: 'word' }])(
  'who loses the right to read within an answer is refused, and does not take the part for all: %j',
  async (data) => {
    const { world, a, join } = await scene()
    const b = await join(users[1]!)
    await b.sub(team)
    for (let i = 0; i < 30; i++) a.publish(team, `word ${'x'.repeat(100_000)}`)
    await world.settle()
    b.isSlow = true
    const id = b.send(team, get('data', { data }))
    await world.settle()
    await a.ask(team, { kind: 'set', sub: { user: b.uid, mode: 'JWP' } })
    b.ease()
    await world.settle()
    expect(b.answer(id)).toMatchObject({ code: 403 })
  },
)

test('no more history is read for a reader that has had enough', async () => {
  const { world, a } = await scene()
  for (let i = 0; i < 10; i++) a.publish(team, 'x'.repeat(100_000))
  await world.settle()
  const deliver = vi.spyOn(a, 'deliver').mockImplementation(() => !(a.hasEnded = true))
  a.send(team, get('data'))
  await world.settle(5_000)
  expect(deliver.mock.calls.length).toBeGreaterThan(0)
  expect(deliver.mock.calls.length).toBeLessThan(5) // one page
})

test('a search looks through a long history in steps, says how far it came, and goes on there', async () => {
  const { world, a } = await scene()
  const last = 2 * limits.searchedMessages + 500
  for (let seq = 1; seq <= last; seq++) {
    a.publish(team, seq % 1_200 === 7 ? `needle ${seq}` : 'hay')
    if (seq % 100 === 0) await world.settle(10)
  }
  await world.settle()
  const find = async (data: GetQuery['data']) => {
    const id = a.send(team, get('data', { data: { search: 'needle', ...data } }))
    await world.settle()
    return a.answer(id)
  }
  expect(await find({})).toMatchObject({ code: 208, params: { found: [2407, 1207, 7] } })
  expect(await find({ before: 1207 })).toMatchObject({ code: 208, params: { found: [7] } })
  const one = await find({ limit: 2 })
  expect(one).toMatchObject({ code: 208, params: { found: [2407, 1207], before: 1207 } })
})

test('a search in all topics costs its user something for each, even if nothing is there', async () => {
  const { world, a } = await scene()
  const { debts } = world.node(2).hub
  for (let i = 1; i <= 20; i++) await a.sub(grpTopic(7, i), { create: 'grp' })
  await a.sub(meTopic(anna))
  const charge = vi.spyOn(debts, 'charge')
  const id = a.send(meTopic(anna), get('data', { data: { search: 'needle' } }))
  await world.settle(500)
  expect(a.answer(id)).toMatchObject({ code: 204 })
  const costs = charge.mock.calls.filter(([payer]) => payer === anna).map(([, ms]) => ms)
  const sum = costs.reduce((all, ms) => all + ms, 0)
  expect(sum).toBeGreaterThanOrEqual(2 * 20 * work.question)
})

test('a change costs its commits, and to attach again costs none', async () => {
  const { world, a } = await scene()
  const charge = vi.spyOn(world.node(2).hub.debts, 'charge')
  const commitsOf = async (request: () => Promise<{ code: number }>): Promise<number> => {
    charge.mockClear()
    expect(await request()).toMatchObject({ code: 200 })
    const sum = charge.mock.calls.reduce((all, [, ms]) => all + ms, 0)
    return Math.floor(sum / work.commit)
  }
  const group = grpTopic(7, 1)
  const set = { kind: 'set', desc: { private: 'x' } } as const
  expect(await commitsOf(() => a.sub(group, { create: 'grp' }))).toBe(3)
  expect(await commitsOf(() => a.ask(group, set))).toBe(1)
  expect(await commitsOf(() => a.ask(group, { kind: 'leave', unsub: false }))).toBe(0)
  expect(await commitsOf(() => a.sub(group))).toBe(0)
})

test('a description costs its bytes', async () => {
  const { world, a } = await scene()
  await a.ask(team, { kind: 'set', desc: { public: { note: 'x'.repeat(100_000) } } })
  const charge = vi.spyOn(world.node(2).hub.debts, 'charge')
  expect(await a.ask(team, { kind: 'get', query: { what: ['desc'] } })).toHaveProperty('desc')
  const sum = charge.mock.calls.reduce((all, [, ms]) => all + ms, 0)
  expect(sum).toBeGreaterThanOrEqual(100_000 * work.byteOut)
})

test('a search of long messages costs more than one of short messages', async () => {
  const { world, a } = await scene()
  for (let i = 0; i < 2; i++) a.publish(team, 'é'.repeat(50_000))
  await world.settle()
  const charge = vi.spyOn(world.node(2).hub.debts, 'charge')
  const id = a.send(team, get('data', { data: { search: 'needle' } }))
  await world.settle()
  expect(a.answer(id)).toMatchObject({ code: 204 })
  const sum = charge.mock.calls.reduce((all, [, ms]) => all + ms, 0)
  expect(sum).toBeGreaterThanOrEqual(200_000 * work.searchedByte)
})

test('the first message since a time, whatever was deleted before and behind it', async () => {
  const { world, a } = await scene()
  const written: number[] = []
  for (let seq = 1; seq <= 200; seq++) {
    a.publish(team, `${seq}`)
    await world.settle(1_000)
    written.push(world.time.now())
  }
  const at = async (time: number) => {
    const id = a.send(team, get('data', { data: { time, limit: 1 } }))
    await world.settle()
    return a.answer(id)
  }
  const seqAt = async (time: number) => (await at(time)).params.seq
  expect(await seqAt(0)).toBe(1)
  for (const seq of [2, 57, 128, 200]) expect(await seqAt(written[seq - 2]!)).toBe(seq)
  expect(await at(written[199]!)).toMatchObject({ code: 204 })
  a.send(team, { kind: 'del', what: 'msg', delseq: [{ low: 40, hi: 60 }], hard: true })
  await world.settle()
  expect(await seqAt(written[55]!)).toBe(60)
  expect(await seqAt(written[30]!)).toBe(32)
})

test('members come in messages of limited size, each member once and with their card', async () => {
  const { world, a, join } = await scene()
  for (const uid of users.slice(1)) await (await join(uid)).sub(team)
  const id = a.send(team, get('sub'))
  await world.settle()
  const messages = a.got.filter((m) => m.meta?.id === id)
  expect(messages.length).toBeGreaterThan(5)
  for (const m of messages) expect(JSON.stringify(m).length).toBeLessThan(100_000)
  expect(messages.map(({ meta }) => meta.more ?? false)).toEqual(
    messages.map((_, i) => i < messages.length - 1),
  )
  const rows = rowsOf(a, id)
  expect(rows.map(({ user }) => user)).toEqual([anna, ...users.slice(1).reverse()])
  for (const { public: card } of rows) expect(card.picture).toHaveLength(20_000)
})

test('the list of chats begins with the newest message; a limit cuts behind that order', async () => {
  const { world, a, join } = await scene()
  const others = users.slice(1, 21)
  for (const uid of others) {
    await join(uid)
    await a.sub(p2pName(anna, uid))
  }
  await a.me()
  a.publish(p2pName(anna, others[3]!), 'newer')
  await world.settle()
  a.publish(team, 'newest')
  await world.settle()
  const topics = async (sub?: GetQuery['sub']): Promise<string[]> => {
    const id = a.send(meTopic(anna), get('sub', sub === undefined ? {} : { sub }))
    await world.settle()
    return rowsOf(a, id).map(({ topic }) => topic)
  }
  expect(await topics({ limit: 2 })).toEqual([team, others[3]])
  const all = await topics()
  expect(all.slice(0, 3)).toEqual([team, others[3], others.at(-1)])
  expect(new Set(all)).toEqual(new Set([team, ...others]))
  // With a time the oldest change comes first, so that a client can continue from its last row.
  expect((await topics({ ims: 1 })).slice(-2)).toEqual([others[3], team])
})

test('a list whose owner is lost in the middle is completed by the next owner', async () => {
  const { world, a, join } = await scene()
  for (const uid of users.slice(1)) await (await join(uid)).sub(team)
  const id = a.send(team, get('sub'))
  world.time.advance(0)
  while (rowsOf(a, id).length === 0) await world.settle(0)
  for (const group of world.groups.slice(1)) group.commits = false
  world.kill(1)
  await world.settle(6_000)
  expect(rowsOf(a, id).length).toBeLessThan(users.length)
  for (const group of world.groups.slice(1)) {
    group.commits = true
    group.elect(2)
  }
  await world.settle(6_000)
  expect(new Set(rowsOf(a, id).map(({ user }) => user))).toEqual(new Set(users))
})

test('the list of chats is refused while one of them has no owner: apps would never ask for that one again', async () => {
  const { world, a, join } = await scene(3)
  const partitionOfTeam = world.groupOf(team)
  expect(world.groupOf(meTopic(anna))).not.toBe(partitionOfTeam)
  const peer = users
    .slice(1)
    .find((uid) => [uid, p2pName(anna, uid)].every((it) => world.groupOf(it) !== partitionOfTeam))!
  await join(peer)
  await a.sub(p2pName(anna, peer))
  await a.me()
  partitionOfTeam.elect(3)
  await world.settle(500)
  world.kill(3)
  const all = a.send(meTopic(anna), get('sub'))
  const one = a.send(meTopic(anna), get('sub', { sub: { topic: p2pName(anna, peer) } }))
  await world.settle(4_100)
  expect([a.answer(all).code, rowsOf(a, all)]).toEqual([503, []])
  expect(rowsOf(a, one)).toMatchObject([{ topic: peer }])
})

test('nothing waits for a session that is gone', async () => {
  const { world, a } = await scene()
  for (let i = 0; i < 30; i++) a.publish(team, 'x'.repeat(100_000))
  await world.settle()
  a.isSlow = true
  let done = 0
  const request = { id: 'x', said: team, topic: team, asChan: false, command: get('data') }
  world.node(2).hub.request(a, request, () => done++)
  await world.settle()
  expect(done).toBe(0)
  a.gone()
  await world.settle()
  expect(done).toBe(1)
})

test('with ims, whoever has joined since comes with their card, however old that is', async () => {
  const { world, a, join } = await scene()
  const [ben, carl] = [await join(users[1]!), await join(users[2]!)]
  await carl.sub(team)
  const ims = world.time.now()
  await world.settle()
  await ben.sub(team)
  const { sub } = await a.ask(team, get('sub', { sub: { ims } }))
  expect(sub.filter((row: any) => row.public).map((row: any) => row.user)).toEqual([ben.uid])
})

test('with ims and a limit, chats that are only online leave the page to those with news', async () => {
  const { world, a, join } = await scene()
  const ben = await join(users[1]!)
  await a.sub(p2pName(anna, ben.uid))
  await a.me()
  const ims = world.time.now()
  await world.settle()
  a.publish(p2pName(anna, ben.uid), 'news')
  await world.settle()
  const list = async (limit: number) =>
    (await a.ask(meTopic(anna), get('sub', { sub: { ims, limit } }))).sub
  expect(await list(1)).toMatchObject([{ topic: ben.uid, seq: 1 }])
  expect(await list(2)).toMatchObject([{ topic: ben.uid }, { topic: team, online: true }])
})

test('with ims and a limit, a page does not end within a millisecond', async () => {
  const { world, a } = await scene()
  const groups = [1, 2, 3].map((n) => grpTopic(8, n))
  for (const group of groups) await a.sub(group, { create: 'grp' })
  await a.me()
  const ims = world.time.now()
  await world.settle()
  for (const group of groups) a.publish(group, 'at once')
  await world.settle()
  a.publish(team, 'later')
  await world.settle()
  const page = async (after: number): Promise<any[]> =>
    (await a.ask(meTopic(anna), get('sub', { sub: { ims: after, limit: 2 } }))).sub
  const first = await page(ims)
  const second = await page(Date.parse(first.at(-1).touched))
  const news = [...first, ...second].filter((row) => row.seq === 1).map((row) => row.topic)
  expect(new Set(news)).toEqual(new Set([...groups, team]))
})

test('with ims, a deleted account is named as gone: on `me`, and in its groups', async () => {
  const { world, a, join } = await scene()
  const ben = await join(users[1]!)
  for (const topic of [team, p2pName(anna, ben.uid)]) await ben.sub(topic)
  await a.me()
  const ims = world.time.now()
  await world.settle()
  await ben.ask(meTopic(ben.uid), { kind: 'del', what: 'user', hard: true })
  await world.settle()
  const gone = async (topic: typeof team) =>
    (await a.ask(topic, get('sub', { sub: { ims } }))).sub.filter((row: any) => row.deleted)
  expect(await gone(meTopic(anna))).toMatchObject([{ topic: ben.uid }])
  expect(await gone(team)).toMatchObject([{ user: ben.uid }])
})

test('with ims, the list says that a deleted message is not unread', async () => {
  const { world, a, join } = await scene()
  const ben = await join(users[1]!)
  await ben.sub(team)
  await a.me()
  ben.publish(team, 'oops')
  await world.settle()
  const ims = world.time.now()
  await world.settle()
  await a.ask(team, { kind: 'del', what: 'msg', delseq: [{ low: 1 }], hard: true })
  for (const group of world.groups.slice(1)) group.elect(2)
  await world.settle()
  const { sub } = await a.ask(meTopic(anna), get('sub', { sub: { ims } }))
  expect(sub).toMatchObject([{ topic: team, seq: 1, read: 1, clear: 1 }])
})

test('iOS gets neither a card from before bytes were counted, nor half a character in the name of a program', () => {
  const row = { public: { note: '語'.repeat(400_000) }, seen: { when: 1, ua: 'Eve\ud800' } }
  const shown = readable({ userAgent: 'tinode-swift/1.24' }, [row])
  expect(shown).toEqual([{ seen: { when: 1, ua: 'Eve\ufffd' } }])
})
