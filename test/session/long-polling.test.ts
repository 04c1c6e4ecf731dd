import { createRequire } from 'node:module'
import { setTimeout as pause } from 'node:timers/promises'
import { describe, expect, test } from 'vitest'
import { WebSocket } from 'ws'
import { ServerMessage } from '../../src/edge/server-message.ts'
import { work } from '../../src/edge/work-debts.ts'
import type { PollAnswer, PollRelay, PollRequest } from '../../src/session/long-polling.ts'
import { eventually, group, stockKey, TestEdge } from './edge-fixture.ts'
import { RawClient } from './raw-client.ts'

/** A client that polls in a chain, as stock ones do. */
class Poller {
  readonly heard: any[] = []
  readonly statuses: number[] = []
  empty = 0
  readonly url: string
  /** Where it polls; another node's address will do. */
  at: string
  #isClosed = false

  constructor(port: number, sid: string, at = port) {
    const path = `/v0/channels/lp?apikey=${stockKey}&sid=${sid}`
    this.url = `http://127.0.0.1:${port}${path}`
    this.at = `http://127.0.0.1:${at}${path}`
    void this.#poll()
  }

  static async open(port: number, at = port): Promise<Poller> {
    const url = `http://127.0.0.1:${port}/v0/channels/lp?apikey=${stockKey}`
    const response = await fetch(url, { method: 'POST' })
    expect(response.status).toBe(201)
    const { ctrl } = (await response.json()) as any
    expect(ctrl).toMatchObject({ code: 201, text: 'created' })
    return new Poller(port, ctrl.params.sid, at)
  }

  async #poll(): Promise<void> {
    while (!this.#isClosed) {
      const response = await fetch(this.at, { method: 'POST' }).catch(() => null)
      if (response === null) return // the server is gone
      const text = await response.text()
      this.statuses.push(response.status)
      if (text === '') this.empty++
      else this.heard.push(JSON.parse(text))
      if (response.status >= 400) return
    }
  }

  async send(message: object): Promise<number> {
    const response = await fetch(this.at, { method: 'POST', body: JSON.stringify(message) })
    expect(response.status >= 400 || (await response.text()) === '').toBe(true)
    return response.status
  }

  async ask(verb: string, body: object): Promise<any> {
    const id = `${this.heard.length}-${verb}`
    await this.send({ [verb]: { id, ...body } })
    await eventually(() => this.heard.some((m) => m.ctrl?.id === id))
    return this.heard.find((m) => m.ctrl?.id === id).ctrl
  }

  async login(edge: TestEdge, login: string): Promise<void> {
    expect(await this.ask('hi', { ver: '0.25' })).toMatchObject({
      code: 200,
      params: { ver: '0.25' },
    })
    const secret = edge.token(await edge.user(login))
    expect((await this.ask('login', { scheme: 'token', secret })).code).toBe(200)
  }

  close(): void {
    this.#isClosed = true
  }
}

/** As the relay of its node does, when the link is quick. */
async function served({ edge }: TestEdge, request: PollRequest): Promise<PollAnswer> {
  const answer = await edge.poll(request)
  if (Buffer.isBuffer(answer)) edge.pollUnderWay(request.sid, true)
  return answer
}

