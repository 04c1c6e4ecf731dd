import { subscribe, unsubscribe } from 'node:diagnostics_channel'
import type { Socket } from 'node:net'
import { setTimeout as pause } from 'node:timers/promises'
import { describe, expect, test } from 'vitest'
import { decode } from './msgpack-text.ts'
import { codecs, packClient } from '../../src/wire/client-codec.ts'
import { ServerMessage } from '../../src/edge/server-message.ts'
import { VirtualTime } from '../peer/virtual-time.ts'
import { eventually, group, stockKey, TestClient, TestEdge } from './edge-fixture.ts'
import { maskedFrame, RawClient, upgradeRequest } from './raw-client.ts'

async function upgradeStatus(edge: TestEdge): Promise<number> {
  const client = await RawClient.open(edge.port)
  client.socket.write(upgradeRequest())
  const status = await client.status()
  client.close()
  return status
}

describe('an upgrade', () => {
  test('takes the key from header, query or cookie', async () => {
    await using edge = await TestEdge.open()
    const bare = `ws://127.0.0.1:${edge.port}/v0/channels`
    for (const [url, headers] of [
      [edge.url, {}],
      [bare, { 'X-Tinode-APIKey': stockKey }],
      [bare, { Cookie: `a=b; apikey=${stockKey}` }],
    ] as const) {
      const client = await TestClient.open(url, [], { headers })
      expect((await client.hi()).code).toBe(201)
      client.close()
    }
  })

  test('accepts by the digest of RFC 6455, 1.3', async () => {
    await using edge = await TestEdge.open()
    const client = await RawClient.open(edge.port)
    client.socket.write(upgradeRequest())
    await client.until(() => client.received.indexOf('\r\n\r\n'))
    expect(client.received.toString()).toContain(
      'Sec-WebSocket-Accept: s3pPLMBiTxaQ9kYGzzhZRbK+xOo=',
    )
    expect(client.received.toString().toLowerCase()).not.toContain('sec-websocket-protocol')
    expect(client.received.toString().toLowerCase()).not.toContain('sec-websocket-extensions')
  })

  test('selects our subprotocol and no other', async () => {
    await using edge = await TestEdge.open()
    const client = await RawClient.open(edge.port)
    client.socket.write(upgradeRequest({ 'Sec-WebSocket-Protocol': 'chat, tinode' }))
    expect(await client.status()).toBe(101)
    await client.until(() => client.received.indexOf('\r\n\r\n'))
    expect(client.received.toString().toLowerCase()).not.toContain('sec-websocket-protocol')
    const ours = await TestClient.open(edge.url, [codecs.msgpack.subprotocol])
    expect(ours.socket.protocol).toBe(codecs.msgpack.subprotocol)
  })

  test('does not agree to compression', async () => {
    await using edge = await TestEdge.open()
    const client = await TestClient.open(edge.url, [], { perMessageDeflate: true })
    expect(client.socket.extensions).toBe('')
  })

  test('is refused with 503 while the node is not ready, drains, or is full', async () => {
    await using edge = await TestEdge.open({ maxConnections: 2 })
    edge.isReady = false
    expect(await upgradeStatus(edge)).toBe(503)
    edge.isReady = true
    const held = [await TestClient.open(edge.url), await TestClient.open(edge.url)]
    expect(await upgradeStatus(edge)).toBe(503)
    held[0]?.close()
    await eventually(() => edge.edge.sessions === 1)
    expect(await upgradeStatus(edge)).toBe(101)
    void edge.edge.drain(10)
    expect(await upgradeStatus(edge)).toBe(503)
    expect(edge.counts.get('session_refused_upgrades_total')).toBe(3)
  })

  test('is refused with 429 when one address asks too fast', async () => {
    await using edge = await TestEdge.open({ upgradesPerAddress: 3 })
    const statuses: number[] = []
    for (let n = 0; n < 6; n++) statuses.push(await upgradeStatus(edge))
    expect(statuses.slice(0, 3)).toEqual([101, 101, 101])
    expect(statuses).toContain(429)
  })
})

