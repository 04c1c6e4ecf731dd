import { once } from 'node:events'
import { request } from 'node:http'
import type { IncomingMessage } from 'node:http'
import { json } from 'node:stream/consumers'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { startNode } from '../../src/node/start-node.ts'
import type { EmbeddedNode } from '../../src/node/start-node.ts'
import { ApiClient } from '../e2e/api-client.ts'
import { RawClient } from '../e2e/raw-client.ts'

/** What a developer tries first, against one node. What needs several is in test/e2e/api.test.ts. */
let node: EmbeddedNode
let api: ApiClient
let key: string

beforeAll(async () => {
  node = await startNode()
  key = await node.newAppKey()
  api = new ApiClient(node.api, key)
  for (const externalId of ['shop:7', 'shop:9']) await api.post('/v1/users', { externalId })
}, 60_000)

afterAll(() => node?.close())

test('a call without a body is told what is missing, and works if nothing is', async () => {
  for (const body of [undefined, 'null', '{}']) {
    expect([body, await api.post('/v1/users', body)]).toMatchObject([
      body,
      { status: 400, body: { detail: 'give either externalId, or login and password' } },
    ])
    expect([body, await api.post('/v1/topics/shop:7/messages', body)]).toMatchObject([
      body,
      { status: 400, body: { detail: "the body must have required property 'content'" } },
    ])
    expect([body, (await api.post('/v1/users/shop:7/tokens', body)).status]).toEqual([body, 201])
  }
  const list = await api.post('/v1/users', [])
  expect(list).toMatchObject({ status: 400, body: { detail: 'the body must be object' } })
})

test('a call without a body may name any type, as axios does', async () => {
  const headers = {
    authorization: `Bearer ${key}`,
    'content-type': 'application/x-www-form-urlencoded',
  }
  const call = (body: string) =>
    fetch(`http://${node.api}/v1/users/shop:7/tokens`, { method: 'POST', headers, body })
  expect([(await call('')).status, (await call('lifetimeS=5')).status]).toEqual([201, 400])
})

test('a body in another encoding than UTF-8 is refused, and not stored with other letters', async () => {
  const headers = { authorization: `Bearer ${key}`, 'content-type': 'application/json' }
  const text = '{"externalId":"shop:j","public":{"fn":"Jürgen"}}'
  const post = (body: Buffer) =>
    fetch(`http://${node.api}/v1/users`, { method: 'POST', headers, body })
  const refusal = await (await post(Buffer.from(text, 'latin1'))).json()
  expect(refusal).toMatchObject({ status: 400, detail: 'send JSON in UTF-8' })
  expect((await post(Buffer.from(`\uFEFF${text}`))).status).toBe(201)
  expect((await api.get('/v1/users/shop:j')).body.public).toEqual({ fn: 'Jürgen' })
})

test('a body that is too long may be sent to its end, after the answer', async () => {
  const [host, port] = node.api.split(':')
  const bytes = 8 * 1024 * 1024
  const headers = {
    authorization: `Bearer ${key}`,
    'content-type': 'application/json',
    'content-length': bytes,
  }
  const call = request({ host, port, path: '/v1/users', method: 'POST', headers })
  const ended = once(call, 'close')
  call.write(Buffer.alloc(1_000, 'x'))
  const [answer] = (await once(call, 'response')) as [IncomingMessage]
  expect([answer.statusCode, answer.headers.connection]).toEqual([413, 'keep-alive'])
  expect(await json(answer)).toMatchObject({ error: 'too-large' })
  call.end(Buffer.alloc(bytes - 1_000, 'x'))
  await ended
})

test('old messages keep their authors and times, and are written once', async () => {
  const path = '/v1/topics/shop:7/messages'
  const old = [
    { from: 'shop:9', content: 'Is it still there?', ts: '2019-03-01T10:00:00.000Z' },
    { from: 'shop:9', content: 'Hello?', ts: '2019-03-02T10:00:00.000+01:00' },
  ]
  for (const message of [...old, ...old]) {
    expect((await api.post(path, message, message.ts)).status).toBe(201)
  }
  const { body } = await api.get(`${path}?as=shop:9`)
  expect(body.messages).toMatchObject([
    { seq: 1, ts: '2019-03-01T10:00:00.000Z', content: 'Is it still there?' },
    { seq: 2, ts: '2019-03-02T09:00:00.000Z' },
  ])
  const since = await api.get(`${path}?as=shop:9&since=2019-03-02t00:00:00z`) // as RFC 3339 allows
  expect(since.body.messages).toMatchObject([{ seq: 2 }])
  expect((await api.get('/v1/users/shop:7/unread')).body).toEqual({ unread: 0, topics: [] })
  expect(await api.post(path, old[0])).toMatchObject({
    status: 422,
    body: { detail: expect.stringContaining('import the oldest first') },
  })
  expect((await api.post(path, { ...old[0], ts: 'yesterday' })).status).toBe(400)
})