describe('a session without a WebSocket', () => {
  test('hears everything, once and in order, one message a poll', async () => {
    await using edge = await TestEdge.open()
    const client = await Poller.open(edge.port)
    await client.login(edge, 'ann')
    await client.ask('sub', { topic: group(1) })
    for (let n = 0; n < 200; n++) {
      edge.topics.broadcast(group(1), new ServerMessage(JSON.stringify({ data: { n } })))
    }
    await eventually(() => client.heard.filter((m) => m.data).length === 200)
    const numbers = client.heard.filter((m) => m.data).map((m) => m.data.n)
    expect(numbers).toEqual(Array.from({ length: 200 }, (_, n) => n))
    client.close()
  })

  test('answers the probe, as a WebSocket does', async () => {
    await using edge = await TestEdge.open()
    const client = await Poller.open(edge.port)
    await fetch(client.url, { method: 'POST', body: '1' })
    await eventually(() => client.heard.length > 0)
    expect(client.heard).toEqual([0])
    client.close()
  })

  test('a body without end is refused, and its connection stays of use', async () => {
    await using edge = await TestEdge.open()
    const client = await RawClient.open(edge.port)
    const body = Buffer.alloc(17 * 1024 * 1024)
    const path = `/v0/channels/lp?apikey=${stockKey}&sid=any`
    client.socket.write(
      `POST ${path} HTTP/1.1\r\nhost: x\r\ncontent-length: ${body.length}\r\n\r\n`,
    )
    client.socket.write(body)
    client.socket.write('GET /nowhere HTTP/1.1\r\nhost: x\r\n\r\n')
    await client.until(() => client.received.indexOf('HTTP/1.1 404'), 30_000)
    expect(await client.status()).toBe(413)
  })

  test('P10: the address pays for a message that is too large', async () => {
    await using edge = await TestEdge.open()
    const url = `http://127.0.0.1:${edge.port}/v0/channels/lp?apikey=${stockKey}&sid=any`
    await fetch(url, { method: 'POST', body: Buffer.alloc(4_000_000) })
    expect(edge.topics.debts.chargedMs).toBeGreaterThan(3_000_000 * work.byteIn)
  })

  test('has the limits of any other: size, time, nonsense', async () => {
    await using edge = await TestEdge.open({ handshakeMs: 500 })
    const client = await Poller.open(edge.port)
    await client.login(edge, 'ann')
    const content = 'x'.repeat(500_000)
    expect(await client.ask('pub', { topic: group(1), content })).toMatchObject({ code: 413 })
    await client.send([])
    await eventually(() => client.heard.some((m) => m.ctrl?.code === 400))
    const mute = await Poller.open(edge.port)
    await eventually(() => mute.statuses.includes(403))
    expect(edge.edge.sessions).toBe(1)
    client.close()
  })

  test('lives by its polls, and ends without them', async () => {
    await using edge = await TestEdge.open({ idleMs: 1_000 })
    const [alive, dead] = [await Poller.open(edge.port), await Poller.open(edge.port)]
    await alive.login(edge, 'ann')
    await dead.login(edge, 'ben')
    dead.close()
    await eventually(() => edge.edge.sessions === 1)
    await pause(1_000)
    expect(edge.edge.sessions).toBe(1)
    expect(alive.empty).toBeGreaterThan(1)
    alive.close()
  })

  test('is told when the node stops, and then that it is over', async () => {
    await using edge = await TestEdge.open()
    const client = await Poller.open(edge.port)
    await client.login(edge, 'ann')
    await edge.edge.drain(10)
    await eventually(() => client.statuses.at(-1) === 403)
    const codes = client.heard.map((m) => m.ctrl.code)
    expect(codes.slice(-2)).toEqual([205, 403])
    const refused = await fetch(client.url.split('&')[0]!, { method: 'POST' })
    expect(refused.status).toBe(503)
  })

  test('a message for a client that hung up goes with the next poll', async () => {
    await using edge = await TestEdge.open()
    const client = await Poller.open(edge.port)
    await client.login(edge, 'ann')
    await client.ask('sub', { topic: group(1) })
    client.close()
    edge.topics.broadcast(group(1), new ServerMessage('{"data":{"n":1}}'))
    await eventually(() => client.heard.some((m) => m.data?.n === 1))
    const cut = new AbortController()
    const held = fetch(client.url, { method: 'POST', signal: cut.signal }).catch(() => null)
    await pause(50)
    cut.abort()
    await held
    await pause(50)
    edge.topics.broadcast(group(1), new ServerMessage('{"data":{"n":2}}'))
    const next = await fetch(client.url, { method: 'POST' })
    expect(await next.json()).toEqual({ data: { n: 2 } })
  })

  test.for(['nonsense', '0-AAAAAAAAAAAAAAAAAAAAAAAA', ''])('sid %j is no session', async (sid) => {
    await using edge = await TestEdge.open()
    const url = `http://127.0.0.1:${edge.port}/v0/channels/lp?sid=${sid}`
    expect((await fetch(url, { method: 'POST' })).status).toBe(403)
    const keyed = await fetch(`${url}&apikey=${stockKey}`, { method: 'POST' })
    expect(keyed.status).toBe(sid === '' ? 201 : 403)
  })
})

test('what other nodes pass on to a session that takes no more counts where it waits', async () => {
  await using one = await TestEdge.open({ allRequestsBytes: 300_000 })
  const client = await Poller.open(one.port)
  await client.login(one, 'ann')
  one.topics.held = []
  await client.send({ sub: { topic: group(1) } }) // everything else waits for its answer
  const content = 'x'.repeat(100_000)
  const sid = new URL(client.url).searchParams.get('sid')!
  const message = Buffer.from(JSON.stringify({ pub: { topic: group(1), content } }))
  const sent = Array.from({ length: 10 }, () => served(one, { sid, message }))
  await eventually(() => one.edge.sessions === 0)
  expect(await Promise.all(sent)).toContain('gone')
  client.close()
})

