import { once } from 'node:events'
import { mkdtempSync, rmSync } from 'node:fs'
import { createServer, request } from 'node:http'
import type { AddressInfo } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, beforeAll, expect, test, vi } from 'vitest'
import { failureOf } from '../../src/cli/failure.ts'
import { program } from '../../src/cli/program.ts'
import { startNode } from '../../src/node/start-node.ts'
import type { EmbeddedNode } from '../../src/node/start-node.ts'

// Commands whose node ends, or is none. A proxy before a real node plays both.

vi.mock('../../src/cli/low-priority.ts', () => ({ takeLowPriority() {} }))

const dir = mkdtempSync(join(tmpdir(), 'flotilla-no-answer-'))
const place = join(dir, 'place')
const mayBeDone = 'may have done what was asked'
let node: EmbeddedNode
let out = ''

async function run(line: string, admin = node.admin) {
  out = ''
  const secret = ['--secret-file', join(dir, 'n1', 'secret')]
  const words = [...line.replace('PLACE', place).split(' '), '--admin', admin, ...secret, '--json']
  return failureOf(() => program(words).parseAsync())
}

/**
 * Once its requests so far match `at`, the command gets a web page with this status. Or the node carries the last one
 * out, and ends before it answers.
 */
async function runUntil(at: RegExp, then: number | 'ends', line: string) {
  let requests = ''
  const proxy = createServer((asked, reply) => {
    const { method, url, headers } = asked
    const isBroken = at.test((requests += `${method} ${url} `))
    if (isBroken && then !== 'ends') return void reply.writeHead(then).end('<html>Sorry</html>')
    const passed = request(`http://${node.admin}${url}`, { method, headers }, (answer) => {
      if (isBroken && answer.statusCode !== 401) proxy.close().closeAllConnections()
      answer.pipe(reply.writeHead(answer.statusCode!, answer.headers))
    })
    asked.pipe(passed)
  }).listen(0, '127.0.0.1')
  await once(proxy, 'listening')
  const failure = await run(line, `127.0.0.1:${(proxy.address() as AddressInfo).port}`)
  proxy.close().closeAllConnections()
  return failure
}

const unreachable = (says: RegExp) => ({ exit: 'unreachable', says: expect.stringMatching(says) })

beforeAll(async () => {
  vi.spyOn(process.stderr, 'write').mockReturnValue(true)
  vi.spyOn(process.stdout, 'write').mockImplementation((text) => ((out += String(text)), true))
  node = await startNode({ data: join(dir, 'n1'), options: { 'log-level': 'error' } })
  expect(await run('admin create anna')).toBeNull()
  expect(await run('backup create PLACE')).toBeNull()
})
afterAll(async () => {
  await node.close()
  vi.restoreAllMocks()
  rmSync(dir, { recursive: true })
})

test.for([
  ['users suspend anna', 200],
  ['nodes activate n1', 200],
  ['app new', 200],
  ['secret end', 200],
  ['backup create PLACE', 200],
  ['status', 200],
  ['status', 400],
  ['status', 503],
] as const)('%s takes a web page with status %i for no answer', async ([line, status]) => {
  const failure = await runUntil(/./, status, line)
  expect(failure).toEqual(unreachable(new RegExp(`status ${status}.*--admin`, 's')))
  expect(failure?.says).not.toContain(mayBeDone)
  expect(out).toBe('')
})

test.for([
  ['users suspend anna', 200],
  ['nodes activate n1', 200],
  ['secret end', 200],
  ['backup create PLACE', 200],
  ['status', 200],
  ['secret end', 401],
] as const)(
  '%s takes the JSON of another service, status %i, for no answer',
  async ([line, status]) => {
    const tokens: string[] = []
    const other = createServer(({ headers: { authorization } }, reply) => {
      if (authorization !== undefined) tokens.push(authorization)
      reply.writeHead(tokens.length > 0 ? 200 : status, { 'www-authenticate': 'Bearer realm="x"' })
      reply.end('{"ok":true}')
    }).listen(0, '127.0.0.1')
    await once(other, 'listening')
    const failure = await run(line, `127.0.0.1:${(other.address() as AddressInfo).port}`)
    other.close().closeAllConnections()
    expect(failure).toEqual(unreachable(/something else answers there/))
    expect([out, tokens]).toEqual(['', []])
  },
)

test.for(['status', 'app new'])('%s says that the address for clients is wrong', async (line) => {
  expect(await run(line, node.client)).toEqual(unreachable(/Name the admin address/))
})

test.for([
  ['backup create PLACE', /POST \/v1\/cuts/, 'ends', /not finished. Run/],
  ['backup create PLACE', /partitions\/2/, 'ends', /not finished. Run/],
  ['backup create PLACE', /partitions\/2/, 502, /proxy.*not finished. Run/s],
  ['backup erase PLACE', /POST \/v1\/cuts/, 200, /Nobody was erased/],
  ['backup restore PLACE', /restores/, 'ends', /again with the same backup/],
  ['backup restore PLACE --user anna', /v1\/users/, 'ends', /again with the same backup/],
] as const)('%s, broken off at %s (%s), names the cure', async ([line, at, then, cure]) => {
  const failure = await runUntil(at, then, line)
  expect(failure).toEqual(unreachable(cure))
  expect(failure?.says).not.toMatch(/ECONN|socket/)
  expect(out).toBe('')
})

test('a backup that is saved has succeeded, although its node ends afterwards', async () => {
  expect(await runUntil(/DELETE \/v1\/cuts/, 'ends', 'backup create PLACE')).toBeNull()
  expect(JSON.parse(out)).toMatchObject({ users: 1 })
})

test.for([
  ['users reset-password anna', /PUT/, true],
  ['nodes activate n1', /POST/, true],
  ['users log-out anna', /GET/, false],
] as const)('%s, whose node ends at %s, may be done: %s', async ([line, at, may]) => {
  const failure = await runUntil(at, 'ends', line)
  expect(failure).toEqual(unreachable(/--admin/))
  expect(failure?.says.includes(mayBeDone)).toBe(may)
})

test('no token is made that nobody gets to see', async () => {
  expect(await runUntil(/v1\/vitals/, 502, 'token new')).toMatchObject({ exit: 'unreachable' })
  await run('token list')
  expect(JSON.parse(out)).toEqual({ tokens: [] })
})

test('an erasure asks for what it will tell before the login name is gone', async () => {
  await run('admin create bert')
  const erase = 'users erase bert --yes'
  expect(await runUntil(/v1\/status/, 502, erase)).toMatchObject({ exit: 'unreachable' })
  expect(await run(erase)).toBeNull()
})

// The last test: the file `secret` opens nothing afterwards.
test('a new secret is not kept quiet if the node ends while it spreads', async () => {
  const failure = await runUntil(/rotate.*GET/, 'ends', 'secret rotate')
  expect(failure).toEqual(unreachable(new RegExp(mayBeDone)))
})
