import { expect, test } from 'vitest'
import type { Calls, OwnerCaller } from '../../src/edge/calls.ts'
import { maxWatchCalls, WatchCalls } from '../../src/edge/watch-calls.ts'
import { meTopic, p2pName } from '../../src/ids/topic-name.ts'
import { noMetrics } from '../../src/ports.ts'
import { topicKinds } from '../../src/wire/topic-messages.ts'
import type { TopicMessage } from '../../src/wire/topic-messages.ts'
import { group, Scene } from '../conformance/topic.ts'
import { proxyWorld, uid } from './proxy-world.ts'
import { Client } from './world.ts'

/** Who is online, and what is told of it, when things happen at awkward moments. */
const spread = { nodes: 3, owner: 1, place: (i: number) => (i % 2) + 2 }
const graceMs = 1_000

/** a sits on `me`; b is a contact who comes and goes. */
async function contacts() {
  const scene = await Scene.make(spread, 2)
  const { world } = scene
  const [a, b] = [scene.client(0), scene.client(1)]
  const chat = p2pName(a.uid, b.uid)
  await a.sub(chat)
  const onMe = new Client(world, 2, a.uid, 'on-me')
  await onMe.me()
  await world.settle(graceMs + 200)
  onMe.got.length = 0
  const told = () => onMe.got.flatMap((m) => (m.pres?.src === b.uid ? [m.pres.what] : []))
  return { world, a, b, chat, onMe, told }
}

test.for([0, 1, 2, 3, 5, 8, 13, 30])(
  'visits of %i turns leave nobody online, wherever they end',
  async (turns) => {
    const { world, b, chat, told } = await contacts()
    for (let visit = 0; visit < 5; visit++) {
      const session = new Client(world, 1 + (visit % 3), b.uid, `visit${visit}`)
      void session.me()
      for (let turn = 0; turn < turns; turn++) {
        world.time.advance(0)
        await Promise.resolve()
      }
      session.gone()
    }
    await world.settle(graceMs + 500)
    expect(told().at(-1) ?? 'off').toBe('off')
    expect(world.node(1).owner.online(chat, b.uid)).toBe(false)
  },
)

test('a session that ends in the background does not count for when its user was last seen', async () => {
  const { world, a, b, chat } = await contacts()
  const visit = async (userAgent: string, isBackground: boolean): Promise<Client> => {
    const session = Object.assign(b.beside(userAgent), { userAgent, isBackground })
    await session.me()
    return session
  }
  const seenAfter = async (...sessions: Client[]): Promise<unknown> => {
    for (const session of sessions) session.gone()
    await world.settle(graceMs + 200)
    return (await a.ask(chat, { kind: 'get', query: { what: ['desc'] } })).desc.seen
  }
  const seen = await seenAfter(await visit('phone', false))
  expect(seen).toMatchObject({ ua: 'phone' })
  expect(await seenAfter(await visit('push', true))).toEqual(seen)
  const both = [await visit('tablet', false), await visit('later push', true)]
  expect(await seenAfter(...both)).toMatchObject({ ua: 'tablet' })
})

test('who has muted a chat hears that the other one has a new name', async () => {
  const { world, a, b, chat, told } = await contacts()
  await a.ask(chat, { kind: 'set', sub: { mode: 'JRWA' } })
  await b.ask(meTopic(b.uid), { kind: 'set', desc: { public: { fn: 'Robert' } } })
  await world.settle()
  expect(told()).toContain('upd')
})

test('a visit while the chat has no owner leaves nobody online', async () => {
  const { world, b, chat, told } = await contacts()
  world.cut.add('3 1')
  const session = new Client(world, 3, b.uid, 'visit')
  void session.me()
  await world.settle(50)
  session.gone()
  world.cut.clear()
  for (const line of world.groups.slice(1)) line.elect(2)
  await world.settle(5_000)
  expect(told().at(-1) ?? 'off').toBe('off')
  expect(world.node(2).owner.online(chat, b.uid)).toBe(false)
})