test('any node serves it, and one that is away for a moment does not end it', async () => {
  const edges = new Map<number, TestEdge>()
  let isUp = true
  const relay = (self: number): PollRelay => ({
    self,
    ask: async (node, request) => (isUp ? served(edges.get(node)!, request) : 'unreachable'),
  })
  await using one = await TestEdge.open({}, [], undefined, relay(1))
  await using two = await TestEdge.open({}, [], undefined, relay(2))
  edges.set(1, one).set(2, two)
  const client = await Poller.open(one.port, two.port)
  await client.login(one, 'ann')
  isUp = false
  const sent = client.send({ sub: { id: 'late', topic: group(1) } })
  await pause(300)
  isUp = true
  expect(await sent).toBe(200)
  await eventually(() => client.heard.some((m) => m.ctrl?.id === 'late'))
  expect([one.edge.sessions, two.edge.sessions]).toEqual([1, 0])
  client.close()
})

test('a message for a client that hung up at another node goes with the next poll', async () => {
  const edges = new Map<number, TestEdge>()
  let asked = 0
  const relay = (self: number): PollRelay => ({
    self,
    ask: (node, request) => {
      asked++
      return served(edges.get(node)!, request)
    },
  })
  await using one = await TestEdge.open({}, [], undefined, relay(1))
  await using two = await TestEdge.open({}, [], undefined, relay(2))
  edges.set(1, one).set(2, two)
  const path = `/v0/channels/lp?apikey=${stockKey}`
  const opened = await fetch(`http://127.0.0.1:${one.port}${path}`, { method: 'POST' })
  const { sid } = ((await opened.json()) as any).ctrl.params
  const url = `http://127.0.0.1:${two.port}${path}&sid=${sid}`
  const cut = new AbortController()
  const given = fetch(url, { method: 'POST', signal: cut.signal }).catch(() => 'given up')
  await eventually(() => asked === 1)
  cut.abort()
  expect(await given).toBe('given up')
  await fetch(url, { method: 'POST', body: '{"hi":{"id":"1","ver":"0.22"}}' })
  await eventually(() => asked === 3) // the poll, the message, and what came back
  const next = await fetch(url, { method: 'POST', signal: AbortSignal.timeout(5_000) })
  expect(await next.json()).toMatchObject({ ctrl: { id: '1', code: 200 } })
})

/** As much of a browser's XMLHttpRequest as the stock client uses. */
class Request {
  readyState = 0
  status = 0
  responseText = ''
  onreadystatechange: ((event?: unknown) => void) | undefined
  readonly #cut = new AbortController()
  #url = ''
  #method = ''

