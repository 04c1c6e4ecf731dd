import { expect, test } from 'vitest'
import { uncountedTopics, watchBytes, WatchCosts } from '../../src/edge/watch-costs.ts'
import { work } from '../../src/edge/work-debts.ts'
import { grpTopic, meTopic } from '../../src/ids/topic-name.ts'
import { noMetrics } from '../../src/ports.ts'
import { anna, ben } from '../chat/world.ts'
import { Scene } from '../conformance/topic.ts'
import type { Client, World } from './world.ts'

/** The share is twice that: room for 20 counted topics, and for 10 of one user. */
const longAnswerBytes = 10 * watchBytes
const nodes = { nodes: 1, owner: 1, place: () => 1, longAnswerBytes }

/** Puts further topics into the user's list. */
async function list(world: World, { uid }: Client, from: number, to: number): Promise<void> {
  const facts = Array.from({ length: to - from }, (_, n) => {
    const fact = { kind: 'list', topic: grpTopic(9, from + n), gone: false, at: 1 } as const
    return { counter: from + n + 1, item: { to: uid, fact } }
  })
  world.node(1).hub.carry(99, world.groupOf(uid).id, facts, () => {})
  await world.settle()
}

const closable = (client: Client) => Object.assign(client, { tooSlow: () => client.gone() })

test('P10: a user pays for their watches when they change or end, but not when they come', async () => {
  const { world, clients } = await Scene.make(nodes, 1)
  const [user] = clients as [Client]
  const { debts } = world.node(1).hub
  await list(world, user, 1, 100)
  const watchesPaid = async (step: () => unknown): Promise<number> => {
    const before = debts.chargedMs
    await step()
    await world.settle()
    return Math.round((debts.chargedMs - before) / work.watch / 100)
  }
  expect([
    await watchesPaid(() => user.me()),
    await watchesPaid(() => user.ask(meTopic(user.uid), { kind: 'set', sub: { mode: 'JS' } })),
    await watchesPaid(() => user.gone()),
  ]).toEqual([0, 1, 1])
})

test('P10: a session whose list finds no room is closed, when the list grows and when it comes; root is not', async () => {
  const { world, clients } = await Scene.make(nodes, 1)
  const user = closable(clients[0]!)
  const { hub } = world.node(1)
  await list(world, user, 1, uncountedTopics + 10)
  expect([(await user.me()).code, user.hasEnded]).toEqual([200, false])
  await list(world, user, uncountedTopics + 10, uncountedTopics + 11)
  expect([user.hasEnded, hub.topics]).toEqual([true, 0])

  const again = closable(user.beside('again'))
  again.send(meTopic(user.uid), { kind: 'sub' })
  await world.settle()
  expect([again.hasEnded, hub.topics]).toEqual([true, 0])

  const root = closable(user.beside('root'))
  root.level = 'root'
  expect([(await root.me()).code, root.hasEnded]).toEqual([200, false])
})

test('a long list may take as much as it leaves free, keeps what it has, and a usual one needs no room', () => {
  const costs = new WatchCosts({ longAnswerBytes, metrics: noMetrics, debts: undefined as never })
  const admits = (uid: typeof anna, more: number) => costs.admits(uid, uncountedTopics + more)
  expect([admits(anna, 11), admits(anna, 10)]).toEqual([false, true])
  expect([admits(ben, 0), admits(ben, 6), admits(ben, 5)]).toEqual([true, false, true])
  expect(admits(anna, 10)).toBe(true)
  costs.release(anna)
  expect(admits(ben, 10)).toBe(true)
})
