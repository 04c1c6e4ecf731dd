import { setImmediate as turn } from 'node:timers/promises'
import { expect, test, vi } from 'vitest'
import type { Command } from '../../src/chat/command.ts'
import { meTopic, p2pName } from '../../src/ids/topic-name.ts'
import { limits } from '../../src/limits.ts'
import { crowdedBytes, fullBytes } from '../../src/owner/large-answers.ts'
import { topicKinds } from '../../src/wire/topic-messages.ts'
import { group, Scene } from '../conformance/topic.ts'
import { liveHeap } from '../session/heap.ts'
import { Client } from './world.ts'

// Small requests with large answers must not fill the link from an owner to an edge (P10).

const large = 'x'.repeat(100_000)
const link = '1 2'
const desc: Command = { kind: 'get', query: { what: ['desc'] } }
const refused = { code: 503, params: { error: 'queue-full' } }

/** Node 1 owns a group with a large description and a large message. Its two members are on node 2. */
async function scene() {
  const { world, clients } = await Scene.make({ nodes: 2, owner: 1, place: () => 2 }, 2)
  const [greedy, other] = [clients[0]!, clients[1]!]
  await greedy.ask(group, { kind: 'set', desc: { public: { note: large } } })
  greedy.publish(group, large)
  await greedy.me()
  return { world, greedy, other }
}

test.each<[string, (client: Client, i: number) => void]>([
  ['descriptions', (client) => client.send(group, desc)],
  ['history', (client) => client.send(group, { kind: 'get', query: { what: ['data'] } })],
  [
    'lists',
    (client) => client.send(meTopic(client.uid), { kind: 'get', query: { what: ['sub'] } }),
  ],
  [
    'descriptions with {sub}',
    (client, i) => client.beside(`more${i}`).send(group, { kind: 'sub', get: { what: ['desc'] } }),
  ],
])('who asks for many %s gets a share of a crowded link, and others go on', async (_, ask) => {
  const { world, greedy, other } = await scene()
  world.waiting.set(link, crowdedBytes)
  for (let i = 0; i < 40; i++) ask(greedy, i)
  await world.settle()
  expect(world.waiting.get(link)! - crowdedBytes).toBeLessThan(14 * large.length)
  expect(await other.ask(group, desc)).toMatchObject({ desc: { public: { note: large } } })
  expect(await greedy.ask(group, desc)).toMatchObject(refused)
  await world.settle(1_000)
  expect(await greedy.ask(group, desc)).toHaveProperty('desc')
})

test.each([
  ['one long text', [large]],
  ['many short ones', Array.from({ length: 8_000 }, (_, i) => `answer ${i}`)],
])('refused reactions fill no link, although aux.react lists %s', async (_, react) => {
  const { world, greedy } = await scene()
  await greedy.ask(group, { kind: 'set', aux: { react } })
  world.waiting.set(link, crowdedBytes)
  const wrong: Command = { kind: 'set', react: { seq: 1, val: 'no' } }
  for (let i = 0; i < 40; i++) expect(await greedy.ask(group, wrong)).toMatchObject({ code: 400 })
  expect(world.waiting.get(link)! - crowdedBytes).toBeLessThan(large.length)
})

test('while a link is full nobody reads, but sessions attach, publish and keep their logins', async () => {
  const { world, greedy, other } = await scene()
  world.waiting.set(link, fullBytes + 1)
  expect(await other.ask(group, desc)).toMatchObject(refused)
  const late = other.beside('late')
  await late.sub(group, { get: { what: ['desc', 'data'] } })
  await world.settle(world.leaseMs + 1_000)
  greedy.publish(group, 'two')
  await world.settle()
  expect(late.got).toMatchObject([{ ctrl: { code: 200 } }, { ctrl: refused }, { data: { seq: 2 } }])
})

test('a node catches up when its link has room again', async () => {
  const { world, greedy, other } = await scene()
  world.cut.add(link)
  greedy.publish(group, 'lost')
  await world.settle()
  world.cut.clear()
  world.waiting.set(link, fullBytes + 1)
  greedy.publish(group, 'next')
  await world.settle()
  expect(other.data(group).map(([seq]) => seq)).toEqual([1])
  world.waiting.clear()
  await world.settle(1_000)
  expect(other.data(group).map(([seq]) => seq)).toEqual([1, 2, 3])
})

test("who asks for a user's card again and again does not use up that user's share", async () => {
  const { world, other } = await scene()
  await other.me()
  await other.ask(meTopic(other.uid), { kind: 'set', desc: { public: { note: large } } })
  world.waiting.set(link, crowdedBytes)
  for (let i = 0; i < 40; i++) void world.node(2).hub.ask(other.uid, { kind: 'card' })
  await world.settle()
  expect(await other.ask(group, desc)).toHaveProperty('desc')
})

