import { afterAll, beforeAll, expect, test } from 'vitest'
import { ServerMessage } from '../../src/edge/server-message.ts'
import { goimProtocol } from '../../src/goim/goim-protocol.ts'
import { topicOfRoom } from '../../src/goim/rooms.ts'
import { userIdToBigInt } from '../../src/ids/user-id.ts'
import { meTopic, p2pName } from '../../src/ids/topic-name.ts'
import type { TopicName } from '../../src/ids/topic-name.ts'
import type { UserId } from '../../src/ids/user-id.ts'
import type { UserCard } from '../../src/chat/command.ts'
import type { NoticeTargets } from '../../src/chat/devices.ts'
import { TokenMint } from '../../src/session/token.ts'
import type { TokenFacts } from '../../src/session/token.ts'
import { eventually, tokenKey } from '../session/edge-fixture.ts'
import { LiveWorld } from '../session/live-world.ts'
import { frame, StockGoimClient } from './stock-client.ts'

/** Real sockets, sessions and partitions of three nodes in one process. */
let live: LiveWorld
const clients: StockGoimClient[] = []

beforeAll(async () => {
  const listen = ['tcp://127.0.0.1:0', 'ws://127.0.0.1:0']
  live = await LiveWorld.open(3, { openGroups: true, takesDevices: true }, () => [
    goimProtocol({ listen, trustsMids: false }),
    { ...goimProtocol({ listen: listen.slice(0, 1), trustsMids: false }), loginMs: 300 },
  ])
})

afterAll(async () => {
  for (const client of clients) client.close()
  await live.close()
})

async function connect(kind: 'tcp' | 'webSocket', node = 0): Promise<StockGoimClient> {
  const port = live.edges[node]!.otherPorts[kind === 'tcp' ? 0 : 1]!
  const client = await StockGoimClient[kind](port)
  clients.push(client)
  return client
}

async function person(name: string) {
  const client = await live.client(name)
  const user = client.user as UserId
  const card = (await live.world.node(1).hub.ask(user, { kind: 'card' })) as UserCard
  const expires = Date.now() + 1_000_000_000_000
  const facts = { uid: user, level: 'auth', serial: card.serial, expires, features: 1, login: '' }
  const token = new TokenMint(() => [tokenKey]).issue(facts as TokenFacts)
  return { client, token, mid: BigInt.asIntN(64, userIdToBigInt(user)) }
}

test('a Tinode client and goim clients in one room see each other, once and in order', async () => {
  const [ann, bob, cat] = [await person('ann'), await person('bob'), await person('cat')]
  const room = 'live://1000'
  const tcp = await connect('tcp', 1)
  const web = await connect('webSocket', 2)
  for (const [client, { mid, token }] of [
    [tcp, ann],
    [web, bob],
  ] as const) {
    // The id has 64 bits, so the JSON is written by hand.
    const auth = `{"mid":${mid},"room_id":"${room}","platform":"web","accepts":[],"token":"${token}"}`
    const answer = await client.ask(7, auth)
    expect([answer.operation, answer.body.length]).toEqual([8, 0])
  }
  const seen: unknown[] = []
  const entered = await cat.client.subscribe(room, { data: ({ content }) => seen.push(content) })
  expect(entered.outcome.kind).toBe('ok')

  expect((await tcp.ask(2)).body.readInt32BE()).toBe(3)
  for (let n = 0; n < 20; n++) tcp.write(frame(4, 100 + n, `tcp ${n}`))
  await web.holds('20 messages', () => web.pushed.length === 20)
  const answer = await web.ask(4, 'from the page')
  expect([answer.operation, answer.body.length]).toEqual([4, 0])
  await cat.client.publish(entered.subscription!.topic, { text: 'rich' })

  const all = [...Array.from({ length: 20 }, (_, n) => `tcp ${n}`), 'from the page']
  await web.holds('the last message', () => web.pushed.length === 21)
  await tcp.holds('the last message', () => tcp.pushed.length === 2)
  expect(web.pushed).toEqual([...all.slice(0, 20).map((text) => `5 ${text}`), '5 {"text":"rich"}'])
  expect(tcp.pushed).toEqual(['5 from the page', '5 {"text":"rich"}'])
  await tcp.holds('all at the Tinode client', () => seen.length >= 21)
  expect(seen.slice(0, 21)).toEqual(all)
})

