import { afterAll, beforeAll, expect, test } from 'vitest'
import { p2pUsers } from '../../src/ids/topic-name.ts'
import { freePorts } from '../../jepsen-lite/world/free-ports.ts'
import { startNode } from '../../src/node/start-node.ts'
import type { EmbeddedNode } from '../../src/node/start-node.ts'
import { ApiClient } from '../e2e/api-client.ts'
import { RawClient } from '../e2e/raw-client.ts'

let node: EmbeddedNode
let api: ApiClient
let users = 0
const tooDeep = JSON.parse('['.repeat(40) + ']'.repeat(40)) as unknown

beforeAll(async () => {
  const [port] = await freePorts(1)
  node = await startNode({ options: { 'goim-listen': [`tcp://127.0.0.1:${port}`] } }) // for open groups
  api = new ApiClient(node.api, await node.newAppKey())
})
afterAll(() => node?.close())

async function newUser(): Promise<string> {
  return (await api.post('/v1/users', { externalId: `shop:${++users}` })).body.user
}

async function closedGroup() {
  const [owner, member] = [await newUser(), await newUser()]
  const made = await api.post('/v1/groups', { owner, byInvitation: true, members: [member] })
  return { owner, member, topic: made.body.topic as string, path: `/v1/groups/${made.body.topic}` }
}

test('a member who has blocked a group is not given it, can be removed, and returns only of their own will', async () => {
  const { member, topic, path } = await closedGroup()
  const { token } = (await api.post(`/v1/users/${member}/tokens`)).body
  const client = await RawClient.logIn(node.client, token)
  await client.must({ set: { topic, sub: { mode: 'N' } } })
  expect((await api.call('PUT', `${path}/owner/${member}`)).status).toBe(422)
  expect((await api.call('DELETE', `${path}/members/${member}`)).body).toEqual({ removed: true })
  expect((await api.call('PUT', `${path}/members/${member}`)).status).toBe(403)
  expect((await client.ask({ sub: { topic } })).code).toBe(403)
  expect((await api.call('PUT', `${path}/members/${member}`)).status).toBe(200)
  expect((await client.ask({ sub: { topic } })).code).toBe(200)
  client.close()
})

test('a group whose owner is suspended is read and deleted; for the rest it needs another owner', async () => {
  const { owner, member, path } = await closedGroup()
  const bot = new ApiClient(node.api, await node.newAppKey({ as: owner }))
  await api.post(`/v1/users/${owner}/suspend`)
  expect((await bot.call('DELETE', path)).status).toBe(403)
  expect((await bot.call('PUT', `${path}/owner/${member}`)).status).toBe(403)
  expect((await api.get(path)).body).toMatchObject({ owner })
  expect(await api.call('DELETE', `${path}/members/${member}`)).toMatchObject({
    status: 403,
    body: { detail: expect.stringContaining(`PUT ${path}/owner/`) },
  })
  expect((await api.call('DELETE', path)).body).toEqual({ deleted: true })
})

test('a bot offers its group, and the member decides', async () => {
  const { owner, member, topic, path } = await closedGroup()
  const bot = new ApiClient(node.api, await node.newAppKey({ as: owner }))
  expect((await bot.call('PUT', `${path}/owner/${member}`)).status).toBe(403)
  await bot.call('PUT', `${path}/members/${member}`, { rights: 'JRWPASDO' })
  expect((await api.get(path)).body).toMatchObject({ owner })
  const { token } = (await api.post(`/v1/users/${member}/tokens`)).body
  const client = await RawClient.logIn(node.client, token)
  await client.must({ sub: { topic, set: { sub: { mode: 'JRWPASDO' } } } })
  expect((await api.get(path)).body).toMatchObject({ owner: member })
  client.close()
})

test('only a bot that may read a group learns how many messages it has', async () => {
  const { owner, member, topic } = await closedGroup()
  const path = `/v1/topics/${topic}/messages`
  await api.post(path, { from: owner, content: 'secret' })
  const [inside, outside] = [
    new ApiClient(node.api, await node.newAppKey({ as: member })),
    new ApiClient(node.api, await node.newAppKey({ as: await newUser() })),
  ]
  for (const after of [1, 999]) {
    const nothing = { messages: [], next: after, last: 1 }
    expect((await inside.get(`${path}?after=${after}`)).body).toEqual(nothing)
    expect((await outside.get(`${path}?after=${after}`)).status).toBe(403)
  }
})

