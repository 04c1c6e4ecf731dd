import { afterAll, beforeAll, expect, test, vi } from 'vitest'
import type { MeRow } from '../../src/chat/ask.ts'
import type { FlotillaClient } from '../../src/client/client.ts'
import type { UserId } from '../../src/ids/user-id.ts'
import { bodies, decodeBody } from '../../src/kim/bodies.ts'
import { kimProtocol } from '../../src/kim/kim-protocol.ts'
import { Session } from '../../src/session/session.ts'
import { LiveWorld } from '../session/live-world.ts'
import { kimSecret, StockKimClient } from './stock-client.ts'

let live: LiveWorld
const clients: StockKimClient[] = []

beforeAll(async () => {
  const tokens = { secret: kimSecret }
  live = await LiveWorld.open(1, { upgradesPerAddress: 0 }, () => [
    kimProtocol({ listen: ['ws://127.0.0.1:0'], tokens, maxMessageBytes: 128 * 1024 }),
  ])
})

afterAll(async () => {
  for (const client of clients) client.close()
  await live.close()
})

async function kimOf(account: string): Promise<StockKimClient> {
  const client = await StockKimClient.login(live.edges[0]!.otherPorts[0]!, account)
  clients.push(client)
  return client
}

const groupOf = async (app: FlotillaClient) =>
  (await app.createGroup({ fn: 'Lunch' })).subscription!.topic
const welcomes = ({ heard }: StockKimClient): string[] =>
  heard
    .filter(({ header }) => header.command === 'chat.group.create' && header.flag === 2)
    .map(({ header }) => header.dest)

test('an invitation that is sent again lifts no ban', async () => {
  const [ann, ben, carl] = await Promise.all(['ann', 'ben', 'carl'].map((it) => live.client(it)))
  const kim = await kimOf('ann')
  using mayApproach = vi.spyOn(Session.prototype, 'mayApproach').mockReturnValue(false)
  const made = await kim.ask('chat.group.create', '', bodies.newGroup, { members: ['ben', 'carl'] })
  const { groupId } = decodeBody(bodies.group, made.body)!
  await ben!.subscribe(groupId)
  await ann!.subscribe(groupId)
  await ann!.set(groupId, { sub: { user: ben!.user!, mode: 'N' } })
  await ann!.request('del', { topic: groupId, what: 'sub', user: ben!.user })
  const { hub } = live.world.node(1)
  const rowOf = async ({ user }: FlotillaClient) =>
    (await hub.ask(groupId, { kind: 'row', uid: user as UserId })) as MeRow | null
  expect(await rowOf(ben!)).toBeNull()
  mayApproach.mockRestore()
  await expect.poll(() => rowOf(carl!), { timeout: 10_000 }).not.toBeNull()
  const facts = async () => (await hub.ask(groupId, { kind: 'topic' })) as { restricted?: unknown }
  await kim.talk('group', groupId, 'behind the invitations')
  expect([await rowOf(ben!), (await facts()).restricted]).toEqual([null, [ben!.user]])
})

test('a client is not told of an old group as a new one when somebody else joins it', async () => {
  const [dora, eve] = [await live.client('dora'), await live.client('eve')]
  const { user } = dora
  const topic = await groupOf(dora)
  const kim = await kimOf('dora')
  await eve.subscribe(topic)
  const next = await groupOf(eve)
  await eve.set(next, { sub: { user: user! } })
  await kim.holds('the new group', () => welcomes(kim).includes(next))
  expect(welcomes(kim)).toEqual([next])
})

test('P10: changes of rights by a stranger do not pile up before the pushes of a client', async () => {
  const [fay, zeno] = [await live.client('fay'), await live.client('zeno')]
  const user = fay.user!
  const topic = await groupOf(zeno)
  await zeno.set(topic, { sub: { user } })
  const kim = await kimOf('fay')
  const { debts } = live.world.node(1).hub
  const debt = Promise.withResolvers<void>()
  using paid = vi.spyOn(debts, 'paid')
  paid.mockImplementation((payer) => (payer === user ? debt.promise : undefined))
  for (let n = 0; n < 40; n++) await zeno.set(topic, { sub: { user, mode: n % 2 ? 'JR' : 'JRW' } })
  debt.resolve()
  await zeno.publish(topic, 'behind them')
  await kim.holds('the message', () => kim.pushes.length === 1)
  expect(welcomes(kim)).toEqual([topic])
})