async function entered(kind: 'tcp' | 'webSocket', name: string, room: string, accepts = '[]') {
  const user = await person(name)
  const client = await connect(kind)
  const { mid, token } = user
  await client.ask(7, `{"mid":${mid},"room_id":"${room}","accepts":${accepts},"token":"${token}"}`)
  return { ...user, goim: client }
}

test('one room at a time: what is said in the one that was left does not come', async () => {
  const { goim } = await entered('webSocket', 'dan', 'live://a')
  const { client } = await person('eve')
  const a = (await client.subscribe('live://a')).subscription!.topic
  const b = (await client.subscribe('live://b')).subscription!.topic
  await client.publish(a, 'a1')
  await goim.holds('a1', () => goim.pushed.length === 1)
  const change = await goim.ask(12, 'live://b')
  expect([change.operation, change.body.toString()]).toEqual([13, 'live://b'])
  await client.publish(a, 'a2')
  await client.publish(b, 'b1')
  await goim.holds('b1', () => goim.pushed.length === 2)
  expect((await goim.ask(12, 'no room')).body.toString()).toBe('no room')
  await client.publish(b, 'b2')
  expect((await goim.ask(2)).body.readInt32BE()).toBe(0)
  await goim.ask(12, 'live://b')
  expect((await goim.ask(12, 'live://b')).operation).toBe(13) // once more, and it stays there
  await client.publish(b, 'b3')
  await goim.holds('b3', () => goim.pushed.length === 3)
  expect(goim.pushed).toEqual(['5 a1', '5 b1', '5 b3'])
})

test('who does not read for a while gets everything later, once and in order', async () => {
  const { goim } = await entered('tcp', 'ned', 'live://slow')
  const { client } = await person('oda')
  const topic = (await client.subscribe('live://slow')).subscription!.topic
  const bytesOut = (): number => live.counts.get('session_bytes_out_total') ?? 0
  const before = bytesOut()
  goim.reads(false)
  const text = 'x'.repeat(100_000)
  for (let n = 0; n < 150; n++) await client.publish(topic, `${n} ${text}`)
  // The publisher has got all of it back, the reader only what its machine holds for it.
  expect(bytesOut() - before).toBeLessThan(2 * 150 * text.length - 1_000_000)
  goim.reads(true)
  await goim.holds('all', () => goim.pushed.length >= 150)
  expect(goim.pushed.map((push) => push.split(' ')[1])).toEqual(
    Array.from({ length: 150 }, (_, n) => `${n}`),
  )
  expect(goim.isClosed).toBe(false)
})

test('the same words from two connections of one user are two messages', async () => {
  const { goim, mid, token } = await entered('tcp', 'lea', 'live://twice')
  const other = await connect('tcp', 1)
  await other.ask(7, `{"mid":${mid},"room_id":"live://twice","token":"${token}"}`)
  const reader = (await entered('webSocket', 'max', 'live://twice')).goim
  await Promise.all([goim.ask(4, 'same'), other.ask(4, 'same')])
  await reader.holds('both', () => reader.pushed.length === 2)
})

test('messages to the user come with the operations that the connection wants', async () => {
  const { goim, client: own } = await entered('tcp', 'fay', '', '[1000]')
  const client = await live.root('gus')
  const chat = (await client.subscribe(own.user as string)).subscription!.topic
  await client.publish(chat, 'first', { head: { goim: { op: 1000 } } })
  await goim.holds('the first', () => goim.pushed.length === 1)
  await client.publish(chat, 'not wanted')
  expect((await goim.ask(14, '5,x')).body.toString()).toBe('5,x') // one is no number: none is added
  await client.publish(chat, 'not wanted either')
  await client.publish(chat, 'second', { head: { goim: { op: 1000 } } })
  await goim.holds('the second', () => goim.pushed.length === 2)
  expect((await goim.ask(14, '5,6')).operation).toBe(15)
  await client.publish(chat, 'third')
  await goim.holds('the third', () => goim.pushed.length === 3)
  expect((await goim.ask(16, '1000')).operation).toBe(17)
  await client.publish(chat, 'gone', { head: { goim: { op: 1000 } } })
  await client.publish(chat, 'fourth')
  await goim.holds('the fourth', () => goim.pushed.length === 4)
  expect(goim.pushed).toEqual(['1000 first', '1000 second', '5 third', '5 fourth'])
})

