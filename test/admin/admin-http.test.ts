import { subscribe, unsubscribe } from 'node:diagnostics_channel'
import dns from 'node:dns'
import { EventEmitter, once } from 'node:events'
import { readFileSync } from 'node:fs'
import type { Profiler } from 'node:inspector'
import { request } from 'node:http'
import { connect } from 'node:net'
import type { Socket } from 'node:net'
import { afterEach, beforeEach, expect, onTestFinished, test, vi } from 'vitest'
import { splitAddress } from '../../src/config/address.ts'
import { maxAdminConnections } from '../../src/admin/admin-connections.ts'
import { openAdminHttp } from '../../src/admin/admin-http.ts'
import type { AdminHttp } from '../../src/admin/admin-http.ts'
import type { NodeFacts } from '../../src/admin/facts.ts'
import { MetricRegistry } from '../../src/admin/metrics.ts'
import { fakeFacts, idleAdministration } from './fake-facts.ts'

const token = 'the-admin-token'
let admin: AdminHttp
let facts: NodeFacts | undefined
const state = { readiness: { ready: true, reasons: [] as readonly string[] }, drains: 0 }

async function open(listen: string): Promise<void> {
  state.readiness = { ready: true, reasons: [] }
  state.drains = 0
  facts = fakeFacts(state)
  const metrics = new MetricRegistry({})
  metrics.counter('things_total', 'Things.').add()
  admin = await openAdminHttp({
    listen,
    token: () => token,
    clusterName: 'c',
    facts: () => facts,
    administration: () => (facts === undefined ? undefined : idleAdministration),
    people: () => undefined,
    backups: () => undefined,
    metrics,
  })
}
beforeEach(() => open('127.0.0.1:0'))
afterEach(() => admin.close())

function call(
  method: string,
  path: string,
  headers: Record<string, string> = {},
  content?: unknown,
): Promise<{ code: number; body: string; realm: string | undefined }> {
  const { host, port } = splitAddress(admin.address)
  return new Promise((resolve, reject) => {
    const type = content === undefined ? {} : { 'content-type': 'application/json' }
    const all = { ...headers, ...type }
    const sent = request({ host, port, method, path, headers: all, agent: false }, (answer) => {
      let body = ''
      answer.setEncoding('utf8')
      answer.on('data', (part: string) => (body += part))
      answer.on('end', () => {
        const realm = answer.headers['www-authenticate']
        resolve({ code: answer.statusCode!, body, realm })
      })
    })
    sent.on('error', reject)
    sent.end(content === undefined ? undefined : JSON.stringify(content))
  })
}
const bearer = { authorization: `Bearer ${token}` }

test.for(['application/x-www-form-urlencoded', 'application/json'])(
  'a request without a body may name the type %s',
  async (type) => {
    expect((await call('POST', '/v1/drain', { ...bearer, 'content-type': type })).code).toBe(200)
  },
)

test.for([
  ['GET', '/v1/digest', 'digest'],
  ['POST', '/v1/drain', 'drain'],
] as const)('%s %s is answered, however long it takes', async ([method, path, work]) => {
  let socket!: Socket
  const accepted = (it: unknown): void => void ({ socket } = it as { socket: Socket })
  subscribe('net.server.socket', accepted)
  onTestFinished(() => void unsubscribe('net.server.socket', accepted))
  const longer = async () => {
    socket.emit('timeout') // as after a minute of silence
    return { groups: [] }
  }
  facts = { ...fakeFacts(state), [work]: longer }
  expect((await call(method, path, bearer)).code).toBe(200)
})