test('old reactions are added once, and never take the place of those that are there', async () => {
  const { topic, seq } = (
    await api.post('/v1/topics/shop:7/messages', { from: 'shop:9', content: 'Cake?' })
  ).body
  const path = `/v1/topics/${topic}/messages/${seq}/reactions`
  const react = (...reactions: [user: string, reaction: string][]) =>
    api.post(path, { reactions: reactions.map(([user, reaction]) => ({ user, reaction })) })
  await api.post('/v1/users', { externalId: 'shop:11' })
  const refused = await react(['shop:7', '🦄'], ['shop:11', '👍'])
  expect(refused).toMatchObject({ status: 200, body: { refused: 1 } })
  expect((await react(['shop:7', '👍'], ['shop:9', ':parrot:'])).body).toEqual({ refused: 0 })
  const { messages } = (await api.get(`/v1/topics/${topic}/messages?after=${seq - 1}`)).body
  expect(messages[0].react).toMatchObject([
    { val: '🦄', count: 1 },
    { val: ':parrot:', count: 1 },
  ])
  expect((await api.post(path.replace(`/${seq}/`, '/9999/'), { reactions: [] })).status).toBe(404)
  expect((await react(['shop:7', 'x'.repeat(33)])).status).toBe(400)
})

test('a page without messages leads behind all that is gone', async () => {
  await api.post('/v1/users', { externalId: 'shop:gone' })
  const send = () => api.post('/v1/topics/shop:gone/messages', { from: 'shop:9', content: 'x' })
  for (let n = 0; n < 5; n++) await send()
  const path = `/v1/topics/${(await send()).body.topic}/messages`
  for (const seq of [1, 2, 3, 5, 6]) await api.call('DELETE', `${path}/${seq}`)
  const behind = async (seq: number) => (await api.get(`${path}?after=${seq}&limit=1`)).body
  expect(await behind(0)).toEqual({ messages: [], next: 3, last: 6 })
  expect(await behind(3)).toMatchObject({ messages: [{ seq: 4 }], next: 4 })
  expect(await behind(4)).toEqual({ messages: [], next: 6, last: 6 })
  const { token } = (await api.post('/v1/users/shop:gone/tokens')).body
  const reader = await RawClient.logIn(node.client, token)
  const topic = (await api.get('/v1/users/shop:9')).body.user
  await reader.must({ sub: { topic } })
  await reader.must({ del: { topic, what: 'msg', delseq: [{ low: 4 }] } })
  reader.close()
  const own = await api.get(`${path}?limit=1&as=shop:gone`)
  expect(own.body).toEqual({ messages: [], next: 6, last: 6 })
})

test('what a suspended user has scheduled can be listed and deleted', async () => {
  const from = 'shop:stolen'
  await api.post('/v1/users', { externalId: from })
  const own = (await api.post('/v1/groups', { owner: from })).body.topic
  const sendAt = new Date(Date.now() + 3_600_000).toISOString()
  for (const to of [own, 'shop:7'])
    await api.post(`/v1/topics/${to}/messages`, { from, content: 'spam', sendAt })
  await api.post(`/v1/users/${from}/suspend`, {})
  const path = `/v1/users/${from}/scheduled`
  const listed = await api.get(path)
  expect(listed).toMatchObject({ status: 200, body: { messages: { length: 2 } } })
  for (const { topic, id } of listed.body.messages)
    expect((await api.call('DELETE', `${path}/${topic}/${id}`)).body).toEqual({ deleted: true })
  await api.post(`/v1/users/${from}/resume`, {})
  expect((await api.get(path)).body).toEqual({ messages: [] })
})

