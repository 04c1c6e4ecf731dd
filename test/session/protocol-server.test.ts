import { once } from 'node:events'
import { connect } from 'node:net'
import { setTimeout as pause } from 'node:timers/promises'
import { expect, test } from 'vitest'
import type { ClientProtocol } from '../../src/session/client-protocol.ts'
import type { SessionOptions } from '../../src/session/session-options.ts'
import type { ClientAnswer, TranslatedClient } from '../../src/session/translated-client.ts'
import { VirtualTime } from '../peer/virtual-time.ts'
import { eventually, TestEdge } from './edge-fixture.ts'
import { maskedFrame, RawClient, upgradeRequest } from './raw-client.ts'

/** A server with one more protocol. */
async function open(
  options: Partial<SessionOptions>,
  time?: VirtualTime,
  heard = (_client: TranslatedClient, _bytes: Buffer): void => {},
): Promise<TestEdge> {
  const protocol: ClientProtocol = {
    name: 'other',
    listen: ['ws://127.0.0.1:0'],
    path: '/sub',
    maxMessageBytes: 1_000,
    loginMs: 600_000,
    idleMs: 60_000,
    translator: (client) => ({ heard: (bytes) => heard(client, bytes), said() {} }),
  }
  const edge = new TestEdge(options, { protocols: [protocol], time })
  edge.port = (await edge.edge.listen('127.0.0.1', 0)).port
  return edge
}

const portOf = ({ edge }: TestEdge): number => edge.otherPorts[0]!

test('a refused upgrade gives its place back, whatever the client sends after it', async () => {
  const edge = await open({ maxConnections: 4, spareConnections: 0 })
  for (let n = 0; n < 3; n++) {
    const socket = connect({ port: portOf(edge), host: '127.0.0.1', allowHalfOpen: true })
    socket.on('error', () => {})
    socket.write(upgradeRequest({}, 'GET /elsewhere HTTP/1.1'))
    await once(socket.resume(), 'end')
    await once(socket.end('more'), 'close')
  }
  await pause(50)
  const client = await RawClient.upgraded(edge.port)
  client.close()
  await edge.edge.close()
})

test.for(['Content-Length: 5', 'Transfer-Encoding: chunked'])(
  'P10: an upgrade with %s is cut',
  async (header) => {
    await using edge = await open({})
    const own = await RawClient.open(edge.port)
    const other = await RawClient.open(portOf(edge))
    const withBody = (head: string): string => `${head.trimEnd()}\r\n${header}\r\n\r\n`
    own.socket.write(withBody(upgradeRequest()))
    other.socket.write(withBody(upgradeRequest({}, 'GET /sub HTTP/1.1')))
    await expect(own.status()).rejects.toThrow('not received')
    await expect(other.status()).rejects.toThrow('not received')
  },
)

test('an upgrade may have Content-Length: 0, which some proxies add', async () => {
  await using edge = await open({})
  const client = await RawClient.open(edge.port)
  client.socket.write(upgradeRequest({ 'Content-Length': '0', Upgrade: 'WebSocket' }))
  expect(await client.status()).toBe(101)
  client.socket.destroy()
})

test('half a request does not keep the server from closing', async () => {
  const edge = await open({})
  const client = await RawClient.open(portOf(edge))
  client.socket.write('GET /su')
  await pause(50)
  expect(await Promise.race([edge.edge.close(), pause(2_000, 'open')])).toBeUndefined()
})

async function upgraded(edge: TestEdge): Promise<RawClient> {
  const client = await RawClient.open(portOf(edge))
  client.socket.write(upgradeRequest({}, 'GET /sub HTTP/1.1'))
  expect(await client.status()).toBe(101)
  client.received = Buffer.alloc(0)
  return client
}

