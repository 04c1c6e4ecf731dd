import { setImmediate as turn } from 'node:timers/promises'
import { expect, onTestFinished, test, vi } from 'vitest'
import type { Command } from '../../src/chat/command.ts'
import type { InfoEvent } from '../../src/chat/event.ts'
import { maxHeldBytes, maxHeldEvents } from '../../src/edge/attachment.ts'
import type { Streamed } from '../../src/edge/backlog.ts'
import { LargeEvents } from '../../src/edge/large-events.ts'
import { ProxyTopic } from '../../src/edge/proxy-topic.ts'
import { meTopic } from '../../src/ids/topic-name.ts'
import { MemoryShare } from '../../src/limits.ts'
import { topicKinds } from '../../src/wire/topic-messages.ts'
import type { TopicMessage } from '../../src/wire/topic-messages.ts'
import { group, Scene } from '../conformance/topic.ts'
import { liveHeap } from '../session/heap.ts'
import { holdBack, missOne } from './held-back.ts'
import { proxyWorld } from './proxy-world.ts'
import { Client } from './world.ts'
import type { World } from './world.ts'

// Large messages that wait at an edge are bounded by bytes, and all of them arrive in the end (P4, P10).

const large = `word ${'x'.repeat(100_000)}`
const upTo = (last: number): number[] => Array.from({ length: last }, (_, i) => i + 1)
const seqs = (client: Client): number[] => client.data(group).map(([seq]) => seq)

/** Node 1 owns the group, and has the writer. Node 2 has the reader, and 1 MB each for pages and for backlogs. */
async function scene() {
  const nodes = { nodes: 2, owner: 1, place: (i: number) => i + 1, longAnswerBytes: 2_000_000 }
  const { world, clients } = await Scene.make(nodes, 2)
  return { world, writer: clients[0]!, reader: clients[1]! }
}

/** The result counts how many of the picked parts of messages to node 2 are still in memory. */
function follow(world: World, pick: (m: TopicMessage) => readonly object[]): () => Promise<number> {
  const { topics } = world.node(2)
  const parts: WeakRef<object>[] = []
  const receive = topics.receive.bind(topics)
  topics.receive = (from, m) => {
    parts.push(...pick(m).map((part) => new WeakRef(part)))
    return receive(from, m)
  }
  return () => stillThere(world, parts)
}

async function stillThere(world: World, parts: readonly WeakRef<object>[]): Promise<number> {
  await world.settle()
  await turn()
  liveHeap() // collects the garbage
  return parts.filter((part) => part.deref() !== undefined).length
}

const search: Command = {
  kind: 'get',
  query: { what: ['data'], data: { search: 'word', limit: 5 } },
}

test.each([
  ['history', group, { kind: 'get', query: { what: ['data'] } } as Command],
  ['searches', group, search],
  ['searches in all topics', 'me', search],
])('few pages are kept for %s that wait for a debt', async (_, where, command) => {
  const { world, writer, reader } = await scene()
  for (let i = 0; i < 5; i++) writer.publish(group, large)
  await reader.me()
  const held = follow(world, (m) => (m[0] === topicKinds.page ? [m[2]] : []))
  const unpaid: (() => void)[] = []
  const { debts } = world.node(2).hub
  vi.spyOn(debts, 'paid').mockImplementation(() => new Promise((pay) => unpaid.push(pay)))
  const topic = where === 'me' ? meTopic(reader.uid) : group

  const askOften = async (): Promise<void> => {
    for (let i = 0; i < 12; i++) reader.send(topic, command)
    expect(await held()).toBe(where === 'me' ? 0 : 2)
  }

  await askOften()
  for (let step = 0; unpaid.length > 0; step++) {
    for (const pay of unpaid.splice(0)) pay()
    if (step === 0) expect(await held()).toBeLessThan(3)
    else await world.settle()
  }
  expect(reader.got.filter((m) => m.ctrl?.params?.count === 5)).toHaveLength(12)
  expect(seqs(reader)).toHaveLength(5 + 12 * 5) // the first five came live
  await askOften() // the memory was given back
})