describe('a message above the limit', () => {
  const long = 'ü'.repeat(1_000_000)

  test('is refused with its id, and the connection goes on', async () => {
    await using edge = await TestEdge.open()
    const client = await edge.client(await edge.user('ann'))
    await client.ask({ sub: { topic: group(1) } })
    const pub = { topic: group(1), content: long }
    expect(await client.ask({ pub })).toMatchObject({
      code: 413,
      text: 'too large',
      topic: group(1),
    })
    const text = JSON.stringify({ pub: { content: long, id: 'late' } })
    for (let at = 0; at < text.length; at += 90_001) {
      client.socket.send(text.slice(at, at + 90_001), { fin: at + 90_001 >= text.length })
    }
    await client.until((m) => m.ctrl?.id === 'late' && m.ctrl.code === 413)
    expect((await client.ask({ pub: { topic: group(1), content: 'short' } })).code).toBe(202)
    expect(edge.counts.get('session_too_large_total')).toBe(2)
  })

  test('msgpack, too', async () => {
    await using edge = await TestEdge.open()
    const client = await TestClient.open(edge.url, [codecs.msgpack.subprotocol])
    client.socket.send(packClient({ acc: { id: 'x', desc: { public: long } } }))
    await eventually(() => client.heard.length === 1)
    expect(decode(client.heard[0]).ctrl).toMatchObject({ id: 'x', code: 413 })
  })
})

describe('in time or not at all', () => {
  test('headers that drip, and a connection that says nothing, end with 408', async () => {
    await using edge = await TestEdge.open({ handshakeMs: 300 })
    const [drip, mute] = [await RawClient.open(edge.port), await RawClient.open(edge.port)]
    const request = upgradeRequest()
    let at = 0
    const dripping = setInterval(() => drip.socket.write(request[at++] ?? ''), 20)
    expect(await drip.status()).toBe(408)
    clearInterval(dripping)
    await mute.ended
    await drip.ended
    expect(edge.edge.sessions).toBe(0)
  })

  test('no hi, and no login: closed with 1008', async () => {
    await using edge = await TestEdge.open({ handshakeMs: 600, loginMs: 1_000 })
    const [mute, noisy, lazy] = [
      await TestClient.open(edge.url),
      await TestClient.open(edge.url),
      await TestClient.open(edge.url),
    ]
    await lazy.hi()
    const probing = setInterval(() => noisy.send('1'), 30)
    expect(await mute.closed).toEqual({ code: 1008, reason: 'no hi in time' })
    expect(await noisy.closed).toEqual({ code: 1008, reason: 'no hi in time' })
    clearInterval(probing)
    expect(await lazy.closed).toEqual({ code: 1008, reason: 'no login in time' })
    expect(edge.counts.get('session_handshake_timeouts_total')).toBe(3)
  })

  test('a client that neither speaks nor answers pings is closed; one that answers is not', async () => {
    await using edge = await TestEdge.open({ idleMs: 1_000 })
    const [uid, other] = [await edge.user('ann'), await edge.user('ben')]
    const alive = await edge.client(uid)
    const dead = await edge.client(other)
    let pings = 0
    alive.socket.on('ping', () => pings++)
    ;(dead.socket as any).pong = () => {}
    const began = performance.now()
    expect(await dead.closed).toEqual({ code: 1001, reason: 'idle' })
    expect(performance.now() - began).toBeLessThan(4_000)
    await eventually(() => pings >= 2)
    expect((await alive.ask({ get: { topic: 'me', what: 'desc' } })).code).toBe(204)
    await eventually(() => edge.counts.get('session_rtt_seconds')! >= 2)
  })
})