test('a session that leaves a group while it is let in is not there', async () => {
  const { world, a, b } = await contacts()
  const session = new Client(world, 3, b.uid, 'visit')
  b.gone()
  await world.settle(graceMs + 200)
  a.got.length = 0
  for (let visit = 0; visit < 3; visit++) {
    session.send(group, { kind: 'sub' })
    session.send(group, { kind: 'leave', unsub: false })
  }
  session.send(group, { kind: 'sub', mode: 'X' }) // refused
  await world.settle(graceMs + 500)
  expect(a.pres('on').length).toBe(a.pres('off').length)
  expect(world.node(1).owner.online(group, b.uid)).toBe(false)
})

test('a message that comes as soon as `{sub me}` is answered is told', async () => {
  const { world, a, b } = await contacts()
  const session = new Client(world, 3, b.uid, 'late')
  const id = session.send(b.uid as never, { kind: 'sub' }, 'me')
  while (session.answer(id) === undefined) {
    world.time.advance(0)
    await Promise.resolve()
  }
  a.publish(group, 'x')
  await world.settle()
  expect(session.pres('msg')).toMatchObject([{ src: group, seq: 1, act: a.uid }])
})

test.for(['begins it', 'is written to'])(
  'a new chat: both hear that the other one is online, also if the node of who %s learns of it late',
  async (late) => {
    const scene = await Scene.make(spread, 12)
    const { world } = scene
    const apart = (one: string, other: string) => world.groupOf(one) !== world.groupOf(other)
    const pairs = scene.uids.flatMap((a) => scene.uids.map((b) => [a, b] as const))
    const [first, second] = pairs.find(
      ([a, b]) => a !== b && apart(a, b) && apart(a, p2pName(a, b)) && apart(b, p2pName(a, b)),
    )!
    const [a, b] = [new Client(world, 2, first, 'a'), new Client(world, 3, second, 'b')]
    for (const client of [a, b]) await client.me()
    await world.settle()
    const held = world.groupOf(late === 'begins it' ? first : second)
    held.commits = false
    a.send(p2pName(first, second), { kind: 'sub' })
    await world.settle()
    held.commits = true
    held.commit()
    await world.settle()
    const on = ({ got }: Client) =>
      got.filter(({ pres }) => pres?.what === 'on').map(({ pres }) => pres)
    expect(on(a)).toMatchObject([{ topic: 'me', src: second }])
    expect(on(b)).toMatchObject([{ topic: 'me', src: first }])
  },
)

test('who comes back while the owner of a chat is slow to answer stays online, and hears of messages', async () => {
  const { world, a, b, chat } = await contacts()
  const post = world.post.bind(world)
  const held: (() => void)[] = []
  world.post = (from, to, m) =>
    m[0] === topicKinds.interested ? held.push(() => post(from, to, m)) > 0 : post(from, to, m)
  const [first, second] = [b.beside('first'), b.beside('second')]
  first.send(meTopic(b.uid), { kind: 'sub' })
  await world.settle(50)
  first.gone()
  second.send(meTopic(b.uid), { kind: 'sub' })
  await world.settle(50)
  world.post = post
  for (const send of held) send()
  await world.settle(graceMs + 500)
  a.publish(chat, 'hello')
  await world.settle()
  expect(second.pres('msg')).toHaveLength(1)
  expect(world.node(1).owner.online(chat, b.uid)).toBe(true)
})

test('a session that is let in after its node has given up is not there', async () => {
  const { world, b } = await contacts()
  b.gone()
  await world.settle(graceMs + 200)
  const raft = world.groupOf(group)
  raft.commits = false
  const session = b.beside('late')
  const id = session.send(group, { kind: 'sub', mode: 'JRWP' })
  await world.settle(4_200)
  expect(session.answer(id)).toMatchObject({ code: 504 })
  raft.commits = true
  raft.commit()
  await world.settle(graceMs + 500)
  expect(world.node(1).owner.reads(group, b.uid)).toBe(false)
  expect(world.node(1).owner.online(group, b.uid)).toBe(false)
})

test('the owner of a deleted group forgets who was there', async () => {
  const { world, a, b } = await contacts()
  const { owner } = world.node(1)
  await b.beside('b on me').me()
  const before = owner.topicCount
  expect(await a.ask(group, { kind: 'del', what: 'topic', hard: true })).toMatchObject({
    code: 200,
  })
  await world.settle(graceMs + 500)
  expect(owner.sessions(group)).toBe(0)
  expect(owner.topicCount).toBe(before - 1)
})