test('an open group is read and moderated although nobody owns it', async () => {
  const [visitor, other] = [await newUser(), await newUser()]
  const { token } = (await api.post(`/v1/users/${visitor}/tokens`)).body
  const client = await RawClient.logIn(node.client, token)
  const { topic } = await client.must({ sub: { topic: 'live://1' } })
  await client.must({ pub: { topic, content: 'spam' } })
  const path = `/v1/groups/${topic}`
  const { messages } = (await api.get(`/v1/topics/${topic}/messages`)).body
  expect(messages).toMatchObject([{ content: 'spam' }])
  for (const [method, end, body] of [
    ['PUT', `/members/${visitor}`, { rights: 'N' }],
    ['PUT', `/members/${other}`, {}],
    ['PUT', '/writers', { who: 'admins' }],
    ['PATCH', '', { public: { fn: 'Live' } }],
  ] as const) {
    expect((await api.call(method, path + end, body)).status).toBe(200)
  }
  expect((await client.ask({ sub: { topic: 'live://1' } })).code).toBe(403)
  const [group, list] = [await api.get(path), await api.get('/v1/groups?text=Live')]
  expect(group.body).toMatchObject({ members: [other], restricted: [visitor] })
  expect([group.body.owner, list.body.groups[0].owner]).toEqual(['', ''])
  const bot = new ApiClient(node.api, await node.newAppKey({ as: other }))
  expect((await bot.call('PUT', `${path}/writers`, { who: 'all' })).status).toBe(403)
  client.close()
})

test('a forwarded message does not name the group or chat that it comes from', async () => {
  const { owner, topic } = await closedGroup()
  const messages = `/v1/topics/${topic}/messages`
  for (const forwarded of [`${topic}:12`, 'p2pAbcDefGhiJkAbcDefGhiJk:12']) {
    await api.post(messages, { from: owner, content: 'look', head: { forwarded, sender: owner } })
    expect((await api.get(messages)).body.messages.at(-1).head).toEqual({ forwarded: ':12' })
  }
})

test('a message with a time that is refused begins no chat', async () => {
  const [from, to] = [await newUser(), await newUser()]
  const path = `/v1/topics/${to}/messages`
  const send = async (sendAt: string) =>
    (await api.post(path, { from, content: 'surprise', sendAt })).status
  expect(await send('2020-01-01T00:00:00Z')).toBe(400)
  expect(await send('2999-01-01T00:00:00Z')).toBe(422)
  expect((await api.get(`${path}?as=${from}`)).status).toBe(404)
})

test.for([
  [{}, true],
  [{ lifetimeS: 600 }, false],
  [{ lifetimeS: 600, renewable: true }, true],
] as const)('a token of %j is renewed, and changes the login: %s', async ([body, isRenewed]) => {
  const login = `user${++users}`
  await api.post('/v1/users', { login, password: 'secret12' })
  const first = (await api.post(`/v1/users/${login}/tokens`, body)).body
  let { token } = first
  const lasts: number[] = []
  for (const secret of [':another1', `${login}x:another2`]) {
    const client = await RawClient.connect(node.client)
    const { params } = await client.must({ login: { scheme: 'token', secret: token } })
    lasts.push(Date.parse(params.expires) - Date.parse(first.expires))
    const changed = await client.ask({ acc: { scheme: 'basic', secret: btoa(secret) } })
    expect(changed).toMatchObject(
      isRenewed
        ? { code: 200 }
        : { code: 403, params: { reason: expect.stringContaining('renewable') } },
    )
    token = changed.params.token ?? params.token
    client.close()
  }
  for (const longer of lasts) expect(longer > 0).toBe(isRenewed)
})

test('a token is not kept under its idempotency key', async () => {
  const path = `/v1/users/${await newUser()}/tokens`
  await api.post(path, {}, path)
  expect(await api.post(path, {}, path)).toMatchObject({ status: 201, isReplayed: false })
})