describe('a client on a slow line', () => {
  const sipBytes = 16 * 1024
  /** The 256 KiB between two pings take two thirds of the idle limit. */
  const bytesPerMs = 400

  /** A client, and the server's end of its connection. */
  async function connected(edge: TestEdge): Promise<[TestClient, Socket]> {
    const accepted: Socket[] = []
    const note = (event: unknown): void => void accepted.push((event as { socket: Socket }).socket)
    subscribe('net.server.socket', note)
    const client = await edge.client(await edge.user('ann'))
    unsubscribe('net.server.socket', note)
    return [client, accepted[0]!]
  }

  /** Only bytes take time, so the speed of the machine does not count. */
  async function sip(line: Socket, far: Socket, time: VirtualTime): Promise<void> {
    await eventually(() => line.readableLength > 0)
    const bytes = Math.min(line.readableLength, sipBytes)
    time.advance(bytes / bytesPerMs)
    line.read(bytes)
    await eventually(() => far.bytesRead === line.bytesWritten)
  }

  test.for([
    ['one long message', 1, 1_000_000],
    ['many messages', 500, 2_000],
  ] as const)('lives while it takes %s', async ([, count, length]) => {
    const time = new VirtualTime()
    await using edge = new TestEdge({ idleMs: 1_000, queueBytes: 16_000_000 }, { time })
    edge.port = (await edge.edge.listen('127.0.0.1', 0)).port
    const [client, far] = await connected(edge)
    await client.ask({ sub: { topic: group(1) } })
    const text = 'x'.repeat(length)
    client.socket.pause()
    for (let n = 1; n <= count; n++) {
      edge.topics.broadcast(group(1), new ServerMessage(JSON.stringify({ data: { n, text } })))
    }
    const began = time.monotonic()
    while (!client.heard.some((m) => m.data?.n === count)) {
      await sip((client.socket as any)._socket, far, time)
      expect(edge.counts.get('session_idle_timeouts_total')).toBeUndefined()
    }
    client.socket.resume()
    expect(client.heard.filter((m) => m.data)).toHaveLength(count)
    expect(time.monotonic() - began).toBeGreaterThan(2_000)
    expect((await client.ask({ get: { topic: 'me', what: 'desc' } })).code).toBe(204)
  })

  test('lives while it sends one message', async () => {
    await using edge = await TestEdge.open({ idleMs: 1_000 })
    const client = await edge.client(await edge.user('ann'))
    ;(client.socket as any).pong = () => {}
    const text = JSON.stringify({
      get: { id: 'slow', topic: 'me', what: 'desc', x: 'y'.repeat(90_000) },
    })
    const frame = maskedFrame(0x81, text)
    for (let at = 0; at < frame.length; at += 3_000) {
      ;(client.socket as any)._socket.write(frame.subarray(at, at + 3_000))
      await pause(60)
    }
    await client.until((m) => m.ctrl?.id === 'slow')
  })
})

test('a client of the msgpack subprotocol is answered in binary, in both codecs', async () => {
  await using edge = await TestEdge.open()
  const json = await edge.client(await edge.user('ann'))
  await edge.user('ben')
  const client = await TestClient.open(edge.url, [codecs.msgpack.subprotocol])
  const say = (message: object): void => client.socket.send(packClient(message))
  say({ hi: { id: '1', ver: '0.25' } })
  say({ login: { id: '2', scheme: 'basic', secret: Buffer.from('ben:secret12') } })
  client.send({ sub: { id: '3', topic: group(1) } }) // text is JSON here, too
  await json.ask({ sub: { topic: group(1) } })
  await client.until(() => client.heard.length === 3)
  await json.ask({ pub: { topic: group(1), head: { a: 1 }, content: { text: 'ü' } } })
  await eventually(() => client.heard.length === 4)
  const heard = client.heard.map(decode)
  expect(heard.map((m) => m.ctrl?.code)).toEqual([201, 200, 200, undefined])
  expect(heard[3].data).toMatchObject({
    topic: group(1),
    seq: 1,
    head: { a: 1 },
    content: { text: 'ü' },
  })
  say({ pub: { content: NaN, topic: group(1), id: '4' } })
  await eventually(() => client.heard.length === 5)
  const params = { cure: expect.stringContaining('NaN') }
  expect(decode(client.heard[4]).ctrl).toMatchObject({ id: '4', code: 400, params })
  client.send('1')
  await client.until((m) => Buffer.isBuffer(m) === false && m === 0)
})