test('health: alive always, ready as the node says, with reasons', async () => {
  expect((await call('GET', '/healthz')).code).toBe(200)
  expect(await call('GET', '/readyz')).toMatchObject({
    code: 200,
    body: '{"ready":true,"reasons":[]}',
  })
  state.readiness = { ready: false, reasons: ['no link to n2'] }
  expect(await call('GET', '/readyz')).toMatchObject({
    code: 503,
    body: '{"ready":false,"reasons":["no link to n2"]}',
  })
  facts = undefined
  expect(await call('GET', '/readyz')).toMatchObject({
    code: 503,
    body: '{"ready":false,"reasons":["starting"]}',
  })
  expect((await call('GET', '/healthz')).code).toBe(200)
})

test('facts are told to this machine', async () => {
  expect(JSON.parse((await call('GET', '/v1/status')).body)).toMatchObject({
    node: { name: 'n1' },
    sessions: 4,
  })
  expect(JSON.parse((await call('GET', '/v1/ring')).body)).toMatchObject({
    version: 2,
    hash: 'abc',
  })
  expect(JSON.parse((await call('GET', '/v1/locate?topic=grp%2Fx')).body)).toMatchObject({
    topic: 'grp/x',
    actual: 'n2',
  })
  expect((await call('GET', '/metrics')).body).toContain('flotilla_things_total 1')
})

test.for([
  ['GET', '/v1/locate', {}, 400],
  ['GET', '/v1/locate?topic=', {}, 400],
  ['GET', '/v1/locate?topic=a&topic=b', {}, 400],
  ['GET', `/v1/locate?topic=${'x'.repeat(300)}`, {}, 400],
  ['GET', '/nowhere', {}, 404],
  ['GET', '/v1/drain', {}, 404],
  ['POST', '/v1/status', {}, 404],
  // a web page that points its own name at this machine
  ['GET', '/v1/status', { host: 'evil.example' }, 401],
  ['GET', '/v1/status', { host: 'evil.example', ...bearer }, 200],
  // what a proxy on this machine passes on for somebody else
  ['GET', '/v1/status', { 'x-forwarded-for': '127.0.0.1' }, 401],
  ['GET', '/v1/status', { forwarded: 'for=127.0.0.1' }, 401],
  ['GET', '/v1/status', { via: '1.1 proxy', ...bearer }, 200],
  ['POST', '/v1/drain', {}, 401],
  ['POST', '/v1/drain', { authorization: 'Bearer wrong-admin-tok' }, 401],
  ['POST', '/v1/drain', { authorization: token }, 401],
] as const)('%s %s with %j: %i', async ([method, path, headers, code]) => {
  const answer = await call(method, path, headers)
  expect(answer.code).toBe(code)
  expect(state.drains).toBe(0)
  if (code >= 400) expect(JSON.parse(answer.body)).toMatchObject({ error: expect.any(String) })
})

test('HTTP/1.0 needs the token: so a plain nginx passes requests on, with no other sign', async () => {
  const { host, port } = splitAddress(admin.address)
  const socket = connect(port, host)
  socket.write(`GET /v1/status HTTP/1.0\r\nHost: ${admin.address}\r\n\r\n`)
  expect((await socket.toArray()).join('')).toMatch(/^HTTP\/1.1 401/)
})

test('drain with the token', async () => {
  expect(await call('POST', '/v1/drain', bearer)).toMatchObject({
    code: 200,
    body: '{"drained":true}',
  })
  expect(state.drains).toBe(1)
  expect((await call('GET', '/readyz')).code).toBe(503)
})

test('before the node has started there are no facts', async () => {
  facts = undefined
  expect((await call('GET', '/v1/status')).code).toBe(503)
  expect((await call('POST', '/v1/drain', bearer)).code).toBe(503)
})

const joiner = {
  name: 'n4',
  peer: '127.0.0.1:7004',
  client: '127.0.0.1:6004',
  zone: '',
  bootId: 7,
  incarnation: 'a'.repeat(32),
  tokenHash: 'b'.repeat(64),
}

