import { once } from 'node:events'
import type { IncomingMessage } from 'node:http'
import { get } from 'node:https'
import { connect } from 'node:net'
import { setTimeout as pause } from 'node:timers/promises'
import { connect as connectTls } from 'node:tls'
import { describe, expect, onTestFinished, test, vi } from 'vitest'
import { ApiServer } from '../../src/api/api-server.ts'
import type { ApiFamily, ApiServerDeps } from '../../src/api/api-server.ts'
import type { Api } from '../../src/api/operation.ts'
import { pushApi } from '../../src/goim/push-api.ts'
import { noMetrics, silentLogger } from '../../src/ports.ts'
import type { CertificateSource, Timers } from '../../src/ports.ts'
import { appKeyHash, appKeyText, newAppKey } from '../../src/session/app-key.ts'
import { NewConnections } from '../../src/session/new-connections.ts'
import { ours } from '../peer/certificates.ts'
import { eventually } from '../session/edge-fixture.ts'
import { RawClient } from '../session/raw-client.ts'
import { SlowReads } from '../session/slow-reads.ts'

const call = 'GET /call HTTP/1.1\r\nHost: x\r\n\r\n'

const key = newAppKey()
const keys = [{ id: key.id, hash: appKeyHash(key.secret), scopes: ['read'], perSecond: 100 }]

/** An API with one more call. Its time passes only if the test calls what is `due`. */
async function apiWith(
  family: ApiFamily,
  stallMs = 3_600_000,
  ready = () => true,
  reads = new SlowReads(),
  certificate?: CertificateSource,
  own: Partial<ApiServerDeps> = {},
) {
  const due: (() => void)[] = []
  const after: Timers['after'] = (_ms, run) => {
    due.push(run)
    return () => {}
  }
  const server = new ApiServer({
    debts: reads.debts,
    trustedProxies: reads.trustedProxies,
    api: { hub: { ask: async () => keys } } as unknown as Api,
    version: '',
    maxBodyBytes: 1_024,
    maxConnections: 8,
    stallMs,
    certificate,
    clock: { now: Date.now, monotonic: () => 1 },
    timers: { ...reads.timers, after } as Timers,
    logger: silentLogger,
    metrics: noMetrics,
    ready,
    families: [family],
    ...own,
  })
  return { server, due, ...(await server.listen('127.0.0.1', 0)) }
}

test.for(['answered', 'cut'])('at a stop a call is %s, and all connections end', async (end) => {
  let answer: ((text: string) => void) | undefined
  const { server, due, port } = await apiWith((app) =>
    app.get('/call', () => new Promise((resolve) => (answer = resolve))),
  )
  const [silent, busy] = [await RawClient.open(port), await RawClient.open(port)]
  busy.socket.write(call)
  await eventually(() => answer !== undefined)
  const closed = server.drain(1).then(() => server.close())
  await eventually(() => due.length > 0)
  if (end === 'answered') answer?.('done')
  else due[0]?.()
  await Promise.all([closed, silent.ended, busy.ended])
  expect(String(busy.received)).toMatch(end === 'cut' ? /^$/ : /connection: close.*done$/is)
})

test('a node that stops ends the connection of a new call, so that the next goes elsewhere', async () => {
  const family: ApiFamily = (app, tools) =>
    app.get('/call', (request) => tools.admit(request, 'read'))
  const { server, port } = await apiWith(family, undefined, () => false)
  const { status, headers } = await fetch(`http://127.0.0.1:${port}/call`)
  await server.close()
  expect([status, headers.get('connection')]).toEqual([503, 'close'])
})

