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
  await using edge = await open({ allRequestsBytes: 9_000 }, undefined, (client, bytes) => {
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
  expect([held(), pauses]).toEqual([3 * (1_000 + 1_024), 1])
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

const nothing = Buffer.alloc(0)
const ping = maskedFrame(0x89, '')
const times = (length: number, bytes: Buffer): Buffer => Buffer.alloc(length * bytes.length, bytes)
const chunked = 'POST /nowhere HTTP/1.1\r\nhost: x\r\ntransfer-encoding: chunked\r\n\r\n'
const tooLarge = maskedFrame(1, Buffer.alloc(300_000, ' '))
const nonsense = times(70, maskedFrame(0x81, 'no'))
const ways = {
  'our WebSocket': (edge: TestEdge) => RawClient.upgraded(edge.port),
  'another WebSocket': upgraded,
  'our HTTP': (edge: TestEdge) => RawClient.open(edge.port),
  'another HTTP': (edge: TestEdge) => RawClient.open(portOf(edge)),
}

test.for([
  ['pings', 'our WebSocket', nothing, ping],
  ['pongs', 'our WebSocket', nothing, maskedFrame(0x8a, '')],
  ['probes', 'our WebSocket', nothing, maskedFrame(0x81, '1')],
  ['fragments that are skipped', 'our WebSocket', tooLarge, maskedFrame(0, ' ')],
  ['pings after the end of the session', 'our WebSocket', nonsense, ping],
  ['messages that are no requests', 'another WebSocket', nothing, maskedFrame(0x82, 'x')],
  ['pings after a refusal', 'another WebSocket', maskedFrame(0x82, 'no'), ping],
  ['tiny chunks', 'our HTTP', chunked, Buffer.from('1\r\nx\r\n')],
  ['tiny chunks', 'another HTTP', chunked, Buffer.from('1\r\nx\r\n')],
] as const)(
  'P10: a flood of %s by %s is charged, and is not read until that is paid',
  async ([, way, first, piece]) => {
    await using edge = await open({}, undefined, (client, bytes) => {
      if (bytes.toString() === 'no') client.refuse('no')
    })
    const client = await ways[way](edge)
    await new Promise((sent) => client.socket.write(first, sent))
    if (first === nonsense) expect(await client.closeCode()).toBe(1008)
    const payer = way.endsWith('HTTP') ? 'http 127.0.0.1' : '127.0.0.1'
    const { debts, pressure } = edge.topics
    await edge.topics.indebt(payer)
    const flood = times(Math.ceil(8_000 / piece.length), piece)
    await eventually(() => {
      if (client.socket.writableLength === 0) client.socket.write(flood)
      return debts.waitingOf(payer) === 1
    })
    let hasEnded = false
    void client.ended.then(() => (hasEnded = true))
    client.socket.end()
    const other = await RawClient.upgraded(edge.port)
    other.socket.write(maskedFrame(0x89, 'alone'))
    await other.until(() => other.received.indexOf('alone'))
    expect(hasEnded).toBe(false)
    pressure.all = { isLate: false, isWaitedFor: false }
    await client.ended
  },
)

test.for(['our WebSocket', 'another WebSocket'] as const)(
  'signs of life by %s do not wait for the debts of other connections',
  async (way) => {
    await using edge = await open({})
    const client = await ways[way](edge)
    await edge.topics.indebt('127.0.0.1')
    for (const text of ['first', 'second', 'third']) {
      client.socket.write(Buffer.concat([maskedFrame(0x8a, ''), maskedFrame(0x89, text)]))
      await client.until(() => client.received.indexOf(text))
    }
  },
)

test('P10: requests that do not wait for the answers before them are charged, also if refused', async () => {
  await using edge = await open({}, new VirtualTime())
  const client = await RawClient.open(edge.port)
  const request = 'POST /nowhere HTTP/1.1\r\nhost: x\r\ncontent-length: 1\r\n\r\nx'
  for (const answers of [15, 30]) {
    client.socket.write(request.repeat(15))
    await eventually(() => client.received.toString().split('HTTP/1.1 404').length > answers)
  }
  expect(edge.topics.debts.chargedMs).toBeGreaterThan(0)
})

test('P10: too many plain requests at once cut the connection', async () => {
  await using edge = await open({})
  const client = await RawClient.open(portOf(edge))
  client.socket.write('GET / HTTP/1.1\r\nhost: x\r\n\r\n'.repeat(18))
  await client.ended
  expect(edge.counts.get('session_crowded_connections_total')).toBe(1)
})

test('P10: the next client on the connection of a proxy does not wait for the debt of the last', async () => {
  await using edge = await open({ trustedProxies: ['127.0.0.1'] })
  const { debts } = edge.topics
  await edge.topics.indebt('http 198.51.100.1')
  const proxy = await RawClient.open(edge.port)
  const from = (address: string): string =>
    chunked.replace('host', `x-forwarded-for: ${address}\r\nhost`)
  proxy.socket.write(from('198.51.100.1'))
  const before = debts.chargedMs
  await eventually(() => {
    if (proxy.socket.writableLength === 0) proxy.socket.write('1\r\nx\r\n'.repeat(1_000))
    return debts.chargedMs > before
  })
  proxy.socket.write(`0\r\n\r\n${from('198.51.100.2').replace('nowhere', 'v0/channels')}`)
  await proxy.until(() => proxy.received.indexOf('HTTP/1.1 403'))
})

test('P10: a client that was refused counts for its address until its connection is gone', async () => {
  await using edge = await open({}, undefined, (client) => client.refuse('malformed'))
  const { places } = edge.edge.table
  const client = await upgraded(edge)
  places.take('127.0.0.1') // of another connection
  client.socket.write(maskedFrame(0x82, 'x'))
  await eventually(() => edge.edge.sessions === 0)
  const hasAtMost = (count: number): boolean => places.admits('127.0.0.1', count)
  expect(hasAtMost(1)).toBe(false)
  client.close()
  await eventually(() => hasAtMost(1))
  expect(places.size).toBe(1)
})
