import { once } from 'node:events'
import { mkdtempSync, rmSync } from 'node:fs'
import { request } from 'node:http'
import type { IncomingMessage } from 'node:http'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { writeZip } from '../import/old-exports.ts'
import { ApiClient } from './api-client.ts'
import { TestCluster, until } from './cluster.ts'
import { RawClient } from './raw-client.ts'
import type { Data } from './raw-client.ts'

/** A program of the operator beside three nodes. */
let cluster: TestCluster
let key = ''
const at = (i: number, as = key) => new ApiClient(cluster.nodes[i]!.api, as)

async function newApp(...words: string[]): Promise<{ id: string; key: string }> {
  const { code, out, error } = await cluster.flotilla('app', 'new', ...words, '--json')
  expect(error).toBe('')
  expect(code).toBe(0)
  return JSON.parse(out) as { id: string; key: string }
}

async function newUser(externalId: string): Promise<string> {
  const { status, body } = await at(0).post('/v1/users', { externalId, public: { fn: externalId } })
  expect({ status, body }).toMatchObject({ status: 201 })
  return body.user as string
}

/** Connects with a login token that the API has made. */
async function connect(user: string): Promise<{ client: RawClient; heard: Data[] }> {
  const { body } = await at(1).post(`/v1/users/${user}/tokens`)
  const client = await RawClient.logIn(cluster.nodes[1]!.client, body.token as string)
  const heard: Data[] = []
  client.onData = (data) => heard.push(data)
  return { client, heard }
}

beforeAll(async () => {
  cluster = await TestCluster.start(3, {}, 16, 3, async () => {}, true)
  ;({ key } = await newApp('--note', 'shop'))
}, 90_000)

afterAll(() => cluster?.[Symbol.asyncDispose]())

test('from a user of your app to a message on their screen', async () => {
  const bot = await newUser('shop:bot')
  const ann = await newUser('shop:ann')
  const sent = await at(0).post(`/v1/topics/${ann}/messages`, { from: bot, content: 'Welcome!' })
  expect(sent).toMatchObject({ status: 201, body: { seq: 1, from: bot } })
  const { client, heard } = await connect('shop:ann')
  await client.must({ sub: { topic: bot, get: { what: 'data' } } })
  await until('the welcome', () => heard.length === 1)
  expect(heard[0]).toMatchObject({ topic: bot, seq: 1, from: bot, content: 'Welcome!' })
  // By external ids, with a number that JSON.parse would round.
  const text = '{"from":"shop:bot","content":{"order":9007199254740993},"head":{"sender":"usrX"}}'
  expect(await at(2).post('/v1/topics/shop:ann/messages', text)).toMatchObject({ status: 201 })
  await until('the order', () => heard.length === 2)
  expect(heard[1]).toMatchObject({ seq: 2 })
  expect(heard[1]).not.toHaveProperty('head')
  client.close()
  const path = `/v1/topics/${sent.body.topic}/messages?after=1`
  const history = await fetch(`http://${cluster.nodes[1]!.api}${path}`, {
    headers: { authorization: `Bearer ${key}` },
  })
  expect(history.headers.get('content-type')).toContain('application/json')
  expect(await history.text()).toContain('"content":{"order":9007199254740993}')
})