  open(method: string, url: string): void {
    ;[this.#method, this.#url, this.readyState] = [method, url, 1]
  }
  send(body: string | null): void {
    const settled = fetch(this.#url, { method: this.#method, body, signal: this.#cut.signal })
    settled
      .then(async (response) => {
        this.responseText = await response.text()
        this.status = response.status
      })
      .catch(() => (this.status = 0))
      .finally(() => {
        this.readyState = 4
        this.onreadystatechange?.()
      })
  }
  abort(): void {
    this.#cut.abort()
  }
}

test('the stock client talks this way as well', async () => {
  const { Tinode } = createRequire(import.meta.url)('tinode-sdk') as { Tinode: any }
  const deleted: any = {}
  Tinode.setNetworkProviders(WebSocket, Request)
  Tinode.setDatabaseProvider({
    deleteDatabase: () => (setTimeout(() => deleted.onsuccess?.({}), 0), deleted),
  })
  await using edge = await TestEdge.open()
  const host = `127.0.0.1:${edge.port}`
  const options = { appName: 'test', host, apiKey: stockKey, secure: false, persist: false }
  const client = new Tinode({ ...options, transport: 'lp' })
  client.enableLogging(false)
  await client.connect()
  await eventually(() => Boolean(client.getServerInfo()))
  await edge.user('sdk_lp')
  expect(await client.loginBasic('sdk_lp', 'secret12')).toMatchObject({ code: 200 })
  const topic = client.getTopic(group(4))
  await topic.subscribe()
  expect(await topic.publish('hello', true)).toMatchObject({ code: 202, params: { seq: 1 } })
  client.disconnect()
})

test('the answer to a poll counts until its client has taken it, and who takes nothing is cut', async () => {
  /** More than the kernel takes for a client that does not read. */
  const large = Buffer.alloc(20_000_000)
  let givenBack = 0
  const relay: PollRelay = {
    self: 1,
    ask: async (_node, { missed }) => (missed ? (givenBack++, null) : large.subarray()),
  }
  await using edge = await TestEdge.open({ allQueuesBytes: 15_000_000 }, [], undefined, relay)
  const path = `/v0/channels/lp?apikey=${stockKey}&sid=2-elsewhere`
  const untaken = (): number => edge.counts.get('session_untaken_bytes') ?? 0
  const deaf = await RawClient.open(edge.port)
  deaf.socket.pause().write(`GET ${path} HTTP/1.1\r\nHost: x\r\n\r\n`)
  await eventually(() => untaken() > large.length)
  const read = await fetch(`http://127.0.0.1:${edge.port}${path}`)
  expect((await read.arrayBuffer()).byteLength).toBe(large.length)
  await eventually(() => untaken() === 0)
  expect(edge.counts.get('session_hoarders_total')).toBe(1)
  deaf.socket.resume()
  await deaf.ended
  expect(deaf.received.length).toBeLessThan(large.length)
  expect(givenBack).toBe(1) // its session is at another node, and must not go on with a gap
})

test('the answer of a client that is cut is dropped, so nobody else is cut for it', async () => {
  const large = JSON.stringify({ data: { content: 'x'.repeat(10_000_000) } })
  await using edge = await TestEdge.open({ allQueuesBytes: 12_500_000 })
  const untaken = (): number => edge.counts.get('session_untaken_bytes') ?? 0
  const deaf: RawClient[] = []
  for (const n of [1, 2, 3]) {
    const client = await Poller.open(edge.port)
    await client.login(edge, `user${n}`)
    await client.ask('sub', { topic: group(n) })
    client.close()
    const raw = await RawClient.open(edge.port)
    const { pathname, search } = new URL(client.url)
    const polls = client.statuses.length
    raw.socket.pause().write(`GET ${pathname}${search} HTTP/1.1\r\nHost: x\r\n\r\n`)
    await eventually(() => client.statuses.length > polls) // it has replaced the poll that was held
    edge.topics.broadcast(group(n), new ServerMessage(large))
    await eventually(() => untaken() > Math.min(n, 2) * large.length)
    deaf.push(raw)
  }
  deaf[0]!.socket.resume()
  await deaf[0]!.ended
  expect(edge.counts.get('session_hoarders_total')).toBe(1)
  expect(edge.edge.sessions).toBe(2)
  for (const raw of deaf) raw.close()
})

test('answers have room behind the largest message, also in the smallest queue that may go with it', async () => {
  const most = 64 * 1024
  await using edge = await TestEdge.open({ maxMessageBytes: most, queueBytes: most })
  const client = await Poller.open(edge.port)
  await client.login(edge, 'ann')
  await client.ask('sub', { topic: group(1) })
  const large = { data: { content: '\n'.repeat(most) } } // as a client of msgpack can send it
  for (const message of [{ info: {} }, large, { ctrl: { id: 'behind' } }])
    edge.topics.broadcast(group(1), new ServerMessage(JSON.stringify(message)))
  expect(edge.counts.get('session_queue_overflows_total') ?? 0).toBe(0)
  await eventually(() => client.heard.at(-1).ctrl?.id === 'behind')
  client.close()
})

test('answers have room behind a message that was stored while larger ones were allowed', async () => {
  await using edge = await TestEdge.open({ maxMessageBytes: 4_096, queueBytes: 64 * 1024 })
  const client = await Poller.open(edge.port)
  await client.login(edge, 'ann')
  await client.ask('sub', { topic: group(1) })
  const large = { data: { content: 'x'.repeat(500_000) } }
  for (const message of [{ info: {} }, large, { ctrl: { id: 'behind' } }])
    edge.topics.broadcast(group(1), new ServerMessage(JSON.stringify(message)))
  expect(edge.counts.get('session_queue_overflows_total') ?? 0).toBe(0)
  await eventually(() => client.heard.at(-1).ctrl?.id === 'behind')
  client.close()
})
