import Fastify from 'fastify'
import { afterAll, beforeAll, expect, onTestFinished, test, vi } from 'vitest'
import type { ApiTools } from '../../src/api/api-server.ts'
import type { FlotillaClient } from '../../src/client/client.ts'
import { work } from '../../src/edge/work-debts.ts'
import { goimProtocol } from '../../src/goim/goim-protocol.ts'
import { pushApi } from '../../src/goim/push-api.ts'
import { userIdToBigInt } from '../../src/ids/user-id.ts'
import type { UserId } from '../../src/ids/user-id.ts'
import { KimAccounts } from '../../src/kim/accounts.ts'
import { bodies, decodeBody } from '../../src/kim/bodies.ts'
import { kimProtocol } from '../../src/kim/kim-protocol.ts'
import type { ProtocolServices } from '../../src/session/client-protocol.ts'
import { StockGoimClient } from '../goim/stock-client.ts'
import { LiveWorld } from '../session/live-world.ts'
import { kimSecret, StockKimClient } from './stock-client.ts'

/** Translators ask owners beside their sessions, where no bound of lists and descriptions holds. So the answers must be small. */
const filler = 'x'.repeat(100_000)
let live: LiveWorld
let zeno: FlotillaClient
let ann: StockKimClient
let annId: UserId
let topic: string

beforeAll(async () => {
  const tokens = { secret: kimSecret }
  live = await LiveWorld.open(1, { upgradesPerAddress: 0 }, () => [
    kimProtocol({ listen: ['ws://127.0.0.1:0'], tokens, maxMessageBytes: 128 * 1024 }),
    goimProtocol({ listen: ['tcp://127.0.0.1:0'], trustsMids: true }),
  ])
  zeno = await live.client('zeno')
  await zeno.subscribe('me')
  await zeno.set('me', { desc: { public: { fn: 'Zeno', photo: { ref: '/z.png', data: filler } } } })
  topic = (await zeno.createGroup({ fn: 'Large', note: 'About', filler })).subscription!.topic
  const app = await live.client('ann')
  annId = app.user as UserId
  await app.subscribe(topic)
  await app.subscribe(zeno.user!)
  await app.set(zeno.user!, { desc: { private: { filler } } })
  app.close()
  ann = await StockKimClient.login(live.edges[0]!.otherPorts[0]!, 'ann')
})

afterAll(async () => {
  ann.close()
  await live.close()
})

/** The kinds of the questions whose answers hold the filler, from now on. */
function largeAnswers(): string[] {
  const { hub } = live.world.node(1)
  const kinds: string[] = []
  for (const method of ['ask', 'askIfReadable', 'order'] as const) {
    const real = hub[method].bind(hub) as typeof hub.ask
    const spy = vi.spyOn(hub, method as 'ask').mockImplementation(async (...question) => {
      const answer = await real(...question)
      if (JSON.stringify(answer ?? null).includes(filler)) kinds.push(question[1].kind)
      return answer
    })
    onTestFinished(() => spy.mockRestore())
  }
  return kinds
}

test('P10: pushes, talking and the index fetch no descriptions', async () => {
  const large = largeAnswers()
  await zeno.publish(topic, 'hello')
  await ann.holds('the push', () => ann.pushes.length === 1)
  expect(ann.pushes).toMatchObject([{ sender: 'zeno' }])
  await ann.talk('group', topic, 'hello, too')
  await ann.index()
  expect(large).toEqual([])
})

test('P10: nor does the news of a group', async () => {
  const { topic: next } = (await zeno.createGroup({ fn: 'Next', filler })).subscription!
  const large = largeAnswers()
  await zeno.set(next, { sub: { user: annId } })
  await ann.until('the group', ({ header }) => header.dest === next)
  expect(large).toEqual([])
})

test('P10: the details of a group fetch its description once, and pay for it', async () => {
  const large = largeAnswers()
  const { debts } = live.world.node(1).hub
  using charge = vi.spyOn(debts, 'charge')
  const { body } = await ann.ask('chat.group.detail', '', bodies.group, { groupId: topic })
  expect(decodeBody(bodies.groupDetail, body)).toMatchObject({
    introduction: 'About',
    members: [{ account: 'zeno', alias: 'Zeno', avatar: '/z.png' }, { account: 'ann' }],
  })
  expect(large).toEqual(['topic'])
  const bills = charge.mock.calls.filter(([payer]) => payer === annId).map(([, ms]) => ms)
  expect(Math.max(...bills)).toBeGreaterThanOrEqual(filler.length * work.byteOut)
})

test('P10: the members of a group share the question for the name of its sender', async () => {
  const { hub } = live.world.node(1)
  using ask = vi.spyOn(hub, 'ask')
  const accounts = new KimAccounts({ topics: hub } as unknown as ProtocolServices)
  const names = await Promise.all([1, 2, 3].map(() => accounts.nameOf(zeno.user as UserId)))
  expect([names, ask.mock.calls.length]).toEqual([['zeno', 'zeno', 'zeno'], 1])
})

test('P10: a client of goim that comes fetches no descriptions', async () => {
  await zeno.subscribe(annId)
  await zeno.publish(annId, 'missed')
  const large = largeAnswers()
  const goim = await StockGoimClient.tcp(live.edges[0]!.otherPorts[1]!)
  onTestFinished(() => goim.close())
  await goim.auth({ mid: Number(userIdToBigInt(annId)), accepts: [5] })
  await goim.holds('what it has missed', () => goim.pushed.length === 1)
  expect(large).toEqual([])
})

test("P10: nor does goim's list of the fullest rooms", async () => {
  const large = largeAnswers()
  const sessions = { top: async () => [{ topic, sessions: 2 }] }
  const tools = { api: { hub: live.world.node(1).hub, sessions }, admit: async () => ({}) }
  const app = Fastify()
  pushApi({ listen: [], hosts: () => [] })(app, tools as unknown as ApiTools)
  const answer = await app.inject('/goim/online/top?type=grp&limit=5')
  expect([answer.json().data, large]).toEqual([[{ room_id: topic.slice(3), count: 2 }], []])
})