test('what came while the user was away comes when they are back, once, and counts as received', async () => {
  const [una, vic] = [await person('una'), await person('vic')]
  const marks: string[] = []
  const entered = await vic.client.subscribe(una.client.user!, {
    info: ({ what, seq }) => marks.push(`${what} ${seq}`),
  })
  const chat = entered.subscription!.topic
  for (const text of ['one', 'two']) await vic.client.publish(chat, text)
  const auth = `{"mid":${una.mid},"accepts":[5],"token":"${una.token}"}`
  const [first, second] = [await connect('tcp'), await connect('webSocket', 1)]
  await first.ask(7, auth)
  await first.holds('both', () => first.pushed.length === 2)
  await eventually(() => marks.includes('recv 2'), 15_000)
  await second.ask(7, auth)
  const own = await una.client.subscribe(vic.client.user!)
  await una.client.publish(own.subscription!.topic, 'by another device of hers')
  await vic.client.publish(chat, 'three')
  await second.holds('the next', () => second.pushed.length > 0)
  await first.holds('the next', () => first.pushed.length === 3)
  expect(first.pushed).toEqual(['5 one', '5 two', '5 three'])
  expect(second.pushed).toEqual(['5 three'])
})

test('what was missed comes also if numbers behind it have no messages', async () => {
  const [wes, xia] = [await person('wes'), await person('xia')]
  const chat = (await xia.client.subscribe(wes.client.user!)).subscription!.topic
  for (let n = 1; n <= 103; n++) await xia.client.publish(chat, `m${n}`)
  const delseq = [{ low: 3, hi: 103 }]
  await xia.client.request('del', { topic: chat, what: 'msg', hard: true, delseq })
  const goim = await connect('tcp')
  await goim.ask(7, `{"mid":${wes.mid},"accepts":[5],"token":"${wes.token}"}`)
  await goim.holds('the last', () => goim.pushed.includes('5 m103'))
  expect(goim.pushed).toEqual(['5 m1', '5 m2', '5 m103'])
})

test('a client whose room does not answer is closed, and would otherwise wait for ever', async () => {
  const { goim } = await entered('tcp', 'pia', 'live://first')
  const { hub } = live.world.node(1)
  const request = hub.request.bind(hub)
  hub.request = (from, asked, done) => {
    if (asked.command.kind !== 'sub') return request(from, asked, done)
    const ctrl = { id: asked.id, topic: asked.said, code: 503, text: 'service unavailable', ts: '' }
    from.deliver(new ServerMessage(JSON.stringify({ ctrl })))
    done()
  }
  try {
    goim.write(frame(12, 1, 'live://second'))
    await goim.holds('the end', () => goim.isClosed)
  } finally {
    hub.request = request
  }
})

test('a key names a connection, and no device that could get notices', async () => {
  const { client, token } = await person('ida')
  expect(await client.pushTo('phone')).toMatchObject({ kind: 'ok' })
  const goim = await connect('tcp')
  await goim.auth({ key: 'one of many', token })
  const question = { kind: 'notice', topic: 'grpAbcDefGhiJk' as TopicName, seen: [] } as const
  const { devices } = (await live.world.node(1).hub.ask(client.user!, question)) as NoticeTargets
  expect(devices.map(({ id }) => id)).toEqual(['phone'])
})

test('requests in any number, cut anywhere, are answered in their order', async () => {
  const { goim, mid, token } = await entered('tcp', 'hal', 'live://order')
  const bytes = Buffer.concat(
    Array.from({ length: 300 }, (_, n) => frame([4, 2, 99, 7][n % 4]!, 1_000 + n, `${n}`)),
  )
  for (let at = 0; at < bytes.length; at += 7) goim.write(bytes.subarray(at, at + 7))
  await goim.until('the last answer', ({ sequence }) => sequence === 1_299)
  const answers = goim.heard.filter(({ sequence }) => sequence >= 1_000)
  expect(answers.map(({ sequence }) => sequence)).toEqual(
    Array.from({ length: 300 }, (_, n) => 1_000 + n),
  )
  expect(answers.slice(0, 4).map(({ operation }) => operation)).toEqual([4, 3, 99, 7])

  // The same from the first byte on, one at a time.
  const slow = await connect('tcp')
  for (const byte of frame(7, 1, `{"mid":${mid},"token":"${token}"}`))
    slow.write(Buffer.from([byte]))
  await slow.until('the answer', ({ operation }) => operation === 8)
})

