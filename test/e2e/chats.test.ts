import { test } from 'vitest'
import { chatInPairs } from './chats.ts'
import { TestCluster } from './cluster.ts'

test('messages in chats of two are typed, sent, received and read across three nodes', async () => {
  await using cluster = await TestCluster.start(3)
  await chatInPairs(cluster)
  await cluster.digestsAgree()
})
