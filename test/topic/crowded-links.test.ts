import { expect, test } from 'vitest'
import type { Command } from '../../src/chat/command.ts'
import { meTopic, p2pName } from '../../src/ids/topic-name.ts'
import { largeUpToBytes, sharedFromBytes } from '../../src/wire/link-fill.ts'
import { signalsUpToBytes, smallUpToBytes } from '../../src/wire/link-fill.ts'
import { group, Scene } from '../conformance/topic.ts'
import { unheard } from './unheard.ts'
import { Client } from './world.ts'

// Large calls and streams must not fill the links between an edge and an owner (P10).

const large = 'x'.repeat(100_000)
const [toOwner, toEdge] = ['2 1', '1 2']
const crowded = sharedFromBytes + 1
const note: Command = { kind: 'note', what: 'data', seq: 0, payload: large }
let changes = 0
const change = (): Command => ({ kind: 'set', desc: { private: { note: large, n: ++changes } } })
const refused = { code: 503, params: { error: 'queue-full' } }

/** Node 1 owns a group. Its two members are on node 2. */
async function scene() {
  const { world, clients } = await Scene.make({ nodes: 2, owner: 1, place: () => 2 }, 2)
  return { world, greedy: clients[0]!, other: clients[1]! }
}

test.each<[string, (client: Client) => void]>([
  ['messages', (client) => client.publish(group, large)],
  ['notes', (client) => client.send(group, note)],
  ['changes', (client) => client.send(group, change())],
])('who sends many large %s gets a share of a crowded link, and others go on', async (_, send) => {
  const { world, greedy, other } = await scene()
  world.waiting.set(toOwner, crowded)
  for (let i = 0; i < 40; i++) send(greedy)
  await world.settle()
  expect(world.waiting.get(toOwner)! - crowded).toBeLessThan(12 * large.length)
  expect(await other.ask(group, change())).toMatchObject({ code: 200 })
  expect(await greedy.ask(group, change())).toMatchObject(refused)
  await world.settle(1_000)
  expect(await greedy.ask(group, change())).toMatchObject({ code: 200 })
})

test('a full link takes only small calls, then none, and refused messages leave no hole', async () => {
  const { world, greedy, other } = await scene()
  world.waiting.set(toOwner, largeUpToBytes + 1)
  for (const content of ['one', large, 'two']) greedy.publish(group, content)
  await world.settle(200)
  world.waiting.set(toOwner, smallUpToBytes + 1)
  greedy.publish(group, 'refused')
  await world.settle()
  world.waiting.delete(toOwner)
  greedy.publish(group, 'three')
  await world.settle(200)
  expect(other.data(group).map(([, content]) => content)).toEqual(['one', 'two', 'three'])
})

test('a topic gets a share of a crowded link for its notes', async () => {
  const { world, greedy } = await scene()
  world.waiting.set(toEdge, crowded)
  for (let i = 0; i < 40; i++) {
    greedy.send(group, note)
    await world.settle(10)
  }
  await world.settle(100)
  const added = world.waiting.get(toEdge)! - crowded
  expect(added).toBeGreaterThan(large.length)
  expect(added).toBeLessThan(20 * large.length)
})

test('large notes that are released together do not pass a share as one', async () => {
  const { world, greedy } = await scene()
  world.waiting.set(toEdge, crowded)
  for (let i = 0; i < 40; i++) greedy.send(group, note)
  await world.settle()
  expect(world.waiting.get(toEdge)! - crowded).toBeLessThan(20 * large.length)
})

test('messages that a full link has not taken are fetched, once and in order', async () => {
  const { world, greedy, other } = await scene()
  world.waiting.set(toEdge, largeUpToBytes + 1)
  const contents = Array.from({ length: 6 }, (_, i) => `${i} ${large}`)
  for (const content of contents) {
    greedy.publish(group, content)
    greedy.send(group, { kind: 'note', what: 'kp', seq: 0 })
  }
  await world.settle(500)
  expect(world.waiting.get(toEdge)! - largeUpToBytes).toBeLessThan(large.length)
  world.waiting.delete(toEdge)
  await world.settle(2_000)
  expect(other.data(group).map(([, content]) => content)).toEqual(contents)
})

