import { afterAll, beforeAll, expect, test } from 'vitest'
import { operations } from '../../src/api/api-server.ts'
import { freePorts } from '../../jepsen-lite/world/free-ports.ts'
import { startNode } from '../../src/node/start-node.ts'
import type { EmbeddedNode } from '../../src/node/start-node.ts'
import { ApiClient } from '../e2e/api-client.ts'
import { RawClient } from '../e2e/raw-client.ts'

let node: EmbeddedNode
let api: ApiClient

beforeAll(async () => {
  const [port] = await freePorts(1)
  node = await startNode({ options: { 'goim-listen': [`tcp://127.0.0.1:${port}`] } })
  api = new ApiClient(node.api, await node.newAppKey())
}, 60_000)

afterAll(() => node?.close())

test('a device gets no push once its user is suspended, although it connects again', async () => {
  const push = async () => (await api.post('/v1/push', { devices: ['phone'], payload: 1 })).body
  const ann = await RawClient.signUp(node.client, 'ann')
  await ann.must({ hi: { dev: 'phone' } })
  expect(await push()).toMatchObject({ sessions: 1 })
  await api.post(`/v1/users/${ann.uid}/suspend`)
  await ann.closed

  const again = await RawClient.connect(node.client, { dev: 'phone' })
  expect((await again.ask({ login: { scheme: 'token', secret: ann.token } })).code).toBe(401)
  expect(await push()).toMatchObject({ sessions: 0 })
})

test('the key of a suspended bot opens nothing, until the bot is resumed', async () => {
  const { user } = (await api.post('/v1/users', { externalId: 'shop:bot' })).body
  const bot = new ApiClient(node.api, await node.newAppKey({ as: user }))
  const make = () => bot.post('/v1/groups', {}, 'its group')
  const { topic } = (await make()).body
  await api.post(`/v1/users/${user}/suspend`)

  const parts: Record<string, string> = { user, topic }
  const calls = [...operations, { method: 'GET', path: '/goim/online/total' }]
  const notRefused: string[] = []
  for (const { method, path } of calls) {
    const url = path.replaceAll(/\{(\w+)\}/g, (_, name: string) => parts[name] ?? '1')
    const { status } = await bot.call(method, url)
    if (status !== 403) notRefused.push(`${method} ${path} ${status}`)
  }
  expect(notRefused).toEqual([])
  expect((await make()).status).toBe(403) // the answer of before is not given again

  await api.post(`/v1/users/${user}/resume`)
  expect((await bot.get('/v1/groups')).body.groups).toMatchObject([{ topic }])
})

test('a push to a group reaches only those who may read it', async () => {
  const [cat, dan] = [
    await RawClient.signUp(node.client, 'cat'),
    await RawClient.signUp(node.client, 'dan'),
  ]
  const topic = await cat.newGroup()
  await dan.must({ sub: { topic } })
  const heard: object[] = []
  dan.onInfo = (info) => heard.push(info)
  const reached = []
  for (const mode of ['JWP', 'JRWP']) {
    await cat.must({ set: { topic, sub: { user: dan.uid, mode } } })
    await dan.must({ get: { topic, what: 'desc' } })
    reached.push((await api.post('/v1/push', { topic, payload: mode })).body.sessions)
  }
  expect(reached).toEqual([1, 2])
  await expect.poll(() => heard).toMatchObject([{ payload: 'JRWP' }])
})