const changeRows: readonly (readonly [string, string, unknown])[] = [
  ['POST', '/v1/tokens', { validForMs: 60_000 }],
  ['DELETE', '/v1/tokens/abc', undefined],
  ['POST', '/v1/nodes/n2/drain', undefined],
  ['POST', '/v1/nodes/n2/activate', undefined],
  ['POST', '/v1/nodes/n2/remove', { force: false }],
]

test.for(changeRows)('%s %s needs the admin token', async ([method, path, body]) => {
  for (const headers of [{}, { authorization: 'Bearer the-wrong-one!' }]) {
    const refused = await call(method, path, headers, body)
    expect(refused).toMatchObject({ code: 401, realm: 'Bearer realm="c"' })
    expect(JSON.parse(refused.body)).toMatchObject({ error: 'not-allowed' })
  }
  expect((await call(method, path, bearer, body)).code).toBe(200)
  facts = undefined
  const early = await call(method, path, bearer, body)
  expect([early.code, JSON.parse(early.body)]).toMatchObject([503, { error: 'not-started' }])
})

test.for([
  ['GET', '/v1/users'],
  ['GET', '/v1/topics/grp1/messages'],
  ['DELETE', '/v1/users/kim'],
  ['GET', '/v1/users/kim/files'],
  ['DELETE', '/v1/files/1'],
  ['GET', '/v1/audit'],
  ['POST', '/v1/cuts'],
  ['GET', '/v1/cuts/1/partitions/0'],
  ['POST', '/v1/restores/1'],
  ['GET', '/v1/restorations/files/1'],
  ['POST', '/v1/restorations/users/1'],
] as const)('%s %s, what people wrote and who they are, needs the admin token', async (row) => {
  const [method, path] = row
  for (const headers of [{}, { authorization: 'Bearer the-wrong-one!' }])
    expect(await call(method, path, headers)).toMatchObject({ code: 401 })
  const early = await call(method, path, bearer)
  expect([early.code, JSON.parse(early.body)]).toMatchObject([503, { error: 'not-started' }])
})

test.for([
  ['/v1/tokens', {}],
  ['/v1/tokens', { validForMs: '60000' }],
  ['/v1/tokens', { validForMs: 60_000, more: 1 }],
  ['/v1/nodes/n2/remove', {}],
  ['/v1/nodes/n2/remove', { force: 1 }],
  ['/v1/join', {}],
  ['/v1/join', { ...joiner, tokenHash: 'B'.repeat(64) }],
  ['/v1/join', { ...joiner, name: 'N4' }],
  ['/v1/join', { ...joiner, bootId: 1.5 }],
  ['/v1/join', { ...joiner, incarnation: '' }],
  ['/v1/join', { ...joiner, more: 1 }],
] as const)('POST %s %j is not understood', async ([path, body]) => {
  const refused = await call('POST', path, bearer, body)
  expect([refused.code, JSON.parse(refused.body)]).toMatchObject([400, { error: 'bad-request' }])
})

