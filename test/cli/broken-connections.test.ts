import { randomBytes } from 'node:crypto'
import { once } from 'node:events'
import { mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { createServer, request } from 'node:http'
import type { AddressInfo } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { gunzipSync } from 'node:zlib'
import { afterAll, beforeAll, expect, onTestFinished, test, vi } from 'vitest'
import type { NewApp } from '../../src/admin/apps.ts'
import { askPeople } from '../../src/cli/commands/people-call.ts'
import { failureOf } from '../../src/cli/failure.ts'
import { program } from '../../src/cli/program.ts'
import { startNode } from '../../src/node/start-node.ts'
import type { EmbeddedNode } from '../../src/node/start-node.ts'
import { writeFolder } from '../import/old-exports.ts'

// A proxy before a real node resets single connections, as a NAT or a firewall does. The node has carried the request out by then.

vi.mock('../../src/cli/low-priority.ts', () => ({ takeLowPriority() {} }))

const dir = mkdtempSync(join(tmpdir(), 'flotilla-broken-'))
const place = join(dir, 'place')
const options = { 'log-level': 'error' }
let node: EmbeddedNode
let appKey: string
/** Anna's group. Its only message has a file of two parts. */
let group: string
let out = ''
let err = ''

/** `data`: the name of the node's folder. */
function run(line: string, admin = node.admin, data = 'n1') {
  out = err = ''
  const secret = ['--secret-file', join(dir, data, 'secret')]
  const words = [...line.replace('PLACE', place).split(' '), '--admin', admin, ...secret, '--json']
  return failureOf(() => program(words).parseAsync())
}

/** What a command prints that succeeds. */
async function printed(...command: Parameters<typeof run>): Promise<any> {
  expect(await run(...command)).toBeNull()
  return JSON.parse(out)
}

/** The address of a proxy that loses the answer to one request for each of `losses`. The test fails if one is left. `spared`: so many that match get through first. */
async function losing(losses: readonly RegExp[], to = node, spared = 0): Promise<string> {
  const left = [...losses]
  const proxy = createServer((asked, reply) => {
    const { method, url, headers } = asked
    const passed = request(`http://${to.admin}${url}`, { method, headers }, (answer) => {
      const at = left.findIndex((it) => it.test(`${method} ${url}`))
      if (at < 0 || answer.statusCode !== 200 || spared-- > 0)
        return void answer.pipe(reply.writeHead(answer.statusCode!, answer.headers))
      left.splice(at, 1)
      answer.resume()
      asked.socket.resetAndDestroy()
    })
    asked.pipe(passed)
  }).listen(0, '127.0.0.1')
  onTestFinished(() => {
    proxy.close().closeAllConnections()
    expect(left).toEqual([])
  })
  await once(proxy, 'listening')
  return `127.0.0.1:${(proxy.address() as AddressInfo).port}`
}

async function post(path: string, body: object): Promise<any> {
  const isBytes = Buffer.isBuffer(body)
  const answer = await fetch(`http://${node.api}/v1/${path}`, {
    method: 'POST',
    headers: {
      authorization: `Bearer ${appKey}`,
      'content-type': isBytes ? 'application/octet-stream' : 'application/json',
    },
    body: isBytes ? body : JSON.stringify(body),
  })
  expect(answer.status).toBe(201)
  return answer.json()
}

beforeAll(async () => {
  vi.spyOn(process.stderr, 'write').mockImplementation((text) => ((err += String(text)), true))
  vi.spyOn(process.stdout, 'write').mockImplementation((text) => ((out += String(text)), true))
  node = await startNode({ data: join(dir, 'n1'), options })
  appKey = await node.newAppKey()
  const { uid: anna } = await printed('admin create anna')
  const { uid: bert } = await printed('admin create bert')
  group = (await post('groups', { owner: anna, members: [bert] })).topic
  const { url } = await post(`users/${anna}/files`, randomBytes(4.5 * 2 ** 20))
  await post(`topics/${group}/messages`, { from: anna, content: 'hello', attachments: [url] })
  await printed('backup create PLACE')
})
afterAll(async () => {
  await node.close()
  vi.restoreAllMocks()
  rmSync(dir, { recursive: true })
})

test('compare goes on', async () => {
  const { groups } = await printed(
    'compare --groups 0,1,2',
    await losing([/status/, /ring/, /digest/]),
  )
  expect(groups).toMatchObject([{ result: 'equal' }, { result: 'equal' }, { result: 'equal' }])
})

test('a backup goes on', async () => {
  const losses = [/readyz/, /POST .*cuts/, /secret/, /partitions\/2/, /partitions\/2/, /from=0/]
  const made = await printed(`backup create ${join(dir, 'other')}`, await losing(losses))
  expect(made).toMatchObject({ users: 2, messages: 1, files: 1 })
})

test('also if more answers to its cut are lost than a node keeps views', async () => {
  const admin = await losing(Array(4).fill(/POST .*cuts/))
  expect(await printed(`backup create ${join(dir, 'cuts')}`, admin)).toMatchObject({ users: 2 })
})

test('but not for ever', async () => {
  const admin = await losing(Array(12).fill(/partitions\/1$/))
  expect(await run(`backup create ${join(dir, 'third')}`, admin)).toMatchObject({
    exit: 'unreachable',
    says: expect.stringContaining('Run the command again'),
  })
})

test.for([
  ['rows', [/restores\/[^/]+$/, /partitions\/1/, /partitions\/2/, /finish/]],
  ['files', [/at=0$/, /at=0$/, /at=0$/, /at=[1-9]\d*$/, /hash=/]],
  ['ends', [/hash=/, /hash=/, /hash=/, /hash=/, /hash=/]],
] as const)('a restore goes on with %s', async ([data, losses]) => {
  const fresh = await startNode({ data: join(dir, data), options })
  onTestFinished(() => fresh.close())
  await printed('backup restore PLACE', await losing(losses, fresh), data)
  const again = await printed(`backup create ${join(dir, data, 'again')}`, fresh.admin, data)
  expect(again).toMatchObject({ users: 2, messages: 1, files: 1 })
})

test('a topic that is back counts as restored, and one that was there before does not', async () => {
  const restore = `backup restore PLACE --topic ${group}`
  await printed(`topic delete ${group} --yes`)
  const admin = await losing([/messages\?life/, /topics\/[^/]+\?life/])
  expect(await printed(restore, admin)).toMatchObject({ topics: [group], messages: 1 })
  expect(await run(restore)).toMatchObject({ exit: 'refused' })
})

test('so does a user, who is in their group again', async () => {
  const restore = 'backup restore PLACE --user bert'
  await printed('users delete bert --yes')
  const admin = await losing([/restorations\/users/, /members/])
  expect(await printed(restore, admin)).toMatchObject({ joined: [group] })
  expect(await printed('users show bert')).toMatchObject({ state: 'ok' })
  expect(await run(restore)).toMatchObject({ exit: 'refused' })
})

test.for([/status/, /GET .*users/])('also if %s is cut five times in a row', async (request) => {
  await printed('users delete bert --yes')
  const admin = await losing(Array(5).fill(request))
  await printed('backup restore PLACE --user bert', admin)
  expect(await printed('users show bert')).toMatchObject({ state: 'ok' })
})

test('users export goes on, also if its first connection breaks', async () => {
  const file = join(dir, 'anna.gz')
  const admin = await losing([/users\/anna/, /topics\/.*messages/])
  await printed(`users export anna --out ${file}`, admin)
  expect(String(gunzipSync(readFileSync(file)))).toContain('hello')
})

test('users erase goes on', async () => {
  await printed('admin create carl')
  await printed('users erase carl --yes', await losing([/suspend/, /DELETE .*users/]))
  expect(await run('users show carl')).toMatchObject({ exit: 'refused' })
})

test('nodes --watch says that nobody answers, and goes on', async () => {
  const admin = await losing(Array(12).fill(/nodes/), node, 1)
  // Nothing else ends it in this process.
  vi.spyOn(process.stdout, 'write')
    .mockImplementationOnce(() => true)
    .mockImplementationOnce(() => {
      throw new Error('the second report')
    })
  expect(await run('nodes --watch', admin)).toMatchObject({ says: 'the second report' })
  expect(err).toContain('no node answered')
})

/** The command that imports an empty export of this name. */
function importing(name: string): string {
  const archive = writeFolder(join(dir, name), { 'users.json': [], 'channels.json': [] })
  return `import ${archive} --api ${node.api}`
}

test('an import takes its own second key for no other import, and ends it', async () => {
  const before = await printed('app list')
  await printed(importing('once'), await losing([/POST .*apps/]))
  expect(err).not.toContain('app revoke')
  expect(await printed('app list')).toEqual(before)
})

test('so does its next run, if no answer came at all; but other imports wait', async () => {
  const before = await printed('app list')
  const admin = await losing(Array(4).fill(/POST .*apps/))
  expect(await run(importing('first'), admin)).toMatchObject({ exit: 'unreachable' })
  expect(await run(importing('second'))).toMatchObject({
    exit: 'refused',
    says: expect.stringMatching(
      /another import.*: flotilla app revoke \S+( && flotilla app revoke \S+){3}$/,
    ),
  })
  await printed(importing('first'))
  expect(await printed('app list')).toEqual(before)
})

test('the key of an import by 0.4.0 counts as another import, and stays', async () => {
  const { id } = await askPeople(
    { admin: node.admin, 'secret-file': join(dir, 'n1', 'secret') },
    (admin) =>
      admin.people<NewApp>('POST', ['apps'], {
        body: { note: 'flotilla import', scopes: ['read'], as: '', perSecond: 1 },
      }),
  )
  expect(await run(importing('later'))).toMatchObject({ says: expect.stringContaining(id) })
  await printed(`app revoke ${id}`)
})

test.for(['app', 'invite', 'token'])('%s new says when it may have made two', async (what) => {
  const count = async () => Object.values<unknown[]>(await printed(`${what} list`))[0]!.length
  const before = await count()
  expect(await run(`${what} new`, await losing([/POST/]))).toBeNull()
  expect(err).toMatch(new RegExp(`flotilla ${what} list.*flotilla ${what} revoke`))
  expect(await count()).toBe(before + 2)
  await printed(`${what} new`)
  expect(err).not.toContain('lost')
})

test.for(['admin create carl', 'users reset-password carl'])(
  '%s goes on, and has nothing to warn of',
  async (line) => {
    await printed(line, await losing([/PUT/]))
    expect(err).toBe('')
  },
)
