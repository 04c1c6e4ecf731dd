import { once } from 'node:events'
import { createServer, request } from 'node:http'
import type { IncomingMessage, RequestListener } from 'node:http'
import type { AddressInfo } from 'node:net'
import { buffer, text } from 'node:stream/consumers'
import { afterEach, beforeEach, describe, expect, onTestFinished, test, vi } from 'vitest'
import { openAdminHttp } from '../../src/admin/admin-http.ts'
import type { AdminHttp } from '../../src/admin/admin-http.ts'
import { MetricRegistry } from '../../src/admin/metrics.ts'
import { People } from '../../src/admin/people.ts'
import type { PeopleDeps } from '../../src/admin/people.ts'
import type { EntityRequest } from '../../src/chat/ask.ts'
import { program } from '../../src/cli/program.ts'
import { fakeFacts } from '../admin/fake-facts.ts'
import { ben, carl } from '../chat/world.ts'
import type { World } from '../chat/world.ts'
import { annasWorld, passwordIn } from '../session/login-scene.ts'

// The first attempt of a command hangs on its way, and arrives when the command has printed a password.

let w: World
let node: AdminHttp
let out: string
let err: string

beforeEach(async () => {
  out = err = ''
  vi.spyOn(process.stderr, 'write').mockImplementation((it) => Boolean((err += String(it))))
  vi.spyOn(process.stdout, 'write').mockImplementation((it) => Boolean((out += String(it))))
  w = await annasWorld()
  const ids = [ben, carl]
  let salt = 0
  const people = new People({
    topics: { order: async (name: string, ask: EntityRequest) => w.ask(name, ask) },
    clock: { now: () => w.now },
    newUser: () => ids.shift(),
    hash: async (password: string) => `${password} ${salt++}`,
    deliveries: {},
  } as unknown as PeopleDeps)
  node = await openAdminHttp({
    listen: '127.0.0.1:0',
    token: () => 't',
    clusterName: 'c',
    facts: () => fakeFacts({ readiness: { ready: true, reasons: [] }, drains: 0 }),
    administration: () => undefined,
    people: () => people,
    backups: () => undefined,
    metrics: new MetricRegistry({}),
  })
})

afterEach(async () => {
  await node.close()
  vi.restoreAllMocks()
})

async function run(line: string, admin: string): Promise<{ login: string; password: string }> {
  await program([...line.split(' '), '--admin', admin, '--admin-token', 't', '--json']).parseAsync()
  return JSON.parse(out)
}

const storedFor = (login: string) => passwordIn(w, login)?.split(' ')[0]

async function serving(serve: RequestListener): Promise<string> {
  const server = createServer(serve).listen(0, '127.0.0.1')
  onTestFinished(() => server.close().closeAllConnections())
  await once(server, 'listening')
  return `127.0.0.1:${(server.address() as AddressInfo).port}`
}

/** `isOld`: the node is of 0.4.0, which knows no PUT. */
async function pass({ method, url, headers }: IncomingMessage, body: Buffer, isOld: boolean) {
  const path = isOld && method === 'PUT' ? '/unknown' : url
  const passed = request(`http://${node.address}${path}`, { method, headers }).end(body)
  return ((await once(passed, 'response')) as [IncomingMessage])[0]
}

/** It holds the first change with one of the `held` methods back. `isOld` hears whether it has done that. */
async function slowLine(held: readonly string[], isOld: (isLater: boolean) => boolean) {
  let late: (() => Promise<IncomingMessage>) | undefined
  const address = await serving((asked, reply) => {
    void buffer(asked).then(async (body) => {
      const old = isOld(late !== undefined)
      // A node that knows the request asks for the token first.
      const isLast = asked.headers.authorization !== undefined || (old && asked.method === 'PUT')
      if (late === undefined && held.includes(asked.method!) && isLast) {
        late = () => pass(asked, body, old)
        return void asked.socket.resetAndDestroy()
      }
      const answer = await pass(asked, body, old)
      answer.pipe(reply.writeHead(answer.statusCode!, answer.headers))
    })
  })
  return { address, arrive: async () => (await late!()).resume().statusCode }
}

describe.for([
  'admin create kim',
  'users reset-password anna',
  'users reset-password anna --login annie',
])('%s', (command) => {
  test('prints the password that holds', async () => {
    const line = await slowLine(['POST', 'PUT'], () => false)
    const { login, password } = await run(command, line.address)
    expect(await line.arrive()).toBe(200)
    expect([storedFor(login), err]).toEqual([password, ''])
  })

  test('does so, too, if an older node is late to refuse the password', async () => {
    const line = await slowLine(['POST', 'PUT'], (isLater) => !isLater)
    const { login, password } = await run(command, line.address)
    await line.arrive()
    expect([storedFor(login), err]).toEqual([password, ''])
  })

  test('works with an older node', async () => {
    const line = await slowLine([], () => true)
    const { login, password } = await run(command, line.address)
    expect([storedFor(login), err]).toEqual([password, ''])
  })

  test.for([
    ['older', 'older', 'POST', () => true],
    ['older', 'newer', 'POST', (isLater: boolean) => !isLater],
    ['newer', 'older', 'PUT', (isLater: boolean) => isLater],
  ] as const)('warns if the late node is %s, and the next %s', async ([, , held, isOld]) => {
    await run(command, (await slowLine([held], isOld)).address)
    expect(err).toContain('replaces this password')
  })
})

test('a service that is no node gets no password', async () => {
  const bodies: string[] = []
  const other = await serving((asked, reply) => {
    void text(asked).then((body) => reply.end('{}', () => bodies.push(body)))
  })
  await expect(run('admin create kim', other)).rejects.toMatchObject({ exit: 'unreachable' })
  expect(bodies.join('')).not.toContain('password')
})

test.for([
  ['application/json', '{"password":"abcdefghjkmnpqrs"}', 400],
  ['application/json', '{"login":"annie"}', 400],
  ['application/json', '12345678', 400],
  ['text/plain', 'abcdefghjkmnpqrs', 400],
  ['application/json', '{}', 200],
  ['application/json', 'null', 200],
  ['text/plain', '', 200],
] as const)('a POST for a password with %s %j gets %i', async ([type, body, status]) => {
  const answer = await fetch(`http://${node.address}/v1/users/anna/password`, {
    method: 'POST',
    headers: { authorization: 'Bearer t', 'content-type': type },
    body,
  })
  const { password = 'first', says = '' } = (await answer.json()) as Record<string, string>
  expect([answer.status, storedFor('anna')]).toEqual([status, password])
  expect(says.includes('PUT /v1/users/WHO/password')).toBe(status === 400)
})

test('a node takes only passwords of the form that it makes', async () => {
  const { status } = await fetch(`http://${node.address}/v1/users/anna/password`, {
    method: 'PUT',
    headers: { authorization: 'Bearer t', 'content-type': 'application/json' },
    body: '{"password":"secret"}',
  })
  expect([status, storedFor('anna')]).toEqual([400, 'first'])
})
