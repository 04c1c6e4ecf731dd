import { afterAll, beforeAll, expect, test } from 'vitest'
import { freePorts } from '../../src/node/free-ports.ts'
import { startNode } from '../../src/node/start-node.ts'
import type { EmbeddedNode } from '../../src/node/start-node.ts'
import { ApiClient } from '../e2e/api-client.ts'
import { RawClient } from '../e2e/raw-client.ts'

let node: EmbeddedNode
let api: ApiClient

beforeAll(async () => {
  const [port] = await freePorts(1, '127.0.0.1')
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
