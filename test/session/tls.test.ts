import { subscribe, unsubscribe } from 'node:diagnostics_channel'
import { once } from 'node:events'
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { connect as connectHttp2 } from 'node:http2'
import { connect as connectPlain, createServer } from 'node:net'
import type { AddressInfo, Socket } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { Duplex } from 'node:stream'
import { connect, createServer as createTlsServer } from 'node:tls'
import type { TLSSocket } from 'node:tls'
import { credentials } from '@grpc/grpc-js'
import { afterAll, beforeAll, expect, onTestFinished, test, vi } from 'vitest'
import type { ClientOptions } from 'ws'
import { makeOwnCertificates, ownTlsOptions } from '../../src/cli/cluster/own-certificates.ts'
import { trusting } from '../../src/cli/cluster/client-target.ts'
import { splitAddress } from '../../src/config/address.ts'
import { grpcProtocol } from '../../src/grpc/grpc-protocol.ts'
import { GrpcServer } from '../../src/grpc/grpc-server.ts'
import { startNode } from '../../src/node/start-node.ts'
import type { CertificateSource, TlsCredentials } from '../../src/ports.ts'
import type { ConnectionServerDeps, SessionConnection } from '../../src/session/client-protocol.ts'
import { TurnFlusher } from '../../src/session/turn-flusher.ts'
import { tlsServer } from '../../src/session/tls-server.ts'
import { ClientSocket } from '../../src/session/websocket.ts'
import { freePorts } from '../../jepsen-lite/world/free-ports.ts'
import { VirtualTime } from '../peer/virtual-time.ts'
import { SlowReads } from './slow-reads.ts'
import { definition, noFiles, StockGrpcClient } from '../grpc/stock-client.ts'
import { eventually, group, TestClient, TestEdge } from './edge-fixture.ts'
import { liveHeap } from './heap.ts'
import { RawClient, upgradeRequest } from './raw-client.ts'

const dir = mkdtempSync(join(tmpdir(), 'flotilla-tls-'))
const made: TlsCredentials[] = []
beforeAll(async () => {
  for (const name of ['a', 'b']) {
    const folder = join(dir, name)
    await makeOwnCertificates(folder, Date.now())
    const read = (file: string): string => readFileSync(join(folder, 'tls', file), 'utf8')
    made.push({ cert: read('node.pem'), key: read('node-key.pem') })
  }
})
afterAll(() => rmSync(dir, { recursive: true }))