test('who breaks the protocol, or is not who they say, is closed; others notice nothing', async () => {
  const other = await entered('webSocket', 'ida', 'live://calm')
  const [joe, kim] = [await person('joe'), await person('kim')]
  const bad: [string, Buffer][] = [
    ['no frame', Buffer.from('GET / HTTP/1.1\r\n\r\n')],
    ['a length that lies', Buffer.from('7fffffff001000010000000700000001', 'hex')],
    ['no JSON', frame(7, 1, 'mid=7')],
    ['no proof', frame(7, 1, `{"mid":${joe.mid}}`)],
    ['a wrong proof', frame(7, 1, `{"mid":${joe.mid},"token":"AAAA"}`)],
    ['the proof of somebody else', frame(7, 1, `{"mid":${joe.mid},"token":"${kim.token}"}`)],
  ]
  for (const [what, bytes] of bad) {
    for (const kind of ['tcp', 'webSocket'] as const) {
      const client = await connect(kind)
      client.write(bytes)
      await client.holds(`the end after ${what}`, () => client.isClosed)
      expect([what, client.heard]).toEqual([what, []])
    }
  }
  // A frame whose body never comes is kept no longer than any client that does not log in.
  const half = await StockGoimClient.tcp(live.edges[0]!.otherPorts[2]!)
  half.write(frame(7, 1, 'x'.repeat(4_096)).subarray(0, 4_000))
  await half.holds('the end after half a frame', () => half.isClosed)
  expect(half.heard).toEqual([])
  const early = await connect('tcp')
  early.write(frame(2, 5)) // before the login it costs nothing, and gets nothing
  expect((await early.ask(7, `{"mid":${joe.mid},"token":"${joe.token}"}`)).operation).toBe(8)
  expect(early.heard).toHaveLength(1)
  expect((await other.goim.ask(2)).body.readInt32BE()).toBe(1)
})

test.for(['new', 'nch'])('a note of a member is no push of the operator: %s', async (kind) => {
  const { client } = await person('yan')
  const topic = (await client.subscribe(kind)).subscription!.topic
  if (kind === 'nch') await (await person('zoe')).client.subscribe(`chn${topic.slice(3)}`)
  const { goim } = await entered('tcp', 'zoe', `grp://${topic.slice(3)}`, '[5,1000]')
  const note = { topic, what: 'data', event: 'goim', payload: { op: 1000, text: 'forged' } }
  const [session] = live.edges.flatMap(({ table }) => table.of(client.user as UserId))
  session!.heardMessage(Buffer.from(JSON.stringify({ note })), 'json')
  await client.publish(topic, 'said')
  await goim.holds('the message', () => goim.pushed.includes('5 said'))
  expect(goim.pushed).toEqual(['5 said'])
})

test('a chat that was deleted begins anew for a client that stays connected', async () => {
  const { goim, client: own } = await entered('tcp', 'abe', '', '[5]')
  const { client } = await person('bea')
  await client.subscribe(own.user!)
  await client.publish(own.user!, 'before')
  await goim.holds('the first', () => goim.pushed.length === 1)
  const chat = p2pName(own.user as UserId, client.user as UserId)
  await live.world.node(1).hub.order(chat, { kind: 'close-topic', admin: 'test' })
  await client.request('sub', { topic: own.user! })
  await client.publish(own.user!, 'anew')
  await goim.holds('the next', () => goim.pushed.length === 2)
  expect(goim.pushed).toEqual(['5 before', '5 anew'])
})

test('who is out of their room does not join again by themselves, and is back when they are let in', async () => {
  const { client } = await person('cyd')
  const topic = (await client.subscribe('new')).subscription!.topic
  const { goim, client: own } = await entered('tcp', 'dot', `grp://${topic.slice(3)}`)
  await client.request('del', { topic, what: 'sub', user: own.user! })
  await expect.poll(async () => (await goim.ask(2)).body.readInt32BE()).toBe(0)
  await eventually(() => live.world.node(1).hub.attachedTo(meTopic(own.user as UserId)).length > 0)
  await client.publish(topic, 'without her')
  await client.set(topic, { sub: { user: own.user! } })
  await client.publish(topic, 'with her')
  await goim.holds('the message', () => goim.pushed.length > 0)
  expect(goim.pushed).toEqual(['5 with her'])
})

