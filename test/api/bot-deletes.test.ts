import { expect, onTestFinished, test } from 'vitest'
import { startNode } from '../../src/node/start-node.ts'
import { ApiClient } from '../e2e/api-client.ts'

test('a bot does not take the edit of somebody else away by way of a message that is no longer kept', async () => {
  const node = await startNode({ options: { 'keep-messages-per-topic': 2 } })
  onTestFinished(() => node.close())
  const api = new ApiClient(node.api, await node.newAppKey())
  for (const externalId of ['shop:7', 'shop:9']) await api.post('/v1/users', { externalId })
  const { topic } = (await api.post('/v1/groups', { owner: 'shop:7', members: ['shop:9'] })).body
  const path = `/v1/topics/${topic}/messages`
  const shown = async () => (await api.get(path)).body.messages.map((it: { seq: number }) => it.seq)
  await api.post(path, { from: 'shop:7', content: 'first' })
  await api.post(path, { from: 'shop:7', content: 'better', head: { replace: ':1' } })
  await api.post(path, { from: 'shop:7', content: 'more' })
  expect(new Set(await shown())).toEqual(new Set([2, 3]))

  const bot = new ApiClient(node.api, await node.newAppKey({ as: 'shop:9' }))
  expect((await bot.call('DELETE', `${path}/1`)).body).toEqual({ deleted: false })
  expect(new Set(await shown())).toEqual(new Set([2, 3]))
}, 60_000)

test('a suspended bot takes nothing back', async () => {
  const node = await startNode()
  onTestFinished(() => node.close())
  const api = new ApiClient(node.api, await node.newAppKey())
  for (const externalId of ['shop:7', 'shop:9']) await api.post('/v1/users', { externalId })
  await api.post('/v1/topics/shop:7/messages', { from: 'shop:9', content: 'abuse' })
  const bot = new ApiClient(node.api, await node.newAppKey({ as: 'shop:9' }))
  await api.post('/v1/users/shop:9/suspend')
  expect((await bot.call('DELETE', '/v1/topics/shop:7/messages/1')).status).toBe(403)
}, 60_000)
