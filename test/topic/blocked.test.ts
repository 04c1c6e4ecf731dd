import { expect, test } from 'vitest'
import type { Command, SetSub } from '../../src/chat/command.ts'
import { grpTopic, meTopic, p2pName } from '../../src/ids/topic-name.ts'
import type { UserId } from '../../src/ids/user-id.ts'
import { group, Scene } from '../conformance/topic.ts'
import { LateLinks } from './late-links.ts'
import { Client } from './world.ts'

/** What people still learn of each other when one has blocked or banned the other. */
const spread = { nodes: 3, owner: 1, place: (i: number) => (i % 2) + 2 }
const graceMs = 1_000

const set = (sub: SetSub): Command => ({ kind: 'set', sub })
const typing: Command = { kind: 'note', what: 'kp', seq: 0 }
const calling = (n: number): Command => {
  const head = JSON.stringify({ webrtc: 'started' })
  return { kind: 'pub', producer: 'p', n, hash: 1, head, content: '""', noecho: true }
}

test('who was banned from a group hears nothing of it, whatever other rights they have', async () => {
  const { world, clients } = await Scene.make(spread, 3)
  const [owner, banned, member] = [clients[0]!, clients[1]!, clients[2]!]
  const onMe = new Client(world, 3, banned.uid, 'on-me')
  await onMe.me()
  await owner.ask(group, set({ user: banned.uid, mode: 'RWPAS' }))
  await world.settle()
  onMe.got.length = 0

  owner.publish(group, 'he is out')
  owner.send(group, typing)
  await world.settle()
  member.send(group, { kind: 'note', what: 'read', seq: 1 })
  await world.settle()
  for (const client of [owner, member]) client.gone()
  await world.settle(graceMs + 500)
  const back = new Client(world, 2, owner.uid, 'back')
  await back.sub(group)
  await back.ask(group, set({ user: member.uid, mode: 'JRW' }))
  await world.settle()
  expect(onMe.got).toEqual([])

  const since = { what: ['sub'], sub: { ims: world.time.now() } } as const
  const list = await onMe.ask(meTopic(banned.uid), { kind: 'get', query: since })
  expect(list).toMatchObject({ code: 204 })
})

test.each(['N', 'JW'])(
  'who has the rights %s does not learn from their list when others write or delete',
  async (mode) => {
    const { world, clients } = await Scene.make(spread, 2)
    const [owner, shutOut] = [clients[0]!, clients[1]!]
    await shutOut.me()
    await owner.ask(group, set({ user: shutOut.uid, mode }))
    const query = { what: ['sub'], sub: { ims: world.time.now() } } as const
    const news = async () => {
      await world.settle()
      return shutOut.ask(meTopic(shutOut.uid), { kind: 'get', query })
    }
    await world.settle()

    owner.publish(group, 'he is out')
    expect(await news()).toMatchObject({ code: 204 })
    await owner.ask(group, { kind: 'del', what: 'msg', delseq: [{ low: 1 }], hard: true })
    expect(await news()).toMatchObject({ code: 204 })
    await owner.ask(group, set({ user: shutOut.uid, mode: 'JRW' }))
    expect((await news()).sub).toMatchObject([{ topic: group, seq: 1, clear: 1 }])
  },
)

test.each(['chat', 'group'])('nobody moves a blocked %s up in the list', async (kind) => {
  const { world, clients } = await Scene.make(spread, 3)
  const [pest, ann, friend] = [clients[0]!, clients[1]!, clients[2]!]
  const blocked = kind === 'chat' ? p2pName(pest.uid, ann.uid) : group
  await pest.sub(blocked)
  await ann.me()
  await ann.ask(blocked, set({ mode: 'N' }))
  await friend.sub(p2pName(friend.uid, ann.uid))
  const rename: Command = { kind: 'set', desc: { public: { fn: 'look at me' } } }
  const described = kind === 'chat' ? meTopic(pest.uid) : group
  await pest.me()
  for (const [topic, command] of [
    [blocked, set({ user: ann.uid, mode: 'JRA' })],
    [described, rename],
  ] as const) {
    expect(await pest.ask(topic, command)).toMatchObject({ code: 200 })
    await world.settle()
    const list = await ann.ask(meTopic(ann.uid), { kind: 'get', query: { what: ['sub'] } })
    expect(list.sub[0].topic).toBe(friend.uid)
  }
})

