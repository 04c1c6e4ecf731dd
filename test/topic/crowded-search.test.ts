import { expect, test } from 'vitest'
import { fndTopic, grpTopic, meTopic } from '../../src/ids/topic-name.ts'
import { userIdFromHalves } from '../../src/ids/user-id.ts'
import { Client, World, account } from './world.ts'

const [ben, anna, carl] = [userIdFromHalves(3, 1), userIdFromHalves(3, 2), userIdFromHalves(3, 3)]

/** As with a heap of 64 MB. */
const longAnswerBytes = 8 * 1024 * 1024

async function people() {
  const world = await new World(2, undefined, undefined, undefined, longAnswerBytes).start(1)
  await account(world, 1, anna, 'anna')
  await account(world, 1, ben, 'benny', 'auth', {}, ['basic:benny', 'music', 'travel'])
  await account(world, 1, carl, 'carl')
  const [a, b, c] = [anna, ben, carl].map((uid) => new Client(world, 1, uid, `s${uid}`))
  return { world, a: a!, b: b!, c: c! }
}

const setText = (client: Client, text: string): any =>
  client.answer(client.send(fndTopic(client.uid), { kind: 'set', desc: { public: text } }))

async function search(client: Client, text: string): Promise<any[]> {
  setText(client, text)
  const { sub, code } = await client.ask(fndTopic(client.uid), {
    kind: 'get',
    query: { what: ['sub'] },
  })
  return code === 204 ? [] : sub
}

test.each(['benny', 'travel'])('one large card hides nobody who is found by %s', async (text) => {
  const { world, a, c } = await people()
  const group = grpTopic(9, 1)
  const desc = { public: { fn: 'Large', note: 'x'.repeat(512 * 1024 - 100) } }
  await c.sub(group, { create: 'grp', desc, tags: ['alias:benny', 'benny', 'travel'] })
  await world.settle()
  const large = [group, 'Large']
  const small = [ben, 'benny']
  expect((await search(a, text)).map((row) => [row.topic, row.public.fn])).toEqual(
    text === 'benny' ? [small, large] : [large, small], // a login ranks before an alias
  )
})

test('nobody is found by a tag that they have given up, though the index has not heard of that', async () => {
  const { world, a, b } = await people()
  expect(world.groupOf('tag:music')).not.toBe(world.groupOf(ben))
  world.groupOf(ben).elect(2)
  await b.me()
  const { topics } = world.node(1)
  const receive = topics.receive.bind(topics)
  topics.receive = (from, message) => {
    if (!JSON.stringify(message).includes('"gone":true')) receive(from, message)
  }
  const tags = ['basic:benny', 'travel']
  expect(await b.ask(meTopic(ben), { kind: 'set', tags })).toMatchObject({ code: 200 })
  expect(await search(a, 'music')).toEqual([])
  expect(await search(a, 'travel music')).toEqual([])
  expect(await search(a, 'travel,music')).toMatchObject([{ topic: ben, private: ['travel'] }])
})

test('P10: the long search texts of all sessions of a user have a bound, and leave room for others', async () => {
  const { world, a, c } = await people()
  const book = 'ann@example.com,'.repeat(4_000)
  const sessions = Array.from({ length: 100 }, (_, n) => c.beside(`c${n}`))
  const codes = sessions.map((session) => setText(session, book).code)
  expect(new Set(codes)).toEqual(new Set([200, 503]))
  expect(setText(a, book)).toMatchObject({ code: 200 })
  expect(await search(c, 'travel')).toHaveLength(1)
  a.gone()
  for (const [n, session] of sessions.entries())
    if (n % 2 === 0) session.gone()
    else setText(session, 'short')
  expect(world.node(1).counts.get('kept_page_bytes')).toBe(0)
})
