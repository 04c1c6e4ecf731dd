import { expect, test } from 'vitest'
import { People } from '../../src/admin/people.ts'
import { Accounts } from '../../src/api/accounts.ts'
import { listOperations } from '../../src/api/list-operations.ts'
import { userOperations } from '../../src/api/user-operations.ts'
import { numberKey } from '../../src/chat/row-bytes.ts'
import { tables } from '../../src/chat/tables.ts'
import { ScheduledLists } from '../../src/edge/scheduled.ts'
import { fileIdFromBytes } from '../../src/ids/file-id.ts'
import { fndTopic, grpTopic, meTopic, p2pName } from '../../src/ids/topic-name.ts'
import { userIdFromHalves } from '../../src/ids/user-id.ts'
import { entityKey, rowKey } from '../../src/partition/rows.ts'
import { topicKinds } from '../../src/wire/topic-messages.ts'
import { account, Client, World } from './world.ts'

// A row that cannot be parsed stops only its topic or user (P11).

const [anna, ben] = [userIdFromHalves(3, 1), userIdFromHalves(3, 2)]
const [good, bad] = [grpTopic(9, 1), grpTopic(9, 2)]
const file = fileIdFromBytes(Buffer.alloc(16, 1))
const subs = { kind: 'get', query: { what: ['sub'] } } as const

/** Anna and Ben have a chat, and are in two groups. Then Ben's account, one group and a file become unreadable. */
async function spoilt() {
  const world = await new World(3).start(1)
  for (const uid of [anna, ben]) await account(world, 1, uid, uid, 'auth', {}, ['travel'])
  const [a, b] = [new Client(world, 2, anna, 'sa'), new Client(world, 2, ben, 'sb')]
  for (const group of [good, bad]) {
    await a.sub(group, { create: 'grp', tags: ['travel'] })
    await b.sub(group)
  }
  await a.sub(p2pName(anna, ben))
  await a.me()
  b.gone()
  await world.settle(2_000)
  const { store, partition } = world.node(3)
  for (const name of [bad, ben, file]) {
    const row = rowKey(entityKey(name), tables.self, new Uint8Array(0))
    const key = Buffer.concat([partition(world.groupOf(name).id).rows.prefix, row])
    await store.write([{ key, value: Uint8Array.of(1) }])
  }
  for (const group of world.groups.slice(1)) group.elect(3)
  await world.settle(1_000)
  return { world, a }
}

const column = (rows: any[] | undefined, name: string) => rows?.map((row) => row[name]).toSorted()

test('the list of chats lacks only the unreadable group', async () => {
  const { a } = await spoilt()
  const { sub } = await a.ask(meTopic(anna), subs)
  expect(column(sub, 'topic')).toEqual([good, ben])
})

test('the list of members has an unreadable one without a card', async () => {
  const { a } = await spoilt()
  const { sub } = await a.ask(good, subs)
  expect(column(sub, 'user')).toEqual([anna, ben].toSorted())
  expect(column(sub, 'public')).toEqual([{ fn: anna }, undefined])
})

test('a search finds the others', async () => {
  const { a } = await spoilt()
  await a.sub(fndTopic(anna))
  await a.ask(fndTopic(anna), { kind: 'set', desc: { public: 'travel' } })
  const { sub } = await a.ask(fndTopic(anna), subs)
  expect(column(sub, 'topic')).toEqual([good])
})

test('nobody is told that an unreadable user does not exist', async () => {
  const { a } = await spoilt()
  await a.sub(grpTopic(9, 3), { create: 'grp' })
  const invited = await a.ask(grpTopic(9, 3), { kind: 'set', sub: { user: ben } })
  expect(invited.code).toBe(503)
})

test('a member of the unreadable group comes to `me` without waiting for it', async () => {
  const { world } = await spoilt()
  const elsewhere = new Client(world, 1, anna, 'elsewhere')
  const id = elsewhere.send(meTopic(anna), { kind: 'sub' })
  await world.settle(200)
  expect(elsewhere.answer(id)?.code).toBe(200)
})

