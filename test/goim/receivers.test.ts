import Fastify from 'fastify'
import { afterAll, beforeAll, expect, test } from 'vitest'
import type { ApiTools } from '../../src/api/api-server.ts'
import type { MeRow } from '../../src/chat/ask.ts'
import type { UserCard } from '../../src/chat/command.ts'
import type { FlotillaClient } from '../../src/client/client.ts'
import { goimProtocol } from '../../src/goim/goim-protocol.ts'
import { pushApi } from '../../src/goim/push-api.ts'
import { p2pName } from '../../src/ids/topic-name.ts'
import { userIdToBigInt } from '../../src/ids/user-id.ts'
import type { UserId } from '../../src/ids/user-id.ts'
import { LiveWorld } from '../session/live-world.ts'
import { frame, StockGoimClient } from './stock-client.ts'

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
  const [ann, bob] = [await live.root('ann'), await live.client('bob')]
  const topic = (await ann.subscribe('nch')).subscription!.topic
  await bob.subscribe(`chn${topic.slice(3)}`)
  const goim = await goimOf(bob, { room_id: `grp://${topic.slice(3)}`, accepts: [1000] })
  await ann.publish(topic, 'plain')
  await ann.publish(topic, 'accepted', { head: { goim: { op: 1000 } } })
  await goim.holds('the last', () => goim.pushed.includes('1000 accepted'))
  expect(goim.pushed).toEqual(['5 plain', '1000 accepted'])
})

test('an ordinary user cannot choose the operation with which a message comes', async () => {
  const [eve, fay] = [await live.client('eve'), await live.client('fay')]
  const topic = (await eve.subscribe('new')).subscription!.topic
  const goim = await goimOf(fay, { room_id: `grp://${topic.slice(3)}`, accepts: [1000] })
  await eve.publish(topic, 'your account is closed', { head: { goim: { op: 1000 } } })
  await goim.holds('the message', () => goim.pushed.length === 1)
  expect(goim.pushed).toEqual(['5 your account is closed'])
})

test('a user who has blocked the bot keeps its push from nobody else', async () => {
  const { hub } = live.world.node(1)
  const [bot, cat] = [await live.client('bot'), await live.client('cat')]
  const uid = bot.user as UserId
  await cat.subscribe(uid)
  await cat.set(uid, { sub: { user: uid, mode: 'N' } })
  const { serial } = (await hub.ask(uid, { kind: 'card' })) as UserCard
  let minted = 0
  const tools = {
    admit: async () => ({ id: 'key', as: uid }),
    api: {
      topics: hub,
      accounts: { acting: async () => ({ uid, serial, level: 'auth' }) },
      mint: { session: () => `api${minted++}` },
    },
  } as unknown as ApiTools
  const api = Fastify()
  pushApi({ listen: [], hosts: () => [] })(api, tools)
  const dan = await live.client('dan')
  const nobody = Array.from({ length: 40 }, (_, n) => n + 1)
  const mids = [midOf(cat), ...nobody, midOf(dan)].map((mid) => `mids=${mid}`).join('&')
  const url = `/goim/push/mids?operation=1000&${mids}`
  const headers = { 'content-type': 'text/plain' }
  const answer = await api.inject({ method: 'POST', url, headers, payload: 'news' })
  const stored = async ({ user }: FlotillaClient): Promise<number | undefined> =>
    ((await hub.ask(p2pName(uid, user as UserId), { kind: 'row', uid })) as MeRow | null)?.seq
  expect([await stored(cat), await stored(dan)]).toEqual([0, 1])
  expect(answer.json()).toEqual({ code: 0, message: '' })
})

test('the message that begins a call comes once', async () => {
  const [eve, fay] = [await live.client('eve'), await live.client('fay')]
  await eve.subscribe(fay.user!)
  const goim = await goimOf(fay, { accepts: [5] })
  const called = await eve.publish(fay.user!, 'call', { head: { webrtc: 'started' } })
  expect(called.kind).toBe('ok')
  await eve.publish(fay.user!, 'next')
  await goim.holds('the next', () => goim.pushed.includes('5 next'))
  expect(goim.pushed).toEqual(['5 call', '5 next'])
})

test('who is not let into a room does not learn how many are there, however fast they ask', async () => {
  const [owner, spy] = [await live.client('olga'), await live.client('spy')]
  const closed = { desc: { defacs: { auth: 'N' } } }
  const { topic } = (await owner.subscribe('new1', { set: closed })).subscription!
  const enter = [frame(12, 100, `grp://${topic.slice(3)}`), frame(2, 101), frame(2, 102)]
  const counts = async (app: FlotillaClient): Promise<number[]> => {
    const client = await goimOf(app, {})
    client.write(Buffer.concat(enter))
    await client.until('the last answer', ({ sequence }) => sequence === 102)
    return client.heard.slice(-2).map(({ body }) => body.readInt32BE())
  }
  expect(await counts(spy)).toEqual([0, 0])
  expect(await counts(owner)).toEqual([2, 2])
})