describe('a write under an idempotency key', () => {
  test('is done once, whichever node gets the repetition, also when its owner is gone', async () => {
    await newUser('shop:one')
    await newUser('shop:two')
    const path = '/v1/topics/shop:two/messages'
    const body = { from: 'shop:one', content: 'paid' }
    const first = await at(0).post(path, body, 'order-1')
    expect(first).toMatchObject({ status: 201, isReplayed: false, body: { seq: 1 } })
    expect(await at(1).post(path, body, 'order-1')).toEqual({ ...first, isReplayed: true })
    const owner = (await cluster.ownerOf(first.body.topic as string))!
    const others = [0, 1, 2].filter((i) => i !== owner)
    await cluster.stop(owner, 'SIGKILL')
    try {
      const again = await until('the repetition', async () => {
        const answer = await at(others[0]!).post(path, body, 'order-1')
        return answer.status < 500 ? answer : undefined
      })
      expect(again).toEqual({ ...first, isReplayed: true })
      const next = await until('another message', async () => {
        const answer = await at(others[1]!).post(path, body, 'order-2')
        return answer.status < 500 ? answer : undefined
      })
      expect(next.body.seq).toBe(2)
    } finally {
      await cluster.restart(owner)
    }
  }, 60_000)

  test('is refused with another body', async () => {
    await newUser('shop:three')
    const path = '/v1/topics/shop:three/messages'
    expect(await at(0).post(path, { from: 'shop:one', content: 'a' }, 'k')).toMatchObject({
      status: 201,
    })
    expect(await at(1).post(path, { from: 'shop:one', content: 'b' }, 'k')).toMatchObject({
      status: 422,
      type: 'application/problem+json; charset=utf-8',
      body: { error: 'key-of-another-request', retry: 'no' },
    })
  })

  test('makes one user, and one group', async () => {
    const users = await Promise.all(
      [0, 1, 2].map((i) => at(i).post('/v1/users', { externalId: 'shop:many' }, 'user-many')),
    )
    expect(users.map(({ status }) => status)).toEqual([201, 201, 201])
    expect(new Set(users.map(({ body }) => body.user)).size).toBe(1)
    const groups = await Promise.all(
      [0, 1, 2].map((i) => at(i).post('/v1/groups', { owner: 'shop:many' }, 'group-many')),
    )
    expect(new Set(groups.map(({ body }) => body.topic)).size).toBe(1)
    expect(await at(0).post('/v1/users', { externalId: 'shop:many' })).toMatchObject({
      status: 409,
      body: { error: 'taken' },
    })
  })

  test('deletes, and no node says that there was nothing to delete', async () => {
    await newUser('shop:gone')
    const { topic } = (await at(0).post('/v1/groups', { owner: 'shop:many' })).body
    const path = `/v1/topics/${topic}/messages`
    expect(await at(0).post(path, { from: 'shop:many', content: 'x' })).toMatchObject({
      status: 201,
    })
    for (const what of [`${path}/1`, `/v1/groups/${topic}`, '/v1/users/shop:gone']) {
      const again = () =>
        Promise.all([0, 1, 2].map((i) => at(i).call('DELETE', what, undefined, `delete ${what}`)))
      const answers = [...(await again()), ...(await again())]
      expect([what, answers.map(({ status }) => status)]).toEqual([what, Array(6).fill(200)])
    }
    expect((await at(1).get('/v1/users/shop:gone')).status).toBe(404)
    expect((await at(1).call('DELETE', '/v1/users/shop:gone')).body).toEqual({ changed: false })
  })

  test('pushes to each session once', async () => {
    const user = await newUser('shop:awake')
    const { client } = await connect(user)
    const heard: object[] = []
    client.onInfo = (info) => heard.push(info)
    const push = (payload: number, key: string) =>
      [0, 1, 2].map((i) => at(i).post('/v1/push', { users: [user], payload }, key))
    const answers = await Promise.all(push(1, 'push-1'))
    expect(answers.map(({ body }) => body)).toEqual(Array(3).fill({ sessions: 1, silentNodes: 0 }))
    await Promise.all(push(2, 'push-2'))
    await until('the second', () => heard.length >= 2)
    expect(heard).toMatchObject([{ payload: 1 }, { payload: 2 }])
    client.close()
  })

  test('does not undo what others did since', async () => {
    await newUser('shop:owner')
    await newUser('shop:guest')
    const { body } = await at(0).post('/v1/groups', {
      owner: 'shop:owner',
      public: { fn: 'Lunch' },
    })
    const member = `/v1/groups/${body.topic}/members/shop:guest`
    const put = () => at(1).call('PUT', member, undefined, 'join')
    expect(await put()).toMatchObject({ status: 200, isReplayed: false })
    expect((await at(2).call('DELETE', member)).body).toEqual({ removed: true })
    expect(await put()).toMatchObject({ status: 200, isReplayed: true })
    const group = await at(0).get(`/v1/groups/${body.topic}`)
    expect(group.body).toMatchObject({ public: { fn: 'Lunch' }, members: [group.body.owner] })
  })
})

