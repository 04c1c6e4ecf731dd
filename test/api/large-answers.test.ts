import { once } from 'node:events'
import { get as httpGet } from 'node:http'
import { expect, onTestFinished, test, vi } from 'vitest'
import { MemoryShare } from '../../src/limits.ts'
import { startNode } from '../../src/node/start-node.ts'
import { ApiClient } from '../e2e/api-client.ts'

test('messages that do not fit into one answer come with the next, as history and found', async () => {
  const node = await startNode({ options: { 'max-message-size': 4 * 1024 * 1024 } })
  onTestFinished(() => node.close())
  const api = new ApiClient(node.api, await node.newAppKey())
  const { user } = (await api.post('/v1/users', { externalId: 'shop:1' })).body
  const message = { from: user, content: `hay ${'x'.repeat(3_400_000)}` }
  for (let n = 1; n <= 5; n++) await api.post('/v1/topics/slf/messages', message)
  const get = async (path: string) => {
    const { messages, ...rest } = (await api.get(path)).body
    return { seqs: messages.map((it: { seq: number }) => it.seq), ...rest }
  }

  const history = `/v1/topics/slf/messages?as=${user}`
  expect.soft(await get(history)).toEqual({ seqs: [1], next: 1, last: 5 })
  expect.soft(await get(`${history}&after=1`)).toEqual({ seqs: [2, 3, 4, 5], next: 5, last: 5 })
  const search = `/v1/topics/slf/search?as=${user}&text=hay`
  expect.soft(await get(search)).toEqual({ seqs: [5, 4, 3, 2], before: 2 })
  expect.soft(await get(`${search}&before=2`)).toEqual({ seqs: [1] })
  const everywhere = `/v1/users/${user}/search?text=hay&limit=20`
  expect.soft(await get(everywhere)).toEqual({ seqs: [5, 4, 3, 2], more: true })
}, 120_000)

test('all answers share one bound, also while they wait for their programs', async () => {
  const node = await startNode({ options: { 'max-message-size': 4 * 1024 * 1024 } })
  onTestFinished(() => node.close())
  const key = await node.newAppKey()
  const api = new ApiClient(node.api, key)
  const { user } = (await api.post('/v1/users', { externalId: 'shop:1' })).body
  const message = { from: user, content: `hay ${'€'.repeat(1_300_000)}` }
  for (let n = 1; n <= 5; n++) await api.post('/v1/topics/slf/messages', message)
  const history = `/v1/topics/slf/messages?as=${user}&after=1`
  const search = `/v1/topics/slf/search?as=${user}&text=hay`
  const paths = [history, search, `/v1/users/${user}/search?text=hay&limit=20`]
  const counts = () =>
    Promise.all(paths.map(async (it) => (await api.get(it)).body.messages.length))
  const allows = vi.spyOn(MemoryShare.prototype, 'allows')
  onTestFinished(() => allows.mockRestore())

  const headers = { authorization: `Bearer ${key}` }
  const [unread] = await once(httpGet(`http://${node.api}${search}`, { headers }), 'response')
  const memory = allows.mock.contexts.at(-1) as MemoryShare
  expect(memory.bytes).toBe(Number(unread.headers['content-length']))
  const rest = memory.freeBytes
  memory.add(rest)
  expect(await counts()).toEqual([1, 1, 1])
  memory.add(-rest)
  unread.destroy()
  await expect.poll(() => memory.bytes).toBe(0)
  expect((await api.get(search)).body.messages).toHaveLength(4) // 16 MiB in UTF-8
}, 120_000)