test('what docs/operating/admin-endpoints.md keeps for the admin token is refused without it, also to this machine', async () => {
  const page = readFileSync('docs/operating/admin-endpoints.md', 'utf8')
  const rows = [...page.matchAll(/^\| (.*?) \|.*\| the admin token \|$/gm)]
  const calls = rows.flatMap((row) => [...row[1]!.matchAll(/`([A-Z]+) (\/v1[\w/-]+)/g)])
  expect(calls.length).toBeGreaterThan(30)
  for (const [said, method, path] of calls)
    expect((await call(method!, path!)).code, said).toBe(401)
})

test('to join needs a join token only; what is too long or too often is refused', async () => {
  const unknown = await call('POST', '/v1/join', {}, joiner)
  expect([unknown.code, JSON.parse(unknown.body)]).toEqual([
    403,
    { error: 'token-unknown', says: 'no such token' },
  ])
  const long = await call('POST', '/v1/join', {}, { ...joiner, peer: 'x'.repeat(5_000) })
  expect(long.code).toBe(413)
  // However long the calls take, they count as made at one moment.
  const now = performance.now()
  const clock = vi.spyOn(performance, 'now').mockReturnValue(now)
  onTestFinished(() => clock.mockRestore())
  const many = await Promise.all(
    Array.from({ length: 60 }, () => call('POST', '/v1/join', {}, joiner)),
  )
  expect(many.filter(({ code }) => code === 429).length).toBeGreaterThanOrEqual(40)
})

test('members and tokens are facts', async () => {
  expect(JSON.parse((await call('GET', '/v1/nodes')).body)).toMatchObject({ tableVersion: 2 })
  expect(JSON.parse((await call('GET', '/v1/tokens')).body)).toEqual({ tokens: [] })
})

test('a CPU profile names what the node does, one at a time and with the token only', async () => {
  const path = '/v1/profile?seconds=1'
  expect((await call('GET', path)).code).toBe(401)
  expect((await call('GET', '/v1/profile?seconds=31', bearer)).code).toBe(400)
  const answers = Promise.all([call('GET', path, bearer), call('GET', path, bearer)])
  const busy = setInterval(function worksForTheProfile() {
    const end = performance.now() + 20
    while (performance.now() < end);
  }, 40)
  const codes = (await answers.finally(() => clearInterval(busy))).sort((a, b) => a.code - b.code)
  expect(codes.map(({ code }) => code)).toEqual([200, 409])
  const { nodes, samples } = JSON.parse(codes[0]!.body) as Profiler.Profile
  expect(nodes.map(({ callFrame }) => callFrame.functionName)).toContain('worksForTheProfile')
  expect(samples!.length).toBeGreaterThan(10)
  const heap = await call('GET', '/v1/profile?kind=heap&seconds=1', bearer)
  expect(JSON.parse(heap.body)).toMatchObject({ head: { callFrame: {} } })
})

/** Opens as many connections as the address takes, one after the other. Each says something, and waits for `heard`. */
async function crowd(says: string, heard: (socket: Socket) => Promise<unknown>): Promise<Socket[]> {
  const { host, port } = splitAddress(admin.address)
  const sockets: Socket[] = []
  onTestFinished(() => sockets.forEach((socket) => socket.destroy()))
  while (sockets.length < maxAdminConnections) {
    const socket = connect(port, host).on('error', () => {})
    sockets.push(socket)
    socket.write(says)
    await heard(socket)
  }
  return sockets
}

const head = (line: string, ...headers: string[]) =>
  [`${line} HTTP/1.1`, 'Host: localhost', ...headers, '', ''].join('\r\n')
const unsentBody = ['Content-Type: application/json', 'Content-Length: 2', 'Expect: 100-continue']

test.each([
  ['have said nothing', '', 'connect'],
  ['were answered', head('GET /healthz'), 'data'],
  ['owe a body, and have no token', head('POST /v1/drain', ...unsentBody), 'data'],
])('connections that %s make room for a probe, the oldest first', async (_, says, event) => {
  const sockets = await crowd(says, (socket) => once(socket, event))
  const closed = once(sockets[0]!.resume(), 'close')
  expect((await call('GET', '/metrics')).body).toContain('admin_refused_connections_total 1')
  await closed
  expect(sockets.filter((socket) => socket.closed)).toHaveLength(1)
})

test('each address of localhost is served, within the same bounds', async () => {
  // No machine has the second one.
  const all = ['127.0.0.1', '192.0.2.1', '127.0.0.2'].map((address) => ({ address, family: 4 }))
  type Found = (error: null, ...found: unknown[]) => void
  const lookup = vi.spyOn(dns, 'lookup').mockImplementation(((name: string, ...rest: unknown[]) => {
    const found = name === 'localhost' ? all : [{ address: name, family: 4 }]
    const answer = (rest[0] as { all?: boolean }).all ? [found] : [found[0]!.address, 4]
    process.nextTick(rest.at(-1) as Found, null, ...answer)
  }) as never)
  await admin.close()
  await open('localhost:0').finally(() => lookup.mockRestore())
  admin = { ...admin, address: admin.address.replace('127.0.0.1', '127.0.0.2') }
  await crowd(head('GET /healthz'), (socket) => once(socket, 'data'))
  expect((await call('GET', '/metrics')).body).toContain('admin_refused_connections_total 1')
  await admin.close()
  await expect(call('GET', '/healthz')).rejects.toThrow('ECONNREFUSED')
})

test.for([
  ['makes room for a probe', [], true],
  ['stays if it has the token', [`Authorization: Bearer ${token}`], false],
] as const)('P10: a connection that does not take its answer %s', async ([, headers, isRoom]) => {
  const large = Buffer.alloc(64 * 1024 * 1024) // more than the kernel takes
  facts = { ...fakeFacts(state), digest: async () => large as never }
  await crowd(head('GET /v1/digest', ...headers), (socket) => once(socket, 'readable'))
  const probe = call('GET', '/healthz')
  await (isRoom
    ? expect(probe).resolves.toMatchObject({ code: 200 })
    : expect(probe).rejects.toThrow())
})

test('connections on which an administrator sends stay; one more is closed', async () => {
  const says = head('POST /v1/drain', `Authorization: Bearer ${token}`, ...unsentBody)
  const [oldest] = await crowd(says, (socket) => once(socket, 'data'))
  await expect(call('GET', '/healthz')).rejects.toThrow()
  oldest!.write('{}')
  expect(String(await once(oldest!, 'data'))).toContain('200 OK')
})

test('P10: requests that are sent without waiting for answers take turns, and too many end the connection', async () => {
  let begun = 0
  const digest = () => new Promise<never>(() => void begun++)
  facts = { ...fakeFacts(state), digest }
  const socket = connect(splitAddress(admin.address)).on('error', () => {})
  onTestFinished(() => void socket.destroy())
  socket.resume().write(head('GET /v1/digest').repeat(100))
  await expect.poll(() => begun > 1 || socket.closed).toBe(true)
  expect(begun).toBeLessThan(2)
  expect((await call('GET', '/metrics')).body).toContain('admin_refused_connections_total 1')
})

test('a connection that waits for its answer stays, though it is the oldest', async () => {
  const work = new EventEmitter()
  const digest = () => new Promise<never>((answer) => void work.emit('asked', answer))
  facts = { ...fakeFacts(state), digest }
  const waiting = call('GET', '/v1/digest')
  const [answer] = await once(work, 'asked')
  await crowd(head('GET /healthz'), (socket) => once(socket, 'data'))
  answer({})
  expect((await waiting).code).toBe(200)
})

test('a large body without the token is not parsed', async () => {
  const { host, port } = splitAddress(admin.address)
  const headers = { 'content-type': 'application/json' }
  // Whoever parsed this would answer 400.
  const body = `[${'[],'.repeat(1_000_000)}`
  for (const path of ['/v1/restorations/users/x', '/v1/restores/x/finish']) {
    const answer = await fetch(`http://${host}:${port}${path}`, { method: 'POST', headers, body })
    expect(answer.status, path).toBe(401)
    expect(answer.headers.get('www-authenticate')).toBe('Bearer realm="c"')
  }
})

test('a path has room for the messages that one request deletes, and for a long external id', async () => {
  const seqs = Array.from({ length: 500 }, (_, n) => 1_000_000_000_000 + n).join('%2C')
  const deleted = await call('DELETE', `/v1/topics/grpAAAAAAAAAAA/messages/${seqs}`, bearer)
  expect(deleted.body).toContain('not-started') // the route was found: this node has no people
  const shown = await call('GET', `/v1/users/shop%3A${'x'.repeat(200)}`, bearer)
  expect(shown.body).toContain('not-started')
})