describe('a drain', () => {
  test('tells everybody to move, over the window, and closes with 1012', async () => {
    await using edge = await TestEdge.open()
    const uid = await edge.user('ann')
    const clients = await Promise.all(Array.from({ length: 30 }, () => edge.client(uid)))
    await clients[0]!.ask({ sub: { topic: group(1) } })
    const times: number[] = []
    const began = performance.now()
    for (const client of clients)
      void client.closed.then(() => times.push(performance.now() - began))
    edge.topics.broadcast(group(1), new ServerMessage('{"data":{"last":true}}'))
    await edge.edge.drain(400)
    for (const client of clients) {
      expect(await client.closed).toEqual({ code: 1012, reason: 'server shutdown' })
      expect(client.heard.at(-1).ctrl).toMatchObject({ code: 205, text: 'server shutdown' })
    }
    expect(clients[0]!.heard.some((m) => m.data?.last)).toBe(true)
    times.sort((a, b) => a - b)
    expect(times.at(-1)! - times[0]!).toBeGreaterThan(200)
    expect(edge.edge.sessions).toBe(0)
    expect(edge.topics.forgotten).toHaveLength(30)
  })

  test('answers what was asked before it sends away, and takes nothing more', async () => {
    await using edge = await TestEdge.open()
    const client = await edge.client(await edge.user('ann'))
    await client.ask({ sub: { topic: group(1) } })
    edge.topics.held = []
    client.send({ pub: { id: 'before', topic: group(1), content: 'x' } })
    await eventually(() => edge.topics.held?.length === 1)
    const drained = edge.edge.drain(0)
    const frames = edge.counts.get('session_frames_in_total') ?? 0
    client.send({ pub: { id: 'after', topic: group(1), content: 'y' } })
    await eventually(() => edge.counts.get('session_frames_in_total') === frames + 1)
    edge.topics.release()
    await drained
    expect(await client.closed).toEqual({ code: 1012, reason: 'server shutdown' })
    const codes = client.heard.flatMap((m) =>
      m.ctrl === undefined ? [] : [m.ctrl.id ?? m.ctrl.code],
    )
    expect(codes.slice(-2)).toEqual(['before', 205])
    expect(edge.topics.requests.filter((it) => it.command.kind === 'pub')).toHaveLength(1)
  })

  test('refuses what it has not begun, so that the client knows that it was not done', async () => {
    await using edge = await TestEdge.open()
    const client = await edge.client(await edge.user('ann'))
    edge.topics.held = []
    client.send({ sub: { id: 'begun', topic: group(1) } })
    client.send({ get: { id: 'behind it', topic: group(1), what: 'desc' } })
    const frames = edge.counts.get('session_frames_in_total') ?? 0
    await eventually(() => edge.counts.get('session_frames_in_total')! >= frames + 1)
    await eventually(() => edge.topics.held?.length === 1)
    const drained = edge.edge.drain(0)
    client.send({ pub: { id: 'sent again elsewhere', topic: group(1), content: 'x' } })
    client.send({ get: { id: 'late', topic: group(1), what: 'desc' } })
    for (const id of ['behind it', 'late']) {
      const { ctrl } = await client.until((m) => m.ctrl?.id === id)
      expect(ctrl).toMatchObject({ code: 503, params: { error: 'draining' } })
    }
    edge.topics.release()
    await drained
    expect(client.heard.at(-2).ctrl).toMatchObject({ id: 'begun', code: 200 })
    expect(JSON.stringify(client.heard)).not.toContain('sent again elsewhere')
  })

  test('waits half a second for answers that do not come', async () => {
    await using edge = await TestEdge.open()
    const client = await edge.client(await edge.user('ann'))
    edge.topics.held = []
    client.send({ sub: { id: '1', topic: group(1) } })
    await eventually(() => edge.topics.held?.length === 1)
    const began = performance.now()
    await edge.edge.drain(10)
    expect(await client.closed).toEqual({ code: 1012, reason: 'server shutdown' })
    expect(performance.now() - began).toBeGreaterThan(450)
  })

  test('of nobody is over at once, and closing twice does no harm', async () => {
    const edge = await TestEdge.open()
    const began = performance.now()
    await edge.edge.drain(5_000)
    expect(performance.now() - began).toBeLessThan(4_000)
    await edge.edge.close()
    await edge.edge.close()
  })
})

test('an address that is in use is said', async () => {
  await using edge = await TestEdge.open()
  const second = new TestEdge()
  await expect(second.edge.listen('127.0.0.1', edge.port)).rejects.toThrow('EADDRINUSE')
  await second.edge.close()
})