test('a message with sendAt waits, can be deleted, and is sent once', async () => {
  const path = '/v1/topics/shop:7/messages'
  const waiting = async () => (await api.get('/v1/users/shop:9/scheduled')).body.messages
  const soon = new Date(Date.now() + 4_000).toISOString()
  const inAnHour = new Date(Date.now() + 3_600_000).toISOString()
  const [first, second] = [
    { from: 'shop:9', content: 'sent later', sendAt: soon },
    { from: 'shop:9', content: { long: 'never' }, sendAt: inAnHour },
  ]
  const sent = await api.post(path, first, 'later-1')
  expect(sent).toMatchObject({ status: 201, body: { scheduled: expect.any(String) } })
  expect((await api.post(path, first, 'later-1')).body).toEqual(sent.body)
  const { topic, scheduled } = (await api.post(path, second, 'later-2')).body
  expect(await waiting()).toMatchObject([
    { id: sent.body.scheduled, topic, time: soon, content: 'sent later' },
    { id: scheduled, topic, time: inAnHour, content: { long: 'never' } },
  ])
  expect((await api.get('/v1/users/shop:7/scheduled')).body).toEqual({ messages: [] })
  const place = `/v1/users/shop:9/scheduled/${topic}/${scheduled}`
  expect((await api.call('DELETE', place)).body).toEqual({ deleted: true })
  expect((await api.call('DELETE', place)).body).toEqual({ deleted: false })
  await expect.poll(waiting, { timeout: 20_000 }).toEqual([])
  const { messages } = (await api.get(`${path}?as=shop:9`)).body
  expect(messages.filter((it: { content: unknown }) => it.content === 'sent later')).toHaveLength(1)
  expect((await api.post(path, { ...first, ts: soon })).status).toBe(400)
  expect((await api.post(path, { ...first, sendAt: '2020-01-01T00:00:00Z' })).status).toBe(400)
})

test('a group begins with its members, or not at all', async () => {
  const make = (...members: string[]) =>
    api.post('/v1/groups', { owner: 'shop:7', public: { fn: 'Order 1' }, members }, members.join())
  const { status, body } = await make('shop:9', 'shop:7')
  expect([status, Object.keys(body)]).toEqual([201, ['topic']])
  expect((await make('shop:9', 'shop:7')).body).toEqual(body)
  const group = await api.get(`/v1/groups/${body.topic}`)
  const nine = await api.get('/v1/users/shop:9')
  expect(new Set(group.body.members)).toEqual(new Set([group.body.owner, nine.body.user]))
  const before = (await api.get('/v1/users/shop:7')).body.topics
  const gone = (await api.post('/v1/users', { externalId: 'shop:deleted' })).body
  expect(await make('shop:9', 'shop:nobody')).toMatchObject({
    status: 404,
    body: { detail: 'there is no user shop:nobody; POST /v1/users makes one' },
  })
  await api.call('DELETE', `/v1/users/${gone.user}`)
  expect((await make('shop:9', gone.user)).status).toBe(404)
  expect((await api.get('/v1/users/shop:7')).body.topics).toEqual(before)
})

test('a group is given to another member, and to nobody else; its admins may keep it to themselves', async () => {
  const made = await api.post('/v1/groups', { owner: 'shop:7', members: ['shop:9'] })
  const owner = `/v1/groups/${made.body.topic}/owner`
  const close = (who: string) => api.call('PUT', `/v1/groups/${made.body.topic}/writers`, { who })
  const say = () =>
    api.post(`/v1/topics/${made.body.topic}/messages`, { from: 'shop:9', content: 'hi' })
  expect([(await close('admins')).body, (await say()).status]).toEqual([{ changed: true }, 403])
  expect([(await close('all')).body, (await say()).status]).toEqual([{ changed: true }, 201])
  expect(await api.call('PUT', `${owner}/shop:9`)).toMatchObject({
    status: 200,
    body: { changed: true },
  })
  expect((await api.call('PUT', `${owner}/shop:9`)).body).toEqual({ changed: false })
  const nine = (await api.get('/v1/users/shop:9')).body.user
  expect((await api.get(`/v1/groups/${made.body.topic}`)).body.owner).toBe(nine)
  await api.call('DELETE', `/v1/groups/${made.body.topic}/members/shop:7`)
  expect((await api.call('PUT', `${owner}/shop:7`)).status).toBe(422)
})

test('a message to oneself is refused with the topic for notes', async () => {
  const note = { from: 'shop:7', content: 'milk' }
  expect(await api.post('/v1/topics/shop:7/messages', note)).toMatchObject({
    status: 403,
    body: { detail: expect.stringContaining('slf') },
  })
  expect(await api.post('/v1/topics/slf/messages', note)).toMatchObject({ status: 201 })
})

