import { setImmediate as turn } from 'node:timers/promises'
import { expect, test, vi } from 'vitest'
import type { Command } from '../../src/chat/command.ts'
import { meTopic } from '../../src/ids/topic-name.ts'
import { topicKinds } from '../../src/wire/topic-messages.ts'
import type { TopicMessage } from '../../src/wire/topic-messages.ts'
import { group, Scene } from '../conformance/topic.ts'
import { liveHeap } from '../session/heap.ts'
import type { Client, World } from './world.ts'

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
  return async () => {
    await world.settle()
    await turn()
    liveHeap() // collects the garbage
    return parts.filter((part) => part.deref() !== undefined).length
  }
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

  for (const _round of [1, 2]) {
    reader.got.length = 0
    for (let i = 0; i < 12; i++) reader.send(topic, command)
    // The second round shows that the memory was given back.
    expect(await held()).toBe(where === 'me' ? 0 : 4)
    for (let step = 0; unpaid.length > 0; step++) {
      for (const pay of unpaid.splice(0)) pay()
      if (step < 2) expect(await held()).toBeLessThan(5)
      else await world.settle()
    }
    expect(reader.got.filter((m) => m.ctrl?.params?.count === 5)).toHaveLength(12)
    expect(seqs(reader)).toHaveLength(12 * 5)
  }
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
  expect(await held()).toBe(4)
})
