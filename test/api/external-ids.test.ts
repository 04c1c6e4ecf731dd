import { expect, onTestFinished, test } from 'vitest'
import { startNode } from '../../src/node/start-node.ts'
import { ApiClient } from '../e2e/api-client.ts'

test('the refusal of an external id names the rule that it breaks', async () => {
  const node = await startNode()
  onTestFinished(() => node.close())
  const api = new ApiClient(node.api, await node.newAppKey())
  for (const [externalId, rule] of [
    ['shop:Ann Smith', 'no spaces'],
    [`shop:${'x'.repeat(201)}`, '200 characters'],
    ['Shop:42', 'small letters'],
    ['email:ann@example.org', 'email'],
  ] as const) {
    const { status, body } = await api.post('/v1/users', { externalId })
    expect([status, body.detail]).toEqual([422, expect.stringContaining(rule)])
  }
}, 60_000)
