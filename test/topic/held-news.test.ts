import { expect, test } from 'vitest'
import type { Command } from '../../src/chat/command.ts'
import { HeldNews, maxHeldNews, maxHoldMs } from '../../src/edge/held-news.ts'
import { meTopic, p2pName } from '../../src/ids/topic-name.ts'
import { limits } from '../../src/limits.ts'
import { topicKinds } from '../../src/wire/topic-messages.ts'
import { group, Scene } from '../conformance/topic.ts'
import { VirtualTime } from '../peer/virtual-time.ts'
import { LateLinks } from './late-links.ts'

// Apps believe what comes last. So no answer may come behind news that is newer than it.

const list: Command = { kind: 'get', query: { what: ['sub'] } }

/** The group has one message. The member chats with its admin, and has a session on `me`, where cards come when `letGo` says so. */
async function scene() {
  const { world, clients } = await Scene.make({ nodes: 3, owner: 1, place: (i) => i + 2 }, 2)
  const [admin, member] = [clients[0]!, clients[1]!]
  const [me, chat] = [meTopic(member.uid), p2pName(admin.uid, member.uid)]
  admin.publish(group, 'first')
  await admin.sub(chat)
  const app = member.beside('app')
  await app.me()
  await world.settle()
  const post = world.post.bind(world)
  const cards: (() => void)[] = []
  world.post = (from, to, m) =>
    from === 3 && m[0] === topicKinds.entityRequest && m[3].kind === 'card'
      ? cards.push(() => post(from, to, m)) > 0
      : post(from, to, m)
  const letGo = () => {
    world.post = post
    for (const send of cards) send()
    return world.settle()
  }
  app.got.length = 0
  const told = (): string[] =>
    app.got.flatMap(({ meta, pres, info }) => {
      if (meta !== undefined) return ['desc', 'sub', 'aux'].filter((part) => part in meta)
      return (pres ?? info)?.what ?? []
    })
  return { world, admin, member, app, me, chat, letGo, told }
}
type It = Awaited<ReturnType<typeof scene>>

const changes = {
  gone: ({ admin, member }) =>
    admin.send(group, { kind: 'del', what: 'sub', user: member.uid, hard: false }),
  acs: ({ admin, member }) =>
    admin.send(group, { kind: 'set', sub: { user: member.uid, mode: 'JRP' } }),
  upd: ({ admin }) => admin.send(group, { kind: 'set', desc: { public: { fn: 'New' } } }),
  aux: ({ admin }) => admin.send(group, { kind: 'set', aux: { pins: [1] } }),
  msg: ({ admin }) => admin.publish(group, 'more'),
  read: ({ member }) => member.send(group, { kind: 'note', what: 'read', seq: 1 }),
  kp: ({ admin }) => admin.send(group, { kind: 'note', what: 'kp', seq: 0 }),
  del: ({ admin }) =>
    admin.send(group, { kind: 'del', what: 'msg', delseq: [{ low: 1 }], hard: true }),
} satisfies { [what: string]: (it: It) => unknown }

async function change(it: It, what: keyof typeof changes): Promise<void> {
  await it.world.settle(50)
  changes[what](it)
  await it.world.settle()
}

test.for([
  ['chats', 'gone'],
  ['chats', 'acs'],
  ['chats', 'upd'],
  ['chats', 'msg'],
  ['chats', 'read'],
  ['members', 'acs'],
  ['members', 'aux'],
  ['members', 'read'],
] as const)('a list of %s comes before a newer `%s`', async ([rows, what]) => {
  const it = await scene()
  if (rows === 'chats') it.app.send(it.me, list)
  else it.app.send(group, { kind: 'sub', get: { what: ['sub'] } })
  await change(it, what)
  await it.letGo()
  expect([...new Set(it.told())]).toEqual(['sub', what])
})

test('so does the description of a chat, which waits for the other one’s card', async () => {
  const { world, admin, member, app, chat, letGo, told } = await scene()
  app.send(chat, { kind: 'sub', get: { what: ['desc'] } })
  await world.settle(50)
  await admin.ask(chat, { kind: 'set', sub: { user: member.uid, mode: 'JRPA' } })
  await letGo()
  expect(told()).toEqual(['desc', 'acs'])
})

