import { test } from 'vitest'
import { chatInPairs } from './chats.ts'
import { TestCluster } from './cluster.ts'

test('messages in chats of two are typed, sent, received and read across three nodes', async () => {
  await using cluster = await TestCluster.start(3)
  await cluster.settled(['n1', 'n2', 'n3']) // a handover may lose a note, or an answer
  await chatInPairs(cluster)
  await cluster.digestsAgree()
})