test('history behind a cursor, without what was taken back', async () => {
  await newUser('shop:writer')
  const { body } = await at(0).post('/v1/groups', { owner: 'shop:writer' })
  const path = `/v1/topics/${body.topic}/messages`
  for (const content of ['a', 'b', 'c', 'd', 'e']) {
    await at(0).post(path, { from: 'shop:writer', content })
  }
  expect((await at(1).call('DELETE', `${path}/2`)).body).toEqual({ deleted: true })
  const seen: string[] = []
  for (let after = 0, last = 1; after < last;) {
    const page = await at(2).get(`${path}?after=${after}&limit=2`)
    expect(page.status).toBe(200)
    seen.push(...page.body.messages.map((it: Data) => `${it.seq}${it.content}`))
    ;({ next: after, last } = page.body)
  }
  expect(seen).toEqual(['1a', '3c', '4d', '5e'])
  expect((await at(2).get(`${path}?after=5`)).body).toEqual({ messages: [], next: 5, last: 5 })
})

test('a suspended user is out, and nobody acts for them', async () => {
  const user = await newUser('shop:rude')
  const { client } = await connect(user)
  expect((await at(0).post(`/v1/users/${user}/suspend`)).body).toEqual({ changed: true })
  await client.closed
  const send = () => at(2).post('/v1/topics/shop:one/messages', { from: user, content: 'x' })
  await until('the refusal', async () => (await send()).status === 403)
  expect((await at(0).post(`/v1/users/${user}/tokens`)).status).toBe(403)
  const { out } = await cluster.flotilla('admin', 'audit', '--json')
  expect(out).toMatch(/app [0-9a-f]{10}/)
  expect(out).toContain('create app key')
})

test('the audit log tells what a key did in the name of an owner, or of a user', async () => {
  const make = async (externalId: string) =>
    (await at(0).post('/v1/users', { externalId })).body.user
  const [owner, guest] = [await make('audit:owner'), await make('audit:guest')]
  const { topic } = (await at(0).post('/v1/groups', { owner })).body
  await at(1).call('PUT', `/v1/groups/${topic}/members/${guest}`, {})
  await at(2).call('DELETE', `/v1/groups/${topic}/members/${guest}`)
  await at(0).call('PATCH', `/v1/users/${guest}`, { public: { fn: 'x'.repeat(300) } })
  const by = expect.stringMatching(/^app /)
  const detail = `as ${owner}, member ${guest}`
  const wanted = [
    { by, what: 'set', whom: topic, detail },
    { by, what: 'delete sub', whom: topic, detail },
    { by, what: 'set', whom: guest },
  ]
  const entries = async () =>
    JSON.parse((await cluster.flotilla('admin', 'audit', '--json')).out).entries
  await expect
    .poll(entries, { timeout: 20_000 })
    .toEqual(expect.arrayContaining(wanted.map((it) => expect.objectContaining(it))))
  const { users } = (await at(0).get('/v1/users?externalId=audit:guest')).body
  expect(users).toMatchObject([{ name: 'x'.repeat(256) }])
})