test.each<[string, Command, 'chat' | 'me']>([
  ['blocks the chat', set({ mode: 'N' }), 'chat'],
  ['mutes it', set({ mode: 'JRWA' }), 'chat'],
  ['leaves it', { kind: 'leave', unsub: true }, 'chat'],
  ['hides on `me`', set({ mode: 'JS' }), 'me'],
])('who %s does not show any more when they were here', async (_, hides, where) => {
  const { world, clients } = await Scene.make(spread, 2)
  const [a, b] = [clients[0]!, clients[1]!]
  const chat = p2pName(a.uid, b.uid)
  for (const client of [a, b]) await client.sub(chat)
  await a.me()
  const seen = async (): Promise<unknown[]> => {
    const visit = b.beside(`visit ${world.time.now()}`)
    await visit.me()
    visit.gone()
    await world.settle(graceMs + 500)
    const list = await a.ask(meTopic(a.uid), { kind: 'get', query: { what: ['sub'] } })
    const { desc } = await a.ask(chat, { kind: 'get', query: { what: ['desc'] } })
    return [list.sub.find(({ topic }: { topic: string }) => topic === b.uid).seen, desc.seen]
  }
  const when = { when: expect.any(String), ua: 'test' }
  expect(await seen()).toEqual([when, when])
  await b.ask(where === 'me' ? meTopic(b.uid) : chat, hides)
  expect(await seen()).toEqual([undefined, undefined])
})

test('who hides on `me` is not told when the other one was here, on any of their sessions', async () => {
  const { world, clients } = await Scene.make(spread, 2)
  const [a, b] = [clients[0]!, clients[1]!]
  const chat = p2pName(a.uid, b.uid)
  const notOnMe = new Client(world, 3, a.uid, 'not-on-me')
  for (const client of [a, b, notOnMe]) await client.sub(chat)
  for (const client of [a, b]) await client.me()
  b.gone()
  await world.settle(graceMs + 500)
  const seen = async (client: Client): Promise<unknown> =>
    (await client.ask(chat, { kind: 'get', query: { what: ['desc'] } })).desc.seen
  const when = { when: expect.any(String), ua: 'test' }
  expect([await seen(a), await seen(notOnMe)]).toEqual([when, when])
  expect(await a.ask(meTopic(a.uid), set({ mode: 'JS' }))).toMatchObject({ code: 200 })
  expect([await seen(a), await seen(notOnMe)]).toEqual([undefined, undefined])
})

test.each<[string, (who: UserId) => Command]>([
  ['blocked', () => set({ mode: 'N' })],
  ['banned', (user) => set({ user, mode: 'N' })],
])(
  'who is %s cannot reach the other one by a group either, also when the chat is deleted',
  async (_, how) => {
    const { clients } = await Scene.make(spread, 3)
    const [a, b, c] = [clients[0]!, clients[1]!, clients[2]!]
    const chat = p2pName(a.uid, b.uid)
    for (const client of [a, b]) await client.sub(chat)
    const [own, other] = [grpTopic(5, 5), grpTopic(6, 6)]
    const invite = set({ user: b.uid })
    await a.sub(other, { create: 'grp' }, 'new2')
    expect(await a.ask(other, invite)).toMatchObject({ code: 200 })

    await b.ask(chat, how(a.uid))
    await a.sub(own, { create: 'grp', desc: { public: { fn: 'I know where you are' } } }, 'new3')
    const rejected = { code: 403, text: 'invitation rejected' }
    expect(await a.ask(own, invite)).toMatchObject(rejected)
    for (const client of [b, a]) await client.ask(chat, { kind: 'leave', unsub: true })
    expect(await a.ask(own, invite)).toMatchObject(rejected)
    await c.sub(own)
    expect(await c.ask(own, invite)).toMatchObject({ code: 200 })
  },
)

test('a stranger is blocked without hearing of it', async () => {
  const { world, clients } = await Scene.make(spread, 2)
  const [stranger, b] = [clients[0]!, clients[1]!]
  const chat = p2pName(stranger.uid, b.uid)
  for (const client of [stranger, b]) await client.me()
  await world.settle()
  stranger.got.length = 0
  expect(await b.sub(chat, { mode: 'N' })).toMatchObject({ params: { acs: { mode: 'A' } } })
  await world.settle()
  expect(stranger.got).toEqual([])

  await stranger.sub(grpTopic(5, 5), { create: 'grp' }, 'new2')
  const invitation = await stranger.ask(grpTopic(5, 5), set({ user: b.uid }))
  expect(invitation).toMatchObject({ text: 'invitation rejected' })
  b.got.length = 0
  expect(await stranger.sub(chat)).toMatchObject({ code: 200 })
  stranger.publish(chat, 'hello?')
  await world.settle()
  expect(stranger.pres('on')).toEqual([])
  expect(b.got).toEqual([])
})

