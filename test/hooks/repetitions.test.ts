import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { FlotillaClient, newProducer } from '../../src/client/client.ts'
import { startNode } from '../../src/node/start-node.ts'
import type { EmbeddedNode } from '../../src/node/start-node.ts'
import { ApiClient } from '../e2e/api-client.ts'
import { HookServer } from './hook-server.ts'

/** The hook before messages is a filter for spam: it refuses every text that it has seen. */
const folder = mkdtempSync(join(tmpdir(), 'flotilla-hooks-'))
let filter: HookServer
let node: EmbeddedNode
let api: ApiClient

beforeAll(async () => {
  filter = await HookServer.start()
  const seen = new Set<unknown>()
  filter.answer = ({ data: { content } }) => {
    const answer = seen.has(content) ? { refuse: 'spam' } : { content: `${content}!` }
    seen.add(content)
    return { status: 200, body: JSON.stringify(answer) }
  }
  const before = { url: filter.url, secret: filter.secret, deadlineMs: 3_000, onFailure: 'refuse' }
  const hooks = join(folder, 'hooks.json')
  writeFileSync(hooks, JSON.stringify({ before }))
  node = await startNode({ options: { hooks } })
  api = new ApiClient(node.api, await node.newAppKey())
  for (const externalId of ['shop:1', 'shop:2']) await api.post('/v1/users', { externalId })
})

afterAll(async () => {
  await node?.close()
  await filter?.[Symbol.asyncDispose]()
  rmSync(folder, { recursive: true })
})

const path = '/v1/topics/shop:2/messages'

test('the hook is asked once about the message with which the API begins a chat', async () => {
  expect((await api.post(path, { from: 'shop:1', content: 'Welcome' })).status).toBe(201)
  const { messages } = (await api.get(`${path}?as=shop:1`)).body
  expect(messages).toMatchObject([{ content: 'Welcome!' }])
})

test.for([
  { content: 'now' },
  { content: 'later', sendAt: new Date(Date.now() + 3_600_000).toISOString() },
])('a call that is repeated gets its first answer: $content', async (message) => {
  const send = (key: string) => api.post(path, { from: 'shop:1', ...message }, key)
  const first = await send(message.content)
  expect(first.status).toBe(201)
  expect(await send(message.content)).toEqual({ ...first, isReplayed: true })
  expect(await send('another')).toMatchObject({ status: 422, body: { detail: 'spam' } })
})

test('so does a publish under a key', async () => {
  const client = new FlotillaClient({ addresses: [node.client], apiKey: node.apiKey })
  await client.connect()
  await client.loginToken((await api.post('/v1/users/shop:1/tokens')).body.token)
  await client.subscribe('slf')
  const producer = newProducer(client)
  const send = (n: number) => client.publish('slf', 'keyed', { key: { producer, n } })
  const answers = [await send(1), await send(1), await send(2)]
  client.close()
  expect(answers).toMatchObject([
    { code: 202, params: { seq: 1 } },
    { code: 202, params: { seq: 1 } },
    { code: 422, params: { reason: 'spam' } },
  ])
})
