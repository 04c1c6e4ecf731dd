import * as fc from 'fast-check'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { p2pName } from '../../src/ids/topic-name.ts'
import type { UserId } from '../../src/ids/user-id.ts'
import { bodies, decodeBody, encodeBody } from '../../src/kim/bodies.ts'
import { writePacket } from '../../src/kim/packets.ts'
import { kimProtocol } from '../../src/kim/kim-protocol.ts'
import { eventually } from '../session/edge-fixture.ts'
import { LiveWorld } from '../session/live-world.ts'
import { kimSecret, kimToken, StockKimClient } from './stock-client.ts'
import type { HeardPacket } from './stock-client.ts'

/** Real sockets, sessions and partitions of three nodes in one process. */
let live: LiveWorld
const clients: StockKimClient[] = []

beforeAll(async () => {
  const tokens = { secret: kimSecret, app: 'kim', makesAccounts: true }
  live = await LiveWorld.open(3, { upgradesPerAddress: 0 }, () => [
    kimProtocol({ listen: ['ws://127.0.0.1:0'], tokens, maxMessageBytes: 128 * 1024 }),
  ])
})

afterAll(async () => {
  for (const client of clients) client.close()
  await live.close()
})

const portOf = (node: number): number => live.edges[node]!.otherPorts[0]!

async function enter(account: string, node = 0): Promise<StockKimClient> {
  const client = await StockKimClient.login(portOf(node), account)
  clients.push(client)
  return client
}

const textOf = ({ body }: { body: string }): string => body

test('KIM and Tinode clients talk with each other, once and in order', async () => {
  const [ann, bob] = [await enter('ann', 0), await enter('bob', 1)]
  await ann.index()
  await bob.index()
  const ids: bigint[] = []
  // Sent without waiting, as clients do.
  const talks = Array.from({ length: 20 }, (_, n) => ann.talk('user', 'bob', `m${n}`))
  for (const talk of talks) ids.push(await talk)
  await bob.holds('20 messages', () => bob.pushes.length === 20)
  expect(bob.pushes.map(textOf)).toEqual(talks.map((_, n) => `m${n}`))
  expect(bob.pushes.map(({ messageId }) => messageId)).toEqual(ids)
  expect(ids).toEqual(ids.toSorted((a, b) => (a < b ? -1 : 1)))
  expect(bob.pushes[0]).toMatchObject({ sender: 'ann', type: 1 })

  const tina = await live.client('tina')
  const heard: unknown[] = []
  const chat = await tina.subscribe((await tina.subscribe('me')) && (await uidOf('ann')), {
    data: ({ content }) => heard.push(content),
  })
  await tina.publish(chat.subscription!.topic, 'from tina')
  await ann.holds('the message', () => ann.pushes.length === 1)
  expect(ann.pushes[0]).toMatchObject({ sender: 'tina', body: 'from tina' })
  await ann.talk('user', 'tina', 'to tina')
  await ann.holds('both', () => heard.length === 2)
  expect(heard).toEqual(['from tina', 'to tina'])
})

test('a request that comes again with its sequence is one message, and gets the same answer', async () => {
  const [kay, lou] = [await enter('kay', 0), await enter('lou', 1)]
  const body = encodeBody(bodies.talk, { type: 1, body: 'once' })
  const talk = writePacket({ command: 'chat.user.talk', dest: 'lou', sequence: 77 }, body)
  kay.write(talk)
  kay.write(talk)
  const answers = (): HeardPacket[] => kay.heard.filter(({ header }) => header.sequence === 77)
  await kay.holds('two answers', () => answers().length === 2)
  kay.write(talk)
  await kay.holds('the third', () => answers().length === 3)
  const ids = answers().map(({ body: answer }) => decodeBody(bodies.talked, answer)!.messageId)
  expect(new Set(ids).size).toBe(1)
  await kay.talk('user', 'lou', 'next')
  await lou.holds('the next', () => lou.pushes.length === 2)
  expect(lou.pushes.map(textOf)).toEqual(['once', 'next'])
})

async function uidOf(login: string): Promise<UserId> {
  const name = `nam:basic:${login}`
  const found = await live.world.node(1).hub.ask(name, { kind: 'login-find' })
  return (found as { uid: UserId }).uid
}