test('pages of history do not pile up while their user is in debt, and all arrive afterwards', async () => {
  const { world, greedy } = await scene()
  for (let i = 0; i < 4; i++) greedy.publish(group, large)
  const sessions = Array.from({ length: 40 }, (_, i) => greedy.beside(`more${i}`))
  for (const session of sessions) await session.sub(group)
  const { topics, hub } = world.node(2)
  const pages: WeakRef<object>[] = []
  const receive = topics.receive.bind(topics)
  topics.receive = (from, m) => {
    if (m[0] === topicKinds.page) pages.push(new WeakRef(m[2]))
    return receive(from, m)
  }
  const unpaid: (() => void)[] = []
  vi.spyOn(hub.debts, 'paid').mockImplementation(() => new Promise((pay) => unpaid.push(pay)))
  vi.spyOn(hub.debts, 'waitingOf').mockImplementation(() => unpaid.length)
  const held = async (): Promise<number> => {
    await world.settle()
    await turn()
    liveHeap() // collects the garbage
    return pages.filter((page) => page.deref() !== undefined).length
  }

  for (const session of sessions) session.send(group, { kind: 'get', query: { what: ['data'] } })
  expect(await held()).toBeLessThan(20)
  expect(pages).toHaveLength(40)
  while (unpaid.length > 0) {
    for (const pay of unpaid.splice(0)) pay()
    expect(await held()).toBeLessThan(5)
  }
  for (const session of sessions) {
    expect(session.data(group).map(([seq]) => seq)).toEqual([5, 4, 3, 2, 1])
    expect(session.got.at(-1)).toMatchObject({ ctrl: { code: 208, params: { count: 5 } } })
  }
})

test('the card that a login needs comes when its link has room again', async () => {
  const { world, other } = await scene()
  world.waiting.set(link, fullBytes + 1)
  const card = world.node(2).hub.ask(other.uid, { kind: 'card' })
  await world.settle(1_000)
  world.waiting.clear()
  await world.settle(1_000)
  expect(await card).toMatchObject({ state: 'ok' })
})

test('while a link stays full, such a question is asked only a few times, and ends in time', async () => {
  const { world, other } = await scene()
  world.waiting.set(link, fullBytes + 1)
  const post = world.post.bind(world)
  let asked = 0
  world.post = (from, to, m) => {
    if (m[0] === topicKinds.entityRequest && m[3].kind === 'card') asked++
    return post(from, to, m)
  }
  const answers: unknown[] = []
  void world
    .node(2)
    .hub.ask(other.uid, { kind: 'card' })
    .then((card) => answers.push(card))
  await world.settle(4_000)
  expect(answers).toEqual([undefined])
  expect(asked).toBeLessThan(6)
})

test.each([
  ['hears of its first message', [], [1]],
  ['does not hear of its first message behind the second', ['second'], [2]],
])('who gets a new chat while a link is full %s', async (_, later, heard) => {
  const { world, greedy, other } = await scene()
  await other.me()
  // The first message is there before the owner of the chat knows who listens.
  const post = world.post.bind(world)
  const held: (() => void)[] = []
  world.post = (from, to, m) =>
    m[0] === topicKinds.watch ? held.push(() => post(from, to, m)) > 0 : post(from, to, m)
  const chat = p2pName(greedy.uid, other.uid)
  const writer = new Client(world, 1, greedy.uid, 'writer')
  await writer.sub(chat)
  writer.publish(chat, 'first')
  await world.settle()
  world.waiting.set(link, fullBytes + 1)
  for (const send of held) send()
  await world.settle()
  for (const text of later) writer.publish(chat, text)
  await world.settle()
  world.waiting.clear()
  await world.settle(1_000)
  expect(other.pres('msg').map(({ seq }) => seq)).toEqual(heard)
})

test.each([
  ['a page that was dropped', 16, { low: 4, hi: 6 }, [6, 3, 2]],
  ['all of a page that was dropped', 16, { low: 2, hi: 7 }, []],
  ['a later page', 0, { low: 2, hi: 3 }, [6, 5, 4, 3]],
])('messages of %s count although they were deleted meanwhile', async (_, unpaid, gone, shown) => {
  const { world, greedy, other } = await scene()
  for (let i = 0; i < 5; i++) greedy.publish(group, large)
  await world.settle()
  const { debts } = world.node(2).hub
  let pay!: () => void
  vi.spyOn(debts, 'paid').mockReturnValue(new Promise((resolve) => (pay = resolve)))
  vi.spyOn(debts, 'waitingOf').mockReturnValue(unpaid)
  other.got.length = 0
  other.send(group, { kind: 'get', query: { what: ['data'], data: { limit: 5 } } })
  await world.settle()
  await greedy.ask(group, { kind: 'del', what: 'msg', delseq: [gone], hard: true })
  pay()
  await world.settle()
  expect(other.data(group).map(([seq]) => seq)).toEqual(shown)
  // With less than its limit, the client would take this page for the last one.
  expect(other.got.at(-1)).toMatchObject({ ctrl: { code: 208, params: { count: 5 } } })
})

test('a question that was refused after a long wait is not asked again: its answer would come too late', async () => {
  const { world, other } = await scene()
  world.waiting.set(link, fullBytes + 1)
  const post = world.post.bind(world)
  let asked = 0
  world.post = (from, to, m) => {
    if (m[0] !== topicKinds.entityRequest || m[3].kind !== 'card') return post(from, to, m)
    world.time.after(limits.maxWaitAtOwnerMs, () => post(from, to, m))
    return ++asked > 0
  }
  void world.node(2).hub.ask(other.uid, { kind: 'card' })
  await world.settle(limits.requestDeadlineMs)
  expect(asked).toBe(1)
})
