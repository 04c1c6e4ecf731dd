import { once } from 'node:events'
import { createServer } from 'node:http'
import type { ServerResponse } from 'node:http'
import { connect } from 'node:net'
import type { AddressInfo, Socket } from 'node:net'
import { text } from 'node:stream/consumers'
import { afterEach, describe, expect, test } from 'vitest'
import type { HttpRoute } from '../../src/session/http-route.ts'
import { watchTransfer } from '../../src/session/request-body.ts'
import { VirtualTime } from '../peer/virtual-time.ts'
import { eventually, stockKey, TestClient, TestEdge } from './edge-fixture.ts'
import { RawClient, upgradeRequest } from './raw-client.ts'

const open: TestEdge[] = []
afterEach(async () => {
  for (const edge of open.splice(0)) await edge.edge.close()
})

const said = (text: string, rest: Partial<HttpRoute>): HttpRoute => ({
  path: '/',
  methods: ['GET'],
  needsKey: false,
  handle: ({ response, path }) => void response.end(`${text} ${path}`),
  ...rest,
})

const routes = [
  said('page', {}),
  said('files', { path: '/v0/file/', needsKey: true }),
  said('one', { path: '/about' }),
  said('broken', { path: '/broken', handle: () => Promise.reject(new Error('a bug')) }),
]

test('the longest path that fits is served, others and other methods are refused', async () => {
  const edge = await TestEdge.open({}, routes)
  open.push(edge)
  const get = async (path: string, method = 'GET'): Promise<[number, string]> => {
    const response = await fetch(`http://127.0.0.1:${edge.port}${path}`, { method })
    return [response.status, await response.text()]
  }
  expect(await get('/about')).toEqual([200, 'one /about'])
  expect(await get('/about/us')).toEqual([200, 'page /about/us'])
  expect(await get(`/v0/file/s/x?apikey=${stockKey}`)).toEqual([200, 'files /v0/file/s/x'])
  expect((await get('/v0/file/s/x'))[0]).toBe(403)
  expect((await get('/about', 'POST'))[0]).toBe(405)
  expect((await get('/broken'))[0]).toBe(500)
  expect(await get('/about')).toEqual([200, 'one /about'])
})

test('a request that offers HTTP/2, as those of Java and `curl --http2` do, is served without it', async () => {
  const echo = said('', {
    methods: ['GET', 'POST'],
    handle: async ({ request, response }) => void response.end(`<${await text(request)}>`),
  })
  await using edge = await TestEdge.open({}, [echo])
  const client = await RawClient.open(edge.port)
  const offer = 'Host: x\r\nConnection: Upgrade, HTTP2-Settings\r\nUpgrade: h2c\r\nHTTP2-Settings: '
  client.socket.write(`GET / HTTP/1.1\r\n${offer}\r\n\r\n`)
  expect(await client.status()).toBe(200)
  client.socket.write(`POST / HTTP/1.1\r\n${offer}\r\nContent-Length: 5\r\n\r\nhello`)
  await eventually(() => client.received.includes('<hello>'))
  client.socket.destroy()
})

test('a slash at the end makes no difference, and a page does not hide where WebSockets open', async () => {
  const edge = await TestEdge.open({}, routes)
  open.push(edge)
  const get = async (path: string): Promise<string> => {
    const response = await fetch(`http://127.0.0.1:${edge.port}${path}?apikey=${stockKey}`)
    return `${response.status} ${await response.text()}`
  }
  expect(await get('/about/')).toBe('200 one /about/')
  expect(await get('/v0/file')).toBe('200 files /v0/file')
  expect(await get('/v0/channels')).toMatch(/^400 .*malformed/)
  const client = await TestClient.open(edge.url.replace('channels', 'channels/'))
  expect((await client.hi()).code).toBe(201)
  client.close()
})