test('what came while a client was away stands in its index, each message once', async () => {
  const [cat, dan] = [await enter('cat', 0), await enter('dan', 1)]
  const early = await dan.talk('user', 'cat', 'before')
  await cat.holds('the first', () => cat.pushes.length === 1)
  await cat.ask('chat.talk.ack', '', bodies.ack, { messageId: early })
  cat.close()
  const ids = [await dan.talk('user', 'cat', 'a1'), await dan.talk('user', 'cat', 'a2')]
  const again = await enter('cat', 2)
  const indexes = await again.index()
  expect(indexes.map(({ messageId }) => messageId)).toEqual(ids)
  expect(indexes[0]).toMatchObject({ accountB: 'dan', direction: 0, group: '' })
  // Newest first, as the web SDK asks, with one that nobody knows in between.
  const messageIds = [ids[1]!, 5n, ids[0]!]
  const answer = await again.ask('chat.offline.content', '', bodies.contentsOf, { messageIds })
  const { contents } = decodeBody(bodies.contents, answer.body)!
  expect(contents.map(({ body }) => body)).toEqual(['a2', '', 'a1'])
  // 200 long ones would not fit in an answer.
  const long = await dan.talk('user', 'cat', 'x'.repeat(20_000))
  for (const [count, length] of [
    [1, 20_000],
    [200, 5_000],
  ] as const) {
    const many = { messageIds: Array.from({ length: count }, () => long) }
    const found = await again.ask('chat.offline.content', '', bodies.contentsOf, many)
    const lengths = decodeBody(bodies.contents, found.body)!.contents.map(({ body }) => body.length)
    expect(lengths).toEqual(Array.from({ length: count }, () => length))
  }
  await dan.talk('user', 'cat', 'live')
  await again.holds('the live one', () => again.pushes.length === 2)
  expect(again.pushes.map(textOf)[1]).toBe('live')
  // Another browser has an older place.
  const other = await enter('cat', 1)
  expect((await other.index(early)).map(({ messageId }) => messageId).slice(0, 2)).toEqual(ids)
})

test('an index has what was missed also if numbers behind it have no messages', async () => {
  ;(await enter('ivy')).close()
  const uwe = await live.client('uwe')
  const chat = (await uwe.subscribe(await uidOf('ivy'))).subscription!.topic
  for (const text of ['one', 'two', 'three', 'four']) await uwe.publish(chat, text)
  await uwe.request('del', { topic: chat, what: 'msg', hard: true, delseq: [{ low: 3, hi: 5 }] })
  expect(await (await enter('ivy')).index()).toHaveLength(2)
})

test('a later login replaces the earlier one on any node, which is told so', async () => {
  const first = await enter('eve', 0)
  const second = await enter('eve', 1)
  const notice = await first.until('the notice', ({ header }) => header.flag === 2)
  expect(notice.header.command).toBe('login.signin')
  const own = decodeBody(bodies.loggedIn, first.heard[0]!.body)
  expect(decodeBody(bodies.replaced, notice.body)).toEqual({ channelId: own!.channelId })
  await first.holds('the end', () => first.isClosed)
  const fay = await enter('fay', 2)
  await fay.talk('user', 'eve', 'still there?')
  await second.holds('the message', () => second.pushes.length === 1)
})

test('nobody else can have a client replaced, whatever they call their program', async () => {
  const [zoe, mal] = [await live.client('zara'), await live.client('mal')]
  const phone = await enter('zara')
  const agents: unknown[] = []
  await zoe.subscribe('me', { pres: ({ what, ua }) => what === 'ua' && agents.push(ua) })
  await mal.subscribe('me')
  const chat = (await mal.subscribe(zoe.user!)).subscription!.topic
  await mal.publish(chat, 'hello')
  await phone.holds('the message', () => phone.pushes.length === 1)
  await live.world.node(1).hub.ask(mal.user!, { kind: 'agent', ua: 'kim of mine' })
  await phone.holds('the name', () => agents.includes('kim of mine'))
  await mal.publish(chat, 'still there?')
  await phone.holds('the question', () => phone.pushes.length === 2)
  expect(phone.heard.map(({ header }) => header.command).slice(1)).toEqual([
    'chat.user.talk',
    'chat.user.talk',
  ])
})

