import { once } from 'node:events'
import { connect, createServer } from 'node:net'
import type { AddressInfo, Socket } from 'node:net'
import { describe, expect, test } from 'vitest'
import { isNetwork, TrustedProxies } from '../../src/session/client-address.ts'
import { readProxyHeader } from '../../src/session/proxy-header.ts'
import { ProxyProtocol } from '../../src/session/proxy-protocol.ts'
import { UntrustedProxies } from '../../src/session/untrusted-proxies.ts'
import { Seen } from '../peer/surroundings.ts'
import { VirtualTime } from '../peer/virtual-time.ts'
import { TestClient, TestEdge } from './edge-fixture.ts'
import { RawClient, upgradeRequest } from './raw-client.ts'

const trusted = ['10.0.0.0/8', '127.0.0.1', 'fd00::/8']
const plain = (value: string) => ({ 'x-forwarded-for': value })
const standard = (value: string) => ({ forwarded: value })

const requests: readonly (readonly [
  from: string,
  headers: Record<string, string>,
  client: string,
])[] = [
  ['203.0.113.7', {}, '203.0.113.7'],
  ['203.0.113.7', plain('198.51.100.1'), '203.0.113.7'], // nobody's proxy
  ['10.1.1.1', {}, '10.1.1.1'],
  ['10.1.1.1', plain('198.51.100.1'), '198.51.100.1'],
  ['::ffff:10.1.1.1', plain('198.51.100.1'), '198.51.100.1'],
  ['fd00::1', plain('198.51.100.1'), '198.51.100.1'],
  ['10.1.1.1', plain('127.0.0.1, 198.51.100.1'), '198.51.100.1'], // the client's own invention
  ['10.1.1.1', plain('6.6.6.6, 198.51.100.1, 10.2.2.2'), '198.51.100.1'],
  ['10.1.1.1', plain('10.3.3.3,10.2.2.2'), '10.3.3.3'], // a client within the trusted network
  ['10.1.1.1', plain('6.6.6.6, unknown, 10.2.2.2'), '10.2.2.2'],
  ['10.1.1.1', plain('198.51.100.1:4711'), '198.51.100.1'],
  ['10.1.1.1', plain('[2001:DB8:0::1]:4711'), '2001:db8::1'],
  ['10.1.1.1', plain('2001:db8::1'), '2001:db8::1'],
  ['10.1.1.1', plain('::ffff:198.51.100.1'), '198.51.100.1'],
  ['10.1.1.1', plain('0000:0000:0000:0000:0000:ffff:198.151.100.101%x'), '198.151.100.101'],
  ['10.1.1.1', plain(''), '10.1.1.1'],
  ['10.1.1.1', plain('6.6.6.6, '.repeat(2_000) + '10.2.2.2, '.repeat(40) + '10.2.2.3'), '10.2.2.2'],
  ['10.1.1.1', standard('for=198.51.100.1;proto=https'), '198.51.100.1'],
  ['10.1.1.1', standard('for=6.6.6.6, For="[2001:db8::1]:47011"'), '2001:db8::1'],
  ['10.1.1.1', standard('for=198.51.100.1, for=10.2.2.2;by=10.1.1.1'), '198.51.100.1'],
  ['10.1.1.1', standard('for=_hidden'), '10.1.1.1'],
  ['10.1.1.1', standard('for="broken'), '10.1.1.1'],
  ['10.1.1.1', { ...plain('198.51.100.1'), ...standard('for=198.51.100.1') }, '198.51.100.1'],
  ['10.1.1.1', { ...plain('198.51.100.1'), ...standard('for=6.6.6.6') }, '10.1.1.1'],
]

test.for(requests)('from %s with %j it is %s', ([from, headers, client]) => {
  expect(new TrustedProxies(trusted).clientOf(from, headers)).toBe(client)
})

test.for([
  ['10.0.0.0/8', true],
  ['::/0', true],
  ['10.0.0.0/33', false],
  ['10.0.0.0/', false],
  ['10.0.0.0/8/8', false],
  ['proxy.example', false],
  ['', false],
] as const)('%j is a network: %s', ([text, is]) => {
  expect(isNetwork(text)).toBe(is)
})

/** Version 2: signature, then what the table says, in hex. */
const v2 = (hex: string): Buffer =>
  Buffer.from(`0d0a0d0a000d0a515549540a${hex.replaceAll(' ', '')}`, 'hex')
