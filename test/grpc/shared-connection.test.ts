import { once } from 'node:events'
import { connect } from 'node:http2'
import type { ClientHttp2Session, ClientHttp2Stream } from 'node:http2'
import { afterEach, beforeEach, expect, test } from 'vitest'
import { GrpcServer } from '../../src/grpc/grpc-server.ts'
import { MemoryShare } from '../../src/limits.ts'
import { silentLogger } from '../../src/ports.ts'
import type { ConnectionServerDeps, SessionConnection } from '../../src/session/client-protocol.ts'
import type { SentFile } from '../../src/session/sent-file.ts'
import { TurnFlusher } from '../../src/session/turn-flusher.ts'
import { UntakenFrames } from '../../src/session/untaken-frames.ts'
import { VirtualTime } from '../peer/virtual-time.ts'
import { eventually } from '../session/edge-fixture.ts'
import { SlowReads } from '../session/slow-reads.ts'
import { definition } from './stock-client.ts'

/** A trusted proxy brings the calls of many clients in one connection. None of them may hurt the others (P10). */
let server: GrpcServer
let proxy: ClientHttp2Session
let time: VirtualTime
let reads: SlowReads
let sessions: SessionConnection[]
let untakenMemory: MemoryShare
/** Who has sent each request that a session got. */
let heard: string[]
let downloads: number

beforeEach(async () => {
  time = new VirtualTime()
  reads = new SlowReads()
  ;[sessions, heard, downloads] = [[], [], 0]
  untakenMemory = new MemoryShare(300_000, { set() {} })
  const untaken = new UntakenFrames(untakenMemory, time, { add() {} })
  const memory = new MemoryShare(1e9, { set() {} })
  const begin = (session: SessionConnection): string => {
    const payer = `usr${sessions.push(session)}`
    const heardMessage = () => heard.push(payer)
    session.listener = {
      payer,
      heardMessage,
      heardBytes() {},
      heardLast() {},
      closed() {},
    } as never
    return payer
  }
  const deps = {
    begin,
    unfinished: { holds() {} },
    flusher: new TurnFlusher(time, { frames: 10, bytes: 1e6 }, { memory, untaken }),
    clock: time,
    timers: time,
    logger: silentLogger,
    metering: reads,
    addressBehind: () => 'proxy',
    addressOf: () => 'client',
    isShared: () => true,
    guard() {},
    takesClients: () => true,
    admits: () => null,
    who: async () => ({}),
    fileBill: () => ({ pays: async () => {} }),
    withFile(_: string, use: () => Promise<unknown>) {
      downloads++
      return use().finally(() => downloads--)
    },
  } as unknown as ConnectionServerDeps
  const found = { size: 1e6, type: '', etag: 'e', chunks: () => [Buffer.alloc(1e6)] }
  const takeFor = (_: unknown, { body }: SentFile) =>
    new Promise<never>((done) => body.resume().once('close', () => done('malformed' as never)))
  const files = { uploads: { takeFor }, downloads: { find: async () => found as never } }
  const listen = ['127.0.0.1:0']
  server = new GrpcServer({ listen, definition, maxMessageBytes: 16_384, files }, deps)
  const [port] = await server.listen()
  proxy = connect(`http://127.0.0.1:${port}`).on('error', () => {})
  await once(proxy, 'connect')
  proxy.setLocalWindowSize(2 ** 30) // as proxies do, so that only the window of a call fills
})

afterEach(async () => {
  proxy.destroy()
  await server.close()
})

function framed(bytes: Buffer): Buffer {
  const head = Buffer.alloc(5)
  head.writeUInt32BE(bytes.length, 1)
  return Buffer.concat([head, bytes])
}

/** `{hi}`. */
const hi = Buffer.from([0x0a, 0])
/** With a field that nobody knows, of 10,000 bytes. */
const padded = Buffer.concat([hi, Buffer.from([0xfa, 0x01, 0x90, 0x4e]), Buffer.alloc(10_000)])

