import { existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { once } from 'node:events'
import { createServer } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { runInNewContext } from 'node:vm'
import { expect, test, vi } from 'vitest'
import { freePorts } from '../../jepsen-lite/world/free-ports.ts'
import type { NodeStatus } from '../../src/admin/facts.ts'
import { FlotillaNode } from '../../src/node/node.ts'
import { NodeRun } from '../../src/node/run-node.ts'
import { FlotillaClient } from '../../src/client/client.ts'
import { startNode } from '../../src/node/start-node.ts'
import { ApiClient } from '../e2e/api-client.ts'

test('a node in a program: two at a time, and data that stays', { timeout: 60_000 }, async () => {
  const data = mkdtempSync(join(tmpdir(), 'flotilla-own-'))
  const [client, api] = (await freePorts(2)).map((port) => `127.0.0.1:${port}`) as [string, string]
  const first = await startNode({ data, client, api })
  const [other, third] = [await startNode(), await startNode()]
  expect(new Set([other.client, other.api, third.client, third.api]).size).toBe(4)
  const key = await first.newAppKey()
  const user = await new ApiClient(first.api, key).post('/v1/users', { externalId: 'shop:1' })
  expect(user.status).toBe(201)
  expect((await new ApiClient(other.api, key).get('/v1/users/shop:1')).status).toBe(401)
  const route = await fetch(`http://${first.client}/route`)
  expect([route.status, await route.json()]).toEqual([200, { addresses: [first.client] }])
  await Promise.all([first.close(), first.close(), other.close(), third.close()])
  expect(await first.ended).toBe(0)

  const again = await startNode({ data, client, api })
  const found = await new ApiClient(again.api, key).get('/v1/users/shop:1')
  expect(found.body).toMatchObject({ user: user.body.user })
  await again.close()
  expect(existsSync(data)).toBe(true)
  rmSync(data, { recursive: true })
})

test('messages are found by their words: with the client library, and over the API', async () => {
  const node = await startNode()
  const api = new ApiClient(node.api, await node.newAppKey())
  const { body } = await api.post('/v1/users', { login: 'anna', password: 'correct horse' })
  const client = new FlotillaClient({ addresses: [node.client], apiKey: node.apiKey })
  await client.connect()
  await client.login('anna', 'correct horse')
  const { subscription } = await client.createGroup({ fn: 'Lunch' })
  const { topic } = subscription!
  const said = ['the menu', 'Menu of Friday', 'something else', 'no MENU today']
  for (const content of said) await client.publish(topic, content)

  const first = await client.search(topic, 'menu', { limit: 2 })
  expect(first).toMatchObject({ before: 2, messages: [{ seq: 4 }, { seq: 2, content: said[1] }] })
  const rest = await client.search(topic, 'menu', { before: 2 })
  expect(rest.messages.map(({ seq }) => seq)).toEqual([1])
  expect(rest).not.toHaveProperty('before')
  const time = new Date(first.messages[1]!.ts)
  expect(await client.firstSince(topic, time)).toMatchObject({ seq: 2 })
  expect(await client.firstSince(topic, new Date(Date.now() + 60_000))).toMatchObject({ seq: null })

  await client.subscribe('me')
  const other = await client.createGroup({ fn: 'Dinner' })
  await client.publish(other.subscription!.topic, 'Another menu')
  const all = await client.searchAll('menu', 2)
  expect(all.messages.map(({ content }) => content)).toEqual(['Another menu', said[3], said[1]])
  expect(all.isAll).toBe(false)
  expect(await client.searchAll('friday')).toMatchObject({ isAll: true, messages: [{ seq: 2 }] })
  client.close()

  const messages = `/v1/topics/${topic}/messages`
  const since = await api.get(`${messages}?since=${time.toISOString()}&limit=1`)
  expect(since.body).toMatchObject({ messages: [{ seq: 2 }], next: 2, last: 4 })
  expect((await api.get(`${messages}?since=yesterday`)).status).toBe(400)
  const path = `/v1/topics/${topic}/search`
  const found = await api.get(`${path}?text=friday%20menu`)
  const message = { seq: 2, from: body.user, ts: expect.any(String), content: said[1] }
  expect(found.body).toEqual({ messages: [message] })
  expect((await api.get(`${path}?text=menu&limit=1`)).body).toMatchObject({ before: 4 })
  const inAll = await api.get('/v1/users/anna/search?text=menu&limit=1')
  const latest = [
    { topic: other.subscription!.topic, seq: 1, content: 'Another menu' },
    { topic, seq: 4, content: said[3] },
  ]
  expect(inAll.body).toMatchObject({ messages: latest, more: true })
  expect((await api.get(`${path}?text=%20`)).status).toBe(400)
  expect((await api.get(path)).status).toBe(400)
  await node.close()
})

test('messages are found by who wrote them, with and without words; readers of a channel are not told', async () => {
  const node = await startNode()
  const api = new ApiClient(node.api, await node.newAppKey())
  const users: Record<string, string> = {}
  for (const login of ['anna', 'ben', 'cleo'])
    users[login] = String(
      (await api.post('/v1/users', { login, password: 'a good one' })).body.user,
    )
  const group = { owner: 'anna', members: ['ben'], channel: true }
  const { topic } = (await api.post('/v1/groups', group)).body as { topic: string }
  const said = [
    ['anna', 'the menu'],
    ['ben', 'a menu'],
    ['ben', 'soup'],
    ['anna', 'no menu'],
  ]
  for (const [from, content] of said)
    await api.post(`/v1/topics/${topic}/messages`, { from, content })
  const seqs = async (path: string) => {
    const { messages } = (await api.get(path)).body as { messages: { seq: number }[] }
    return messages.map(({ seq }) => seq)
  }
  expect(await seqs(`/v1/topics/${topic}/search?from=ben`)).toEqual([3, 2])
  expect(await seqs(`/v1/topics/${topic}/search?from=ben&text=menu`)).toEqual([2])
  expect(await seqs('/v1/users/anna/search?from=ben&text=menu')).toEqual([2])
  expect((await api.get(`/v1/topics/${topic}/search?from=nobody`)).status).toBe(404)

  const login = async (name: string) => {
    const client = new FlotillaClient({ addresses: [node.client], apiKey: node.apiKey })
    await client.connect()
    await client.login(name, 'a good one')
    return client
  }
  const anna = await login('anna')
  await anna.subscribe(topic)
  const of = { from: users['ben']! }
  expect((await anna.search(topic, '', { ...of, limit: 1 })).messages).toMatchObject([{ seq: 3 }])
  await anna.subscribe('me')
  expect((await anna.searchAll('menu', 3, of.from)).messages).toMatchObject([{ seq: 2 }])
  const cleo = await login('cleo')
  const channel = topic.replace('grp', 'chn')
  await cleo.subscribe(channel)
  expect((await cleo.search(channel, 'menu')).messages).toHaveLength(3)
  const refused = await cleo.search(channel, 'menu', of)
  expect(refused).toMatchObject({ outcome: { kind: 'fail', code: 403 }, messages: [] })
  for (const client of [anna, cleo]) client.close()
  await node.close()
})

test('who was logged out gets a new token at once, and can be written for', async () => {
  const node = await startNode()
  const api = new ApiClient(node.api, await node.newAppKey())
  for (const externalId of ['shop:1', 'shop:2']) await api.post('/v1/users', { externalId })
  const lost: string[] = []
  const login = async () => {
    const { body } = await api.post('/v1/users/shop:1/tokens', {})
    const events = { lost: (why: string) => void lost.push(why) }
    const client = new FlotillaClient({ addresses: [node.client], apiKey: node.apiKey, events })
    await client.connect()
    return [client, await client.loginToken(String(body.token))] as const
  }
  const [old, first] = await login()
  await api.post('/v1/users/shop:1/log-out', {})
  const [fresh, second] = await login()
  expect([first.kind, second.kind]).toEqual(['ok', 'ok'])
  const sent = await api.post('/v1/topics/shop:2/messages', { from: 'shop:1', content: 'hi' })
  expect(sent.status).toBe(201)
  expect(lost).toEqual(['login revoked'])
  await api.post('/v1/users/shop:1/log-out', {})
  const again = await api.post('/v1/topics/shop:2/messages', { from: 'shop:1', content: 'hi' })
  expect(again).toMatchObject({ status: 201, body: { seq: 2 } })
  for (const client of [old, fresh]) client.close()
  await node.close()
})

test('an app changes what others see of its users and groups', async () => {
  const node = await startNode()
  const api = new ApiClient(node.api, await node.newAppKey())
  const fn = { fn: 'Ann', note: 'new', n: 1 }
  for (const externalId of ['shop:1', 'shop:2'])
    await api.post('/v1/users', { externalId, public: fn })
  const { topic } = (await api.post('/v1/groups', { owner: 'shop:1', public: { fn: 'Lunch' } }))
    .body as { topic: string }
  const change = async (path: string, body: object) => {
    const { status, body: said } = await api.call('PATCH', path, body)
    return [status, said.changed ?? said.error]
  }
  const moved = { public: { fn: 'Ann Lee', note: null, photo: { ref: '/a' } } }
  expect(await change('/v1/users/shop:1', moved)).toEqual([200, true])
  expect(await change('/v1/users/shop:1', moved)).toEqual([200, false])
  const { body } = await api.get('/v1/users/shop:1')
  expect(body.public).toEqual({ fn: 'Ann Lee', n: 1, photo: { ref: '/a' } })
  expect(await change(`/v1/groups/${topic}`, { public: { fn: 'Dinner' } })).toEqual([200, true])
  expect((await api.get(`/v1/groups/${topic}`)).body.public).toEqual({ fn: 'Dinner' })
  expect(await change('/v1/users/shop:1', {})).toEqual([400, 'malformed'])
  expect(await change('/v1/users/shop:9', { public: {} })).toEqual([404, 'user-not-found'])
  await node.close()
})

test('an app learns what a user has not read', async () => {
  const node = await startNode()
  const api = new ApiClient(node.api, await node.newAppKey())
  for (const externalId of ['shop:1', 'shop:2']) await api.post('/v1/users', { externalId })
  const { body } = await api.post('/v1/groups', { owner: 'shop:1' })
  await api.call('PUT', `/v1/groups/${body.topic}/members/shop:2`, {})
  const unread = async (user: string) => (await api.get(`/v1/users/${user}/unread`)).body
  expect(await unread('shop:2')).toEqual({ unread: 0, topics: [] })
  const send = (topic: string) =>
    api.post(`/v1/topics/${topic}/messages`, { from: 'shop:1', content: 'hi' })
  for (const topic of [body.topic, body.topic, 'shop:2']) await send(topic)
  const { topic } = (await send('shop:2')).body
  const expected = [
    { topic: body.topic, unread: 2, last: 2 },
    { topic, unread: 2, last: 2 },
  ]
  expect(await unread('shop:2')).toEqual({ unread: 4, topics: expect.arrayContaining(expected) })
  expect(await unread('shop:1')).toEqual({ unread: 0, topics: [] })
  // Nobody can read what comes after a ban, so it must not count for ever.
  await api.call('PUT', `/v1/groups/${body.topic}/members/shop:2`, { rights: 'N' })
  expect(await unread('shop:2')).toEqual({ unread: 2, topics: expected.slice(1) })
  await node.close()
})

test('P11: after a fatal error it serves nobody, although its process goes on', async () => {
  const started = vi.spyOn(NodeRun.prototype, 'start')
  const node = await startNode()
  ;(started.mock.contexts[0] as NodeRun).lifecycle.fatal(new Error('a broken invariant'))
  started.mockRestore()
  expect(await node.ended).toBe(70)
  for (const address of [node.client, node.api, node.admin])
    await expect(fetch(`http://${address}/`)).rejects.toThrow('fetch failed')
  await node.close()
})

test('what is wrong with the options is said', async () => {
  const wrong = startNode({ options: { 'max-message-sise': 1 } })
  await expect(wrong).rejects.toThrow(/max-message-s/)
})

test('its status tells of the files of settings that it has started with', async () => {
  const data = mkdtempSync(join(tmpdir(), 'flotilla-settings-'))
  const file = join(data, 'turn')
  const start = () => startNode({ data: join(data, 'node'), options: { 'turn-secret': file } })
  const told = async ({ admin }: { admin: string }) =>
    ((await (await fetch(`http://${admin}/v1/status`)).json()) as NodeStatus).settings
  writeFileSync(file, 'old')
  const first = await start()
  const old = await told(first)
  writeFileSync(file, 'new')
  expect(await told(first)).toEqual(old)
  await first.close()
  const second = await start()
  expect(await told(second)).not.toEqual(old)
  await second.close()
  rmSync(data, { recursive: true })
})

/** The folder is free: a node can be started in it, in this process. */
async function startsAgain(data: string): Promise<void> {
  await (await startNode({ data })).close()
  rmSync(data, { recursive: true })
}

test('a second node in the same folder leaves the identity of the first alone', async () => {
  const data = mkdtempSync(join(tmpdir(), 'flotilla-twice-'))
  const identity = (): string => readFileSync(join(data, 'identity.json'), 'utf8')
  const first = await startNode({ data })
  const before = identity()
  await expect(startNode({ data })).rejects.toThrow('another process uses')
  expect(identity()).toBe(before)
  await first.close()
  await startsAgain(data)
})

test('a folder that last knew a time long ago starts, and says that its clock is in doubt', async () => {
  const data = mkdtempSync(join(tmpdir(), 'flotilla-paused-'))
  const path = join(data, 'known-time')
  writeFileSync(path, '2020-01-01T00:00:00.000Z')
  const start = vi.spyOn(FlotillaNode, 'start')
  const node = await startNode({ data })
  const { facts } = (await start.mock.results[0]!.value) as FlotillaNode
  start.mockRestore()
  expect(facts.clock()).toMatchObject({ source: 'machine', leapMs: expect.any(Number) })
  facts.trustClock()
  expect(facts.clock()).not.toHaveProperty('leapMs')
  await node.close()
  expect(Date.parse(readFileSync(path, 'utf8'))).toBeGreaterThan(Date.UTC(2021, 0))
  rmSync(data, { recursive: true })
})

test.for(['identity.json', 'files', 'snowflake-ceiling', 'data/LIFE.new'])(
  'a start that fails at %s leaves log and store closed',
  async (name) => {
    const data = mkdtempSync(join(tmpdir(), 'flotilla-failed-'))
    const obstacle = join(data, name)
    if (name === 'files') writeFileSync(obstacle, '')
    else mkdirSync(obstacle, { recursive: true })
    await expect(startNode({ data })).rejects.toThrow('start step "node" failed')
    rmSync(obstacle, { recursive: true })
    await startsAgain(data)
  },
)

test('a fatal error during the start fails it, and leaves nothing open', async () => {
  const data = mkdtempSync(join(tmpdir(), 'flotilla-failed-'))
  const start = FlotillaNode.start.bind(FlotillaNode)
  const failing = vi.spyOn(FlotillaNode, 'start').mockImplementation((config, deps) => {
    deps.fatal(new Error('a broken invariant'))
    return start(config, deps)
  })
  await expect(startNode({ data }).finally(() => failing.mockRestore())).rejects.toThrow('code 70')
  await startsAgain(data)
})

test('a node that does not get ready is closed', async () => {
  const data = mkdtempSync(join(tmpdir(), 'flotilla-failed-'))
  const start = FlotillaNode.start.bind(FlotillaNode)
  const now = performance.now.bind(performance)
  vi.spyOn(FlotillaNode, 'start').mockImplementation(async (config, deps) => {
    const node = await start(config, deps)
    vi.spyOn(node.facts, 'isReady', 'get').mockImplementation(() => {
      vi.spyOn(performance, 'now').mockReturnValueOnce(now() + 3_600_000)
      return false
    })
    return node
  })
  await expect(startNode({ data }).finally(() => vi.restoreAllMocks())).rejects.toThrow('not ready')
  await startsAgain(data)
})

test.for(['client', 'api', 'admin', 'peer'] as const)(
  'if its free %s port is taken meanwhile, it finds another',
  async (kind) => {
    const other = createServer()
    const start = vi.spyOn(NodeRun.prototype, 'start').mockImplementationOnce(async function (
      this: NodeRun,
    ) {
      await once(
        other.listen(Number(this.config.self[kind]!.split(':')[1]), '127.0.0.1'),
        'listening',
      )
      start.mockRestore()
      return this.start()
    })
    const node = await startNode().finally(() => other.close())
    expect((await fetch(`http://${node.client}/route`)).status).toBe(200)
    await node.close()
  },
)

test('it finds another port also in Jest, where errors of Node are no instances of Error', async () => {
  const start = vi.spyOn(NodeRun.prototype, 'start').mockImplementationOnce(async function (
    this: NodeRun,
  ) {
    start.mockRestore()
    const port = Number(this.config.self.client.split(':')[1])
    const cause = Object.assign(runInNewContext('new Error()'), { code: 'EADDRINUSE', port })
    throw new Error('a step failed', { cause })
  })
  const node = await startNode()
  expect((await fetch(`http://${node.client}/route`)).status).toBe(200)
  await node.close()
})

test('a port that was asked for is not exchanged for another', async () => {
  const first = await startNode()
  await expect(startNode({ client: first.client })).rejects.toThrow('EADDRINUSE')
  await first.close()
})
