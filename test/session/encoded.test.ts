import { expect, test } from 'vitest'
import { ServerMessage } from '../../src/edge/server-message.ts'
import { group, TestEdge } from './edge-fixture.ts'

test('P10: a message at which a codec throws ends the sessions that cannot get it, and no node', async () => {
  await using edge = await TestEdge.open()
  const client = await edge.client(await edge.user('ann'))
  await client.ask({ sub: { topic: group(1) } })
  const odd = new ServerMessage('{"data":{"seq":1}}')
  odd.as = () => {
    throw new TypeError('the codec cannot')
  }
  edge.topics.broadcast(group(1), odd)
  expect((await client.closed).code).toBe(1011)
})