test('a message counts until it is whole, and who holds too much loses a connection', async () => {
  await using edge = await open({ allRequestsBytes: 2_000 })
  const held = (): number => edge.counts.get('session_unfinished_bytes') ?? 0
  const [first, second] = [await upgraded(edge), await upgraded(edge)]
  const message = maskedFrame(0x82, Buffer.alloc(1_000))
  first.socket.write(message.subarray(0, 900))
  await eventually(() => held() >= 900)
  first.socket.write(message.subarray(900))
  await eventually(() => held() === 0)
  first.socket.write(maskedFrame(0x02, Buffer.alloc(900)))
  await eventually(() => held() >= 900)
  second.socket.write(message.subarray(0, 900))
  await eventually(() => first.socket.closed)
  expect(held()).toBeGreaterThan(0)
  second.close()
  await eventually(() => held() === 0)
})

test('P10: requests that wait in a translator count as those of all clients do', async () => {
  const answers: ClientAnswer[] = []
  let pauses = 0
  await using edge = await open({ allRequestsBytes: 4_000 }, undefined, (client, bytes) => {
    client.pause = () => void pauses++
    client.resume = () => void pauses--
    answers.push(client.owe(bytes.length))
  })
  const held = (): number => edge.counts.get('session_request_bytes') ?? 0
  const client = await upgraded(edge)
  const send = async (count: number): Promise<void> => {
    for (let n = 0; n < count; n++) client.socket.write(maskedFrame(0x82, Buffer.alloc(1_000)))
    await eventually(() => answers.length === count)
  }
  await send(3)
  expect([held(), pauses]).toEqual([3_000, 1])
  for (const answer of answers.splice(0)) answer(null)
  expect([held(), pauses]).toEqual([0, 0])
  await send(1)
  client.close()
  await eventually(() => held() === 0)
  answers[0]!(Buffer.from('too late'))
  expect(held()).toBe(0)
})

test('a message has at most 1,024 fragments', async () => {
  await using edge = await open({})
  const client = await upgraded(edge)
  const fragments = Array.from({ length: 1_025 }, (_, n) => maskedFrame(n === 0 ? 2 : 0, ''))
  client.socket.write(Buffer.concat(fragments))
  expect(await client.closeCode()).toBe(1008)
})

test('a ping is a sign of life', async () => {
  const time = new VirtualTime()
  await using edge = await open({}, time)
  const [pinging, silent] = [await upgraded(edge), await upgraded(edge)]
  for (const text of ['first', 'second', 'third']) {
    time.advance(40_000)
    pinging.socket.write(maskedFrame(0x89, text))
    await pinging.until(() => pinging.received.indexOf(text))
  }
  expect(await silent.closeCode()).toBe(1001)
})

test.for([
  ['pings', 'our', maskedFrame(0x89, ''), 500],
  ['pongs', 'our', maskedFrame(0x8a, ''), 500],
  ['probes', 'our', maskedFrame(0x81, '1'), 500],
  ['pongs', 'another', maskedFrame(0x8a, 'x'.repeat(125)), 100],
  ['messages that are no requests', 'another', maskedFrame(0x82, 'x'.repeat(125)), 100],
] as const)(
  'P10: a flood of %s in %s protocol is charged, and is not read until that is paid',
  async ([, protocol, frame, length]) => {
    await using edge = await open({})
    const client = await (protocol === 'our' ? RawClient.upgraded(edge.port) : upgraded(edge))
    const { debts, pressure } = edge.topics
    pressure.all = { isLate: true, isWaitedFor: true }
    const flood = Buffer.concat(Array.from({ length }, () => frame))
    await eventually(() => {
      client.socket.write(flood)
      return debts.isInDebt('127.0.0.1')
    })
    debts.charge('127.0.0.1', 1e6) // more than the node pays while this test lasts
    client.socket.write(flood)
    await eventually(() => debts.waitingOf('127.0.0.1') === 1)
    client.socket.write(maskedFrame(0x89, 'the last'))
    const other = await RawClient.upgraded(edge.port)
    other.socket.write(maskedFrame(0x89, 'alone'))
    await other.until(() => other.received.indexOf('alone'))
    expect(client.received.includes('the last')).toBe(false)
    pressure.all = { isLate: false, isWaitedFor: false }
    await client.until(() => client.received.indexOf('the last'))
  },
)
