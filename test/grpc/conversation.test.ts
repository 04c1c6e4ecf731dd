import { createConnection } from 'node:net'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { grpcProtocol } from '../../src/grpc/grpc-protocol.ts'
import type { SessionOptions } from '../../src/session/session-options.ts'
import { eventually, TestEdge } from '../session/edge-fixture.ts'
import { LiveWorld } from '../session/live-world.ts'
import { definition, json, noFiles, StockGrpcClient } from './stock-client.ts'

/** Clients generated from model.proto, at two nodes of one cluster. */
let live: LiveWorld
const opened: StockGrpcClient[] = []
const maxMessageBytes = 32 * 1024
const queueBytes = 128 * 1024

beforeAll(async () => {
  const listen = ['127.0.0.1:0']
  live = await LiveWorld.open(
    2,
    { maxMessageBytes, queueBytes, trustedProxies: ['127.0.0.1'] },
    () => [grpcProtocol({ listen, definition, maxMessageBytes, files: noFiles })],
  )
})

afterAll(async () => {
  for (const client of opened) client.close()
  await live?.close()
})

function connect(node: number): StockGrpcClient {
  const client = new StockGrpcClient(`127.0.0.1:${live.edges[node]!.otherPorts[0]}`)
  opened.push(client)
  return client
}

test('two people at two nodes use every verb', async () => {
  const [ann, bob] = [connect(0), connect(1)]
  const hi = await ann.ask('hi', { ver: '0.22.3', user_agent: 'stock', lang: 'EN' })
  expect(hi).toMatchObject({ code: 201, text: 'created' })
  expect(JSON.parse(hi.params.ver)).toMatch(/^0\./)
  const annId = await ann.signUp('ann')
  const bobId = await bob.signUp('bob')
  for (const client of [ann, bob]) {
    expect(await client.ask('sub', { topic: 'me' })).toMatchObject({ code: 200, topic: 'me' })
  }

  const set_query = { desc: { public: json({ fn: 'Lunch' }) }, sub: {} }
  const made = await ann.ask('sub', { topic: 'new1', set_query, get_query: { what: 'desc' } })
  expect(made.code).toBe(200)
  const group = made.topic
  const { meta } = await ann.until('a description', (heard) => heard.meta?.topic === group)
  expect(JSON.parse(meta.desc.public)).toEqual({ fn: 'Lunch' })
  expect(meta.desc.acs.given).toContain('O')

  const invited = { topic: group, query: { sub: { user_id: bobId, mode: 'JRWPS' } } }
  expect((await ann.ask('set', invited)).code).toBe(200)
  const news = await bob.until('news of the group', ({ pres }) => pres?.src === group)
  expect(news.pres).toMatchObject({ topic: 'me', what: 'ACS' })
  expect((await bob.ask('sub', { topic: group })).code).toBe(200)

  // Long numbers keep their digits.
  const content = Buffer.from('{"txt":"Hungry?","order":12345678901234567890}')
  const stored = await ann.ask('pub', { topic: group, head: { auto: json(true) }, content })
  expect(stored.code).toBe(202)
  const { data } = await bob.until('a message', (heard) => heard.data?.topic === group)
  expect(data).toMatchObject({ from_user_id: annId, seq_id: 1 })
  expect(Date.now() - data.timestamp).toBeLessThan(60_000)
  expect([String(data.content), String(data.head.auto)]).toEqual([String(content), 'true'])

  bob.call.write({ note: { topic: group, what: 'READ', seq_id: 1 } })
  const { info } = await ann.until('a read mark', (heard) => heard.info?.what === 'READ')
  expect(info).toMatchObject({ topic: group, from_user_id: bobId, seq_id: 1 })

  const members = await ann.ask('get', { topic: group, query: { what: 'sub' } })
  expect(members.sub.map(({ user_id }: any) => user_id).toSorted()).toEqual([annId, bobId].sort())
  expect((await bob.ask('get', { topic: group, query: { what: 'data' } })).code).toBe(208)

  const deletion = { topic: group, what: 'MSG', del_seq: [{ low: 1 }], hard: true }
  expect((await ann.ask('del', deletion)).code).toBe(200)
  const gone = await bob.until('the deletion', ({ pres }) => pres?.what === 'DEL')
  expect(gone.pres.del_seq).toMatchObject([{ low: 1 }])
  expect(await bob.ask('leave', { topic: group })).toMatchObject({ code: 200, topic: group })

  const again = connect(1)
  await again.ask('hi', { ver: '0.25' })
  const secret = Buffer.from('ann:secret12')
  const { code, params } = await again.ask('login', { scheme: 'basic', secret })
  expect([code, JSON.parse(params.user)]).toEqual([200, annId])
  // As stock clients keep it: the token in base64, sent as the bytes that it stands for.
  const third = connect(0)
  await third.ask('hi', { ver: '0.25' })
  const token = Buffer.from(JSON.parse(params.token), 'base64')
  expect((await third.ask('login', { scheme: 'token', secret: token })).code).toBe(200)
  // As the chatbot sends what follows --login-token: the text itself.
  const fourth = connect(0)
  await fourth.ask('hi', { ver: '0.25' })
  const inText = Buffer.from(JSON.parse(params.token))
  expect((await fourth.ask('login', { scheme: 'token', secret: inText })).code).toBe(200)
})