test('a message that stays is not said to be gone', async () => {
  const [from, to, third] = [await newUser(), await newUser(), await newUser()]
  const { topic } = (await api.post(`/v1/topics/${to}/messages`, { from, content: 'x' })).body
  for (const as of ['shop:nobody', third]) {
    expect((await api.call('DELETE', `/v1/topics/${topic}/messages/1?as=${as}`)).status).toBe(404)
  }
})

test('a bot outside a group takes its own message back, and learns nothing of others', async () => {
  const { owner, member, topic, path } = await closedGroup()
  const messages = `/v1/topics/${topic}/messages`
  for (const from of [member, owner]) await api.post(messages, { from, content: 'x' })
  const bot = new ApiClient(node.api, await node.newAppKey({ as: member }))
  const erase = async (seq: number, by = bot) =>
    (await by.call('DELETE', `${messages}/${seq}`)).body
  expect(await erase(3)).toEqual({ deleted: false })
  await api.call('DELETE', `${path}/members/${member}`)
  expect(await erase(3)).toEqual(await erase(2))
  expect(await erase(1)).toEqual({ deleted: true })
  await api.call('DELETE', path)
  for (const by of [bot, api]) expect(await erase(2, by)).toEqual({ deleted: false })
})

test('whoever can be made can be written to', async () => {
  const externalId = `shop:${'é/'.repeat(100)}`
  await api.post('/v1/users', { externalId })
  const path = `/v1/topics/${encodeURIComponent(externalId)}/messages`
  expect((await api.post(path, { from: await newUser(), content: 'x' })).status).toBe(201)
  for (const login of ['grpandrewsmith', 'chnandrewsmith']) {
    expect((await api.post('/v1/users', { login, password: 'secret12' })).status).toBe(422)
  }
})

test('messages are read although people are suspended, or one of two has left', async () => {
  const { owner, member, topic } = await closedGroup()
  const read = async (where: string, query = '') => [
    (await api.get(`/v1/topics/${where}/messages?${query}`)).body.messages?.length,
    (await api.get(`/v1/topics/${where}/search?text=abuse&${query}`)).body.messages?.length,
  ]
  const say = async (to: string) =>
    (await api.post(`/v1/topics/${to}/messages`, { from: owner, content: 'abuse' })).body.topic
  for (const isFirst of [true, false]) {
    const other = await newUser()
    const chat = await say(other)
    const [leaves, stays] = isFirst ? p2pUsers(chat) : p2pUsers(chat).toReversed()
    const { token } = (await api.post(`/v1/users/${leaves}/tokens`)).body
    const client = await RawClient.logIn(node.client, token)
    await client.must({ sub: { topic: stays } })
    await client.must({ leave: { topic: stays, unsub: true } })
    client.close()
    expect(await read(chat)).toEqual([1, 1])
  }
  const places = [await say(topic), await say(member)]
  const bot = new ApiClient(node.api, await node.newAppKey({ as: owner }))
  for (const who of [owner, member]) await api.post(`/v1/users/${who}/suspend`)
  for (const where of places) {
    expect([await read(where), await read(where, `as=${owner}`)].flat()).toEqual([1, 1, 1, 1])
    expect((await bot.get(`/v1/topics/${where}/messages`)).status).toBe(403)
  }
  expect((await api.post(`/v1/topics/slf/messages`, { from: owner, content: 'x' })).status).toBe(
    403,
  )
})

test('a change of a group that is refused changes nothing', async () => {
  const { path } = await closedGroup()
  const before = (await api.get(path)).body
  for (const [body, status] of [
    [{ public: { fn: 'New' }, tags: ['alias:x'] }, 400],
    [{ public: { fn: 'New' }, byInvitation: false }, 400],
    [{ public: { fn: tooDeep }, tags: ['lunch'] }, 400],
    [{ public: { fn: Array(9_000).fill(0) }, tags: ['lunch'] }, 413],
  ] as const) {
    expect((await api.call('PATCH', path, body)).status).toBe(status)
    expect((await api.get(path)).body).toEqual(before)
  }
})

test('a description with many objects that have numbers as keys is refused as it comes, with its cure', async () => {
  const { path } = await closedGroup()
  const change = (count: number) => api.call('PATCH', path, { public: Array(count).fill({ 7: 0 }) })
  expect((await change(32)).status).toBe(200)
  const { status, body } = await change(33)
  expect([status, body.detail]).toEqual([413, expect.stringContaining('use lists')])
})