test('of many changes that wait for their turn the owner is told only the last', () => {
  const answers: OwnerCaller['answered'][] = []
  const sent: TopicMessage[] = []
  const begin: Calls['begin'] = (_partition, caller) => {
    sent.push(caller.make(0, false, 0))
    answers.push(caller.answered.bind(caller))
  }
  const watchCalls = new WatchCalls({
    calls: { begin, ownerOf: (_partition) => 1, termOf: (_partition) => 7 } as Calls,
    clock: { now: () => 0, monotonic: () => 0 },
    metrics: noMetrics,
    isCurrent: () => true,
    isWatching: () => true,
    tellOwner() {},
    known() {},
    later() {},
  })
  const { proxy } = proxyWorld()
  for (let n = 0; n < maxWatchCalls; n++) watchCalls.watch(proxy, [uid, ''])
  watchCalls.watch(proxy, [uid, '', 'shown', true])
  for (let n = 1; n <= 10; n++) watchCalls.watch(proxy, [uid, `app ${n}`, 'hidden'])
  for (const answered of answers) answered([topicKinds.interested, 0, 1, 0, []], true, false, 0)
  expect(sent.slice(maxWatchCalls)).toEqual([
    [topicKinds.watch, 0, proxy.name, uid, 'app 10', 'hidden', true, 7],
  ])
})

test('who went while their watch waited for the owner is not online, also if it is answered too late', async () => {
  const { world, b, chat, told } = await contacts()
  const post = world.post.bind(world)
  let isLost = true
  // The link takes nothing for that chat at first. Later it is the answer that does not come in time.
  world.post = (from, to, m) => {
    if (isLost && from === 3 && (m as readonly unknown[]).includes(chat)) return false
    return (to === 3 && m[0] === topicKinds.interested) || post(from, to, m)
  }
  const session = b.beside('visit')
  session.send(meTopic(b.uid), { kind: 'sub' })
  await world.settle()
  session.gone()
  isLost = false
  await world.settle(4_500 + graceMs)
  expect(told().at(-1) ?? 'off').toBe('off')
  expect(world.node(1).owner.online(chat, b.uid)).toBe(false)
})

test('a chat that was deleted and begun again while the changes of the list were lost tells of messages', async () => {
  const { world, a, b, chat, onMe } = await contacts()
  await b.sub(chat)
  const post = world.post.bind(world)
  world.post = (from, to, m) =>
    (m[0] === topicKinds.events && m[1] === meTopic(a.uid)) || post(from, to, m)
  expect(await b.ask(chat, { kind: 'del', what: 'topic', hard: true })).toMatchObject({ code: 200 })
  await a.ask(chat, { kind: 'del', what: 'topic', hard: true })
  await b.sub(chat)
  await world.settle()
  world.post = post
  world.groupOf(a.uid).elect(3)
  await world.settle()
  b.publish(chat, 'hello again')
  await world.settle()
  expect(onMe.pres('msg')).toMatchObject([{ src: b.uid }])
})

test.for(['somebody is back within the grace', 'a background session comes and goes'])(
  'the list and the news behind it end with what is true of a group, if %s',
  async (what) => {
    const { world, a, b, onMe } = await contacts()
    const isBack = what === 'somebody is back within the grace'
    for (const client of [a, b]) client.gone()
    await world.settle(isBack ? 100 : graceMs + 200)
    const session = Object.assign(b.beside('next'), { isBackground: !isBack })
    if (!isBack) await session.sub(group)
    const list = await onMe.ask(meTopic(a.uid), { kind: 'get', query: { what: ['sub'] } })
    const row = list.sub.find(({ topic }: { topic: string }) => topic === group)
    onMe.got.length = 0
    if (isBack) await session.sub(group)
    else session.gone()
    await world.settle(6_000)
    const news = onMe.got.findLast(({ pres }) => pres?.src === group)?.pres.what
    expect(news ?? (row.online === true ? 'on' : 'off')).toBe(isBack ? 'on' : 'off')
  },
)

