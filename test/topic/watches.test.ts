import { expect, test } from 'vitest'
import type { Subscriber } from '../../src/edge/topics.ts'
import { topicsPerTurn, Watches } from '../../src/edge/watches.ts'
import { grpTopic } from '../../src/ids/topic-name.ts'
import type { TopicName } from '../../src/ids/topic-name.ts'
import type { Watcher } from '../../src/wire/topic-messages.ts'
import { anna } from '../chat/world.ts'

const topics = Array.from({ length: 2 * topicsPerTurn + 5 }, (_, n) => grpTopic(1, n))

/** Anna has come to `me`, and her list has just been read. */
async function arrived(pay = (then: () => void) => then()) {
  const told = new Map<TopicName, Watcher>()
  const sinces = new Set<number | undefined>()
  const later: (() => void)[] = []
  const lost: unknown[] = []
  const state = { isReady: false }
  const watches: Watches = new Watches({
    list: async () => topics,
    watch(topic, watcher, since) {
      sinces.add(since)
      told.set(topic, watcher)
      watches.known(anna, topic)
    },
    unwatch: (topic) => void told.delete(topic),
    agent() {},
    costs: { admits: () => true, release() {}, charge() {}, whenPaid: (_, then) => pay(then) },
    lostChanges: { add: (change) => void lost.push(change), entered() {}, forget() {} },
    after: (ms, task) => void (ms === 1 && later.push(task)),
  })
  const session = {
    uid: anna,
    principal: { uid: anna },
    sid: 's',
    userAgent: 'a',
    isBackground: false,
  } as Subscriber
  watches.arrive(
    session,
    { isAlone: true, isHidden: false, ts: 0 },
    4_000,
    () => (state.isReady = true),
  )
  await Promise.resolve()
  const finish = (): void => {
    while (later.length > 0) later.shift()?.()
  }
  return { watches, sinces, told, lost, state, finish }
}

test('very many topics are watched over several turns, and the session is ready after the last', async () => {
  const { watches, told, state, finish } = await arrived()
  expect([told.size, state.isReady]).toEqual([topicsPerTurn, false])
  watches.changed(anna, topics.at(-1)!, true)
  finish()
  expect([told.size, told.has(topics.at(-1)!), state.isReady]).toEqual([
    topics.length - 1,
    false,
    true,
  ])
})

test('if the list has to be read again meanwhile, the others still tell what came since the user did', async () => {
  const { watches, sinces, told, lost, finish } = await arrived()
  watches.again(anna)
  await Promise.resolve()
  finish()
  expect([told.size, [...sinces], lost]).toEqual([topics.length, [0], []])
})

test('whoever goes meanwhile is watched nowhere', async () => {
  const { watches, told, finish } = await arrived()
  watches.depart(anna, 's')
  finish()
  expect(told.size).toBe(0)
})

test('all owners end up with what others may see last', async () => {
  const { watches, told, finish } = await arrived()
  finish()
  watches.agentChanged(anna, 'b')
  expect([...told.values()].filter(([, agent]) => agent === 'b')).toHaveLength(topicsPerTurn)
  watches.hide(anna, true)
  finish()
  expect(new Set([...told.values()].map(String))).toEqual(new Set([`${anna},b,hidden`]))
})

test('changes of what others see wait together until the user has paid, and the last one is told', async () => {
  const waiting: (() => void)[] = []
  const { watches, told, finish } = await arrived((then) => void waiting.push(then))
  finish()
  for (const agent of ['b', 'c', 'd']) watches.agentChanged(anna, agent)
  expect([waiting.length, told.get(topics[0]!)]).toEqual([1, [anna, 'a']])
  waiting.pop()?.()
  expect(told.get(topics[0]!)).toEqual([anna, 'd'])
})

test('a user in debt hides at once, and causes no more work until they have paid to be seen again', async () => {
  const waiting: (() => void)[] = []
  const { watches, told, finish } = await arrived((then) => void waiting.push(then))
  finish()
  watches.hide(anna, true)
  expect(told.get(topics[0]!)).toEqual([anna, 'a', 'hidden'])
  finish()
  told.clear()
  for (const isHidden of [false, true, false, true]) watches.hide(anna, isHidden)
  expect([waiting.length, told.size]).toEqual([1, 0])
  waiting.pop()?.()
  expect(told.get(topics[0]!)).toEqual([anna, 'a', 'hidden'])
  watches.hide(anna, false)
  waiting.pop()?.()
  expect(told.get(topics[0]!)).toEqual([anna, 'a'])
})