test('a blocked user neither rings nor shows that they type', async () => {
  const scene = await Scene.make(spread, 2)
  const { world } = scene
  const { a, b, chat, onMe } = await scene.chatWithNews()
  a.send(chat, typing)
  a.send(chat, calling(1))
  await world.settle()
  expect(onMe.got.filter(({ info, data }) => info || data)).toHaveLength(2)

  a.send(chat, { kind: 'note', what: 'call', event: 'hang-up', seq: 1 })
  await world.settle()
  await b.ask(chat, set({ mode: 'RWPA' }))
  await world.settle()
  onMe.got.length = 0
  a.send(chat, typing)
  expect(await a.ask(chat, calling(2))).toMatchObject({ code: 202 })
  await world.settle()
  expect(onMe.got).toEqual([])
})

const hangUps = ({ got }: Client): number =>
  got.filter(({ info }) => info?.event === 'hang-up').length

/** `a` has called `b`, whose other device rings `onMe`. */
async function ringing() {
  const scene = await Scene.make(spread, 2)
  const { a, b, chat, onMe } = await scene.chatWithNews()
  await b.sub(chat)
  await a.ask(chat, calling(1))
  return { world: scene.world, a, b, chat, onMe }
}

type Call = Awaited<ReturnType<typeof ringing>>

test.each<[string, (call: Call) => unknown]>([
  ['blocks the chat', ({ b, chat }) => b.ask(chat, set({ mode: 'N' }))],
  ['stops reading it', ({ b, chat }) => b.ask(chat, set({ mode: 'JWPA' }))],
  ['bans the caller', ({ a, b, chat }) => b.ask(chat, set({ user: a.uid, mode: 'N' }))],
  ['is banned', ({ a, b, chat }) => a.ask(chat, set({ user: b.uid, mode: 'N' }))],
  ['leaves', ({ b, chat }) => b.ask(chat, { kind: 'leave', unsub: true })],
  [
    'is deleted',
    ({ b }) => b.ask(meTopic(b.uid), { kind: 'del', what: 'user', user: b.uid, hard: true }),
  ],
])('a call ends for all devices if the called one %s', async (how, cutOff) => {
  for (const isAccepted of [false, true]) {
    const call = await ringing()
    const { world, a, b, chat, onMe } = call
    if (isAccepted) b.send(chat, { kind: 'note', what: 'call', event: 'accept', seq: 1 })
    await world.settle()
    await cutOff(call)
    await world.settle()
    // The sessions of a deleted account are closed.
    const devices = how === 'is deleted' ? [a] : [a, b, onMe]
    expect(devices.map(hangUps)).toEqual(devices.map(() => 1))
  }
})

test('to mute a chat ends a call that rings, but not one that was accepted', async () => {
  for (const isAccepted of [false, true]) {
    const { world, b, chat, onMe } = await ringing()
    if (isAccepted) b.send(chat, { kind: 'note', what: 'call', event: 'accept', seq: 1 })
    await world.settle()
    await b.ask(chat, set({ mode: 'JRWA' }))
    await world.settle()
    expect([b, onMe].map(hangUps)).toEqual(isAccepted ? [0, 0] : [1, 1])
  }
})

test('who calls without the right to read can hang up', async () => {
  const scene = await Scene.make(spread, 2)
  const { a, chat, onMe } = await scene.chatWithNews()
  await a.ask(chat, set({ mode: 'JWPA' }))
  await a.ask(chat, calling(1))
  a.send(chat, { kind: 'note', what: 'call', event: 'hang-up', seq: 1 })
  await scene.world.settle()
  expect(hangUps(onMe)).toBe(1)
})