/** a sees b online. The session of a on `me` is on node 2, and b's on node 3. */
async function bothOnline() {
  const all = await contacts()
  const { world, a, b, chat } = all
  await b.me()
  await world.settle()
  const elsewhere = new Client(world, 1, a.uid, 'elsewhere')
  await elsewhere.sub(chat)
  await elsewhere.me()
  const stops = {
    hides: () => elsewhere.ask(meTopic(a.uid), { kind: 'set', sub: { mode: 'JAS' } }),
    mutes: () => elsewhere.ask(chat, { kind: 'set', sub: { mode: 'JRWA' } }),
  }
  return { ...all, stops }
}

test.for([
  ['hides', 'the link is down'],
  ['mutes', 'the link is down'],
  ['hides', 'the owner does not hear of it, and changes'],
  ['hides', 'the owner changes'],
  ['mutes', 'the owner changes'],
  ['hides', 'a new owner waits for reports'],
  ['mutes', 'a new owner waits for reports'],
] as const)('one %s while %s: both get `off` for the other', async ([how, when]) => {
  const { world, a, b, told, stops } = await bothOnline()
  const elect = () => world.groups.slice(1).forEach((line) => line.elect(1))
  const isLate = when === 'a new owner waits for reports'
  const isUnheard = when === 'the owner does not hear of it, and changes'
  const post = world.post.bind(world)
  if (isUnheard) world.post = (from, to, m) => m[0] === topicKinds.watch || post(from, to, m)
  else world.cut.add(isLate ? '3 1' : '1 2')
  if (isLate) elect()
  await world.settle(50)
  expect(await stops[how]()).toMatchObject({ code: 200 })
  await world.settle(50)
  world.cut.clear()
  world.post = post
  if (when === 'the owner changes' || isUnheard) elect()
  else world.node(1).topics.nodeUp(isLate ? 3 : 2)
  await world.settle(graceMs + 5_000)
  const ofA = b.got.filter(({ pres }) => pres?.src === a.uid && /^o(n|ff)$/.test(pres.what))
  expect(ofA.at(-1).pres.what).toBe('off')
  expect(told().filter((what) => what !== 'acs' && what !== 'upd')).toEqual(['on', 'off'])
})

test('who is hidden does not learn by muting a chat that the other one is online', async () => {
  const { world, a, b, chat, onMe, told } = await contacts()
  await onMe.ask(meTopic(a.uid), { kind: 'set', sub: { mode: 'JAS' } })
  await b.me()
  await a.ask(chat, { kind: 'set', sub: { mode: 'JRWA' } })
  await world.settle()
  expect(told()).toEqual(['acs'])
})

test.for([
  ['contacts', 'on'],
  ['contacts', 'off'],
  ['members', 'on'],
  ['members', 'off'],
] as const)('a list of %s that is under way does not undo an `%s`', async ([list, what]) => {
  const { world, a, b, onMe } = await contacts()
  const [asker, topic] = list === 'contacts' ? [onMe, meTopic(a.uid)] : [a, group]
  const visited = list === 'contacts' ? meTopic(b.uid) : group
  const comes = () => b.sub(visited)
  const goes = () => b.ask(visited, { kind: 'leave', unsub: false })
  await (what === 'on' ? goes() : comes())
  await world.settle(graceMs + 200)
  const post = world.post.bind(world)
  const cards: (() => void)[] = []
  world.post = (from, to, m) =>
    m[0] === topicKinds.entityRequest && m[3].kind === 'card'
      ? cards.push(() => post(from, to, m)) > 0
      : post(from, to, m)
  asker.got.length = 0
  asker.send(topic, { kind: 'get', query: { what: ['sub'] } })
  await world.settle(50)
  await (what === 'on' ? comes() : goes())
  await world.settle(graceMs + 200)
  world.post = post
  for (const send of cards) send()
  await world.settle()
  const told = asker.got.flatMap(({ meta, pres }) => {
    const row = meta?.sub.find((it: any) => (it.user ?? it.topic) === b.uid)
    if (row !== undefined) return [row.online === true ? 'row on' : 'row off']
    return pres?.src === b.uid ? [pres.what] : []
  })
  expect(told).toEqual([what === 'on' ? 'row off' : 'row on', what])
})