test('of logins at the same moment on all nodes one stays, and the others are told', async () => {
  for (const account of ['uma', 'vic', 'wim']) {
    const all = await Promise.all([0, 1, 2].map((node) => enter(account, node)))
    await all[0]!.holds('one that is left', () => all.filter((it) => it.isClosed).length === 2)
    const left = all.filter(({ isClosed }) => !isClosed)
    const notices = all.map(({ heard }) => heard.filter(({ header }) => header.flag === 2).length)
    expect([left.length, notices.toSorted((a, b) => a - b)]).toEqual([1, [0, 1, 1]])
    expect((await left[0]!.ask('chat.talk.ack', '', bodies.ack, {})).header.status).toBe(0)
  }
})

test('groups: made, joined, talked in, described and left', async () => {
  const [gus, hal, ida] = [await enter('gus', 0), await enter('hal', 1), await enter('ida', 2)]
  const made = await gus.ask('chat.group.create', '', bodies.newGroup, {
    name: 'Lunch',
    owner: 'gus',
    members: ['gus', 'hal'],
  })
  const { groupId } = decodeBody(bodies.group, made.body)!
  const invited = await hal.until(
    'the group',
    ({ header }) => header.command === 'chat.group.create',
  )
  expect(decodeBody(bodies.groupMade, invited.body)!.members.toSorted()).toEqual(['gus', 'hal'])
  await gus.talk('group', groupId, 'hungry?')
  await hal.holds('the question', () => hal.pushes.length === 1)
  const push = await hal.until('it', ({ header }) => header.command === 'chat.group.talk')
  expect(push.header.dest).toBe(groupId)
  expect(hal.heard.indexOf(invited)).toBeLessThan(hal.heard.indexOf(push))

  const stranger = await ida.ask('chat.group.talk', groupId, bodies.talk, { type: 1, body: 'x' })
  expect(stranger.header.status).toBe(100)
  const member = { account: 'ida', groupId }
  expect((await ida.ask('chat.group.join', '', bodies.groupMember, member)).header.status).toBe(0)
  expect((await ida.ask('chat.group.join', '', bodies.groupMember, member)).header.status).toBe(0)
  await ida.talk('group', groupId, 'yes')
  await gus.holds('the answer', () => gus.pushes.length === 1)
  const detail = await ida.ask('chat.group.detail', '', bodies.group, { groupId })
  const facts = decodeBody(bodies.groupDetail, detail.body)!
  expect([facts.name, facts.owner]).toEqual(['Lunch', 'gus'])
  expect(facts.members.map(({ account }) => account).toSorted()).toEqual(['gus', 'hal', 'ida'])
  for (const { joinTime } of facts.members) expect(joinTime).toBeGreaterThanOrEqual(facts.createdAt)
  expect((await ida.ask('chat.group.quit', '', bodies.groupMember, member)).header.status).toBe(0)
  expect((await ida.ask('chat.group.detail', '', bodies.group, { groupId })).header.status).toBe(
    100,
  )
})

test('only full members see who is in a group: nobody who was banned, and no reader of a channel', async () => {
  const [vera, walt] = [await live.client('vera'), await live.client('walt')]
  const group = (await vera.createGroup({ fn: 'Lunch' })).subscription!.topic
  const channel = (await vera.subscribe('nch1')).subscription!.topic
  for (const topic of [group, channel.replace('grp', 'chn')]) await walt.subscribe(topic)
  const phone = await enter('walt')
  const detail = async (groupId: string): Promise<number> =>
    (await phone.ask('chat.group.detail', '', bodies.group, { groupId })).header.status
  expect([await detail(group), await detail(channel)]).toEqual([0, 100])
  const own = await (
    await enter('vera')
  ).ask('chat.group.detail', '', bodies.group, {
    groupId: channel,
  })
  const { members } = decodeBody(bodies.groupDetail, own.body)!
  expect(members.map(({ account }) => account)).toEqual(['vera'])
  await vera.set(group, { sub: { user: await uidOf('walt'), mode: 'RWPS' } })
  expect(await detail(group)).toBe(100)
})

