import { expect, test } from 'vitest'
import { uncountedTopics, watchBytes, WatchCosts } from '../../src/edge/watch-costs.ts'
import { work, WorkDebts } from '../../src/edge/work-debts.ts'
import { grpTopic, meTopic } from '../../src/ids/topic-name.ts'
import { noMetrics, silentLogger } from '../../src/ports.ts'
import { anna, ben } from '../chat/world.ts'
import { Scene } from '../conformance/topic.ts'
import { VirtualTime } from '../peer/virtual-time.ts'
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

/** The costs on a node that has too much to do. */
function strained() {
  const time = new VirtualTime(0)
  const lines: object[] = []
  const logger = { ...silentLogger, warn: (fields: object) => void lines.push(fields) }
  const deps = { clock: time, timers: time, metrics: noMetrics, logger, longAnswerBytes }
  const pressure = { all: { isLate: true, isWaitedFor: true }, light() {}, heavy() {} }
  const debts = new WorkDebts({ ...deps, pressure })
  debts.charge('heavy', 10_000)
  time.advance(2_000)
  return { time, debts, lines, costs: new WatchCosts({ ...deps, debts }) }
}

const closable = (client: Client) => Object.assign(client, { tooSlow: () => client.gone() })

test('P10: a user pays for their watches when they change or end, but not when they come, nor the first times', async () => {
  const { world, clients } = await Scene.make(nodes, 1)
  const [user] = clients as [Client]
  const { hub } = world.node(1)
  const { debts } = hub
  await list(world, user, 1, 1_000)
  const watchesPaid = async (step: () => unknown): Promise<number> => {
    const before = debts.chargedMs
    await step()
    await world.settle()
    return Math.round((debts.chargedMs - before) / work.watch / 1_000)
  }
  const use = (ua: string) => hub.ask(user.uid, { kind: 'agent', ua })
  await user.me()
  expect(await watchesPaid(() => void use('first'))).toBe(0)
  await watchesPaid(() => Array.from({ length: 12 }, (_, n) => use(`program ${n}`)).length)
  expect([
    await watchesPaid(() => user.ask(meTopic(user.uid), { kind: 'set', sub: { mode: 'JS' } })),
    await watchesPaid(() => user.gone()),
    await watchesPaid(() => user.beside('again').me()),
  ]).toEqual([1, 1, 0])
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

  const onBehalf = closable(user.beside('obo'))
  const principal = { sid: 'obo', uid: ben, serial: 1, revoked() {} }
  await onBehalf.me()
  Object.defineProperty(onBehalf, 'principal', { value: principal })
  root.gone()
  await list(world, user, uncountedTopics + 11, uncountedTopics + 12)
  expect(onBehalf.hasEnded).toBe(false)
})

test('a long list may take as much as it leaves free, keeps what it has, and a usual one needs no room', () => {
  const { costs } = strained()
  const admits = (uid: typeof anna, more: number) => costs.admits(uid, uncountedTopics + more)
  expect([admits(anna, 11), admits(anna, 10)]).toEqual([false, true])
  expect([admits(ben, 0), admits(ben, 6), admits(ben, 5)]).toEqual([true, false, true])
  expect(admits(anna, 10)).toBe(true)
  costs.release(anna)
  expect(admits(ben, 10)).toBe(true)
})

test('P10: a phone with 2,000 chats that leaves every 5 s gets into no debt, but one that leaves every second does', () => {
  const { time, debts, costs } = strained()
  const isInDebt = (everyMs: number): boolean =>
    Array.from({ length: 12 }, () => {
      time.advance(everyMs)
      costs.charge(anna, 'watch', 2_000)
      return debts.isInDebt(anna)
    }).includes(true)
  expect([isInDebt(5_000), isInDebt(1_000)]).toEqual([false, true])
})

test('the log names a user who finds no room, once a minute', () => {
  const { time, lines, costs } = strained()
  const line = { uid: anna, topics: 9_000 }
  for (let n = 0; n < 7; n++) {
    costs.admits(anna, line.topics)
    time.advance(10_000)
  }
  expect(lines).toEqual([line, line])
})
