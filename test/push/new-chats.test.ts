import { expect, test } from 'vitest'
import { grpTopic, meTopic, p2pName } from '../../src/ids/topic-name.ts'
import type { TopicName } from '../../src/ids/topic-name.ts'
import { userIdFromBigInt } from '../../src/ids/user-id.ts'
import { fullBytes } from '../../src/owner/large-answers.ts'
import { group, Scene } from '../conformance/topic.ts'
import { account, Client } from '../topic/world.ts'
import { Phones } from './phones.ts'

/** Ben has a phone, and is not in the group of the others. */
async function people(others = 1, settings = {}) {
  const { world, clients } = await Scene.make({ nodes: 2, owner: 1, place: () => 2 }, others)
  const ann = clients[0]!
  const ben = new Client(world, 1, userIdFromBigInt(77n), 'ben')
  await account(world, 1, ben.uid, 'ben')
  const phones = new Phones(world, settings)
  await phones.register(ben, 'phone', 'android')
  const invite = async (topic: TopicName = group) => {
    expect(await ann.ask(topic, { kind: 'set', sub: { user: ben.uid } })).toMatchObject({
      code: 200,
    })
  }
  const remove = () => ann.ask(group, { kind: 'del', what: 'sub', user: ben.uid, hard: false })
  /** The topics of all notices so far. */
  const heard = async (ms = 4_000): Promise<string[]> => {
    await world.settle(ms)
    return phones.got.map(({ data }) => data.topic)
  }
  const chat = p2pName(ann.uid, ben.uid)
  return { world, clients, ann, ben, chat, phones, invite, remove, heard }
}
type People = Awaited<ReturnType<typeof people>>

test('who is added to a group hears of it, and the system shows that on both kinds of phones', async () => {
  const { ann, phones, invite, heard } = await people()
  ann.publish(group, 'before')
  await heard(100)
  await invite()
  await heard()
  const alert = { title: 'New chat', body: 'user0: Team' }
  expect(phones.got).toMatchObject([
    {
      token: 'phone',
      data: { what: 'sub', topic: group, xfrom: ann.uid },
      android: { notification: { ...alert, tag: group } },
      apns: { payload: { aps: { alert, badge: 1 } } },
    },
  ])
})

test('who begins a chat does not hear of it, and the other one does, once: also with a new owner', async () => {
  const { world, ann, chat, phones, heard } = await people()
  await phones.register(ann, 'own', 'ios')
  await ann.sub(chat)
  expect(await heard()).toEqual([ann.uid])
  expect(phones.got[0]).toMatchObject({
    token: 'phone',
    android: { notification: { body: 'user0' } },
  })
  for (const each of world.groups.slice(1)) each.elect(2)
  expect(await heard()).toEqual([ann.uid])
})

test('without content the notice names nobody', async () => {
  const { ann, phones, invite, heard } = await people(1, { content: false })
  await invite()
  expect(await heard()).toEqual([group])
  expect(JSON.stringify(phones.got)).not.toMatch(new RegExp(`Team|user0|${ann.uid}`))
})

test.for<[string, (it: People) => Promise<unknown>]>([
  ['he joins by himself', ({ ben }) => ben.sub(group)],
  ['he is removed at once', ({ invite, remove }) => invite().then(remove)],
  [
    'a message follows, which has its own notice',
    ({ ann, chat }) => ann.sub(chat).then(() => ann.publish(chat, 'hello')),
  ],
  [
    'a message brings him back into a chat',
    async ({ ann, ben, chat }) => {
      await ben.sub(chat)
      await ann.sub(chat)
      await ben.ask(chat, { kind: 'leave', unsub: true })
      ann.publish(chat, 'hello')
    },
  ],
  [
    'she only opens a chat that he has left',
    async ({ world, ann, ben, chat }) => {
      await ben.sub(chat)
      await ben.ask(chat, { kind: 'leave', unsub: true })
      await world.settle(10)
      await ann.sub(chat)
    },
  ],
  [
    'he lets strangers begin a chat, but not write',
    async ({ ann, ben, chat }) => {
      await ben.ask(meTopic(ben.uid), { kind: 'set', desc: { defacs: { auth: 'JRP' } } })
      await ann.sub(chat)
    },
  ],
  [
    'a program adds him, as an import does',
    ({ ann, ben }) => ann.ask(group, { kind: 'set', sub: { user: ben.uid }, byProgram: true }),
  ],
  [
    'he had muted the group when he left it',
    async ({ ben, invite }) => {
      await ben.sub(group, { mode: 'JRW' })
      await ben.ask(group, { kind: 'leave', unsub: true })
      await invite()
    },
  ],
  [
    'he has blocked her',
    async ({ ann, ben, chat }) => {
      await ben.sub(chat, { mode: 'N' })
      await ann.sub(chat)
      await ann.ask(group, { kind: 'set', sub: { user: ben.uid } })
    },
  ],
])('there is no notice of a new chat if %s', async ([, happen]) => {
  const it = await people()
  await happen(it)
  expect(await it.heard()).toEqual([])
})

test('one person makes a phone buzz once in an hour, whatever groups she tries', async () => {
  const { world, ann, invite, remove, heard } = await people()
  const other = grpTopic(5, 5)
  await ann.sub(other, { create: 'grp' }, 'new2')
  await invite()
  await heard()
  await remove()
  ann.publish(group, 'while he is out')
  await invite()
  await invite(other)
  expect(await heard()).toEqual([group])
  await remove()
  world.time.advance(3_600_000)
  await heard(1_000)
  await invite()
  expect(await heard()).toEqual([group, group])
})

test('many people make it buzz five times', async () => {
  const { clients, ben, heard } = await people(7)
  for (const client of clients) await client.sub(p2pName(client.uid, ben.uid))
  expect(await heard()).toHaveLength(5)
})

test.for([
  ['is tried again', false, [group]],
  ['does not come behind a message', true, []],
] as const)('a notice that Firebase did not take %s', async ([, isWritten, expected]) => {
  const { ann, phones, invite, heard } = await people()
  phones.isDown = true
  await invite()
  await heard()
  if (isWritten) ann.publish(group, 'hello')
  await heard(100)
  phones.isDown = false
  expect(await heard(10_000)).toEqual(expected)
})

test('the notice waits while the link from the owner of the group is full', async () => {
  const { world, ann, ben, invite, heard } = await people()
  const far = [1, 2, 3, 4]
    .map((n) => grpTopic(9, n))
    .find((it) => world.groupOf(it) !== world.groupOf(ben.uid))!
  await ann.sub(far, { create: 'grp' })
  world.groupOf(ben.uid).elect(2)
  await invite(far)
  world.waiting.set('1 2', fullBytes + 1)
  expect(await heard(3_500)).toEqual([])
  world.waiting.clear()
  expect(await heard()).toEqual([far])
})

test.for([
  ['sends the notice at once', false, 100, [group]],
  ['waits only so long for a service that fails, and logs what is lost', true, 1_100, []],
] as const)('a node that stops %s', async ([, isDown, ms, topics]) => {
  const { world, phones, invite, heard } = await people()
  phones.isDown = isDown
  await invite()
  await world.settle()
  const side = phones.sides[0]!
  let isClosed = false
  void side.drain(1_000).then(() => {
    side.close()
    isClosed = true
  })
  expect(await heard(ms)).toEqual(topics)
  expect(isClosed).toBe(true)
  expect(phones.warnings.filter((it) => 'notices' in it)).toEqual(isDown ? [{ notices: 1 }] : [])
})