test.for(['kp', 'del'] as const)('no list undoes `%s`, so it does not wait', async (what) => {
  const it = await scene()
  it.app.send(group, { kind: 'sub', get: { what: ['sub'] } })
  await change(it, what)
  expect(it.told()).toContain(what)
})

test('a list that is stuck holds news back only for a while', async () => {
  const it = await scene()
  it.app.send(it.me, list)
  await change(it, 'msg')
  await it.world.settle(maxHoldMs)
  expect(it.told()).toEqual(['msg'])
})

test('what has waited is told before the session leaves, and not in its next stay', async () => {
  const it = await scene()
  it.app.send(group, { kind: 'sub', get: { what: ['sub'] } })
  await change(it, 'acs')
  await it.app.ask(group, { kind: 'leave', unsub: false })
  expect(it.told()).toEqual(['acs'])
  await it.letGo()
  expect(it.told()).toEqual(['acs', 'sub'])
})

test('a list of an earlier stay comes before that of the next `{sub}`', async () => {
  const { world, admin, member, letGo } = await scene()
  await letGo()
  const [post, cards] = [world.post.bind(world), [] as (() => void)[]]
  world.post = (from, to, m) =>
    m[0] === topicKinds.entityRequest && m[2] === member.uid && m[3].kind === 'card'
      ? cards.push(() => post(from, to, m)) > 0
      : post(from, to, m)
  const enter = () => admin.sub(group, { get: { what: ['sub'] } })
  await enter()
  await admin.ask(group, { kind: 'leave', unsub: false })
  await member.ask(group, { kind: 'leave', unsub: true })
  await enter()
  for (const send of cards) send()
  await world.settle()
  expect(admin.got.flatMap(({ meta }) => meta?.sub.length ?? [])).toEqual([2, 1])
})

test('news waits for a list as long as that waits for one of an earlier stay', async () => {
  const { world, admin, member, letGo } = await scene()
  await letGo()
  const post = world.post.bind(world)
  world.post = (from, to, m) =>
    (m[0] === topicKinds.entityRequest && m[2] === member.uid && m[3].kind === 'card') ||
    post(from, to, m)
  const enter = () => admin.sub(group, { get: { what: ['sub'] } })
  await enter()
  await admin.ask(group, { kind: 'leave', unsub: false })
  await member.ask(group, { kind: 'leave', unsub: true })
  await enter()
  admin.got.length = 0
  await admin.beside('other').ask(group, { kind: 'set', sub: { mode: 'JRWASDO' } })
  await world.settle(limits.requestDeadlineMs + maxHoldMs)
  const told = admin.got.map(({ ctrl, meta, pres }) => ctrl?.code ?? meta?.sub.length ?? pres.what)
  expect(told).toEqual([503, 1, 'acs'])
})

test('news of a message is dropped if the session has got a later one meanwhile', async () => {
  const it = await scene()
  it.app.send(it.me, list)
  await change(it, 'msg')
  await it.app.sub(group)
  await change(it, 'msg')
  await it.letGo()
  expect(it.app.data(group)).toEqual([[3, 'more']])
  expect(it.app.got.flatMap(({ pres }) => (pres?.what === 'msg' ? pres.seq : []))).toEqual([3])
})

test('so is a `gone`, if the session has joined again', async () => {
  const it = await scene()
  it.app.send(it.me, list)
  await change(it, 'gone')
  expect(await it.app.sub(group)).toMatchObject({ code: 200 })
  await it.letGo()
  expect(it.told()).not.toContain('gone')
})

const ownChanges = {
  acs: { kind: 'set', sub: { mode: 'JRWP' } },
  upd: { kind: 'set', desc: { private: { arch: true } } },
  read: { kind: 'note', what: 'read', seq: 1 },
  gone: { kind: 'leave', unsub: true },
} satisfies { [what: string]: Command }

