import { once } from 'node:events'
import { connect } from 'node:http2'
import type { ClientHttp2Session } from 'node:http2'
import { connect as connectTcp } from 'node:net'
import type { Socket } from 'node:net'
import { deflateSync, gzipSync } from 'node:zlib'
import { afterEach, beforeEach, expect, test } from 'vitest'
import { GrpcServer } from '../../src/grpc/grpc-server.ts'
import { MemoryShare } from '../../src/limits.ts'
import { noMetrics, silentLogger } from '../../src/ports.ts'
import type { ConnectionServerDeps, SessionConnection } from '../../src/session/client-protocol.ts'
import type { SentFile } from '../../src/session/sent-file.ts'
import { TurnFlusher } from '../../src/session/turn-flusher.ts'
import { UnfinishedMessages } from '../../src/session/unfinished-messages.ts'
import { UntakenFrames } from '../../src/session/untaken-frames.ts'
import { VirtualTime } from '../peer/virtual-time.ts'
import { eventually } from '../session/edge-fixture.ts'
import { liveHeap } from '../session/heap.ts'
import { SlowReads } from '../session/slow-reads.ts'
import { definition, noFiles } from './stock-client.ts'

/** Clients without a login, which write HTTP/2 by hand. */
let server: GrpcServer
let connection: ClientHttp2Session
let time: VirtualTime
/** Why a session is refused. */
let refusal: 503 | null
let sessions: SessionConnection[]
/** Bytes of messages that no session has taken. */
let held: number
let untakenMemory: MemoryShare
let ports: readonly number[]
/** The port of the connection of each call that was asked for its address. */
let askedAt: Set<number | undefined>
let reads: SlowReads
let isProxy: boolean
/** What files were charged, ms. */
let fileBills: number[]

beforeEach(async () => {
  time = new VirtualTime()
  refusal = 503
  sessions = []
  held = 0
  askedAt = new Set()
  reads = new SlowReads()
  isProxy = false
  fileBills = []
  const memory = new MemoryShare(1_000, { set: (bytes) => void (held = bytes) })
  untakenMemory = new MemoryShare(100_000, { set() {} })
  const untaken = new UntakenFrames(untakenMemory, time, { add() {} })
  const deps = {
    unfinished: new UnfinishedMessages(memory, noMetrics.counter('cuts', '')),
    begin: (session: SessionConnection) => `s${sessions.push(session)}`,
    flusher: new TurnFlusher(time, { frames: 10, bytes: 1e6 }, { memory, untaken }),
    clock: time,
    timers: time,
    logger: silentLogger,
    metering: reads,
    addressBehind: () => 'here',
    isShared: () => isProxy,
    guard: () => {},
    withFile: (_: string, use: () => unknown) => use(),
    fileBill: () => ({
      pays: (ms: number) =>
        new Promise<void>((paid) => (fileBills.push(ms), reads.debts.whenPaid('', paid))),
    }),
    takesClients: () => true,
    admits: () => refusal,
    addressOf: ({ headers, socket }: { headers: { forwarded?: string }; socket: Socket }) => {
      askedAt.add(socket.localPort)
      return headers.forwarded ?? 'here'
    },
    who: ({ secret }: { secret: string }) =>
      secret === 'y' ? Promise.resolve({}) : new Promise(() => {}),
  } as unknown as ConnectionServerDeps
  const takeFor = (_: unknown, { body }: SentFile) => new Promise<never>(() => body.resume())
  const files = { ...noFiles, uploads: { takeFor } }
  const options = {
    listen: ['127.0.0.1:0', '127.0.0.1:0'],
    definition,
    maxMessageBytes: 1_024,
    files,
  }
  server = new GrpcServer(options, deps)
  ports = await server.listen()
  connection = connect(`http://127.0.0.1:${ports[0]}`).on('error', () => {})
})

afterEach(async () => {
  connection.destroy()
  await server.close()
})

/** A message that says it has `length` bytes. */
function framed(bytes: Buffer, length = bytes.length): Buffer {
  const head = Buffer.alloc(5)
  head.writeUInt32BE(length, 1)
  return Buffer.concat([head, bytes])
}