test('what is wrong with a message costs its sender alone, who is told', async () => {
  const [one, other] = [connect(0), connect(0)]
  await one.signUp('carl')
  await other.signUp('dora')
  const secret = Buffer.from(Buffer.from('carl:secret12').toString('base64'))
  const twice = connect(0)
  await twice.ask('hi', { ver: '0.25' })
  const { code, params } = await twice.ask('login', { scheme: 'basic', secret })
  expect([code, JSON.parse(params.cure)]).toEqual([
    400,
    expect.stringContaining('by gRPC the text'),
  ])
  await one.ask('sub', { topic: 'me' })
  const plain = await one.ask('pub', { topic: 'me', content: Buffer.from('no JSON') })
  expect(plain).toMatchObject({ code: 400, topic: 'me' })
  expect(JSON.parse(plain.params.cure)).toContain('with its quotes')
  const large = await one.ask('pub', { topic: 'me', content: json('x'.repeat(maxMessageBytes)) })
  expect(large).toMatchObject({ code: 413, topic: 'me' })
  one.call.write({ hi: { id: 'end' }, extra: { attachments: ['x'.repeat(2 * maxMessageBytes)] } })
  expect(await one.ended()).toMatchObject({ code: 8, details: /larger than max \(\d+ vs 65536\)/ })
  const ended = { code: 9, details: 'too many malformed messages' }
  expect(await other.sendGarbage(100)).toMatchObject(ended)
  expect((await other.ask('sub', { topic: 'me' })).code).toBe(200)
})

test('a message with too many fields is refused unread, and the call goes on', async () => {
  const client = connect(0)
  client.call.write({ login: { id: 'x', cred: Array.from({ length: 20_000 }, () => ({})) } })
  const { ctrl } = await client.until('a refusal', (message) => message.ctrl !== undefined)
  expect(ctrl.code).toBe(400)
  expect(JSON.parse(ctrl.params.cure)).toContain('too many values')
  expect((await client.ask('hi', { ver: '0.25' })).code).toBe(201)
})

test('who says no more gets all answers, and then the end', async () => {
  await connect(0).signUp('erin')
  const client = connect(1)
  const secret = Buffer.from('erin:secret12')
  client.call.write({ hi: { id: '1', ver: '0.25' } })
  client.call.write({ login: { id: '2', scheme: 'basic', secret } })
  client.call.write({ sub: { id: '3', topic: 'me' } })
  client.call.write({ get: { id: '4', topic: 'me', query: { what: 'desc' } } })
  client.call.end()
  expect(await client.ended()).toEqual({ code: 0, details: 'OK' })
  const answered = client.heard.map(({ ctrl, meta }) => (ctrl ?? meta)?.id).filter(Boolean)
  expect(answered).toEqual(['1', '2', '3', '4'])
})

test('a reader that stops gets everything later, once and in order, and nobody keeps it meanwhile', async () => {
  const [writer, slow] = [connect(0), connect(1)]
  await writer.signUp('fred')
  await slow.signUp('gina')
  const desc = { default_acs: { auth: 'JRWPS', anon: 'N' } }
  const { topic } = await writer.ask('sub', { topic: 'new1', set_query: { desc } })
  await slow.ask('sub', { topic })
  slow.call.pause()
  const count = 200
  for (let n = 1; n <= count; n++) {
    const content = json(`${n} ${'x'.repeat(8 * 1024)}`)
    const { code } = await writer.ask('pub', { topic, no_echo: true, content })
    expect(code).toBe(202)
    expect(live.counts.get('session_queued_bytes')).toBeLessThanOrEqual(2 * queueBytes)
  }
  const isLast = ({ data }: any): boolean => data?.seq_id === count
  expect(slow.heard.some(isLast)).toBe(false)
  slow.call.resume()
  await slow.until('the last message', isLast)
  const seen = slow.heard.flatMap(({ data }) => (data === undefined ? [] : [data.seq_id]))
  expect(seen).toEqual(Array.from({ length: count }, (_, i) => i + 1))
})