test('a session that ends gives back the memory of its pages', async () => {
  const { world, writer, reader } = await scene()
  for (let i = 0; i < 5; i++) writer.publish(group, large)
  const other = reader.beside('other')
  await other.sub(group)
  const held = follow(world, (m) => (m[0] === topicKinds.page ? [m[2]] : []))
  const unpaid: (() => void)[] = []
  const { debts } = world.node(2).hub
  vi.spyOn(debts, 'paid').mockImplementation(() => new Promise((pay) => unpaid.push(pay)))
  for (let i = 0; i < 6; i++) other.send(group, search)
  await world.settle()
  for (let i = 0; i < 6; i++) other.send(group, search) // their pages come after its end
  other.gone()
  for (const pay of unpaid.splice(0)) pay()
  expect(await held()).toBe(0)
  for (let i = 0; i < 6; i++) reader.send(group, search)
  expect(await held()).toBe(2)
})

/** The result counts the messages and notes of the group's stream that node 2 still has in memory. */
function followStream(world: World): () => Promise<number> {
  const events: WeakRef<object>[] = []
  const take = Reflect.get(ProxyTopic.prototype, 'events')
  ProxyTopic.prototype.events = function (term, streamed) {
    for (const event of streamed)
      if (event.kind === 'data' || event.kind === 'info') events.push(new WeakRef(event))
    take.call(this, term, streamed)
  }
  onTestFinished(() => void (ProxyTopic.prototype.events = take))
  return () => stillThere(world, events)
}

test('few large messages wait behind a catch-up, and all arrive in their places', async () => {
  const { world, writer, reader } = await scene()
  const held = followStream(world)
  for (const round of [1, 2]) {
    const letGo = await missOne(world, writer)
    for (let i = 0; i < 30; i++) writer.publish(group, large)
    await world.settle()
    writer.send(group, { kind: 'note', what: 'kp', seq: 0 })
    await world.settle()
    writer.publish(group, large)
    expect(await held()).toBeOneOf([12, 13]) // `next`, a megabyte, the note, and perhaps the latest
    letGo()
    await world.settle(1_000)
    expect(seqs(reader)).toEqual(upTo(round * 33))
    expect(reader.got.at(-2)).toMatchObject({ info: { what: 'kp' } })
  }
})

test('few large notes wait behind a catch-up, and a topic that is left gives their memory back', async () => {
  const { world, writer, reader } = await scene()
  const held = followStream(world)
  for (const _round of [1, 2]) {
    const letGo = await missOne(world, writer)
    const note = { kind: 'note', what: 'data', seq: 1, payload: Array(1_500).fill({}) } as const
    for (let i = 0; i < 30; i++) writer.send(group, note)
    expect(await held()).toBe(1 + 5)
    await reader.ask(group, { kind: 'leave', unsub: false })
    letGo()
    await reader.sub(group)
  }
})

test.each([1, 0])(
  'a note with the payload %i is also large by the name of its event',
  async (payload) => {
    const { world, writer } = await scene()
    const held = followStream(world)
    await missOne(world, writer)
    const event = 'x'.repeat(240_000)
    for (let i = 0; i < 30; i++)
      writer.send(group, { kind: 'note', what: 'data', seq: 1, event, payload })
    expect(await held()).toBe(1 + 5)
  },
)

test('few large messages wait for the answer to a {sub}, and all arrive', async () => {
  const { world, writer, reader } = await scene()
  const held = followStream(world)
  const letGo = holdBack(world, topicKinds.answer)
  const late = reader.beside('late')
  late.send(group, { kind: 'sub' })
  await world.settle()
  for (let i = 0; i < 60; i++) writer.publish(group, large)
  writer.publish(group, 'small')
  expect(await held()).toBe(Math.ceil(maxHeldBytes / large.length) + 1)
  letGo()
  await world.settle(1_000)
  expect([seqs(reader), seqs(late)]).toEqual([upTo(61), upTo(61)])
})