test('a program that takes nothing of its answer is cut, but not while it waits for it', async () => {
  let isCut = false
  let hasWaited = false
  const { server, port } = await apiWith(
    (app) =>
      app.get('/call', async ({ socket }) => {
        socket.once('close', () => (isCut = true))
        await once(socket, 'timeout')
        hasWaited = !socket.destroyed
        return Buffer.alloc(30_000_000)
      }),
    200,
  )
  const socket = connect(port, '127.0.0.1').on('error', () => {}) // it is cut
  socket.write(call)
  await eventually(() => isCut)
  expect(hasWaited).toBe(true)
  socket.destroy()
  await server.close()
})

/** Asks by TLS for an answer that is far larger than the buffers of the kernel. The node bears a silence of one second. */
async function longAnswer(answer: string | Buffer) {
  let isClosed = false
  const family: ApiFamily = (app) =>
    app.get('/call', ({ socket }, reply) => {
      socket.once('close', () => (isClosed = true))
      return reply.code(201).type('text/csv').send(answer)
    })
  const certificate = { current: () => ours, onChange: () => {} }
  const { server, port } = await apiWith(family, 1_000, undefined, undefined, certificate)
  onTestFinished(() => server.close())
  const asked = get(`https://127.0.0.1:${port}/call`, { rejectUnauthorized: false })
  const [response] = (await once(asked, 'response')) as [IncomingMessage]
  return { response, isClosed: () => isClosed }
}

test('by TLS a program may take long for an answer, as long as it takes some', async () => {
  const [text, bytesPerMs] = ['0123456€'.repeat(4_000_000), 12_000]
  const { response } = await longAnswer(text)
  const [began, chunks] = [performance.now(), [] as Buffer[]]
  let bytes = 0
  for await (const chunk of response) {
    bytes += chunk.length
    chunks.push(chunk)
    const earlyMs = began + bytes / bytesPerMs - performance.now()
    if (earlyMs > 0) await pause(earlyMs)
  }
  expect(response).toMatchObject({
    statusCode: 201,
    headers: { 'content-type': 'text/csv', 'content-length': '40000000' },
  })
  expect(Buffer.concat(chunks).equals(Buffer.from(text))).toBe(true)
})

test('by TLS, too, a program that takes nothing of its answer is cut', async () => {
  const { response, isClosed } = await longAnswer(Buffer.alloc(30_000_000))
  await eventually(isClosed)
  await expect(response.toArray()).rejects.toThrow('aborted')
})

describe.for(['TCP', 'TLS'])('a program that ends its half of a connection by %s', (way) => {
  const long = Buffer.alloc(30_000_000, 'x')

  /** The answer begins when the node has seen that end. */
  async function halfClosed(sent: string) {
    const seen = { calls: 0, closes: 0 }
    const family: ApiFamily = (app) => {
      app.server.on('connection', (socket) => socket.once('close', () => seen.closes++))
      app.all('/call', async ({ socket }) => {
        if (!socket.readableEnded) await once(socket, 'end')
        seen.calls++
        return long
      })
    }
    const certificate = way === 'TLS' ? { current: () => ours, onChange: () => {} } : undefined
    const { server, port } = await apiWith(family, undefined, undefined, undefined, certificate)
    onTestFinished(() => server.close())
    const to = { port, host: '127.0.0.1', rejectUnauthorized: false }
    const socket = way === 'TLS' ? connectTls(to) : connect(to)
    return { socket: socket.end(sent), seen }
  }

  test.for([1, 2])('gets the whole answers to %i calls, and then the end', async (calls) => {
    const { socket, seen } = await halfClosed(call.repeat(calls))
    const got = Buffer.concat(await socket.toArray())
    const headBytes = got.indexOf('\r\n\r\n') + 4
    expect(got.length).toBe(calls * (headBytes + long.length))
    await eventually(() => seen.closes === 1)
  })

  test.for([
    ['nothing', ''],
    ['half a head', 'GET /call HT'],
    [
      'half a body',
      'POST /call HTTP/1.1\r\nhost: a\r\ncontent-type: application/json\r\ncontent-length: 9\r\n\r\n{',
    ],
  ])('keeps no connection after %s', async ([, sent]) => {
    const { socket, seen } = await halfClosed(sent!)
    await socket.toArray()
    await eventually(() => seen.closes === 1)
    expect(seen.calls).toBe(0)
  })

  test('keeps none if it has gone altogether', async () => {
    const { socket, seen } = await halfClosed(call)
    await once(socket, 'finish')
    socket.destroy()
    await eventually(() => seen.closes === 1)
  })
})