test.for(Object.entries(ownChanges))(
  'a session hears of its own `%s` behind a list that is older, and only then',
  async ([what, command]) => {
    for (const isListed of [true, false]) {
      const { world, app, me, letGo } = await scene()
      await app.sub(group)
      if (isListed) app.send(me, list)
      await world.settle(50)
      app.send(group, command)
      await world.settle()
      app.got.length = 0
      await letGo()
      const onMe = app.got.map(({ meta, pres }) => (meta === undefined ? pres?.what : 'sub'))
      expect(onMe).toEqual(isListed ? ['sub', what] : [])
    }
  },
)

test.for(['msg', 'acs'] as const)(
  'the `%s` that an open topic has told comes again behind a list of chats',
  async (what) => {
    const it = await scene()
    await it.app.sub(group)
    it.app.send(it.me, list)
    await change(it, what)
    await it.letGo()
    expect(it.app.got.at(-1)?.pres).toMatchObject({ topic: 'me', what })
  },
)

test('a session that has left and joined again does not hear of its own `gone`', async () => {
  const { world, app, me, letGo, told } = await scene()
  await app.sub(group)
  app.send(me, list)
  await world.settle(50)
  const post = world.post.bind(world)
  const late: (() => void)[] = []
  world.post = (from, to, m) =>
    m[0] === topicKinds.events && m[1] === me
      ? late.push(() => post(from, to, m)) > 0
      : post(from, to, m)
  await app.ask(group, { kind: 'leave', unsub: true })
  await app.sub(group)
  await world.settle()
  expect(late).not.toEqual([])
  for (const send of late) send()
  await world.settle()
  await letGo()
  expect(told()).not.toContain('gone')
})

test('a change of rights that has waited is followed by the session’s own later one', async () => {
  const { world, member, app, letGo } = await scene()
  app.send(group, { kind: 'sub', get: { what: ['sub'] } })
  await world.settle(50)
  await member.ask(group, { kind: 'set', sub: { mode: 'JRWS' } })
  expect(await app.ask(group, { kind: 'set', sub: { mode: 'JRWPS' } })).toMatchObject({ code: 200 })
  await letGo()
  expect(app.got.flatMap(({ pres }) => pres?.dacs ?? [])).toEqual([{ want: '-P' }, { want: '+P' }])
})

test('news waits for all earlier answers, and for no later one', () => {
  const [held, time, told] = [new HeldNews(), new VirtualTime(), [] as number[]]
  const ends = [0, 1, 2].map((n) => {
    const end = held.begin(time)
    held.add(() => told.push(n))
    return end
  })
  ends[1]!()
  expect(told).toEqual([])
  ends[0]!()
  expect(told).toEqual([0, 1])
  expect(time.waiting).toBe(1)
})

test('news waits for a list that waits for its turn, also if another list has given up', () => {
  const [held, time, told] = [new HeldNews(), new VirtualTime(), [] as string[]]
  const [first, second] = [0, 1].map(() => ({ end: held.begin(time), goOn: held.prolong() }))
  held.add(() => told.push('news'))
  second!.goOn()
  second!.end()
  time.advance(maxHoldMs)
  expect(told).toEqual([])
  first!.goOn()
  time.advance(maxHoldMs)
  expect(told).toEqual(['news'])
})

test('too much news waits no longer, and keeps its order', () => {
  const [held, told] = [new HeldNews(), [] as number[]]
  held.begin(new VirtualTime())
  const news = Array.from({ length: maxHeldNews + 1 }, (_, n) => n)
  for (const n of news) held.add(() => told.push(n))
  expect(told).toEqual(news)
})

test('a session that waits for `me` gets no news of a watch that has ended meanwhile', async () => {
  const { world, admin, member, app, me, letGo } = await scene()
  await letGo()
  const links = new LateLinks(world)
  links.hold(3, 1)
  const next = member.beside('next')
  next.send(me, { kind: 'sub', get: { what: ['sub'] } })
  await admin.me()
  await world.settle()
  expect(app.pres('on')).toMatchObject([{ src: admin.uid }])
  app.gone()
  admin.gone()
  await world.settle(1_200)
  links.release(3, 1)
  await world.settle(1_500)
  expect(next.got[0]).toMatchObject({ ctrl: { code: 200 } })
  expect(next.pres('on').map(({ src }) => src)).not.toContain(admin.uid)
})