test('bad input costs its sender alone, and is answered as the clients understand it', async () => {
  const calm = await enter('jan', 0)
  const logins: [number, string][] = [
    [105, kimToken('kim', {}, 'another secret')],
    [105, kimToken('kim', { exp: 1 })],
    [105, kimToken('kim', { app: 'other' })],
    [105, 'no token'],
    [105, kimToken('two words')],
  ]
  for (const [status, token] of logins) {
    const client = await StockKimClient.open(portOf(0))
    expect((await client.ask('login.signin', '', bodies.login, { token })).header.status).toBe(
      status,
    )
    await client.holds('the end', () => client.isClosed)
  }
  const rude = await StockKimClient.open(portOf(0))
  expect((await rude.ask('chat.talk.ack', '', bodies.ack, {})).header.status).toBe(103)
  await rude.holds('the end', () => rude.isClosed)
  const garbage = await StockKimClient.open(portOf(0))
  garbage.write(Buffer.from('c311a365ffffffff', 'hex'))
  await garbage.holds('the end', () => garbage.isClosed)

  const status = async (command: string, dest = ''): Promise<number> =>
    (await calm.ask(command, dest, bodies.talk, { type: 1, body: 'x' })).header.status
  expect(await status('chat.user.talk', 'nobody.at.all')).toBe(100)
  expect(await status('chat.user.talk', 'jan')).toBe(100)
  expect(await status('chat.group.talk', 'no group')).toBe(100)
  expect(await status('unknown.command')).toBe(301)
  expect(await status('constructor')).toBe(301)
  const none = await calm.ask('chat.offline.content', '', bodies.contentsOf, { messageIds: [] })
  expect(none.header.status).toBe(101)
})

test('a login in fragments of one byte, and a message that does not wait for its answer', async () => {
  const zoe = await enter('zoe', 1)
  const yan = await StockKimClient.open(portOf(0))
  clients.push(yan)
  const login = encodeBody(bodies.login, { token: kimToken('yan') })
  yan.writeInParts(writePacket({ command: 'login.signin', sequence: 1 }, login))
  const talk = encodeBody(bodies.talk, { type: 1, body: 'early' })
  yan.write(writePacket({ command: 'chat.user.talk', dest: 'zoe', sequence: 2 }, talk))
  const answer = await yan.until('the answer', ({ header }) => header.sequence === 2)
  expect(yan.heard.map(({ header }) => header.sequence)).toEqual([1, 2])
  expect(answer.header.status).toBe(0)
  await zoe.holds('the message', () => zoe.pushes.length === 1)
})

test('a message that is too long is refused, and its sender talks on', async () => {
  const [una, vic] = [await enter('una', 0), await enter('vic', 1)]
  const tooLong = { type: 1, body: 'x'.repeat(128 * 1024) }
  const { header, body } = await una.ask('chat.user.talk', 'vic', bodies.talk, tooLong)
  expect(header.status).toBe(101)
  expect(decodeBody(bodies.error, body)!.message).toContain('131072 bytes')
  await una.talk('user', 'vic', 'shorter')
  await vic.holds('it', () => vic.pushes.length === 1)
  expect(vic.pushes.map(textOf)).toEqual(['shorter'])
})

test('packets that lie, end early or were changed end their connection, and no other', async () => {
  const calm = await enter('pat', 0)
  const token = kimToken('eva')
  const login = writePacket({ command: 'login.signin' }, encodeBody(bodies.login, { token }))
  const bodyAt = login.length - token.length
  const change = (at: number, by: number): Buffer => {
    const bytes = Buffer.from(login)
    bytes[at] = (bytes[at] as number) ^ by
    return bytes
  }
  const broken = fc.oneof(
    fc.nat(login.length - 1).map((length) => login.subarray(0, length)),
    fc.uint8Array({ minLength: 1, maxLength: 9 }).map((more) => Buffer.concat([login, more])),
    // The magic, or one of the two lengths.
    fc
      .tuple(fc.constantFrom(0, 1, 2, 3, 4, 5, 6, 7), fc.integer({ min: 1, max: 255 }))
      .map(([at, by]) => change(at, by)),
    // The token, apart from the last character, which has bits to spare.
    fc.nat(token.length - 2).map((at) => change(bodyAt + at, 1)),
  )
  const ends = fc.property(broken, async (bytes) => {
    const client = await StockKimClient.open(portOf(0))
    client.write(Buffer.from(bytes))
    await client.holds('the end', () => client.isClosed)
    expect(client.heard.every(({ header }) => header.status >= 100)).toBe(true)
  })
  await fc.assert(ends, { numRuns: 60 })
  expect((await calm.ask('chat.talk.ack', '', bodies.ack, {})).header.status).toBe(0)
})