test('a body may take as long as it likes, but not drip', async () => {
  let sending: IncomingMessage | undefined
  const { server, due, port } = await apiWith((app) =>
    app.post(
      '/call',
      { onRequest: ({ raw }) => new Promise(() => (sending = raw.resume())) },
      () => '',
    ),
  )
  onTestFinished(() => server.close())
  const program = await RawClient.open(port)
  program.socket.write('POST /call HTTP/1.1\r\nHost: x\r\nContent-Length: 999999\r\n\r\n')
  await eventually(() => sending !== undefined)
  const { socket } = sending!
  expect(socket).toHaveProperty('server.requestTimeout', 0) // Node's own clock cannot be set
  for (const [bytes, isCut] of [
    [70_000, false],
    [10, true],
  ] as const) {
    const all = socket.bytesRead + bytes
    program.socket.write(Buffer.alloc(bytes))
    await eventually(() => socket.bytesRead === all)
    due.shift()!()
    expect(socket.destroyed).toBe(isCut)
  }
})

test('a program that reads only when it has sent all gets the refusal of a large file', async () => {
  const { server, port } = await apiWith(() => {})
  onTestFinished(() => server.close())
  const program = await RawClient.open(port)
  const [piece, pieces] = [Buffer.alloc(1024 * 1024), 101] // more than a file may have by default
  program.socket.write(
    `POST /none HTTP/1.1\r\nHost: x\r\nContent-Length: ${pieces * piece.length}\r\n\r\n`,
  )
  for (let n = 0; n < pieces; n++) program.socket.write(piece)
  await once(program.socket, 'drain')
  expect(await program.status()).toBe(404)
})

test.for([
  ['/none', 404],
  ['/goim/push/all', 401],
] as const)(
  'a stranger cannot have a body kept for %s: %i comes at once',
  async ([path, status]) => {
    const { server, port } = await apiWith(pushApi({} as never))
    const stranger = await RawClient.open(port)
    onTestFinished(() => (stranger.close(), server.close()))
    const body = 'Content-Type: application/json\r\nContent-Length: 999\r\n\r\n{'
    stranger.socket.write(`POST ${path} HTTP/1.1\r\nHost: x\r\n${body}`)
    expect(await stranger.status()).toBe(status)
  },
)

test.for([
  ['goes on, and has counted once', false, 200],
  ['is refused if its key was revoked meanwhile', true, 401],
] as const)('a push of goim whose body comes late %s', async ([, isRevoked, status]) => {
  let [now, list, asked] = [1, [{ ...keys[0], scopes: ['send'], perSecond: 1 }], 0]
  const api = { hub: { ask: async () => (asked++, list) }, sessions: { push: async () => ({}) } }
  const own = { api: api as unknown as Api, clock: { now: Date.now, monotonic: () => now } }
  const { server, port } = await apiWith(
    pushApi({} as never),
    undefined,
    undefined,
    undefined,
    undefined,
    own,
  )
  const program = await RawClient.open(port)
  onTestFinished(() => (program.close(), server.close()))
  const head = `Authorization: Bearer ${appKeyText(key)}\r\nContent-Type: text/plain\r\nContent-Length: 2`
  program.socket.write(
    `POST /goim/push/keys?operation=1000&keys=a HTTP/1.1\r\nHost: x\r\n${head}\r\n\r\na`,
  )
  await eventually(() => asked > 0)
  if (isRevoked) [now, list] = [3_000, []]
  program.socket.write('b')
  expect(await program.status()).toBe(status)
})

