import { expect, onTestFinished, test, vi } from 'vitest'
import { FlotillaClient } from '../../src/client/client.ts'
import { partitionOf } from '../../src/ids/routing-key.ts'
import { startNode } from '../../src/node/start-node.ts'
import * as handover from '../../src/placement/handover.ts'
import { ApiClient } from '../e2e/api-client.ts'

// To see a partition stay would take three nodes, and the 10 s in which nothing is lent. test/placement/handover.test.ts has the rule.
test('a node tells its handover how many topics are open in each partition', async () => {
  const { Handover } = handover
  let given: handover.HandoverDeps | undefined
  const made = vi.spyOn(handover, 'Handover').mockImplementation(function (deps) {
    return new Handover((given = deps))
  })
  onTestFinished(() => made.mockRestore())
  const node = await startNode()
  onTestFinished(() => node.close())
  const api = new ApiClient(node.api, await node.newAppKey())
  await api.post('/v1/users', { login: 'anna', password: 'correct horse' })
  const client = new FlotillaClient({ addresses: [node.client], apiKey: node.apiKey })
  onTestFinished(() => client.close())
  await client.connect()
  await client.login('anna', 'correct horse')

  const counts = (): number[] => [1, 2, 3, 4].map((partition) => given!.openTopics(partition))
  const expected = counts()
  for (let n = 0; n < 5; n++) {
    const { subscription } = await client.createGroup({})
    expected[partitionOf(subscription!.topic, 4) - 1]!++
    expect(counts()).toEqual(expected)
  }
})