test('who reads nothing and asks on is told why the call ends', async () => {
  const client = connect(0)
  await client.signUp('hugo')
  await client.ask('set', { topic: 'me', query: { desc: { public: json('x'.repeat(16_000)) } } })
  await client.ask('sub', { topic: 'me' })
  client.call.pause()
  const overflows = () => live.counts.get('session_queue_overflows_total') ?? 0
  for (let n = 0; overflows() === 0; n++) {
    if (n === 1_000) throw new Error('its queue has no end')
    client.call.write({ get: { id: `get ${n}`, topic: 'me', query: { what: 'desc' } } })
    await new Promise((go) => setImmediate(go))
  }
  client.call.resume()
  expect(await client.ended()).toEqual({ code: 8, details: 'slow reader' })
})

async function edgeWith(options: Partial<SessionOptions>): Promise<TestEdge> {
  const listen = ['127.0.0.1:0']
  const protocols = [grpcProtocol({ listen, definition, maxMessageBytes, files: noFiles })]
  const edge = new TestEdge(options, { protocols })
  await edge.edge.listen('127.0.0.1', 0)
  return edge
}

test('a node that takes no clients for a while keeps those that it has, and takes others afterwards', async () => {
  await using edge = await edgeWith({})
  const first = new StockGrpcClient(`127.0.0.1:${edge.edge.otherPorts[0]}`)
  await first.ask('hi', { ver: '0.25' })
  edge.isReady = false
  const refused = new StockGrpcClient(first)
  expect(await refused.ended()).toMatchObject({ code: 14 })
  expect(await first.ask('sub', { topic: 'me' })).toMatchObject({ code: 401 }) // any answer will do
  edge.isReady = true
  const later = new StockGrpcClient(`127.0.0.1:${edge.edge.otherPorts[0]}`)
  opened.push(first, later)
  expect(await later.ask('hi', { ver: '0.25' })).toMatchObject({ code: 201 })
  expect(first.end).toBe(null)
})

test('who makes too many calls at once is told so', async () => {
  await using edge = await edgeWith({ upgradesPerAddress: 1 })
  const clients = Array.from({ length: 20 }, () => {
    return new StockGrpcClient(`127.0.0.1:${edge.edge.otherPorts[0]}`)
  })
  opened.push(...clients)
  const details = 'too many clients connect from this address: try again in 2 s'
  await eventually(() => clients.some(({ end }) => end?.details === details), 15_000)
})

test('a proxy that passes gRPC on names the client', async () => {
  const { otherPorts, table } = live.edges[0]!
  const headers = { 'x-forwarded-for': '10.7.7.7' }
  const client = new StockGrpcClient(`127.0.0.1:${otherPorts[0]}`, undefined, headers)
  opened.push(client)
  await client.ask('hi', { ver: '0.25' })
  expect(table.all().at(-1)!.address).toBe('10.7.7.7')
})

test('bytes that are no HTTP/2, and calls that Tinode has and we have not', async () => {
  const port = live.edges[0]!.otherPorts[0]!
  const socket = createConnection(port, '127.0.0.1')
  socket.on('error', () => {}) // a reset is an end, too
  socket.write('GET / HTTP/1.1\r\n\r\n')
  socket.resume()
  await new Promise<void>((go) => socket.once('close', () => go()))
  expect(await connect(0).callPlugin('FireHose')).toMatchObject({ code: 12 })
})

test('a node that stops says goodbye, and its clients find the next address by themselves', async () => {
  const [stops, stays] = [live.edges[1]!, live.edges[0]!].map(({ otherPorts }) => otherPorts[0])
  const client = new StockGrpcClient(`ipv4:127.0.0.1:${stops},127.0.0.1:${stays}`)
  opened.push(client)
  await client.signUp('ivan')
  await live.edges[1]!.drain(0)
  expect(await client.ended()).toEqual({ code: 14, details: 'server shutdown' })
  expect(client.heard.at(-1).ctrl).toMatchObject({ code: 205, text: 'server shutdown' })
  // The same channel, as programs use it: it leaves the node although that still listens.
  const again = new StockGrpcClient(client)
  opened.push(again)
  expect(await again.ask('hi', { ver: '0.25' })).toMatchObject({ code: 201 })
  expect(await connect(1).ended()).toMatchObject({ code: 14 })
})

test('a client that half-closes behind a sub gets the history that it has asked for with it', async () => {
  const client = connect(0)
  await client.signUp('hal')
  const { topic } = await client.ask('sub', { topic: 'new1' })
  for (const text of ['one', 'two']) await client.ask('pub', { topic, content: json(text) })
  await client.ask('leave', { topic })
  const before = client.heard.length
  client.call.write({ sub: { id: 'last', topic, get_query: { what: 'sub data' } } })
  client.call.end()
  expect((await client.ended()).code).toBe(0)
  const heard = client.heard.slice(before).filter(({ pres }) => pres === undefined)
  const said = heard.map(({ ctrl, data }) => ctrl?.code ?? data?.seq_id ?? 'meta')
  expect(said).toEqual([200, 'meta', 2, 1, 208])
})
