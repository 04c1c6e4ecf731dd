import { expect, onTestFinished, test } from 'vitest'
import { startNode } from '../../src/node/start-node.ts'
import { ApiClient } from '../e2e/api-client.ts'

test('a search in all topics does not promise more because old messages are no longer kept', async () => {
  const node = await startNode({ options: { 'keep-messages-per-topic': 2 } })
  onTestFinished(() => node.close())
  const api = new ApiClient(node.api, await node.newAppKey())
  const { user } = (await api.post('/v1/users', { externalId: 'shop:1' })).body
  for (const content of ['hay', 'hay', 'hay', 'needle']) {
    await api.post('/v1/topics/slf/messages', { from: user, content })
  }
  const search = async () => (await api.get(`/v1/users/${user}/search?text=needle`)).body
  await expect.poll(search).toMatchObject({ messages: [{ seq: 4 }], more: false })
}, 60_000)
