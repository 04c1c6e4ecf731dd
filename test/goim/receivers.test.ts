import { afterAll, beforeAll, expect, test } from 'vitest'
import type { FlotillaClient } from '../../src/client/client.ts'
import { goimProtocol } from '../../src/goim/goim-protocol.ts'
import { userIdToBigInt } from '../../src/ids/user-id.ts'
import type { UserId } from '../../src/ids/user-id.ts'
import { LiveWorld } from '../session/live-world.ts'
import { StockGoimClient } from './stock-client.ts'

/** Real sockets, sessions and partitions of one node. */
let live: LiveWorld
const clients: StockGoimClient[] = []

beforeAll(async () => {
  live = await LiveWorld.open(1, {}, () => [
    goimProtocol({ listen: ['tcp://127.0.0.1:0'], trustsMids: true }),
  ])
})

afterAll(async () => {
  for (const client of clients) client.close()
  await live.close()
})

const midOf = ({ user }: FlotillaClient): bigint => userIdToBigInt(user as UserId)

async function goimOf(app: FlotillaClient, auth: object): Promise<StockGoimClient> {
  const client = await StockGoimClient.tcp(live.edges[0]!.otherPorts[0]!)
  clients.push(client)
  await client.auth({ mid: Number(midOf(app)), ...auth })
  return client
}

test('a reader of a channel gets its messages, whatever the connection accepts', async () => {
  const [ann, bob] = [await live.client('ann'), await live.client('bob')]
  const topic = (await ann.subscribe('nch')).subscription!.topic
  await bob.subscribe(`chn${topic.slice(3)}`)
  const goim = await goimOf(bob, { room_id: `grp://${topic.slice(3)}`, accepts: [1000] })
  await ann.publish(topic, 'plain')
  await ann.publish(topic, 'accepted', { head: { goim: { op: 1000 } } })
  await goim.holds('the last', () => goim.pushed.includes('1000 accepted'))
  expect(goim.pushed).toEqual(['5 plain', '1000 accepted'])
})