const unfinished = framed(Buffer.alloc(10), 2 ** 20)
/** A first message with `auth`. The secret `y` is right, for others the check never ends. */
const claim = (secret: string): Buffer => framed(Buffer.from(`\x12\x06\x0a\x01t\x12\x01${secret}`))

/** Sends the bytes, and leaves the call open. */
function call(method: string, bytes: Buffer, headers: object = {}) {
  const stream = connection.request({
    ':method': 'POST',
    ':path': `/pbx.Node/${method}`,
    'content-type': 'application/grpc',
    ...headers,
  })
  const made = { stream, status: null as number | null }
  stream.on('response', (answer) => (made.status = Number(answer['grpc-status'])))
  stream.on('error', () => {}).resume()
  stream.write(bytes)
  return made
}

/** The server has seen all earlier calls when it answers a later one. */
async function seen(): Promise<void> {
  const later = call('Nothing', Buffer.alloc(0))
  await eventually(() => later.status !== null)
}

test.for([
  ['LargeFileServe', 'an unfinished message', unfinished],
  ['LargeFileServe', 'a second one', Buffer.concat([claim('y'), unfinished])],
  ['LargeFileReceive', 'an unfinished message', unfinished],
] as const)('calls of %s with %s are few, and end', async ([method, , bytes]) => {
  const calls = Array.from({ length: 100 }, () => call(method, bytes))
  const other = call(method, bytes, { forwarded: 'elsewhere' })
  await seen()
  expect(calls.filter(({ status }) => status === 14)).toHaveLength(35)
  expect(other.status).toBe(null)
  time.advance(30_000)
  await eventually(() => calls.filter(({ status }) => status === 4).length === 65)
  time.advance(1_000)
  await eventually(() => calls.every(({ stream }) => stream.closed))
  const next = call(method, bytes)
  await seen()
  expect(next.status).toBe(null)
})

test.for([
  ['is read', unfinished],
  ['waits', Buffer.concat([claim('n'), claim('n'), unfinished])],
] as const)('a message in small parts takes little memory while it %s', async ([, first]) => {
  const { stream } = call('LargeFileReceive', first)
  await seen()
  const before = liveHeap()
  for (let n = 0; n < 20_000; n++) await new Promise((sent) => stream.write('x', sent))
  await seen()
  expect(liveHeap() - before).toBeLessThan(1_000_000)
  expect(stream.closed).toBe(false)
})

/** A session whose client reads nothing, and for which so many bytes wait. */
async function deaf(bytes: number) {
  refusal = null
  const { stream } = call('MessageLoop', Buffer.alloc(0))
  stream.pause()
  await eventually(() => sessions.length === 1)
  sessions[0]!.push(Buffer.alloc(bytes))
  time.advance(0)
}

test('a call that takes nothing loses its connection at once when the memory is needed', async () => {
  await deaf(500_000)
  await eventually(() => (time.advance(0), connection.destroyed))
})

test('what waited for a call counts no more when its client has gone', async () => {
  await deaf(90_000)
  expect(untakenMemory.bytes).toBeGreaterThan(90_000)
  connection.destroy()
  await eventually(() => untakenMemory.bytes === 0)
})

test('connections from one port to two listeners are not taken for each other', async () => {
  const open = async (port: number, localPort = 0) => {
    const socket = connectTcp({ host: '127.0.0.1', port, localAddress: '127.0.0.1', localPort })
    connection = connect('http://here', { createConnection: () => socket }).on('error', () => {})
    await seen()
    return { socket, session: connection }
  }
  connection.destroy()
  const first = await open(ports[0]!)
  const second = await open(ports[1]!, first.socket.localPort)
  connection = first.session
  const made = call('MessageLoop', Buffer.alloc(0))
  await eventually(() => made.status !== null)
  second.session.destroy()
  expect([...askedAt]).toEqual([ports[0]])
})

