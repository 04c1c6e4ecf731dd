import { expect } from 'vitest'
import { Conversations } from '../../bench/load/conversations.ts'
import type { TestCluster } from './cluster.ts'
import { apiKey } from './raw-client.ts'

/** People on all nodes write to each other, in both directions. Rejects unless each typing note, message and receipt arrives. */
export async function chatInPairs({ nodes }: TestCluster): Promise<void> {
  const [users, contacts, rounds] = [9, 4, 2]
  const urls = nodes.map(({ client }) => `ws://${client}/v0/channels?apikey=${apiKey}`)
  const chats = await Conversations.begin(urls, users, contacts)
  try {
    for (let round = 0; round < rounds; round++) {
      await Promise.all(Array.from({ length: users * contacts }, () => chats.publish('hello')))
    }
    expect(chats.takeTimes().receipts.count).toBe(users * contacts * rounds)
  } finally {
    chats.close()
  }
}