const headers: readonly (readonly [string, Buffer, ReturnType<typeof readProxyHeader>])[] = [
  [
    'v1, IPv4',
    Buffer.from('PROXY TCP4 192.168.0.1 192.168.0.11 56324 443\r\n'),
    { length: 47, source: '192.168.0.1' },
  ],
  [
    'v1, IPv6',
    Buffer.from('PROXY TCP6 2001:db8::1 2001:db8::2 56324 443\r\n'),
    { length: 46, source: '2001:db8::1' },
  ],
  ['v1, unknown', Buffer.from('PROXY UNKNOWN\r\n'), { length: 15, source: null }],
  [
    'v1, unknown, longest',
    Buffer.from(`PROXY UNKNOWN ${'ffff:'.repeat(7)}ffff ${'ffff:'.repeat(7)}ffff 65535 65535\r\n`),
    { length: 107, source: null },
  ],
  ['v1, no address', Buffer.from('PROXY TCP4 a b 1 2\r\n'), 'none'],
  ['v1, without end', Buffer.from(`PROXY TCP4 ${'1'.repeat(200)}`), 'none'],
  ['HTTP', Buffer.from('GET / HTTP/1.1\r\n'), 'none'],
  ['TLS', Buffer.from('16030100', 'hex'), 'none'],
  [
    'v2, IPv4, as haproxy sends it',
    v2('21 11 000c c6336401 c0000201 dbb0 01bb'),
    { length: 28, source: '198.51.100.1' },
  ],
  [
    'v2, IPv6',
    v2('21 21 0024 20010db8000000000000000000000001 20010db8000000000000000000000002 dbb0 01bb'),
    { length: 52, source: '2001:db8:0:0:0:0:0:1' },
  ],
  [
    'v2, with extensions (a checksum)',
    v2('21 11 0013 c6336401 c0000201 dbb0 01bb 03 0004 00000000'),
    { length: 35, source: '198.51.100.1' },
  ],
  ['v2, the proxy itself', v2('20 00 0000'), { length: 16, source: null }],
  ['v2, a unix socket', v2(`21 31 00d8 ${'00'.repeat(216)}`), { length: 232, source: null }],
  ['v2, too short for its family', v2('21 11 0004 c6336401'), 'none'],
  ['v2, of version 3', v2('31 11 000c c6336401 c0000201 dbb0 01bb'), 'none'],
  ['v2, endless', v2('21 11 ffff'), 'none'],
]

describe('PROXY headers', () => {
  test.for(headers)('%s', ([, bytes, expected]) => {
    expect(readProxyHeader(Buffer.concat([bytes, Buffer.from('rest')]))).toEqual(expected)
    if (typeof expected === 'string') return
    for (let cut = 0; cut < expected.length; cut++) {
      expect(readProxyHeader(bytes.subarray(0, cut)), `cut at ${cut}`).toBe('more')
    }
  })
})

