import { afterAll, beforeAll, expect, test } from 'vitest'
import { freePorts } from '../../jepsen-lite/world/free-ports.ts'
import { startNode } from '../../src/node/start-node.ts'
import type { EmbeddedNode } from '../../src/node/start-node.ts'
import { ApiClient } from '../e2e/api-client.ts'
import { RawClient } from '../e2e/raw-client.ts'

/** A program that acts for a user can do no more than that user's own session. */
let node: EmbeddedNode
let api: ApiClient

beforeAll(async () => {
  const [port] = await freePorts(1)
  const openGroups = { 'goim-listen': [`tcp://127.0.0.1:${port}`] }
  node = await startNode({ options: { 'anonymous-sign-up': 'yes', ...openGroups } })
  api = new ApiClient(node.api, await node.newAppKey())
}, 60_000)

afterAll(() => node?.close())

test('an anonymous account begins a chat only with somebody who lets such accounts in', async () => {
  const ann = await RawClient.signUp(node.client, 'ann')
  const guest = await RawClient.connect(node.client)
  const { params } = await guest.must({ acc: { user: 'new', scheme: 'anonymous', login: true } })
  const message = { from: params?.['user'], content: 'hi' }
  const send = async () => (await api.post(`/v1/topics/${ann.uid}/messages`, message)).status
  const open = async () => (await guest.ask({ sub: { topic: ann.uid } })).code
  expect([await open(), await send(), await open()]).toEqual([403, 403, 403])

  await ann.must({ sub: { topic: 'me' } })
  await ann.must({ set: { topic: 'me', desc: { defacs: { anon: 'JRWP' } } } })
  expect([await send(), await open()]).toEqual([201, 200])
})

test('a bot does not learn who reads its channel; the operator does', async () => {
  const { user } = (await api.post('/v1/users', { externalId: 'shop:bot' })).body
  const bot = new ApiClient(node.api, await node.newAppKey({ as: user }))
  const { topic } = (await bot.post('/v1/groups', { channel: true })).body
  const ben = await RawClient.signUp(node.client, 'ben')
  await ben.must({ sub: { topic: topic.replace('grp', 'chn') } })
  const learnt = async (app: ApiClient) => ({
    members: (await app.get(`/v1/groups/${topic}`)).body.members,
    ...(await app.call('DELETE', `/v1/groups/${topic}/members/${ben.uid}`)).body,
  })
  expect(await learnt(bot)).toEqual({ members: [user], removed: false })
  expect(await learnt(api)).toEqual({ members: [user, ben.uid], removed: true })
})

test('an anonymous bot that may not visit an open group does not learn which numbers have a message', async () => {
  const cat = await RawClient.signUp(node.client, 'cat')
  const { topic } = await cat.must({ sub: { topic: 'live://1' } })
  await cat.must({ pub: { topic, content: 'hi' } })
  const guest = await RawClient.connect(node.client)
  const { params } = await guest.must({ acc: { user: 'new', scheme: 'anonymous', login: true } })
  const bot = new ApiClient(node.api, await node.newAppKey({ as: String(params?.['user']) }))
  const messages = `/v1/topics/${topic}/messages`
  expect((await bot.get(messages)).status).toBe(403)
  const erase = async (seq: number) => (await bot.call('DELETE', `${messages}/${seq}`)).body
  expect(await erase(2)).toEqual(await erase(1))
})

test('a bot neither acts nor reads for somebody else, nor in their chats and groups', async () => {
  const make = async (externalId: string) => (await api.post('/v1/users', { externalId })).body.user
  const [own, one, two] = [await make('shop:1'), await make('shop:2'), await make('shop:3')]
  const bot = new ApiClient(node.api, await node.newAppKey({ as: own }))
  const sent = await api.post(`/v1/topics/${two}/messages`, { from: one, content: 'x' })
  const chat = `/v1/topics/${sent.body.topic}/messages`
  const made = await api.post('/v1/groups', { owner: one, members: [own] })
  const group = `/v1/groups/${made.body.topic}`
  for (const [status, method, path, body] of [
    [403, 'POST', `/v1/topics/${two}/messages`, { from: one, content: 'x' }],
    [403, 'GET', `${chat}?as=${one}`],
    [403, 'GET', `/v1/users/${one}/search?text=x`],
    [403, 'GET', `/v1/users/${one}/scheduled`],
    [404, 'GET', chat],
    [403, 'POST', `${chat}/1/reactions`, { reactions: [{ user: two, reaction: '👍' }] }],
    [403, 'POST', '/v1/groups', { owner: one }],
    [403, 'GET', group],
    [403, 'PUT', `${group}/members/${two}`, {}],
    [403, 'DELETE', group],
  ] as const) {
    expect((await bot.call(method, path, body)).status, `${method} ${path}`).toBe(status)
  }
})