test('a new user shows nothing that could not be set later', async () => {
  const { status, body } = await api.post('/v1/users', { externalId: 'shop:x', public: tooDeep })
  expect([status, body.detail]).toEqual([400, expect.stringContaining('at most 32 deep')])
})

test.for(['shop:100%', 'x'.repeat(600)])(
  'a path that is unreadable is a problem (%#)',
  async (who) => {
    expect(await api.get(`/v1/users/${who}`)).toMatchObject({
      status: 400,
      type: expect.stringContaining('application/problem+json'),
      body: { error: 'malformed' },
    })
  },
)

test('the description of the API is fit for generators of clients', async () => {
  const { paths } = (await api.get('/openapi.json')).body
  expect(JSON.stringify(paths)).not.toMatch(/"\*\/\*"|"enum":\[true|"const":/)
  const { schema } =
    paths['/v1/topics/{topic}/messages'].get.responses[200].content['application/json']
  expect(schema.required).toEqual(['messages', 'next', 'last'])
  expect(schema.properties.messages.items.required).toEqual(['seq', 'ts', 'content'])
})

/** Each object in the description, with the way to it. */
function partsOf(value: unknown, at = ''): [at: string, part: any][] {
  if (typeof value !== 'object' || value === null) return []
  const inner = Object.entries(value).flatMap(([name, it]) => partsOf(it, `${at}/${name}`))
  return [[at, value], ...inner]
}

test('the description gives types to choices, and says which objects are open', async () => {
  const unclear = partsOf((await api.get('/openapi.json')).body).filter(
    ([, it]) =>
      ('enum' in it && it.type !== 'string') ||
      (it.type === 'object' && !('properties' in it) && it.additionalProperties !== true),
  )
  expect(unclear.map(([at]) => at)).toEqual([])
})

test('the description lets generated clients leave out what their user has not set', async () => {
  const bodies = partsOf((await api.get('/openapi.json')).body).filter(([at]) =>
    at.endsWith('/requestBody/content/application/json/schema'),
  )
  const optional = bodies.flatMap(([at, { properties, required }]) =>
    Object.entries<any>(properties)
      .filter(([name]) => !required.includes(name))
      .map(([name, it]) => ({ ...it, at: `${at}/${name}` })),
  )
  expect(optional).not.toEqual([])
  const filledIn = optional.filter(
    (it) => it.type === 'array' || (it.type === undefined && it.additionalProperties !== true),
  )
  expect(filledIn.map(({ at }) => at)).toEqual([])
})

test('a list that is null is not there', async () => {
  const owner = String((await api.post('/v1/users', { externalId: 'nil:1', tags: null })).body.user)
  const made = await api.post('/v1/groups', { owner, tags: ['food'], members: null })
  const { topic } = made.body
  const path = `/v1/groups/${topic}`
  const answers = [
    await api.call('PATCH', path, { byInvitation: true, tags: null }),
    await api.call('PATCH', path, { tags: null }),
    await api.post(`/v1/topics/${topic}/messages`, { from: owner, content: 1, attachments: null }),
    await api.post('/v1/push', { topic, users: null, devices: null, payload: 1 }),
  ]
  expect(answers.map(({ status }) => status)).toEqual([200, 400, 201, 202])
  expect((await api.get(path)).body.tags).toEqual(['food'])
})

test('a call that is repeated under its key keeps to the user whom it found first', async () => {
  const { owner, path } = await closedGroup()
  const make = () => api.post('/v1/users', { externalId: 'shop:heir' })
  const give = (key: string) => api.call('PUT', `${path}/owner/shop:heir`, undefined, key)
  await make()
  expect((await give('first')).status).toBe(422) // no member, so no answer is kept
  await api.call('DELETE', '/v1/users/shop:heir')
  await expect.poll(async () => (await make()).status).toBe(201)
  await api.call('PUT', `${path}/members/shop:heir`)
  expect((await give('first')).status).toBe(422)
  expect((await api.get(path)).body).toMatchObject({ owner })
  expect((await give('second')).body).toEqual({ changed: true })
})