// Apps take a message as read by its author, and count what is unread from there.
test('who is only on `me` hears behind a full link of messages, and who wrote them', async () => {
  const { world, uids, clients } = await Scene.make({ nodes: 2, owner: 1, place: () => 1 }, 2)
  const phone = new Client(world, 2, uids[0]!, 'phone')
  await phone.me()
  world.waiting.set(toEdge, largeUpToBytes + 1)
  for (const client of clients) client.publish(group, large)
  await world.settle()
  world.waiting.delete(toEdge)
  await world.settle()
  expect(phone.pres('msg').map(({ seq, act }) => [seq, act])).toEqual([
    [1, undefined],
    [2, uids[1]],
  ])
})

/** Ann calls Ben, and he accepts. Meanwhile the link `full` takes nothing large. */
async function call(full?: string) {
  const { world, greedy: ann, other: ben } = await scene()
  const chat = p2pName(ann.uid, ben.uid)
  for (const client of [ann, ben]) await client.sub(chat)
  if (full !== undefined) world.waiting.set(full, largeUpToBytes + 1)
  const signal = (from: Client, event: string, payload = '') => {
    from.send(chat, { kind: 'note', what: 'call', seq: 1, event, payload })
    return world.settle(10)
  }
  const invite = { producer: '', n: 0, hash: 1, head: '{"webrtc":"started"}', content: '""' }
  await ann.ask(chat, { kind: 'pub', ...invite, noecho: false })
  await signal(ben, 'accept')
  return { world, ann, ben, signal }
}

const signalsOf = ({ got }: Client): string[] => got.flatMap(({ info }) => info?.event ?? [])

test.each([toOwner, toEdge])('a call begins while others fill the link %s', async (link) => {
  const { ann, ben, signal } = await call(link)
  await signal(ann, 'offer', 'v=0'.repeat(3_000))
  await signal(ben, 'answer', 'v=0'.repeat(3_000))
  expect([signalsOf(ann), signalsOf(ben)]).toEqual([['accept', 'answer'], ['offer']])
})

test.each([toOwner, toEdge])('signals of calls do not fill the link %s', async (link) => {
  const { world, ann, ben, signal } = await call(link)
  for (let i = 0; i < 20; i++) await signal(ann, 'offer', large)
  expect(signalsOf(ben).length).toBeLessThan(12)
  await signal(ben, 'answer', large)
  world.waiting.set(link, signalsUpToBytes + 1)
  await signal(ben, 'offer', large)
  expect(signalsOf(ann)).toEqual(['accept', 'answer'])
})

test('a full link takes a hang-up, of whose refusal no app would learn', async () => {
  const { world, ann, ben, signal } = await call()
  world.waiting.set(toOwner, smallUpToBytes + 1)
  await signal(ben, 'hang-up')
  world.waiting.delete(toOwner)
  await world.settle(2_000)
  expect(signalsOf(ann)).toContain('hang-up')
})

test('logins stay valid while a link is full', async () => {
  const { world, other } = await scene()
  world.waiting.set(toOwner, smallUpToBytes + 1)
  await world.settle(world.leaseMs + 1_000)
  expect(world.node(2).hub.isSure(other.sid)).toBe(true)
})

test('who was told that a chat is gone before their node could read their list hears of its return', async () => {
  const { world, uids, clients } = await Scene.make({ nodes: 3, owner: 1, place: () => 1 }, 2)
  const chat = p2pName(uids[0]!, uids[1]!)
  for (const client of clients) await client.sub(chat)
  world.waiting.set('1 3', largeUpToBytes)
  const phone = new Client(world, 3, uids[1]!, 'phone')
  phone.send(meTopic(phone.uid), { kind: 'sub' })
  await world.settle()
  await clients[1]!.ask(chat, { kind: 'leave', unsub: true })
  await unheard(world, () => clients[1]!.sub(chat))
  world.waiting.delete('1 3')
  await world.settle(2_000)
  const told = phone.got.map(({ pres }) => pres?.what)
  expect(told.filter((what) => what === 'gone' || what === 'acs')).toEqual(['gone', 'acs'])
})