test('requests that cause much work wait while others wait for that, and hold up no logins', async () => {
  const heavy = said('heavy', {
    path: '/heavy',
    handle: async (call) => {
      await call.pays(1e6) // more than the node does while this test lasts
      call.response.end()
    },
  })
  const edge = await TestEdge.open({}, [heavy])
  open.push(edge)
  const { debts, pressure } = edge.topics
  pressure.all = { isLate: true, isWaitedFor: true }
  await eventually(() => {
    debts.charge('somebody', 101)
    return debts.isInDebt('somebody')
  })
  const answers = Array.from({ length: 5 }, () => fetch(`http://127.0.0.1:${edge.port}/heavy`))
  await eventually(() => debts.isInDebt('http 127.0.0.1'))
  expect(debts.isInDebt('127.0.0.1')).toBe(false)
  pressure.all = { isLate: false, isWaitedFor: false }
  for (const answer of answers) expect((await answer).status).toBe(200)
})

test('requests that wait for a debt are bounded, also if their clients have gone', async () => {
  const edge = await TestEdge.open({}, routes)
  open.push(edge)
  const { debts, pressure } = edge.topics
  const [payer, url] = ['http 127.0.0.1', `http://127.0.0.1:${edge.port}/about`]
  pressure.all = { isLate: true, isWaitedFor: true }
  await eventually(() => {
    debts.charge(payer, 1e6) // more than the node does while this test lasts
    return debts.isInDebt(payer)
  })
  for (let n = 1; n <= 1_024; n++) {
    const socket = connect(edge.port, '127.0.0.1')
    socket.end('GET /about HTTP/1.1\r\nhost: x\r\n\r\n').resume()
    await once(socket, 'close')
  }
  expect((await fetch(url)).status).toBe(429)
  pressure.all = { isLate: false, isWaitedFor: false }
  await eventually(() => !debts.isInDebt(payer))
  expect((await fetch(url)).status).toBe(200)
})

test('a page of another origin may use what is served', async () => {
  const edge = await TestEdge.open({}, routes)
  open.push(edge)
  const url = `http://127.0.0.1:${edge.port}/v0/file/s/x`
  const asked = await fetch(url, { method: 'OPTIONS' })
  expect(asked.status).toBe(204)
  expect(asked.headers.get('access-control-allow-methods')).toBe('GET')
  expect(asked.headers.get('access-control-allow-headers')).toContain('X-Tinode-Auth')
  const refused = await fetch(url) // its script must be able to read why
  expect([refused.status, refused.headers.get('access-control-allow-origin')]).toEqual([403, '*'])
})