test.for(['grpc:1', 'chn:1'])('%s is a user, and no group', async (externalId) => {
  await api.post('/v1/users', { externalId })
  const message = { from: 'shop:7', content: 'hi' }
  const sent = await api.post(`/v1/topics/${externalId}/messages`, message)
  expect(sent).toMatchObject({ status: 201, body: { topic: expect.stringMatching(/^p2p/) } })
})

test('all users and groups, page by page, with filters', async () => {
  const mine = Array.from({ length: 7 }, (_, n) => `crm:${n}`)
  for (const externalId of mine)
    await api.post('/v1/users', { externalId, public: { fn: `C ${externalId}` } })
  const seen: string[] = []
  for (let after = ''; ;) {
    const { status, body } = await api.get(`/v1/users?externalId=crm:&limit=3&after=${after}`)
    expect({ status, body }).toMatchObject({ status: 200 })
    expect(body.users.length).toBeLessThanOrEqual(3)
    seen.push(...body.users.map((it: { externalId: string }) => it.externalId))
    if (body.next === undefined) break
    after = body.next
  }
  expect(seen.toSorted()).toEqual(mine)

  const found = (await api.get('/v1/users?text=c+CRM:3')).body
  expect(found).toEqual({
    users: [
      {
        user: expect.any(String),
        state: 'ok',
        externalId: 'crm:3',
        name: 'C crm:3',
        created: expect.any(String),
      },
    ],
  })
  await api.post('/v1/users/crm:3/suspend')
  await api.call('DELETE', '/v1/users/crm:4')
  const of = async (state: string) =>
    (await api.get(`/v1/users?externalId=crm:&state=${state}`)).body.users
  expect(await of('susp')).toMatchObject([{ externalId: 'crm:3' }])
  expect((await of('ok')).length).toBe(5)

  const { topic } = (await api.post('/v1/groups', { owner: 'crm:1', public: { fn: 'Lunch' } })).body
  const group = { topic, name: 'Lunch', channel: false, last: 0 }
  expect((await api.get('/v1/groups?owner=crm:1')).body.groups).toMatchObject([group])
  expect((await api.get('/v1/groups?owner=crm:2')).body).toEqual({ groups: [] })
  const bot = new ApiClient(node.api, await node.newAppKey({ as: 'crm:1' }))
  expect((await bot.get('/v1/groups')).body.groups).toMatchObject([group])
  expect((await bot.get('/v1/groups?owner=crm:2')).status).toBe(403)

  for (const after of ['x', '1', '1.', '1.grpAAAAAAAAAAA', '1.usrAAAAAAAAAAA']) {
    const { status, body } = await api.get(`/v1/users?after=${after}`)
    const isPlace = after === '1.'
    expect([after, status]).toEqual([after, isPlace ? 200 : 400])
    if (!isPlace) expect(body.detail).toContain('"next" of the page before')
  }
})

test('whoever is there already is named, if the key may know them', async () => {
  const lunch = { owner: 'shop:7', tags: ['alias:lunch'] }
  const { topic } = (await api.post('/v1/groups', lunch)).body
  const seven = (await api.get('/v1/users/shop:7')).body.user
  const taken = { status: 409, body: { error: 'taken', retry: 'no' } }
  const login = { login: 'annabel', password: 'correct horse' }
  const { user } = (await api.post('/v1/users', login)).body
  expect(await api.post('/v1/users', login)).toMatchObject({ ...taken, body: { user } })
  const again = await api.post('/v1/users', { externalId: 'shop:7' })
  expect(again).toMatchObject({ ...taken, body: { user: seven } })
  expect(await api.post('/v1/groups', lunch)).toMatchObject({ ...taken, body: { topic } })
  const own = new ApiClient(node.api, await node.newAppKey({ as: 'shop:9' }))
  const hidden = await own.post('/v1/groups', { tags: ['alias:lunch'] })
  expect(hidden).toMatchObject(taken)
  expect(hidden.body).not.toHaveProperty('topic')
  expect(JSON.stringify(hidden.body)).not.toContain(topic)
})

test('a login name is stored in lower case, in which it is looked for', async () => {
  const password = 'correct horse'
  const { user } = (await api.post('/v1/users', { login: 'Bettina', password })).body
  expect((await api.get('/v1/users/Bettina')).body).toMatchObject({ user, login: 'bettina' })
  expect(await api.post('/v1/users', { login: 'bettina', password })).toMatchObject({ status: 409 })
})

