import { afterAll, beforeAll, expect, test } from 'vitest'
import { startNode } from '../../src/node/start-node.ts'
import type { EmbeddedNode } from '../../src/node/start-node.ts'
import { ApiClient } from '../e2e/api-client.ts'

/** Answers and hooks name the notes of a user `slf…`, so calls must understand that name. */
let node: EmbeddedNode
let api: ApiClient

beforeAll(async () => {
  node = await startNode()
  api = new ApiClient(node.api, await node.newAppKey())
}, 60_000)

afterAll(() => node?.close())

async function writer(externalId: string) {
  const { user } = (await api.post('/v1/users', { externalId })).body
  const { topic } = (await api.post('/v1/topics/slf/messages', { from: user, content: 'a' })).body
  return { user, messages: `/v1/topics/${topic}/messages` }
}

test('a note for later is deleted under the name that its list has', async () => {
  const { user } = await writer('shop:1')
  const sendAt = new Date(Date.now() + 3_600_000).toISOString()
  await api.post('/v1/topics/slf/messages', { from: user, content: 'later', sendAt })
  const list = `/v1/users/${user}/scheduled`
  const [{ topic, id }] = (await api.get(list)).body.messages
  expect((await api.call('DELETE', `${list}/${topic}/${id}`)).body).toEqual({ deleted: true })
  expect((await api.get(list)).body).toEqual({ messages: [] })
})

test('notes are written, read and deleted under the name that the answer has', async () => {
  const { user, messages } = await writer('shop:2')
  expect((await api.post(messages, { from: user, content: 'b' })).body).toMatchObject({ seq: 2 })
  expect((await api.call('DELETE', `${messages}/1`)).body).toEqual({ deleted: true })
  for (const path of [messages, `${messages}?as=${user}`])
    expect((await api.get(path)).body).toMatchObject({ messages: [{ content: 'b' }] })
})

test('that name opens them to no other user and no other bot', async () => {
  const [{ messages }, { user }] = [await writer('shop:3'), await writer('shop:4')]
  const bot = new ApiClient(node.api, await node.newAppKey({ as: user }))
  const answers = [
    await api.post(messages, { from: user, content: 'b' }),
    await api.get(`${messages}?as=${user}`),
    await bot.get(messages),
    await bot.call('DELETE', `${messages}/1`),
  ]
  expect(answers.map(({ status }) => status)).toEqual([404, 404, 404, 404])
})