/** a and b have a chat and are in the group. b is on `me`, and a has another session there. */
async function bothOnMe() {
  const { world, clients } = await Scene.make(spread, 3)
  const [b, a, c] = [clients[0]!, clients[1]!, clients[2]!]
  const chat = p2pName(a.uid, b.uid)
  for (const client of [a, b]) await client.sub(chat)
  const onMe = a.beside('on-me')
  for (const client of [b, c, onMe]) await client.me()
  const setOnMe = async (mode: string): Promise<void> => {
    expect(await onMe.ask(meTopic(a.uid), set({ mode }))).toMatchObject({ code: 200 })
    await world.settle()
  }
  return { world, a, b, c, chat, onMe, setOnMe }
}

test('who has no P in a chat or a group does not learn who is online there by hiding and coming back', async () => {
  const { world, a, b, chat, onMe, setOnMe } = await bothOnMe()
  await b.ask(chat, set({ user: a.uid, mode: 'JRWA' }))
  await b.ask(group, set({ user: a.uid, mode: 'N' }))
  await world.settle()
  onMe.got.length = 0
  await setOnMe('JS')
  await setOnMe('JPS')
  expect([...onMe.pres('on'), ...onMe.pres('off')]).toEqual([])
})

test('who hides is not told who is online in a new chat, or in one that is no longer muted', async () => {
  const { world, a, c, chat, onMe, setOnMe } = await bothOnMe()
  await a.ask(chat, set({ mode: 'JRWA' }))
  await setOnMe('JS')
  onMe.got.length = 0
  await a.ask(chat, set({ mode: 'JRWPA' }))
  await c.sub(p2pName(a.uid, c.uid))
  await world.settle()
  expect(onMe.pres('on')).toEqual([])
  await setOnMe('JPS')
  expect(onMe.pres('on')).toHaveLength(3)
})

test.for([
  ['is a member', 'ok', 202],
  ['is a member', 'susp', 403],
  ['has blocked it', 'ok', 202],
] as const)(
  'who returns to a chat brings no old state of the other, who %s and is %s by now',
  async ([how, state, code]) => {
    const { world, clients } = await Scene.make(spread, 2)
    const [ann, ben] = [clients[0]!, clients[1]!]
    const chat = p2pName(ann.uid, ben.uid)
    const quit = { kind: 'leave', unsub: true } as const
    await ann.sub(chat)
    await ben.sub(chat)
    if (how === 'has blocked it') {
      await ben.ask(chat, set({ mode: 'N' }))
      await ben.ask(chat, { kind: 'del', what: 'topic', hard: false })
    }
    await ann.ask(chat, quit)
    const setState = async (to: 'ok' | 'susp'): Promise<void> => {
      void world.node(1).hub.order(ben.uid, { kind: 'set-state', state: to })
      await world.settle()
    }
    await setState(state === 'ok' ? 'susp' : 'ok')
    const links = new LateLinks(world)
    links.hold(2, 1)
    ann.send(chat, { kind: 'sub' })
    for (const count of [1, 2]) {
      await world.settle(0)
      links.pass(2, 1, count) // the request, and then the questions for both cards
    }
    await world.settle(0)
    await setState(state)
    links.release(2, 1)
    await world.settle()
    const id = ann.publish(chat, 'hello')
    await world.settle()
    expect(ann.answer(id).code).toBe(code)
  },
)

test.each(['JRPA', 'JWPA'])(
  'who must not write in a chat does not move it up by giving the other one %s',
  async (mode) => {
    const { world, clients } = await Scene.make(spread, 3)
    const [pest, ann, friend] = [clients[0]!, clients[1]!, clients[2]!]
    const [chat, onMe] = [p2pName(pest.uid, ann.uid), ann.beside('on-me')]
    for (const client of [pest, ann]) await client.sub(chat)
    await ann.ask(chat, set({ user: pest.uid, mode: 'JRPA' }))
    await friend.sub(p2pName(friend.uid, ann.uid))
    await onMe.me()
    await pest.ask(chat, set({ user: ann.uid, mode }))
    await world.settle()
    // Stock apps put a chat at the top for an `acs` on `me`. For an `upd` they fetch its row.
    expect([onMe.pres('acs'), onMe.pres('upd')]).toMatchObject([[], [{ src: pest.uid }]])
    const list = await onMe.ask(meTopic(ann.uid), { kind: 'get', query: { what: ['sub'] } })
    expect(list.sub.slice(0, 2)).toMatchObject([{ topic: friend.uid }, { acs: { given: mode } }])
    expect(ann.pres('acs').at(-1)).toMatchObject({
      topic: pest.uid,
      dacs: { given: expect.stringMatching(/^-/) },
    })
  },
)
