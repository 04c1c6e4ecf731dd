import { expect, test } from 'vitest'
import type { Command } from '../../src/chat/command.ts'
import { meTopic } from '../../src/ids/topic-name.ts'
import { crowdedBytes, fullBytes } from '../../src/owner/large-answers.ts'
import { group, Scene } from '../conformance/topic.ts'
import type { Client } from './world.ts'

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