test.for(['watch', 'interest'] as const)(
  'the owner of an unreadable group gets no flood of the kind %s',
  async (kind) => {
    const { world } = await spoilt()
    await new Client(world, 1, anna, 'elsewhere').me()
    let calls = 0
    const post = world.post.bind(world)
    world.post = (from, to, m) => {
      if (m[0] === topicKinds[kind] && m[2] === bad) calls++
      return post(from, to, m)
    }
    await world.settle(10_000)
    expect(calls).toBeGreaterThan(0)
    expect(calls).toBeLessThan(10)
  },
)

test('the list of scheduled messages has those of the other topics; who asks that one hears of the fault', async () => {
  const { world } = await spoilt()
  const { hub } = world.node(2)
  const idempotencyKey = { key: '1'.repeat(16), request: 1 }
  const message = { at: world.time.now() + 60_000, head: null, content: '"later"', idempotencyKey }
  void hub.order(good, { kind: 'schedule', uid: anna, ...message })
  await world.settle()
  const [maker, all] = [new ScheduledLists(1, world.time), { maxBytes: () => Infinity }]
  const lists = Promise.all([maker.inAll(hub, anna, all), maker.inTopic(hub, anna, bad, all)])
  await world.settle()
  expect(await lists).toMatchObject([{ messages: [{ topic: good }] }, { why: 'internal' }])
})

test('the API counts what is unread in the other topics', async () => {
  const { world, a } = await spoilt()
  const carl = userIdFromHalves(3, 3)
  await account(world, 1, carl, carl)
  const c = new Client(world, 2, carl, 'sc')
  await c.sub(good)
  c.publish(good, 'news')
  await world.settle()
  const { hub } = world.node(2)
  const unread = userOperations.find(({ path }) => path.endsWith('/unread'))!
  const answer = unread.run(
    { hub, accounts: new Accounts(hub) } as any,
    { params: { user: a.uid } } as any,
  )
  const [found] = await Promise.all([answer, world.settle()])
  expect(found).toEqual({ unread: 1, topics: [{ topic: good, unread: 1, last: 1 }] })
})

test('administrators find the unreadable group until they delete it; the API lists only the other', async () => {
  const { world } = await spoilt()
  const { hub } = world.node(2)
  const settled = async <T>(asked: Promise<T>) => (await Promise.all([asked, world.settle()]))[0]
  const people = new People({ topics: hub, inspection: hub.inspection, clock: world.time } as any)
  const listed = async () =>
    column(((await settled(people.find('groups', '', ''))) as any).value.found, 'topic')
  expect(await listed()).toEqual([good, bad].toSorted())
  const written = await settled(people.messages(bad, { since: 1, from: anna }, 'root'))
  expect(written).toMatchObject({ error: 'internal' })
  const list = listOperations.find(({ path }) => path === '/v1/groups')!
  const page = await settled(list.run({ hub } as any, { app: {}, query: { limit: 9 } } as any))
  expect(page).toMatchObject({ groups: [{ topic: good }] })
  await settled(people.deleteTopic(bad, 'root'))
  expect(await listed()).toEqual([good])
})

test('the files of a user come with those of which nobody knows the uploader', async () => {
  const { world } = await spoilt()
  const { hub } = world.node(2)
  const people = new People({ topics: hub, inspection: hub.inspection, clock: world.time } as any)
  const [page] = await Promise.all([people.files.list(anna, ''), world.settle()])
  expect(page).toMatchObject({ value: { files: [], unreadable: [file], next: null } })
})

test('a search of messages in all topics goes on behind one with an unreadable message', async () => {
  const { world, a } = await spoilt()
  const busy = grpTopic(9, 3)
  await a.sub(busy, { create: 'grp' })
  for (const topic of [good, busy]) {
    a.publish(topic, 'needle')
    await world.settle()
  }
  const { store, partition } = world.node(3)
  const row = rowKey(entityKey(busy), tables.messages, numberKey(1))
  const key = Buffer.concat([partition(world.groupOf(busy).id).rows.prefix, row])
  await store.write([{ key, value: Uint8Array.of(1) }])
  const query = { what: ['data'], data: { search: 'needle' } } as const
  const { params } = await a.ask(meTopic(anna), { kind: 'get', query })
  expect(params).toEqual({ what: 'data', count: 1, found: { [good]: [1] }, more: true })
})