describe('behind a trusted proxy', () => {
  const limits = { upgradesPerAddress: 2 }
  const statusFrom = async (
    edge: TestEdge,
    head: Buffer | string,
    rest: string,
  ): Promise<number> => {
    const client = await RawClient.open(edge.port)
    client.socket.write(head)
    await new Promise((resolve) => setTimeout(resolve, 5))
    client.socket.write(rest)
    const status = await client.status().catch(() => 0)
    client.close()
    return status
  }
  const named = (address: string) => upgradeRequest({ 'X-Forwarded-For': address })

  test('each client has its own limits', async () => {
    await using edge = await TestEdge.open({ ...limits, trustedProxies: ['127.0.0.1'] })
    const statuses = []
    for (let n = 0; n < 4; n++) statuses.push(await statusFrom(edge, '', named('198.51.100.1')))
    expect(statuses).toContain(429)
    expect(await statusFrom(edge, '', named('203.0.113.7'))).toBe(101)
  })

  test('and behind any other, the proxy is the client', async () => {
    await using edge = await TestEdge.open({ ...limits, trustedProxies: ['10.0.0.0/8'] })
    const statuses = []
    for (let n = 0; n < 6; n++) statuses.push(await statusFrom(edge, '', named(`198.51.100.${n}`)))
    expect(statuses).toContain(429)
  })

  test('PROXY headers are taken off, and needed', async () => {
    const options = { ...limits, trustedProxies: ['127.0.0.1'], proxyProtocol: true }
    await using edge = await TestEdge.open({ ...options, handshakeMs: 500 })
    const head = headers.find(([name]) => name.startsWith('v2, with'))![1]
    expect(await statusFrom(edge, head, upgradeRequest())).toBe(101)
    expect(await statusFrom(edge, Buffer.concat([head, Buffer.from(upgradeRequest())]), '')).toBe(
      101,
    )
    expect(await statusFrom(edge, head, upgradeRequest())).toBe(429)
    expect(
      await statusFrom(edge, 'PROXY TCP4 203.0.113.7 10.0.0.1 1 2\r\n', upgradeRequest()),
    ).toBe(101)
    expect(await statusFrom(edge, '', upgradeRequest())).toBe(0)
    const silent = await RawClient.open(edge.port)
    await silent.ended
    expect(edge.counts.get('session_bad_proxy_headers_total')).toBe(2)
  })

  test('connections from one port of the proxy to two listeners keep their own clients', async () => {
    const protocol = new ProxyProtocol(new TrustedProxies(trusted), new VirtualTime(), 1, () => {})
    const open = async (client: string, localPort = 0): Promise<Socket> => {
      const server = createServer()
      const served = new Promise<Socket>((resolve) => server.on('connection', resolve))
      protocol.guard(server)
      await once(server.listen(0, '127.0.0.1'), 'listening')
      const { port } = server.address() as AddressInfo
      connect({ host: '127.0.0.1', port, localAddress: '127.0.0.1', localPort })
        .resume()
        .write(`PROXY TCP4 ${client} 10.0.0.1 1 2\r\n`)
      return served.finally(() => server.close())
    }
    const first = await open('203.0.113.1')
    const second = await open('203.0.113.2', first.remotePort)
    expect([first, second].map((it) => protocol.sourceOf(it))).toEqual([
      '203.0.113.1',
      '203.0.113.2',
    ])
    await once(second.destroy(), 'close')
    expect(protocol.sourceOf(first)).toBe('203.0.113.1')
    first.destroy()
  })

  test('a connection that waits for its header does not hold up a stop', async () => {
    const options = { trustedProxies: ['127.0.0.1'], proxyProtocol: true, handshakeMs: 3_600_000 }
    const edge = await TestEdge.open(options)
    const silent = await RawClient.open(edge.port)
    expect(await statusFrom(edge, '', upgradeRequest())).toBe(0) // so the first is accepted, too
    await edge.edge.close()
    await silent.ended
  })

  test('a whole session goes through', async () => {
    await using edge = await TestEdge.open({ trustedProxies: ['127.0.0.1'], proxyProtocol: true })
    const createConnection = () => {
      const socket = connect(edge.port, '127.0.0.1')
      socket.write('PROXY TCP4 203.0.113.7 10.0.0.1 1 2\r\n')
      return socket
    }
    const client = await TestClient.open(edge.url, [], { createConnection } as object)
    expect((await client.hi()).code).toBe(201)
    expect((await client.ask({ pub: { topic: 'me', content: 'x'.repeat(200_000) } })).code).toBe(
      413,
    )
    client.close()
  })
})

describe('a proxy that is not trusted', () => {
  function watch() {
    const [clock, { logger, lines }] = [new VirtualTime(), new Seen()]
    const proxies = new UntrustedProxies(new TrustedProxies(['10.0.0.7']), { clock, logger })
    const flood = (from: string): void => {
      for (let n = 0; n < 100; n++) proxies.notice(from, plain('203.0.113.66'))
    }
    return { clock, lines, proxies, flood }
  }

  test('is named once an hour, without what its headers say', () => {
    const { clock, lines, flood } = watch()
    for (const from of ['10.0.0.8', '10.0.0.9']) flood(from)
    expect(lines).toEqual([expect.stringMatching(/^warn .*10\.0\.0\.8.*trusted-proxies/)])
    expect(lines[0]).not.toContain('203.0.113.66')
    clock.advance(3_600_000)
    flood('fd00::1')
    expect(lines).toHaveLength(2)
  })

  test('is no public address, no trusted one, and none through which clients come without a header', () => {
    const { lines, proxies, flood } = watch()
    proxies.notice('172.17.0.1', {})
    for (const from of ['198.51.100.1', '2001:db8::1', '10.0.0.7', '172.17.0.1']) flood(from)
    expect(lines).toEqual([])
  })
})
