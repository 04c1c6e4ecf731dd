import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { startNode } from '../../src/node/start-node.ts'
import { ApiClient } from '../e2e/api-client.ts'
import { until } from '../e2e/cluster.ts'
import { HookServer } from './hook-server.ts'

/** What Express takes unless it is told otherwise. Clients may send more. */
const maxBytes = 102_400
const long = 'x'.repeat(maxBytes)

/** A node with such a hook, and a chat of two. */
async function chatWith(kind: 'before' | 'after', settings: object) {
  const hook = await HookServer.start()
  hook.maxBytes = maxBytes
  const folder = mkdtempSync(join(tmpdir(), 'flotilla-hooks-'))
  const hooks = join(folder, 'hooks.json')
  const { url, secret } = hook
  writeFileSync(hooks, JSON.stringify({ [kind]: { url, secret, ...settings } }))
  const node = await startNode({ options: { hooks } })
  onTestFinished(async () => {
    await node.close()
    await hook[Symbol.asyncDispose]()
    rmSync(folder, { recursive: true })
  })
  const api = new ApiClient(node.api, await node.newAppKey())
  for (const externalId of ['shop:1', 'shop:2']) await api.post('/v1/users', { externalId })
  const send = (content: string) =>
    api.post('/v1/topics/shop:2/messages', { from: 'shop:1', content })
  return { hook, send }
}

test('a message does not get past the hook by being too large for it', async () => {
  const { send } = await chatWith('before', { deadlineMs: 3_000, onFailure: 'accept' })
  expect(await send(long)).toMatchObject({
    status: 422,
    body: { detail: 'the message is too large to be checked' },
  })
  expect((await send('short')).status).toBe(201)
})

test('the hook hears which message was too large for it, and the topic goes on', async () => {
  const { hook, send } = await chatWith('after', { events: ['message'] })
  for (const content of ['one', long, 'three']) expect((await send(content)).status).toBe(201)
  await until('four events', () => hook.events.length === 4)
  const [one, omitted, three] = hook.events.filter(({ type }) => type !== 'deliveries.lost')
  const { content: _, ...facts } = one!.data
  expect(omitted!.type).toBe('message.omitted')
  expect(omitted!.data).toEqual({ ...facts, seq: 2 })
  expect(three!.data).toMatchObject({ seq: 3, content: 'three' })
  expect(hook.events.find(({ type }) => type === 'deliveries.lost')?.data).toEqual({ count: 1 })
})
