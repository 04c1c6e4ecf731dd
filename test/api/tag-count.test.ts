import { expect, onTestFinished, test } from 'vitest'
import { startNode } from '../../src/node/start-node.ts'
import { ApiClient } from '../e2e/api-client.ts'

const tagsOf = (count: number) => Array.from({ length: count }, (_, n) => `tag${10 + n}`)

test.for([
  { limit: 2, taken: 16 }, // the import sends so many, whatever the limit is
  { limit: 20, taken: 20 },
])('users and groups keep as many tags as max-tag-count says: %o', async ({ limit, taken }) => {
  const node = await startNode({ options: { 'max-tag-count': limit } })
  onTestFinished(() => node.close())
  const api = new ApiClient(node.api, await node.newAppKey())
  const [tags, tooMany] = [tagsOf(taken), tagsOf(taken + 1)]

  const owner = (await api.post('/v1/users', { externalId: 'shop:1', tags })).body.user
  expect((await api.get(`/v1/users/${owner}`)).body.tags).toEqual(tagsOf(limit))
  const path = `/v1/groups/${(await api.post('/v1/groups', { owner, tags })).body.topic}`
  expect((await api.get(path)).body.tags).toEqual(tagsOf(limit))
  expect((await api.call('PATCH', path, { tags })).status).toBe(200)

  const refused = [
    await api.post('/v1/users', { externalId: 'shop:2', tags: tooMany }),
    await api.post('/v1/groups', { owner, tags: tooMany }),
    await api.call('PATCH', path, { tags: tooMany }),
  ]
  expect(refused.map(({ status }) => status)).toEqual([400, 400, 400])
})
