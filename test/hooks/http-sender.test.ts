import { createHook } from 'node:async_hooks'
import { createSocket } from 'node:dgram'
import { Agent } from 'node:http'
import { connect, createServer } from 'node:net'
import type { AddressInfo, LookupFunction, Socket } from 'node:net'
import { setImmediate as turn } from 'node:timers/promises'
import { expect, onTestFinished, test, vi } from 'vitest'
import { HttpSender, PrivateAddress } from '../../src/hooks/http-sender.ts'
import { lookupWithoutThreads } from '../../src/tcp/name-lookups.ts'
import { liveHeap } from '../session/heap.ts'

const created = 'HTTP/1.1 201 Created\r\ncontent-length: 0\r\n\r\n'

/** The address of a server that says this to each request, and never ends a connection. */
function saying(answer: string): Promise<string> {
  return serving((socket) => socket.write(answer))
}

/** `before`: how many requests have come by that connection. */
async function serving(answer: (socket: Socket, before: number) => void): Promise<string> {
  const server = createServer((socket) => {
    let before = 0
    socket.on('data', () => answer(socket, before++))
    socket.on('error', () => socket.destroy())
  })
  await new Promise<void>((listening) => server.listen(0, '127.0.0.1', listening))
  onTestFinished(() => void server.close())
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}/`
}

/** Sends with one connection for all. */
function poster() {
  const sender = new HttpSender({ allowsPrivate: true, perHost: 1, inAll: 1 })
  onTestFinished(() => sender.close())
  return (url: string, withinMs = 3_000) => sender.post(url, { headers: {}, body: '{}', withinMs })
}

test('a server that changes the protocol has answered, and frees its connection', async () => {
  const url = await saying('HTTP/1.1 101 Switching\r\nconnection: upgrade\r\nupgrade: x\r\n\r\n')
  const post = poster()
  expect(await Promise.all([post(url), post(url)])).toMatchObject([
    { status: 101 },
    { status: 101 },
  ])
})

test('an answer that comes in small parts takes little memory', async () => {
  const text = 'a slow line '.repeat(2_000)
  let take: (socket: Socket) => void
  const asked = new Promise<Socket>((resolve) => (take = resolve))
  const answer = poster()(await serving((socket) => take(socket)), 60_000)
  const socket = (await asked).setNoDelay()
  socket.write(`HTTP/1.1 400 Bad Request\r\ncontent-length: ${text.length + 1}\r\n\r\n`)
  const before = liveHeap()
  for (const letter of text) {
    socket.write(letter)
    await turn()
  }
  const grown = liveHeap() - before
  socket.write('.')
  expect((await answer).body).toBe(`${text}.`)
  expect(grown).toBeLessThan(2_000_000)
})

test('the time of a request runs while it waits for a connection', async () => {
  const post = poster()
  const url = await saying('')
  post(url, 600_000).catch(() => 'broken off when the test ends')
  await expect(post(url, 50)).rejects.toThrow('no answer within 50 ms')
})

test('idle connections give way to requests for other servers', async () => {
  const post = poster()
  const [one, other] = [await saying(created), await saying(created)]
  expect((await post(one)).status).toBe(201)
  expect((await post(other)).status).toBe(201)
  const both = await Promise.all([post(other), post(one)])
  expect(both.map(({ status }) => status)).toEqual([201, 201])
})

test('a long answer is cut off, and its status counts', async () => {
  const post = poster()
  const url = await saying(`HTTP/1.1 400 No\r\ncontent-length: 70000\r\n\r\n${'x'.repeat(70_000)}`)
  for (const { status, body } of [await post(url), await post(url)]) {
    expect([status, body.length]).toEqual([400, 64 * 1024])
  }
})

test.for(['write', 'end'] as const)(
  'a 2xx counts without the rest of its body: %s',
  async (how) => {
    const post = poster()
    const url = await serving((socket) =>
      socket[how]('HTTP/1.1 200 OK\r\ncontent-length: 9\r\n\r\nok'),
    )
    expect([await post(url), await post(url)]).toMatchObject([{ status: 200 }, { status: 200 }])
  },
)

test('a request goes again if its connection was an idle one that has ended, and only then', async () => {
  const post = poster()
  const url = await serving((socket, before) => (before > 0 ? socket.end() : socket.write(created)))
  expect([await post(url), await post(url)]).toMatchObject([{ status: 201 }, { status: 201 }])
  let requests = 0
  const broken = await serving((socket) => (requests++, socket.end()))
  await expect(post(broken)).rejects.toThrow('socket hang up')
  expect(requests).toBe(1)
})

test('a request that ends every connection goes twice, however many are idle', async () => {
  const sender = new HttpSender({ allowsPrivate: true, perHost: 4, inAll: 4 })
  onTestFinished(() => sender.close())
  const befores: number[] = []
  const url = await serving((socket, before) =>
    befores.push(before) > 4 ? socket.end() : socket.write(created),
  )
  const post = () => sender.post(url, { headers: {}, body: '{}', withinMs: 3_000 })
  await Promise.all([post(), post(), post(), post()])
  await expect(post()).rejects.toThrow('socket hang up')
  expect(befores.slice(4)).toEqual([1, 0])
})

test('a kept connection that stays silent takes the idle ones with it', async () => {
  const sender = new HttpSender({ allowsPrivate: true, perHost: 4, inAll: 4 })
  onTestFinished(() => sender.close())
  const url = await serving((socket, before) => before === 0 && socket.write(created))
  const post = (withinMs = 3_000) => sender.post(url, { headers: {}, body: '{}', withinMs })
  await Promise.all([post(), post(), post(), post()])
  await expect(post(50)).rejects.toThrow('no answer within 50 ms')
  expect((await post()).status).toBe(201)
})

test('but not one that has answered meanwhile', async () => {
  const sender = new HttpSender({ allowsPrivate: true, perHost: 4, inAll: 4 })
  onTestFinished(() => sender.close())
  const befores: number[] = []
  const url = await serving((socket, before) => befores.push(before) !== 3 && socket.write(created))
  const post = (more = {}) =>
    sender.post(url, { headers: {}, body: '{}', withinMs: 3_000, ...more })
  await Promise.all([post(), post()])
  let moreMs = 60_000
  const slow = post({ withinMs: 1, moreMs: () => Math.min(moreMs, performance.now() - at + 20) })
  const at = performance.now()
  await vi.waitUntil(() => befores.length === 3)
  await post()
  moreMs = 0
  await expect(slow).rejects.toThrow('no answer')
  await post()
  expect(befores).toEqual([0, 0, 1, 1, 2])
})

test('a request that a stop breaks off does not go again', async () => {
  const sender = new HttpSender({ allowsPrivate: true, perHost: 1, inAll: 1 })
  const url = await serving((socket, before) =>
    before > 0 ? sender.close() : socket.write(created),
  )
  const post = () => sender.post(url, { headers: {}, body: '{}', withinMs: 3_000 })
  await post()
  await expect(post()).rejects.toThrow('socket hang up')
})

/** A name server that gives this IPv4 address for every name, and is silent about all else. */
async function nameServer(address?: readonly number[]): Promise<string[]> {
  const server = createSocket('udp4').on('message', (query, from) => {
    const end = query.indexOf(0, 12) + 5
    if (address === undefined || query.readUInt16BE(end - 4) !== 1) return
    const head = [...query.subarray(0, 2), 0x81, 0x80, 0, 1, 0, 1, 0, 0, 0, 0]
    const record = [0xc0, 12, 0, 1, 0, 1, 0, 0, 0, 60, 0, 4, ...address]
    server.send(
      Buffer.from([...head, ...query.subarray(12, end), ...record]),
      from.port,
      from.address,
    )
  })
  await new Promise<void>((listening) => server.bind(0, '127.0.0.1', listening))
  onTestFinished(() => void server.close())
  return [`127.0.0.1:${server.address().port}`]
}

test('names that users give take none of the threads with which nodes find each other', async () => {
  let lookups = 0
  const hook = createHook({ init: (_, type) => (lookups += Number(type === 'GETADDRINFOREQWRAP')) })
  onTestFinished(() => void hook.disable())
  hook.enable()
  const post = (nameServers: string[]) =>
    new HttpSender({ allowsPrivate: false, perHost: 1, inAll: 1, nameServers }).post(
      'https://push.test/',
      { headers: {}, body: '{}', withinMs: 30_000 },
    )
  const [silent, inside] = [await nameServer(), await nameServer([127, 0, 0, 1])]
  const outside = await nameServer([192, 0, 2, 7])
  await Promise.all([
    expect(post(silent)).rejects.toThrow('no address for push.test'),
    expect(post(inside)).rejects.toBeInstanceOf(PrivateAddress),
    expect(lookupWithoutThreads('push.test', outside)).resolves.toEqual([
      { address: '192.0.2.7', family: 4 },
    ]),
  ])
  expect(lookups).toBe(0)
})

test('a server may answer before it has read the body, and then reset the connection', async () => {
  const url = await serving((socket) => {
    socket.write(created)
    socket.resetAndDestroy()
  })
  const sender = new HttpSender({ allowsPrivate: true, perHost: 1, inAll: 1 })
  onTestFinished(() => sender.close())
  const uncaught: unknown[] = []
  const hear = (error: unknown): void => void uncaught.push(error)
  process.on('uncaughtException', hear)
  onTestFinished(() => void process.off('uncaughtException', hear))
  const post = (body: Buffer) => sender.post(url, { headers: {}, body, withinMs: 3_000 })

  expect((await post(Buffer.alloc(32 * 1024 * 1024))).status).toBe(201)
  expect((await post(Buffer.alloc(1))).status).toBe(201)
  expect(uncaught).toEqual([])
})

test('if no address of a name answers, the error tells of each', async () => {
  const both = [
    { address: '::1', family: 6 },
    { address: '127.0.0.1', family: 4 },
  ]
  const lookup: LookupFunction = (_name, _options, found) => setImmediate(found, null, both)
  const dial = vi.spyOn(Agent.prototype, 'createConnection')
  dial.mockImplementation(() => connect({ host: 'both.test', port: 1, lookup }))
  onTestFinished(() => dial.mockRestore())
  await expect(poster()('http://both.test:1/')).rejects.toMatchObject({
    message: expect.stringMatching(/::1:1.*; connect ECONNREFUSED 127.0.0.1:1$/),
  })
})
