import { afterAll, afterEach, beforeAll, expect, test, vi } from 'vitest'
import { ProxyTopic } from '../../src/edge/proxy-topic.ts'
import { bodies } from '../../src/kim/bodies.ts'
import { kimProtocol } from '../../src/kim/kim-protocol.ts'
import { statuses } from '../../src/kim/packets.ts'
import { Partition } from '../../src/partition/partition.ts'
import { LiveWorld } from '../session/live-world.ts'
import { kimSecret, StockKimClient } from './stock-client.ts'

// One login for each account, also if the notice of the next one meets trouble.

let live: LiveWorld
const clients: StockKimClient[] = []

beforeAll(async () => {
  const tokens = { secret: kimSecret, app: 'kim', makesAccounts: true }
  live = await LiveWorld.open(2, { upgradesPerAddress: 0 }, () => [
    kimProtocol({ listen: ['ws://127.0.0.1:0'], tokens, maxMessageBytes: 128 * 1024 }),
  ])
})

afterEach(() => void vi.restoreAllMocks())

afterAll(async () => {
  for (const client of clients) client.close()
  await live.close()
})

async function enter(account: string): Promise<StockKimClient> {
  const client = await StockKimClient.login(live.edges[1]!.otherPorts[0]!, account)
  clients.push(client)
  return client
}

/** The client asks for something, so it has all that was sent to it before. */
async function isReplaced(client: StockKimClient): Promise<boolean> {
  await client.ask('chat.offline.index', '', bodies.ack, {})
  return client.heard.some(({ header }) => header.flag === 2)
}

test('a login fails if the earlier one cannot be told', async () => {
  const first = await enter('ann')
  const ask: Partition['ask'] = Reflect.get(Partition.prototype, 'ask')
  const refusing = vi.spyOn(Partition.prototype, 'ask')
  refusing.mockImplementation(function (this: Partition, name, request, sink) {
    if (request.kind === 'replaces') sink.refused('queue-full')
    else ask.call(this, name, request, sink)
  })
  await expect(enter('ann')).rejects.toThrow(`cannot log in: ${statuses.failed}`)
  expect(await isReplaced(first)).toBe(false)
})

test('the later of two logins stays, if their answers overtake both notices', async () => {
  const held = vi.spyOn(ProxyTopic.prototype, 'events').mockImplementation(() => {})
  const [first, second] = [await enter('bob'), await enter('bob')]
  const { calls, contexts } = { ...held.mock }
  held.mockRestore()
  for (const [i, call] of calls.entries()) (contexts[i] as ProxyTopic).events(...call)
  expect([await isReplaced(first), await isReplaced(second)]).toEqual([true, false])
})