test('a message that did not wait for the answer to a {sub} does not come behind its deletion', async () => {
  const { world, writer, reader } = await scene()
  const letGo = holdBack(world, topicKinds.answer)
  const late = reader.beside('late')
  late.send(group, { kind: 'sub' })
  await world.settle()
  for (let i = 0; i < 45; i++) writer.publish(group, large)
  await world.settle()
  reader.send(group, { kind: 'del', what: 'msg', delseq: [{ low: 45 }], hard: false })
  await world.settle()
  letGo()
  await world.settle(500)
  expect(late.pres('del')).toHaveLength(1)
  expect(seqs(late)).toEqual(upTo(44))
})

test('nor does it if another session enters, for which the proxy fetches that message again', async () => {
  const { world, writer, reader } = await scene()
  const letFetch = holdBack(world, topicKinds.catchUp, 1)
  const letGo = holdBack(world, topicKinds.answer)
  const [late, other] = [reader.beside('late'), new Client(world, 2, writer.uid, 'other')]
  for (const client of [late, other]) client.send(group, { kind: 'sub' })
  await world.settle()
  for (let i = 0; i < 45; i++) writer.publish(group, large)
  await world.settle()
  reader.send(group, { kind: 'del', what: 'msg', delseq: [{ low: 45 }], hard: false })
  await world.settle()
  letGo()
  await world.settle()
  letFetch()
  await world.settle()
  expect([seqs(late), seqs(other)]).toEqual([upTo(44), upTo(45)])
})

test('if too much waits for the answer to a {sub}, the news of a deletion stays', () => {
  const { proxy, got, session } = proxyWorld()
  const late = session('late')
  const toAll = { kind: 'pres', to: 'attached', needs: 0, anyOf: 0 } as const
  proxy.events(1, [{ ...toAll, what: 'del', clear: 1, delseq: [{ low: 1 }] }])
  for (let i = 0; i < maxHeldEvents; i++) proxy.events(1, [{ ...toAll, what: 'upd' }])
  proxy.enter(late, 1, 0)
  expect(got).toHaveLength(maxHeldEvents)
  expect(got[0]).toMatchObject({ pres: { what: 'del' } })
})

/** From now on the steps of this user wait. The result lets those go that wait by then, and says if there were any. */
function inDebt(world: World, { uid }: Client): () => boolean {
  const unpaid: (() => void)[] = []
  vi.spyOn(world.node(2).hub.debts, 'paid').mockImplementation((payer) =>
    payer === uid ? new Promise((pay) => unpaid.push(pay)) : Promise.resolve(),
  )
  return () => unpaid.splice(0).map((pay) => pay()).length > 0
}

test.each([
  ['history', { what: ['data'] }],
  ['searches that find nothing', { what: ['data'], data: { search: 'other' } }],
] as const)('one user who waits for %s makes nobody else read twice', async (_, query) => {
  const nodes = { nodes: 2, owner: 1, place: () => 2, longAnswerBytes: 2_000_000 }
  const { world, clients } = await Scene.make(nodes, 2)
  const [greedy, other] = [clients[0]!, clients[1]!]
  for (let i = 0; i < 3; i++) greedy.publish(group, large)
  await world.settle()
  inDebt(world, greedy)
  for (let i = 0; i < 8; i++) greedy.send(group, { kind: 'get', query })
  await world.settle()
  const posted = vi.spyOn(world, 'post')
  // As when an app opens a chat: the page comes while the members are listed.
  other.send(group, { kind: 'get', query: { what: ['sub', 'data'] } })
  await world.settle()
  expect(other.got.at(-1)).toMatchObject({ ctrl: { code: 208, params: { count: 3 } } })
  expect(posted.mock.calls.filter(([, , m]) => m[0] === topicKinds.page)).toHaveLength(1)
})

