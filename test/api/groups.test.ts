import { afterAll, beforeAll, expect, test } from 'vitest'
import { freePorts } from '../../src/node/free-ports.ts'
import { startNode } from '../../src/node/start-node.ts'
import type { EmbeddedNode } from '../../src/node/start-node.ts'
import { ApiClient } from '../e2e/api-client.ts'
import { RawClient } from '../e2e/raw-client.ts'

let node: EmbeddedNode
let api: ApiClient
let users = 0

beforeAll(async () => {
  const [port] = await freePorts(1, '127.0.0.1')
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