describe('a transfer', () => {
  /** Counts what it is sent; answers `give` bytes. */
  const counting = (give = 0): HttpRoute =>
    said('', {
      path: '/count',
      methods: ['POST', 'GET'],
      handle: async ({ request, response }) => {
        let bytes = 0
        for await (const chunk of request) bytes += (chunk as Buffer).length
        response.end(give === 0 ? String(bytes) : Buffer.alloc(give))
      },
    })
  const early = said('', {
    path: '/early',
    methods: ['POST'],
    handle: ({ response }) => void response.writeHead(413).end('too large'),
  })

  async function post(edge: TestEdge, path: string, length: number): Promise<RawClient> {
    const client = await RawClient.open(edge.port)
    client.socket.write(`POST ${path} HTTP/1.1\r\nHost: x\r\nContent-Length: ${length}\r\n\r\n`)
    return client
  }
  const pause = (ms: number): Promise<void> => new Promise((resolve) => setTimeout(resolve, ms))

  test('a body may take longer than headers, as long as it brings bytes', async () => {
    const edge = await TestEdge.open({ handshakeMs: 200, stallMs: 200 }, [counting()])
    open.push(edge)
    const part = Buffer.alloc(40_000)
    const client = await post(edge, '/count', 30 * part.length)
    for (let n = 0; n < 30; n++) {
      client.socket.write(part)
      await pause(40)
    }
    expect(await client.status()).toBe(200)
    expect(client.received.toString()).toContain(String(30 * part.length))
  })

  test('a drain sends sessions away, refuses new transfers, and waits for those under way', async () => {
    let hasBegun = false
    const handle: HttpRoute['handle'] = (call) => ((hasBegun = true), counting().handle(call))
    await using edge = await TestEdge.open({}, [{ ...counting(), holdsFile: true, handle }])
    const session = await TestClient.open(edge.url)
    const upload = await post(edge, '/count', 2)
    await eventually(() => hasBegun)
    const stopped = edge.edge.drain(0, 3_600_000).then(() => edge.edge.close())
    await session.closed
    const late = await fetch(`http://127.0.0.1:${edge.port}/count`)
    expect([late.status, late.headers.get('connection')]).toEqual([503, 'close'])
    upload.socket.write('ok')
    expect(await upload.status()).toBe(200)
    await stopped
  })

  test('one that stalls holds up a drain no longer than it may', async () => {
    let hasBegun = false
    const handle = (): Promise<void> => new Promise(() => (hasBegun = true))
    await using edge = await TestEdge.open({}, [{ ...counting(), holdsFile: true, handle }])
    const upload = await post(edge, '/count', 2)
    await eventually(() => hasBegun)
    await edge.edge.drain(0, 1)
    await Promise.all([edge.edge.close(), upload.ended])
  })

  test('a body that drips ends with 408', async () => {
    const edge = await TestEdge.open({ handshakeMs: 200, stallMs: 200 }, [counting()])
    open.push(edge)
    const client = await post(edge, '/count', 100_000)
    const dripping = setInterval(() => client.socket.write('x'), 10)
    expect(await client.status()).toBe(408)
    clearInterval(dripping)
    await client.ended
    expect(edge.counts.get('session_slow_bodies_total')).toBe(1)
  })

  test('a body that drips ends, also if a thousand headers hide its length', async () => {
    await using edge = await TestEdge.open({ stallMs: 200 }, [counting()])
    const client = await RawClient.open(edge.port)
    const many = 'a: b\r\n'.repeat(1_100)
    client.socket.write(`POST /count HTTP/1.1\r\nHost: x\r\n${many}Content-Length: 9\r\n\r\n`)
    expect([408, 431]).toContain(await client.status()) // later versions of Node refuse so many
  })

  test.for([
    ['is refused', 'GET /elsewhere HTTP/1.1'],
    ['opens a WebSocket', undefined],
  ] as const)(
    'a client that takes nothing and half-closes is cut, also if its upgrade %s',
    async ([, line]) => {
      let response: ServerResponse | undefined
      const large = said('', {
        handle: (call) => void (response = call.response.end(Buffer.alloc(30_000_000))),
      })
      await using edge = await TestEdge.open({ stallMs: 200 }, [large])
      const { socket } = await RawClient.open(edge.port)
      const upgrade = upgradeRequest({}, line)
      socket.pause().end(`GET / HTTP/1.1\r\nHost: x\r\n\r\n${upgrade}`)
      try {
        await eventually(() => response?.closed === true)
      } finally {
        socket.destroy()
      }
    },
  )

  test('the watch of an unread body ends with its connection, also behind an upgrade', async () => {
    const time = new VirtualTime()
    const server = createServer((request, response) =>
      watchTransfer(request, response, time, 1_000, () => {}),
    )
    await once(server.listen(0, '127.0.0.1'), 'listening')
    const client = await RawClient.open((server.address() as AddressInfo).port)
    client.socket.write(
      `POST / HTTP/1.1\r\nHost: x\r\nContent-Length: 1\r\n\r\nx${upgradeRequest()}`,
    )
    const [, socket] = await once(server, 'upgrade')
    await once(socket.destroy(), 'close')
    server.close()
    time.advance(1_000)
    expect(time.waiting).toBe(0)
  })

  test.for([408, 413])(
    'after an early %i, whoever reads the body hears of its end',
    async (code) => {
      let isOver = false
      const reading = said('', {
        methods: ['POST'],
        handle: ({ request, response }) => {
          request.resume().once('close', () => (isOver = true))
          if (code !== 408) response.writeHead(code).end()
        },
      })
      await using edge = await TestEdge.open({ stallMs: 200 }, [reading])
      const client = await post(edge, '/', 100)
      expect(await client.status()).toBe(code)
      client.close()
      await eventually(() => isOver)
    },
  )

  test('a slow handler is not held against the client', async () => {
    const slow = said('', {
      path: '/slow',
      methods: ['POST'],
      handle: async ({ request, response }) => {
        await pause(700)
        for await (const _ of request);
        await pause(700)
        response.end('done')
      },
    })
    const edge = await TestEdge.open({ handshakeMs: 200, stallMs: 200 }, [slow])
    open.push(edge)
    const client = await post(edge, '/slow', 1_000_000)
    client.socket.write(Buffer.alloc(1_000_000))
    expect(await client.status()).toBe(200)
  })

  test('an answer before the end of the body is heard by a client that is still sending', async () => {
    const edge = await TestEdge.open({}, [early])
    open.push(edge)
    for (const [path, status] of [
      ['/early', 413],
      ['/nowhere', 404],
    ] as const) {
      const response = await fetch(`http://127.0.0.1:${edge.port}${path}`, {
        method: 'POST',
        body: Buffer.alloc(30_000_000),
      })
      expect(response.status).toBe(status)
      await response.text()
    }
  })

  test('of a body without end only so much is read after the answer', async () => {
    const edge = await TestEdge.open({}, [early])
    open.push(edge)
    const client = await post(edge, '/early', 1e12)
    const piece = Buffer.alloc(1_000_000)
    const most = 300 * piece.length
    let sent = 0
    let isTaken = true
    while (isTaken && sent < most) {
      sent += piece.length
      if (client.socket.write(piece)) continue
      isTaken = await Promise.race([
        once(client.socket, 'drain').then(() => true),
        pause(2_000),
      ]).then((it) => it === true)
    }
    expect(await client.status()).toBe(413)
    expect(sent).toBeLessThan(most)
    client.socket.destroy()
  })

  test('a response that nobody takes is cut, also if its handler has given up the body', async () => {
    let isCut = false
    const impatient = said('', {
      methods: ['POST'],
      handle: async ({ request, response }) => {
        for await (const _ of request) break
        response.once('close', () => (isCut = true)).end(Buffer.alloc(30_000_000))
      },
    })
    await using edge = await TestEdge.open({ stallMs: 200 }, [impatient])
    const { socket } = await post(edge, '/', 2)
    socket.pause().write('x')
    await eventually(() => isCut)
    socket.destroy()
  })

  test('a response is cut when its client takes nothing, and not when it takes little', async () => {
    const length = 30_000_000
    const edge = await TestEdge.open({ stallMs: 1_000 }, [counting(length)])
    open.push(edge)
    const download = (): { socket: Socket; taken: number; ended: Promise<unknown> } => {
      const socket = connect(edge.port, '127.0.0.1')
      const all = { socket, taken: 0, ended: once(socket, 'close') }
      socket.on('data', (bytes) => (all.taken += bytes.length)).on('error', () => {})
      socket.write('GET /count HTTP/1.1\r\nHost: x\r\nConnection: close\r\n\r\n')
      return all
    }
    const [dead, slow] = [download(), download()]
    for (const { socket } of [dead, slow]) socket.pause()
    for (let n = 0; n < 25; n++) {
      slow.socket.resume()
      await eventually(() => slow.taken > n * 600_000)
      slow.socket.pause()
      await pause(100)
    }
    for (const { socket } of [dead, slow]) socket.resume()
    await Promise.all([dead.ended, slow.ended])
    expect(dead.taken).toBeLessThan(length)
    expect(slow.taken).toBeGreaterThan(length)
  })
})