test('what only the owner of a topic can refuse names the field, too', async () => {
  const deep = JSON.parse('['.repeat(40) + ']'.repeat(40)) as unknown
  for (const [method, path, body, says] of [
    ['POST', '/v1/groups', { owner: 'shop:7', tags: ['alias:x'] }, /alias in tags .* alias:lunch/],
    [
      'POST',
      '/v1/groups',
      { owner: 'shop:7', tags: ['alias:lunch1', 'alias:lunch2'] },
      /tags has more than one alias/,
    ],
    ['POST', '/v1/groups', { owner: 'shop:7', public: deep }, /public .* at most 32 deep/],
    ['PATCH', '/v1/users/shop:7', { public: { fn: deep } }, /public .* at most 32 deep/],
  ] as const) {
    const { status, body: answer } = await api.call(method, path, body)
    expect([status, answer.detail]).toEqual([400, expect.stringMatching(says)])
  }
})

test('an answer names the field as the call has it', async () => {
  const { topic } = (await api.post('/v1/groups', { owner: 'shop:7' })).body
  const sent = { from: 'shop:7', content: 'x' }
  for (const [method, path, body, status, says] of [
    ['GET', '/v1/groups/lunch', undefined, 400, /topic in the path must be the name of a group/],
    ['GET', '/v1/users?limit=0', undefined, 400, /limit in the query must be >= 1/],
    ['POST', '/v1/topics/shop:9/messages', { ...sent, ts: 'now' }, 400, /ts .* such as 2026-/],
    ['POST', '/v1/topics/shop:9/messages', { content: 'x' }, 400, /in "from" who/],
    ['POST', '/v1/groups', {}, 400, /in "owner" who/],
    ['PUT', `/v1/groups/${topic}/members/shop:9`, { rights: 'XYZ' }, 400, /such as JRWP/],
    ['DELETE', `/v1/groups/${topic}/members/shop:7`, undefined, 403, /owner\/\{user\} gives it/],
  ] as const) {
    const answer = await api.call(method, path, body)
    expect([answer.status, answer.body.detail]).toEqual([status, expect.stringMatching(says)])
  }
})

test('a message is taken back under the address where it was sent', async () => {
  const path = '/v1/topics/shop:9/messages'
  const { seq } = (await api.post(path, { from: 'shop:7', content: 'oops' })).body
  expect(await api.call('DELETE', `${path}/${seq}`)).toMatchObject({ status: 400 })
  const answer = await api.call('DELETE', `${path}/${seq}?as=shop:7`)
  expect(answer.body).toEqual({ deleted: true })
  expect((await api.call('DELETE', `${path}/${seq}?as=shop:7`)).body).toEqual({ deleted: false })
})

test('contents are nested no deeper than those of clients, whose protocols could not carry them', async () => {
  const send = (levels: number) => {
    const content = `${'['.repeat(levels)}${']'.repeat(levels)}`
    return api.post('/v1/topics/shop:7/messages', `{"from":"shop:9","content":${content}}`)
  }
  const { status, body } = await send(32)
  expect([status, body.detail]).toEqual([400, 'content and head are nested 31 deep at most'])
  expect((await send(50_000)).status).toBe(400)
  expect((await send(31)).status).toBe(201)
})

test('a description with thousands of levels is refused', async () => {
  const deep = `${'{"a":'.repeat(4_000)}1${'}'.repeat(4_000)}`
  for (const [path, who] of [
    ['/v1/users', '"externalId":"shop:deep"'],
    ['/v1/groups', '"owner":"shop:7"'],
  ] as const) {
    expect((await api.post(path, `{${who},"public":${deep}}`)).status).toBe(400)
  }
})

test('half a character stays in a message, and becomes U+FFFD in what nodes pass on as values', async () => {
  const made = await api.post('/v1/groups', { owner: 'shop:7', public: { fn: 'Eve\ud800' } })
  const { body } = await api.call('GET', `/v1/groups/${made.body.topic}`)
  expect(body.public).toEqual({ fn: 'Eve\ufffd' })
  const path = `/v1/topics/${made.body.topic}/messages`
  await api.post(path, { from: 'shop:7', content: 'hi\ud800' })
  const { messages } = (await api.call('GET', `${path}?as=shop:7`)).body
  expect(messages).toMatchObject([{ content: 'hi\ud800' }])
})

test('P10: a body for a path that is none is not parsed, because no key was asked for', async () => {
  const answer = await new ApiClient(node.api, 'no key').post('/v1/nothing', 'no JSON')
  expect(answer).toMatchObject({ status: 404, body: { error: 'not-found' } })
})
