import { afterAll, beforeAll, expect, test } from 'vitest'
import type { MeRow } from '../../src/chat/ask.ts'
import type { UserId } from '../../src/ids/user-id.ts'
import { bodies, decodeBody, encodeBody } from '../../src/kim/bodies.ts'
import { kimProtocol } from '../../src/kim/kim-protocol.ts'
import { statuses, writePacket } from '../../src/kim/packets.ts'
import { liveHeap } from '../session/heap.ts'
import { LiveWorld } from '../session/live-world.ts'
import { kimSecret, StockKimClient } from './stock-client.ts'

const maxMessageBytes = 128 * 1024
let live: LiveWorld
let ann: StockKimClient
let bob: StockKimClient

beforeAll(async () => {
  const tokens = { secret: kimSecret, makesAccounts: true }
  live = await LiveWorld.open(3, { upgradesPerAddress: 0 }, () => [
    kimProtocol({ listen: ['ws://127.0.0.1:0'], tokens, maxMessageBytes }),
  ])
  const port = live.edges[0]!.otherPorts[0]!
  ann = await StockKimClient.login(port, 'ann')
  bob = await StockKimClient.login(port, 'bob')
})

afterAll(async () => {
  for (const client of [ann, bob]) client.close()
  await live.close()
})

/** It fits into a packet, and not into a message of the session. */
const long = 'a line\n'.repeat(18_000)

test('what is too long only as a request of the session is refused, and its sender talks on', async () => {
  const talked = await ann.ask('chat.user.talk', 'bob', bodies.talk, { type: 1, body: long })
  const made = await ann.ask('chat.group.create', '', bodies.newGroup, { introduction: long })
  for (const { header } of [talked, made]) expect(header.status).toBe(statuses.malformed)
  await ann.talk('user', 'bob', 'shorter')
  await bob.holds('it', () => bob.pushes.length > 0)
  expect(bob.pushes.map(({ body }) => body)).toEqual(['shorter'])
})

test('a stranger can neither fill the list of somebody who is online nor leave them a group', async () => {
  const { hub } = live.world.node(1)
  const { uid } = (await hub.ask('nam:basic:bob', { kind: 'login-find' })) as { uid: UserId }
  const stranger = await live.client('zeno')
  const card = { fn: 'Trap', photo: 'x'.repeat(100_000) }
  const { topic } = (await stranger.createGroup(card)).subscription!
  await stranger.set(topic, { sub: { user: uid, mode: 'JRWPAS' } })
  await bob.until('the group', ({ header }) => header.command === 'chat.group.create')
  const row = async () => (await hub.ask(topic, { kind: 'row', uid })) as MeRow | null
  expect(Object.keys((await row())?.public ?? {})).toEqual(['fn'])
  await stranger.request('del', { what: 'user', hard: true })
  await expect.poll(row, { timeout: 10_000 }).toBeNull()
})

test('a connection keeps nothing of the groups that it could not enter', async () => {
  const length = 100_000
  const heapAfter = async (first: number, count: number): Promise<number> => {
    for (let n = first; n < first + count; n++) {
      const groupId = `grp${n}`.padEnd(length, 'x')
      const { header } = await ann.ask('chat.group.join', '', bodies.groupMember, { groupId })
      expect(header.status).not.toBe(statuses.ok)
    }
    return liveHeap()
  }
  const before = await heapAfter(0, 5)
  expect(((await heapAfter(5, 40)) - before) / 40).toBeLessThan(length / 2)
})

test('different messages with one sequence get their own answers, also if they are under way together', async () => {
  // An id is not looked up, so the session gets all three at once.
  const found = await live.world.node(1).hub.ask('nam:basic:bob', { kind: 'login-find' })
  const header = {
    command: 'chat.user.talk',
    dest: (found as { uid: UserId }).uid,
    sequence: 1_000,
  }
  await ann.talk('user', header.dest, 'before')
  for (const body of ['first', 'second', long]) {
    ann.write(writePacket(header, encodeBody(bodies.talk, { type: 1, body })))
  }
  const answers = () => ann.heard.filter((it) => it.header.sequence === header.sequence)
  await ann.holds('all answers', () => answers().length === 3)
  expect(answers().map((it) => it.header.status)).toEqual([0, 0, statuses.malformed])
  await bob.holds('the second', () => bob.pushes.at(-1)?.body === 'second')
  const ids = [0, 1].map((n) => decodeBody(bodies.talked, answers()[n]!.body)!.messageId)
  expect(ids).toEqual(bob.pushes.slice(-2).map(({ messageId }) => messageId))
})

test('who is banned from a chat or a group is refused, and a stranger to a group changes no members', async () => {
  const tina = await live.client('tina')
  await ann.talk('user', 'tina', 'hello')
  const found = await live.world.node(1).hub.ask('nam:basic:ann', { kind: 'login-find' })
  const { uid } = found as { uid: UserId }
  const groupId = (await tina.createGroup({})).subscription!.topic
  const change = async (command: string, account: string): Promise<number> =>
    (await ann.ask(`chat.group.${command}`, '', bodies.groupMember, { account, groupId })).header
      .status
  expect([await change('join', 'bob'), await change('quit', 'tina')]).toEqual([105, 105])
  expect([await change('join', 'nobody'), await change('join', '')]).toEqual([100, 0])
  await tina.set(groupId, { sub: { user: uid, mode: 'N' } })
  await tina.subscribe(uid)
  await tina.set(uid, { sub: { user: uid, mode: 'N' } })
  expect(await change('join', '')).toBe(105)
  const again = await ann.ask('chat.user.talk', 'tina', bodies.talk, { type: 1, body: 'again' })
  expect(again.header.status).toBe(105)
})