test('a message keeps the files of its links for as long as it is there', async () => {
  const { url, isReleased } = await live.file()
  const { goim } = await entered('tcp', 'abe', 'live://files')
  await goim.ask(4, JSON.stringify({ picture: url }))
  const topic = topicOfRoom('live://files')!
  await live.world.node(1).hub.order(topic, { kind: 'close-topic', admin: 'test' })
  await expect.poll(isReleased).toBe(true)
})

test('a chat that is muted in another app comes all the same', async () => {
  const { goim, client: app } = await entered('tcp', 'moe', '', '[5]')
  const { client } = await person('bea')
  await client.subscribe(app.user!)
  await app.subscribe(client.user!)
  await app.set(client.user!, { sub: { mode: 'JRWA' } })
  await client.publish(app.user!, 'muted')
  await goim.holds('the message', () => goim.pushed.includes('5 muted'))
})

test('a message is refused while its sender is in no room, and stored once they are let in', async () => {
  const { client } = await person('cyd')
  const topic = (await client.subscribe('new')).subscription!.topic
  await client.set(topic, { desc: { defacs: { auth: 'N' } } })
  const { goim, client: own } = await entered('tcp', 'dot', `grp://${topic.slice(3)}`)
  const send = async (): Promise<string> => (await goim.ask(4, 'x')).body.toString()
  const refused = '{"code":403}'
  expect(await send()).toBe(refused)
  await client.set(topic, { sub: { user: own.user!, mode: 'JRWP' } })
  expect(await send()).toBe('')
  await client.request('del', { topic, what: 'sub', user: own.user! })
  expect([await send(), await send()]).toEqual([refused, refused])
  for (const room of ['no room', '']) {
    await goim.ask(12, room)
    expect(await send()).toBe(refused)
  }
})

test('nothing comes twice when the user has deleted a chat, and the partner writes again', async () => {
  const { goim, client: app, token } = await entered('tcp', 'eli', '', '[5]')
  const { client } = await person('bea')
  const marks: unknown[] = []
  await client.subscribe(app.user!, { info: ({ seq }) => marks.push(seq) })
  for (const text of ['1', '2']) await client.publish(app.user!, text)
  await eventually(() => marks.includes(2))
  const later = await connect('tcp')
  await later.auth({ accepts: [5], token })
  await app.subscribe(client.user!)
  await app.request('del', { topic: client.user!, what: 'topic', hard: true })
  await client.request('sub', { topic: app.user! })
  await client.publish(app.user!, '3')
  for (const one of [goim, later]) await one.holds('the next', () => one.pushed.includes('5 3'))
  expect([goim.pushed, later.pushed]).toEqual([['5 1', '5 2', '5 3'], ['5 3']])
})

test('visitors get nothing more when an open group closes, and come back when it opens', async () => {
  const [room, topic] = ['live://closing', topicOfRoom('live://closing')!]
  const { goim } = await entered('tcp', 'vic', room)
  const [{ client: owner }, { client: member }] = [await person('oda'), await person('mel')]
  const seen: unknown[] = []
  await owner.subscribe(topic)
  await member.subscribe(room, { data: ({ content }) => seen.push(content) })
  await member.request('sub', { topic })
  const give = { kind: 'give-topic', to: owner.user as UserId, admin: 'test' } as const
  await live.world.node(1).hub.order(topic, give)
  await owner.set(topic, { desc: { defacs: { auth: 'N' } } })
  await owner.publish(topic, 'secret')
  await expect.poll(() => seen).toEqual(['secret'])
  expect(await live.world.node(1).hub.ask(topic, { kind: 'sessions' })).toBe(2)
  await owner.set(topic, { desc: { defacs: { auth: 'JRWP' } } })
  await goim.ask(2)
  await goim.ask(4, 'back')
  await owner.publish(topic, 'for all')
  await goim.holds('the message', () => goim.pushed.includes('5 for all'))
  expect(goim.pushed).toEqual(['5 for all'])
})