test('a search counts with what it has found, not with what it has looked through', async () => {
  const { world, writer, reader } = await scene()
  for (let i = 0; i < 3; i++) writer.publish(group, large)
  await world.settle()
  const held = follow(world, (m) => (m[0] === topicKinds.page ? [m[2]] : []))
  inDebt(world, reader)
  const query = { what: ['data'], data: { search: 'other' } } as const
  for (let i = 0; i < 8; i++) reader.send(group, { kind: 'get', query })
  expect(await held()).toBe(8)
})

test('reactions wait only while there is room, and all arrive', async () => {
  const { world, writer, reader } = await scene()
  for (let i = 0; i < 5; i++) writer.publish(group, large)
  for (const seq of upTo(5)) await writer.ask(group, { kind: 'set', react: { seq, val: '👍' } })
  const held = follow(world, (m) =>
    (m[0] === topicKinds.answer ? m[3] : []).flatMap((part) => {
      if (part.kind === 'history') return part.reactions?.slice(0, 1) ?? []
      return part.kind === 'meta' ? [part.value as object] : []
    }),
  )
  const pay = inDebt(world, reader)
  const query = { what: ['data', 'react'], react: { limit: 4 }, withReactions: true } as const
  const ask = async (): Promise<void> => {
    reader.send(group, { kind: 'get', query })
    await world.settle()
  }
  reader.got.length = 0
  for (let i = 0; i < 6; i++) await ask()
  expect(await held()).toBe(2 + 2) // those of two pages, and two lists
  pay()
  expect(await held()).toBe(2) // none of a page between two steps
  while (pay()) await world.settle()
  const reacts = [{ val: '👍', count: 1, users: [writer.uid] }]
  const all = (kind: string) => reader.got.filter((m) => kind in m).map((m) => m[kind])
  expect(all('data')).toMatchObject(Array(6 * 5).fill({ react: reacts }))
  expect(all('meta')).toMatchObject(Array(6).fill({ react: Array(4).fill({ reacts }) }))
  for (let i = 0; i < 6; i++) await ask()
  expect(await held()).toBe(2 + 2) // the memory was given back
})

test('a topic keeps the signals of a call although others have filled the backlogs', () => {
  const backlogs = new LargeEvents(new MemoryShare(1, { set() {} }))
  const note = (sdp: string) =>
    ({ kind: 'info', what: 'call', event: 'offer', payload: { sdp } }) as unknown as InfoEvent
  backlogs.add({}, [], note(large))
  const [proxy, backlog] = [{}, []]
  for (let i = 0; i < 100; i++) backlogs.add(proxy, backlog, note('x'.repeat(10_000)))
  expect(backlog).toHaveLength(6)
})

test('invitations to calls count with their messages', () => {
  const backlogs = new LargeEvents(new MemoryShare(1_000_000, { set() {} }))
  const backlog: Streamed[] = []
  const invite = { kind: 'invite', message: { head: null, content: large } } as Streamed
  for (let i = 0; i < 100; i++) backlogs.add(backlog, backlog, invite)
  expect(backlog).toHaveLength(10)
})

test.each([
  ['a mark', { kind: 'info', what: 'recv' }, [3]],
  ['a small message', { kind: 'data', content: '1' }, [3]],
  ['a deletion', { kind: 'pres', what: 'del' }, [1, 2, 3]],
  ['an eviction', { kind: 'evict' }, [1, 2, 3]],
  ['a change of rights', { kind: 'modes' }, [1, 2, 3]],
])('messages without room are fetched together, if they may overtake %s', (_, between, numbers) => {
  const backlogs = new LargeEvents(new MemoryShare(0, { set() {} }))
  const backlog: Streamed[] = []
  for (const seq of upTo(3)) {
    backlogs.add(backlog, backlog, { kind: 'data', seq, content: large } as Streamed)
    backlogs.add(backlog, backlog, between as Streamed)
  }
  expect(backlog.flatMap((it) => (it.kind === 'passed' ? [it.seq] : []))).toEqual(numbers)
})