/** Its client reads nothing. */
function call(method: string): ClientHttp2Stream {
  const headers = { ':method': 'POST', 'content-type': 'application/grpc' }
  return proxy.request({ ...headers, ':path': `/pbx.Node/${method}` }).on('error', () => {})
}

async function sessionCall(): Promise<ClientHttp2Stream> {
  const [stream, count] = [call('MessageLoop'), sessions.length]
  await eventually(() => sessions.length > count)
  return stream
}

/** Whether a request on this call still comes through. */
async function isHeard(stream: ClientHttp2Stream, request = hi): Promise<boolean> {
  const count = heard.length
  if (!stream.destroyed) stream.write(framed(request))
  await eventually(() => heard.length > count || stream.destroyed)
  return heard.length > count
}

test.for([
  ['the memory is needed', 500_000, false],
  ['it does not read the end of its call', 200_000, true],
] as const)('a client that takes nothing loses only its call when %s', async ([, bytes, ends]) => {
  const [other] = [await sessionCall(), await sessionCall()]
  sessions[1]!.push(Buffer.alloc(bytes))
  time.advance(0)
  if (ends) sessions[1]!.end(1013, 'too slow', false)
  time.advance(ends ? 30_000 : 0)
  await eventually(() => (time.advance(0), server.size < 2))
  expect(await isHeard(other)).toBe(true)
  await eventually(() => untakenMemory.bytes === 0)
})

test('so does one that takes nothing of a file', async () => {
  const other = await sessionCall()
  const stream = call('LargeFileServe')
  stream.end(framed(Buffer.from('\x12\x06\x0a\x01t\x12\x01y')))
  await eventually(() => stream.readableLength > 0)
  // Less than a client may be silent.
  for (let step = 0; step < 10 && downloads > 0; step++) {
    expect(await isHeard(other)).toBe(true)
    time.advance(30_000)
  }
  await eventually(() => downloads === 0)
  expect(await isHeard(other)).toBe(true)
})

test.for(['LargeFileServe', 'LargeFileReceive'])(
  'a call of %s that stands still ends, however much the others move',
  async (method) => {
    const other = (await sessionCall()).resume()
    const stream = call(method)
    stream.write(framed(Buffer.from('\x12\x06\x0a\x01t\x12\x01y')))
    if (method === 'LargeFileServe') stream.end()
    await eventually(() => downloads > 0)
    for (let step = 0; step < 10 && downloads > 0; step++) {
      sessions[0]!.push(Buffer.alloc(30_000))
      time.advance(0)
      await once(other, 'data')
      for (let n = 0; n < 3; n++) expect(await isHeard(other, padded)).toBe(true)
      time.advance(30_000)
    }
    await eventually(() => downloads === 0)
    expect(await isHeard(other)).toBe(true)
  },
)

test('an upload that keeps the least pace stays, also within one part', async () => {
  const other = await sessionCall()
  const stream = call('LargeFileReceive')
  stream.write(framed(Buffer.from('\x12\x06\x0a\x01t\x12\x01y')))
  await eventually(() => downloads > 0)
  stream.write(framed(Buffer.alloc(1e6)).subarray(0, 5))
  for (let step = 0; step < 10; step++) {
    await new Promise((written) => stream.write(Buffer.alloc(30_000), written))
    expect(await isHeard(other)).toBe(true)
    time.advance(30_000)
  }
  expect([await isHeard(other), downloads]).toEqual([true, 1])
})

test('who sends much that is no request pays for it, and only their call waits', async () => {
  const [other, wasting] = [await sessionCall(), await sessionCall()]
  reads.owe()
  wasting.write(Buffer.concat([framed(padded), framed(hi)]))
  await eventually(() => heard.length > 0)
  expect(await isHeard(other)).toBe(true)
  expect([heard, reads.bills.map(([payer]) => payer)]).toEqual([['usr2', 'usr1'], ['usr2']])
  reads.pay()
  await eventually(() => heard.length === 3)
})