describe('keys', () => {
  test('say what is missing', async () => {
    expect(await at(0, '').get('/v1/users/x')).toMatchObject({
      status: 401,
      body: { error: 'auth-required' },
    })
    const wrong = `${key.slice(0, -4)}AAAA`
    expect(await at(0, wrong).get('/v1/users/x')).toMatchObject({
      status: 401,
      body: { error: 'auth-failed' },
    })
    const { key: reader } = await newApp('--scope', 'read')
    expect(await at(0, reader).post('/v1/users', { externalId: 'shop:x' })).toMatchObject({
      status: 403,
      body: { detail: 'the key lacks the scope "users"; it has read' },
    })
    expect(await at(0).post('/v1/users', { identety: 'shop:x' })).toMatchObject({
      status: 400,
      body: { error: 'malformed', detail: 'the body has an unknown field "identety"' },
    })
    const form = await fetch(`http://${cluster.nodes[0]!.api}/v1/users`, {
      method: 'POST',
      headers: { authorization: `Bearer ${key}` },
      body: new URLSearchParams({ externalId: 'shop:x' }),
    })
    expect(await form.json()).toMatchObject({ status: 400, detail: expect.stringMatching(/json/) })
    expect(await at(0).get('/v1/nothing')).toMatchObject({
      status: 404,
      body: { error: 'not-found' },
    })
  })

  test('of a bot act for it alone', async () => {
    const bot = await newUser('shop:robot')
    const { key: own } = await newApp('--as', 'shop:robot')
    const path = '/v1/topics/shop:one/messages'
    expect(await at(0, own).post(path, { content: 'beep' })).toMatchObject({
      status: 201,
      body: { from: bot },
    })
    expect(await at(0, own).post(path, { from: 'shop:one', content: 'x' })).toMatchObject({
      status: 403,
    })
    expect(await at(0, own).get(path)).toMatchObject({ status: 200, body: { last: 1 } })
  })

  test('end everywhere when they are revoked, and have a rate', async () => {
    const made = await newApp('--rate', '1')
    const client = at(1, made.key)
    const calls = Array.from({ length: 20 }, () => client.get('/v1/users/shop:one'))
    const codes = (await Promise.all(calls)).map(({ status }) => status)
    expect(new Set(codes)).toEqual(new Set([200, 429]))
    expect((await cluster.flotilla('app', 'revoke', made.id)).code).toBe(0)
    await until('the end of the key', async () => (await client.get('/v1/users/x')).status === 401)
    expect((await cluster.flotilla('app', 'list')).out).not.toContain(made.id)
  })

  test('are void also for a call whose body was held back until they were revoked', async () => {
    const made = await newApp()
    const client = at(1, made.key)
    await client.post('/v1/users', { externalId: 'shop:slow' })
    const headers = { authorization: `Bearer ${made.key}`, 'content-type': 'application/json' }
    const calls = ['tokens', 'files'].map((what) => {
      const url = `http://${client.address}/v1/users/shop:slow/${what}`
      const call = request(url, { method: 'POST', headers })
      call.write('{')
      return { call, answer: once(call, 'response') as Promise<[IncomingMessage]> }
    })
    expect((await cluster.flotilla('app', 'revoke', made.id)).code).toBe(0)
    await until('the end of the key', async () => (await client.get('/v1/users/x')).status === 401)
    for (const { call } of calls) call.end('}')
    const answers = await Promise.all(calls.map(({ answer }) => answer))
    expect(answers.map(([answer]) => answer.resume().statusCode)).toEqual([401, 401])
  })
})

test('an import goes on while a node dies, and brings each message once', async () => {
  const folder = mkdtempSync(join(tmpdir(), 'flotilla-import-'))
  const users = [{ id: 'U1', name: 'zoe' }]
  const channels = [{ id: 'C1', name: 'kept', members: ['U1'] }]
  const texts = Array.from({ length: 200 }, (_, i) => `message ${i + 1}`)
  const day = texts.map((text, i) => ({
    type: 'message',
    user: 'U1',
    text,
    ts: `${1.6e9 + i}.0001`,
  }))
  const files = { 'users.json': users, 'channels.json': channels, 'kept/2020-09-13.json': day }
  const archive = writeZip(join(folder, 'export.zip'), files)
  const groups = async (): Promise<{ topic: string }[]> => {
    return (await at(0).get('/v1/groups?text=kept')).body.groups
  }
  try {
    const api = cluster.nodes.flatMap((node) => ['--api', node.api!])
    const done = cluster.flotilla('import', archive, ...api, '--json')
    const { topic } = await until('the group', async () => (await groups())[0])
    const owner = (await cluster.ownerOf(topic))!
    await cluster.stop(owner, 'SIGKILL')
    await cluster.restart(owner)
    const { code, out, error } = await done
    expect({ code, error }).toMatchObject({ code: 0 })
    expect(JSON.parse(out)).toMatchObject({ people: 1, messages: 200, leftOut: {} })
    const found: string[] = []
    for (let after = 0; after < 200;) {
      const { messages, next } = (
        await at(1).get(`/v1/topics/${topic}/messages?after=${after}&limit=100`)
      ).body
      found.push(...messages.map(({ content }: { content: string }) => content))
      after = next
    }
    expect(found).toEqual(texts)
  } finally {
    rmSync(folder, { recursive: true, force: true })
  }
})
