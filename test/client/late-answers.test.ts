import { expect, onTestFinished, test, vi } from 'vitest'
import { FlotillaClient } from '../../src/client/client.ts'
import { FakeCluster } from './fake-server.ts'

/** A client that waits a second for an answer, and its node, which knows the token `first`. */
async function connected() {
  const cluster = new FakeCluster()
  onTestFinished(() => cluster.stop())
  const node = await cluster.start()
  cluster.tokens.set('first', 'usrAnn')
  const options = { addresses: [node.address], apiKey: cluster.apiKey, requestTimeoutMs: 1_000 }
  const client = new FlotillaClient(options)
  onTestFinished(() => client.close())
  await client.connect()
  return { client, node }
}

test('a login whose answer did not come in time can be repeated', async () => {
  const { client, node } = await connected()
  for (const session of node.sessions) session.send = () => {}
  expect(await client.loginToken('first')).toMatchObject({ kind: 'unknown', text: 'timeout' })
  for (const session of node.sessions) Reflect.deleteProperty(session, 'send')
  await client.connect()
  expect(await client.loginToken('first')).toMatchObject({ kind: 'ok' })
  expect(client.user).toBe('usrAnn')
})

test('an attach that was sent before a leave does not decide whether that has happened', async () => {
  const { client, node } = await connected()
  await client.loginToken('first')
  const ends: number[] = []
  await client.subscribe('slf', { ended: ({ code }) => ends.push(code) })
  let attach: string | undefined
  node.fault = (verb, { id }) => {
    if (verb !== 'sub') return verb === 'leave' ? 'silent' : undefined
    if (attach !== undefined) return 403
    attach = id
    return 'silent'
  }
  node.cut()
  await vi.waitUntil(() => attach !== undefined, 10_000)
  expect(await client.leave('slf', true)).toMatchObject({ kind: 'unknown', text: 'timeout' })
  for (const it of node.sessions) it.ctrl(attach, 200, 'ok', { topic: 'slf', params: { seq: 0 } })
  await expect.poll(() => ends, { timeout: 4_000 }).toEqual([403])
})