test('many addresses together have a bound, too', async () => {
  const calls = Array.from({ length: 140 }, (_, n) =>
    call('LargeFileServe', unfinished, { forwarded: String(n) }),
  )
  await seen()
  expect(calls.filter(({ status }) => status === null)).toHaveLength(128)
})

test.for(['LargeFileServe', 'MessageLoop'])(
  'a call of %s that has ended does not keep its stream',
  async (method) => {
    const ended = call(method, framed(Buffer.alloc(10), 2 ** 24))
    await eventually(() => ended.status !== null)
    time.advance(1_000)
    await eventually(() => ended.stream.closed)
  },
)

test('a deadline that is more than 2^31 ms away does not end a call', async () => {
  const made = call('LargeFileReceive', claim('y'), { 'grpc-timeout': '720H' })
  for (let n = 0; n < 30; n++) await seen()
  expect(made.status).toBe(null)
})

test('unfinished messages of sessions share a bound, and the address that holds most loses calls', async () => {
  refusal = null
  const part = framed(Buffer.alloc(300), 400)
  const other = call('MessageLoop', part, { forwarded: 'elsewhere' })
  const finished = call('MessageLoop', part)
  await seen()
  finished.stream.write(Buffer.alloc(100))
  await seen()
  const calls = Array.from({ length: 5 }, () => call('MessageLoop', part))
  await eventually(() => calls.filter(({ stream }) => stream.closed).length === 3)
  expect([other.stream.closed, finished.stream.closed]).toEqual([false, false])
})

/** The call of a session that takes no messages now. */
async function paused() {
  refusal = null
  const { stream } = call('MessageLoop', Buffer.alloc(0))
  await eventually(() => sessions.length === 1)
  sessions[0]!.pause()
  return stream
}

test('whole messages count until their session takes them', async () => {
  const stream = await paused()
  stream.write(framed(Buffer.alloc(300)))
  await seen()
  await eventually(() => held >= 300)
  sessions[0]!.resume()
  await eventually(() => held === 0)
  expect(stream.closed).toBe(false)
})

test.for([
  [4, 300],
  [30, 0],
] as const)('%i messages of %i bytes that wait are above the bound', async ([count, bytes]) => {
  const stream = await paused()
  stream.write(Buffer.concat(Array(count).fill(framed(Buffer.alloc(bytes)))))
  await eventually(() => stream.closed && held === 0)
})

test('the upload of a user gives its place back, and may take long', async () => {
  const calls = []
  for (let n = 0; n < 70; n++) {
    calls.push(call('LargeFileReceive', claim('y')))
    if (n % 10 === 9) await seen()
  }
  await seen()
  time.advance(31_000)
  await seen()
  expect(calls.filter(({ status, stream }) => status !== null || stream.closed)).toEqual([])
})

test('an upload is not read ahead while its user is not known', async () => {
  const { stream } = call('LargeFileReceive', claim('n'))
  const part = framed(Buffer.concat([Buffer.from([0x2a, 0x80, 0x80, 0x10]), Buffer.alloc(2 ** 18)]))
  let taken = 0
  const write = (): void => void stream.write(part, (error) => error ?? (taken++, write()))
  write()
  await eventually(() => taken > 0)
  for (let n = 0; n < 30; n++) await seen()
  expect(taken).toBe(1)
})

test.for(['LargeFileServe', 'LargeFileReceive'])(
  '%s does not decode very many fields',
  async (method) => {
    const made = call(method, framed(Buffer.alloc(20_000, Buffer.from([0x12, 0]))))
    made.stream.end()
    await eventually(() => made.status !== null)
    expect(made.status).toBe(13)
  },
)

test.for([
  ['LargeFileReceive', 'gzip', gzipSync],
  ['LargeFileServe', 'deflate', deflateSync],
] as const)('%s does not inflate %s', async ([method, encoding, compress]) => {
  const bytes = framed(compress(Buffer.from('hello')))
  bytes[0] = 1
  const made = call(method, bytes, { 'grpc-encoding': encoding })
  await eventually(() => made.status !== null)
  expect(made.status).toBe(12)
})