test('a login that nobody can check now is no wrong token, and the client comes again', async () => {
  const { hub } = live.world.node(1)
  const ask = hub.ask.bind(hub)
  hub.ask = (entity, question) =>
    question.kind === 'login-find' ? Promise.resolve(undefined) : ask(entity, question)
  try {
    const client = await StockKimClient.open(portOf(0))
    const token = { token: kimToken('tia') }
    expect((await client.ask('login.signin', '', bodies.login, token)).header.status).toBe(300)
    await client.holds('the end', () => client.isClosed)
  } finally {
    hub.ask = ask
  }
})

test('a client whose index fails must come again, and gets nothing that it could acknowledge before', async () => {
  const [ria, sam] = [await enter('ria', 0), await enter('sam', 1)]
  const { hub } = live.world.node(1)
  const ask = hub.ask.bind(hub)
  let fail = (): void => {}
  const failing = new Promise<undefined>((go) => (fail = () => go(undefined)))
  hub.ask = (entity, question) => (question.kind === 'list' ? failing : ask(entity, question))
  const index = ria.ask('chat.offline.index', '', bodies.ack, {})
  try {
    await sam.talk('user', 'ria', 'meanwhile')
    fail()
    expect((await index).header.status).toBe(300)
  } finally {
    hub.ask = ask
  }
  await ria.holds('the end', () => ria.isClosed)
  expect(ria.pushes).toEqual([])
  const again = await enter('ria', 0)
  const { body } = await again.ask('chat.offline.index', '', bodies.ack, {})
  expect(decodeBody(bodies.indexes, body)?.indexes).toMatchObject([{ accountB: 'sam' }])
})

test('a chat that was deleted begins anew for a client that stays connected', async () => {
  const [abe, bea] = [await enter('abe', 0), await enter('bea', 1)]
  await abe.talk('user', 'bea', 'before')
  await bea.holds('the first', () => bea.pushes.length === 1)
  const chat = p2pName(await uidOf('abe'), await uidOf('bea'))
  await live.world.node(1).hub.order(chat, { kind: 'close-topic', admin: 'test' })
  await eventually(() => live.world.nodes.every(({ hub }) => hub.attachedTo(chat).length === 0))
  await abe.talk('user', 'bea', 'anew')
  await bea.holds('the next', () => bea.pushes.length === 2)
  expect(bea.pushes.map(textOf)).toEqual(['before', 'anew'])
})

test('a message keeps the files of its links for as long as it is there', async () => {
  const [picture, preview] = [await live.file(), await live.file()]
  const extra = JSON.stringify({ preview: preview.url })
  const abe = await enter('abe')
  await enter('bea')
  await abe.ask('chat.user.talk', 'bea', bodies.talk, { type: 2, body: picture.url, extra })
  const chat = p2pName(await uidOf('abe'), await uidOf('bea'))
  await live.world.node(1).hub.order(chat, { kind: 'close-topic', admin: 'test' })
  for (const { isReleased } of [picture, preview]) await expect.poll(isReleased).toBe(true)
})

test("what is muted comes all the same, while the user's other apps hear nothing of it", async () => {
  const addresses = live.addresses.slice(0, 1)
  const [app, ned] = [await live.client('moe', { addresses }), await live.client('ned')]
  const [muted, loud] = [await ned.createGroup({}), await ned.createGroup({})].map(
    ({ subscription }) => subscription!.topic,
  ) as [string, string]
  for (const topic of [muted, loud]) await app.subscribe(topic)
  await app.set(muted, { sub: { mode: 'JRW' } })
  for (const topic of [muted, loud]) await app.leave(topic)
  const news: unknown[] = []
  await app.subscribe('me', { pres: ({ what, src }) => what === 'msg' && news.push(src) })
  const phone = await enter('moe', 0)
  await ned.publish(muted, 'muted')
  await phone.holds('the message', () => phone.pushes.length === 1)
  await ned.publish(loud, 'loud')
  await phone.holds('the next', () => phone.pushes.length === 2 && news.length > 0)
  expect([phone.pushes.map(textOf), news]).toEqual([['muted', 'loud'], [loud]])
})