class Replaceable implements CertificateSource {
  #current = made[0]!
  readonly #listeners: ((fresh: TlsCredentials) => void)[] = []
  current = (): TlsCredentials => this.#current
  onChange = (listener: (fresh: TlsCredentials) => void): void =>
    void this.#listeners.push(listener)
  replace(fresh: TlsCredentials): void {
    this.#current = fresh
    for (const listener of this.#listeners) listener(fresh)
  }
}

/** The types of `ws` do not know the options of `tls.connect`, which it passes on. */
const trust = (name: string): ClientOptions =>
  ({ secureContext: trusting(join(dir, name, 'tls/node.pem')) }) as ClientOptions

test('a session by TLS outlives the certificate under which it began', async () => {
  const certificate = new Replaceable()
  await using edge = await TestEdge.open({}, [], certificate)
  const url = edge.url.replace('ws://', 'wss://')
  const client = await TestClient.open(url, [], trust('a'))
  expect((await client.hi()).code).toBe(201)
  const uid = await edge.user('ann')
  await client.ask({ login: { scheme: 'token', secret: edge.token(uid) } })
  await client.ask({ sub: { topic: group(1) } })
  certificate.replace(made[1]!)
  const later = await TestClient.open(url, [], trust('b'))
  expect((await later.hi()).code).toBe(201)
  await expect(TestClient.open(url, [], trust('a'))).rejects.toThrow()
  const content = 'x'.repeat(100_000)
  expect((await client.ask({ pub: { topic: group(1), content } })).code).toBe(202)
  await client.until((m) => m.data?.content === content)
})

test('small records take little memory while their session is paused', async () => {
  await using edge = await TestEdge.open({}, [], new Replaceable())
  using attach = vi.spyOn(ClientSocket.prototype, 'attach')
  const secure = connect({ port: edge.port, host: '127.0.0.1', rejectUnauthorized: false })
  onTestFinished(() => void secure.destroy())
  secure.write(upgradeRequest())
  await once(secure, 'data')
  const socket = attach.mock.contexts[0] as ClientSocket
  const network = attach.mock.calls[0]![1]
  socket.pause()
  const text = '{"hi":{"id":"slow","ver":"0.22"}}'.padEnd(15_000)
  const head = [0x81, 0xfe, text.length >> 8, text.length & 255, 0, 0, 0, 0]
  const before = liveHeap()
  for (const byte of [...head, ...Buffer.from(text)]) {
    await new Promise((sent) => secure.write(Buffer.of(byte), sent))
  }
  await expect.poll(() => network.bytesRead).toBe(secure.bytesWritten)
  expect(liveHeap() - before).toBeLessThan(1_000_000)
  socket.resume()
  expect(String(await once(secure, 'data'))).toContain('"id":"slow"')
})

test('P10: an address that owes for its connections gets no handshake until it has paid', async () => {
  await using edge = await TestEdge.open({}, [], new Replaceable())
  await edge.topics.indebt('client connections 127.0.0.1')
  const tcp = connectPlain(edge.port, '127.0.0.1')
  const secure = connect({ socket: tcp, rejectUnauthorized: false })
  onTestFinished(() => void secure.destroy())
  await eventually(() => edge.topics.debts.waitingOf('client connections 127.0.0.1') === 1)
  expect(secure.getPeerFinished()).toBeUndefined()
  edge.topics.pressure.all = { isLate: false, isWaitedFor: false }
  secure.write(upgradeRequest())
  expect(String(await once(secure, 'data'))).toContain(' 101 ')
})

test('P10: a connection gets one handshake, which is all that it pays for', async () => {
  const certificate = new Replaceable()
  await using edge = await TestEdge.open({}, [], certificate)
  certificate.replace(made[1]!)
  const own = { rejectUnauthorized: false, maxVersion: 'TLSv1.2' } as const
  const secure = connect({ port: edge.port, host: '127.0.0.1', ...own })
  onTestFinished(() => void secure.destroy())
  await once(secure.resume(), 'secureConnect')
  const outcome = await new Promise((end) => secure.on('error', end).renegotiate(own, end))
  expect(String(outcome)).toContain('no renegotiation')
})

test('P10: tiny chunks by TLS are charged, and are read on when that is paid', async () => {
  await using edge = await TestEdge.open({}, [], new Replaceable())
  const { debts, pressure } = edge.topics
  await edge.topics.indebt('http 127.0.0.1')
  const secure = connect({ port: edge.port, host: '127.0.0.1', rejectUnauthorized: false })
  onTestFinished(() => void secure.destroy())
  let received = ''
  secure.on('data', (bytes) => (received += String(bytes)))
  secure.write('POST /nowhere HTTP/1.1\r\nhost: x\r\ntransfer-encoding: chunked\r\n\r\n')
  await eventually(() => {
    if (secure.writableLength === 0) secure.write('1\r\nx\r\n'.repeat(1_000))
    return debts.waitingOf('http 127.0.0.1') === 1
  })
  secure.write('0\r\n\r\nGET /v0/channels HTTP/1.1\r\nhost: x\r\n\r\n')
  pressure.all = { isLate: false, isWaitedFor: false }
  await eventually(() => received.includes('HTTP/1.1 403'))
})

test('a client without TLS gets no answer, and is counted', async () => {
  await using edge = await TestEdge.open({}, [], new Replaceable())
  const plain = await RawClient.open(edge.port)
  plain.socket.write(upgradeRequest())
  await plain.ended
  expect(plain.received.toString()).not.toContain('HTTP')
  expect(edge.counts.get('session_tls_failures_total')).toBe(1)
})

test('a PROXY header stands before TLS', async () => {
  const limits = { trustedProxies: ['127.0.0.1'], proxyProtocol: true, upgradesPerAddress: 1 }
  // Time stands still: a slow handshake must not earn the address another upgrade.
  await using edge = new TestEdge(limits, {
    certificate: new Replaceable(),
    time: new VirtualTime(),
  })
  edge.port = (await edge.edge.listen('127.0.0.1', 0)).port
  const status = async (address: string): Promise<string> => {
    const socket = connectPlain(edge.port, '127.0.0.1')
    socket.write(`PROXY TCP4 ${address} 10.0.0.1 1 2\r\n`)
    const secure: TLSSocket = connect({
      socket,
      secureContext: trusting(join(dir, 'a/tls/node.pem')),
    })
    secure.write(upgradeRequest())
    const [head] = (await once(secure, 'data')) as [Buffer]
    secure.destroy()
    return head.toString().split(' ')[1]!
  }
  expect([await status('1.1.1.1'), await status('1.1.1.1')]).toEqual(['101', '429'])
  expect(await status('2.2.2.2')).toBe('101')
})

test('the client address listens last: whoever can connect there can use the others, too', async () => {
  const [port = 0] = await freePorts(1)
  let client = ''
  const other = {
    size: 0,
    close: () => Promise.resolve(),
    async listen() {
      client = await fetch(`http://127.0.0.1:${port}/`).then(
        () => 'open',
        () => 'closed',
      )
      return []
    },
  }
  await using edge = new TestEdge({}, { protocols: [{ idleMs: Infinity, server: () => other }] })
  await edge.edge.listen('127.0.0.1', port)
  expect([client, (await fetch(`http://127.0.0.1:${port}/`)).status]).toEqual(['closed', 404])
})

test('every address with TLS cuts a connection that does not finish the handshake', async () => {
  const [grpc = 0, goim = 0, kim = 0] = await freePorts(3)
  const tokens = join(dir, 'kim.json')
  writeFileSync(tokens, JSON.stringify({ secret: 's'.repeat(32) }), { mode: 0o600 })
  const node = await startNode({
    data: join(dir, 'node'),
    options: {
      ...ownTlsOptions(join(dir, 'a')),
      'grpc-listen': [`127.0.0.1:${grpc}`],
      'goim-listen': [`wss://127.0.0.1:${goim}`],
      'kim-listen': [`wss://127.0.0.1:${kim}`],
      'kim-tokens': tokens,
      'handshake-timeout-ms': 1_000,
      'log-level': 'error',
    },
  })
  onTestFinished(() => node.close())
  const [client, api] = [splitAddress(node.client).port, splitAddress(node.api).port]
  const open = new Map(Object.entries({ client, api, grpc, goim, kim }))
  for (const [name, port] of open) {
    const silent = await RawClient.open(port)
    void silent.ended.then(() => open.delete(name))
  }
  await expect.poll(() => [...open.keys()], { timeout: 15_000 }).toEqual([])
}, 30_000)

test('a server that closes cuts handshakes, and leaves the other connections to their owners', async () => {
  const server = tlsServer(
    (tls) => createTlsServer(tls, (it) => it.pipe(it)),
    new Replaceable(),
    600_000,
  )
  await once(server.listen(0, '127.0.0.1'), 'listening')
  const { port } = server.address() as AddressInfo
  const silent = await RawClient.open(port)
  const secure = connect({ port, host: '127.0.0.1', rejectUnauthorized: false })
  await once(server, 'secureConnection')
  const closed = once(server.close(), 'close')
  await silent.ended
  secure.end('still here')
  expect(String(await once(secure, 'data'))).toBe('still here')
  await closed
})

test('gRPC goes by TLS, too: with the latest certificate, and behind a PROXY header', async () => {
  const certificate = new Replaceable()
  const limits = { trustedProxies: ['127.0.0.1'], proxyProtocol: true }
  const listen = ['127.0.0.1:0']
  const protocols = [grpcProtocol({ listen, definition, maxMessageBytes: 1_024, files: noFiles })]
  await using edge = new TestEdge(limits, { certificate, protocols })
  await edge.edge.listen('127.0.0.1', 0)
  const proxy = createServer((client) => {
    const node = connectPlain(edge.edge.otherPorts[0]!, '127.0.0.1')
    node.write(`PROXY TCP4 10.1.2.${edge.edge.sessions + 1} 10.0.0.1 1 2\r\n`)
    client.pipe(node).pipe(client)
    for (const end of [client, node]) end.on('error', () => end.destroy())
  }).listen(0, '127.0.0.1')
  await once(proxy, 'listening')
  const { port } = proxy.address() as AddressInfo
  const greet = async (name: string): Promise<StockGrpcClient> => {
    const trusted = credentials.createSsl(readFileSync(join(dir, name, 'tls/node.pem')))
    // The library gives its target as the name of the server, and Node takes no address there.
    const client = new StockGrpcClient(`localhost:${port}`, trusted)
    expect((await client.ask('hi', { ver: '0.25' })).code).toBe(201)
    return client
  }
  const clients = [await greet('a')]
  certificate.replace(made[1]!)
  clients.push(await greet('b'))
  const addresses = edge.edge.table.all().map(({ address }) => address)
  expect(addresses).toEqual(['10.1.2.1', '10.1.2.2'])
  for (const client of clients) client.close()
  proxy.close()
})

/** The connections that servers take from now on. */
function acceptedSockets(): readonly Socket[] {
  const accepted: Socket[] = []
  const hear = (news: unknown): void => void accepted.push((news as { socket: Socket }).socket)
  subscribe('net.server.socket', hear)
  onTestFinished(() => void unsubscribe('net.server.socket', hear))
  return accepted
}

test('a connection that is reset together with the end of its handshake is given up', async () => {
  await using edge = await TestEdge.open({ handshakeMs: 120_000 }, [], new Replaceable())
  const accepted = acceptedSockets()
  const network = connectPlain(edge.port, '127.0.0.1')
  const held: Buffer[] = []
  const line = new Duplex({
    read() {},
    write(bytes: Buffer, _, done) {
      if (network.bytesRead === 0) network.write(bytes)
      else held.push(bytes)
      done()
    },
  })
  network.on('data', (bytes) => line.push(bytes))
  const secure = connect({ socket: line, rejectUnauthorized: false })
  await once(secure, 'secureConnect')
  await new Promise((written) => secure.write('GET / HT', written))
  network.write(Buffer.concat(held))
  network.resetAndDestroy()
  await expect.poll(() => accepted.map(({ destroyed }) => destroyed)).toEqual([true])
})

test('so is one of gRPC that is reset while messages are written to it', async () => {
  const time = new VirtualTime()
  const sessions: SessionConnection[] = []
  const options = { listen: ['127.0.0.1:0'], definition, maxMessageBytes: 1_024, files: noFiles }
  const server = new GrpcServer(options, {
    certificate: new Replaceable(),
    clock: time,
    timers: time,
    flusher: new TurnFlusher(time, { frames: 100, bytes: 1_000 }),
    unfinished: { holds: () => {} },
    guard: () => {},
    takesClients: () => true,
    admits: () => null,
    addressOf: () => 'here',
    addressBehind: () => 'here',
    isShared: () => false,
    metering: new SlowReads(),
    begin: (session: SessionConnection) => `s${sessions.push(session)}`,
  } as unknown as ConnectionServerDeps)
  onTestFinished(() => server.close())
  const [port = 0] = await server.listen()
  const accepted = acceptedSockets()
  const network = connectPlain(port, '127.0.0.1')
  const secure = connect({ socket: network, rejectUnauthorized: false, ALPNProtocols: ['h2'] })
  const client = connectHttp2('https://node', { createConnection: () => secure })
  onTestFinished(() => client.destroy())
  const call = client.request({
    ':method': 'POST',
    ':path': '/pbx.Node/MessageLoop',
    'content-type': 'application/grpc',
  })
  for (const it of [secure, client, call]) it.on('error', () => {})
  await expect.poll(() => server.size).toBe(1)
  time.advance(50_000)
  await new Promise((answered) => client.ping(answered))
  expect(accepted[0]!.destroyed).toBe(false)

  network.resetAndDestroy()
  for (const text of ['one', 'two', 'three']) sessions[0]!.push(Buffer.from(text))
  time.advance(0)
  await new Promise(setImmediate)
  time.advance(25_000)
  await expect.poll(() => [accepted[0]!.destroyed, server.size, time.waiting]).toEqual([true, 0, 0])
})