test('a call that asks for a second scope needs that, too: the top groups of goim', async () => {
  const { server, port } = await apiWith(pushApi({} as never))
  onTestFinished(() => server.close())
  const answer = await fetch(`http://127.0.0.1:${port}/goim/online/top?type=grp&limit=5`, {
    headers: { authorization: `Bearer ${appKeyText(key)}` },
  })
  expect(await answer.text()).toContain('lacks the scope')
  expect(answer.status).toBe(403)
})

const wrongKey = appKeyText({ ...newAppKey(), id: key.id })

/** `/call` needs the scope `read`. Each connection is held with its first bill. */
async function meteredApi(reads = new SlowReads()) {
  reads.owe()
  const family: ApiFamily = (app, tools) =>
    app.get('/call', (request) => tools.admit(request, 'read'))
  const { server, port } = await apiWith(family, undefined, undefined, reads)
  onTestFinished(() => server.close())
  const client = await RawClient.open(port)
  const answers = (): number => client.received.toString().split('HTTP/1.1 ').length - 1
  /** Asks so often, each time after the answer before. */
  const ask = async (times: number, path: string, said: string): Promise<void> => {
    for (let n = 0; n < times; n++) {
      const before = answers()
      client.socket.write(
        `GET ${path} HTTP/1.1\r\nHost: x\r\nAuthorization: Bearer ${said}\r\n\r\n`,
      )
      while (answers() === before) await once(client.socket, 'data')
    }
  }
  return { reads, ask, answers }
}

test.for([
  ['without a key', '/call', ''],
  ['with a wrong key', '/call', wrongKey],
  ['of no path', '/none', ''],
  ['for the description', '/openapi.json', ''],
] as const)('P10: calls %s are charged, and wait until that is paid', async ([, path, said]) => {
  const { reads, ask, answers } = await meteredApi()
  const asked = ask(15, path, said)
  await eventually(() => reads.waiting.length === 1)
  await (await meteredApi()).ask(5, '/none', '')
  expect([reads.bills, answers()]).toEqual([[['stranger 127.0.0.1', 5]], 10])
  reads.pay()
  await asked
})

test.for([
  ['is served', '/call'],
  ['lacks the scope', '/v1/users'],
] as const)('a program with a key pays nothing, also if it %s', async ([, path]) => {
  const { reads, ask } = await meteredApi()
  await ask(120, path, appKeyText(key)) // more than its rate
  expect(reads.bills).toEqual([])
})

test('P10: a key pays for its connection, and those of an address in debt are held', async () => {
  const reads = new SlowReads()
  const family: ApiFamily = (app, tools) =>
    app.get('/call', (request) => tools.admit(request, 'read'))
  const { server, port } = await apiWith(family, undefined, undefined, reads)
  onTestFinished(() => server.close())
  const ask = async (said: string): Promise<RawClient> => {
    const client = await RawClient.open(port)
    client.socket.write(
      call.replace('Host', `Connection: close\r\nAuthorization: Bearer ${said}\r\nHost`),
    )
    return client
  }
  using paid = vi.spyOn(NewConnections.prototype, 'paidBy')
  for (const said of [wrongKey, appKeyText(key)]) await (await ask(said)).ended
  expect(paid.mock.calls).toEqual([['', '127.0.0.1']])
  reads.owe()
  reads.debtors.add('api connections 127.0.0.1')
  const held = await ask('')
  await eventually(() => reads.waiting.length === 1)
  reads.pay()
  expect(await held.status()).toBe(401)
})

test('the connection of a trusted proxy does not wait: the next call may have a key', async () => {
  const reads = new SlowReads()
  reads.trustedProxies.push('127.0.0.1')
  reads.debtors.add('api connections 127.0.0.1')
  await (await meteredApi(reads)).ask(25, '/call', '')
  expect([reads.bills.length, reads.waiting]).toEqual([2, []])
})