const billedMs = (): number => reads.bills.reduce((sum, [, ms]) => sum + ms, 0)
const ping = (over = connection): Promise<unknown> => new Promise((answered) => over.ping(answered))
const refused = (method: string): Promise<unknown> =>
  once(call(method, Buffer.alloc(0)).stream, 'response')

test.for([
  [
    'frames that no call gets',
    () => refused(`Nothing${'~'.repeat(8_000)}`).then(() => time.advance(100)),
    8,
  ],
  ['calls of no method', () => refused('Nothing'), 20],
  ['calls that are refused', () => refused('MessageLoop'), 20],
] as const)(
  'P10: %s are charged, and the connection is not read until that is paid',
  async ([, ask, times]) => {
    const other = connect(`http://127.0.0.1:${ports[0]}`).on('error', () => {})
    await Promise.all([seen(), once(other, 'remoteSettings')])
    reads.owe()
    let isDone = false
    void (async () => {
      for (let n = 0; n < times; n++) await ask()
      isDone = true
    })()
    await eventually(() => reads.waiting.length === 1)
    for (let n = 0; n < 30; n++) await ping(other)
    expect([isDone, reads.bills.map(([payer]) => payer)]).toEqual([false, ['grpc here']])
    reads.pay()
    await eventually(() => isDone)
  },
)

test('P10: a new connection waits for the debts of its address', async () => {
  await seen()
  reads.owe()
  const next = connect(`http://127.0.0.1:${ports[0]}`).on('error', () => {})
  const served = once(next, 'remoteSettings')
  await eventually(() => reads.waiting.length === 1)
  reads.pay()
  await served
  await ping(next)
})

test('the connection of a trusted proxy is charged, but does not wait', async () => {
  await seen()
  isProxy = true
  reads.owe()
  connection = connect(`http://127.0.0.1:${ports[0]}`).on('error', () => {})
  for (let n = 0; n < 25; n++) await refused('Nothing')
  expect([reads.bills.length, reads.waiting]).toEqual([2, []])
})

test('sessions, and the bytes of a file, cost the connection next to nothing', async () => {
  refusal = null
  for (let n = 0; n < 40; n++) call('MessageLoop', Buffer.alloc(0))
  const { stream } = call('LargeFileReceive', claim('y'))
  await seen()
  const part = framed(Buffer.concat([Buffer.from([0x2a, 0x80, 0x80, 0x10]), Buffer.alloc(2 ** 18)]))
  for (let n = 0; n < 8; n++) await new Promise((sent) => stream.write(part, sent))
  await seen()
  time.advance(100)
  expect([sessions.length, stream.closed, reads.bills]).toEqual([40, false, []])
})

test.for([
  ['without a login', 'here', 10],
  ['after a login', 'usrAnn', 0],
] as const)('P10: what sessions cost that end %s', async ([, payer, ms]) => {
  refusal = null
  const calls = Array.from({ length: 21 }, () => call('MessageLoop', Buffer.alloc(0)))
  await eventually(() => sessions.length === 21)
  for (const session of sessions) session.listener = { payer, heardLast() {}, closed() {} } as never
  for (const { stream } of calls) stream.close(8)
  await eventually(() => server.size === 0)
  expect(Math.floor(billedMs())).toBe(ms)
})

test('P10: an upload pays and waits for its parts itself, so its connection is not cut for them', async () => {
  const { stream } = call('LargeFileReceive', claim('y'))
  await eventually(() => fileBills.length === 2)
  reads.owe()
  stream.write(Buffer.alloc(5 * 100))
  await eventually(() => reads.waiting.length === 1)
  expect([fileBills, reads.bills]).toEqual([[0.2, 0.1, 0.1], []])
  reads.pay()
  await eventually(() => fileBills.length === 102)
})

test('P10: the connection pays for parts that no upload takes', async () => {
  const { stream } = call('LargeFileReceive', Buffer.concat([claim('n'), Buffer.alloc(5 * 100)]))
  await seen()
  stream.close(8)
  await eventually(() => billedMs() >= 10)
})
