import { setImmediate as turn } from 'node:timers/promises'
import { expect, onTestFinished, test, vi } from 'vitest'
import { scheduledOperations } from '../../src/api/scheduled-operations.ts'
import type { JsonText } from '../../src/api/operation.ts'
import type { EntityRequest } from '../../src/chat/ask.ts'
import {
  maxLargeQuestions,
  maxListBytes,
  maxListed,
  maxListsOfUser,
  maxScheduledLists,
  ScheduledLists,
} from '../../src/edge/scheduled.ts'
import { userIdFromBigInt } from '../../src/ids/user-id.ts'
import { limits } from '../../src/limits.ts'
import { VirtualTime } from '../peer/virtual-time.ts'
import { eventually, group, TestEdge } from './edge-fixture.ts'

const uid = userIdFromBigInt(1n)
const terms = { maxBytes: () => maxListBytes }
const newLists = (time = new VirtualTime()) => new ScheduledLists(maxScheduledLists, time)

/** Owners of so many groups. In the group `n` one message of `size(n)` bytes waits until the time `n`. */
function owners(count: number, size: (n: number) => number) {
  const topics = Array.from({ length: count }, (_, n) => group(n + 1))
  const places = new Map<string, number>(topics.map((it, n) => [it, n]))
  const order = async (name: string, ask: EntityRequest): Promise<any> => {
    if (ask.kind !== 'scheduled') return { topics, leftTopics: [] }
    const at = places.get(name)!
    if (size(at) > (ask.maxBytes ?? Infinity)) return 'more'
    return size(at) === 0 ? [] : [{ id: `${at}`, at, head: null, content: '1'.repeat(size(at)) }]
  }
  return { order }
}

test('a list holds little more than it will show, and leaves out nothing before its end', async () => {
  const sort = vi.spyOn(Array.prototype, 'sort')
  const lengths: number[] = []
  const onRead = () => void lengths.push((sort.mock.contexts.at(-1) as unknown[])?.length ?? 0)
  const topics = owners(200, (n) => (n < 3 ? 40 : 1))
  const list = await newLists().inAll(topics, uid, { maxBytes: () => 100, onRead })
  sort.mockRestore()
  expect(list).toMatchObject({ messages: [{ at: 0 }, { at: 1 }], isCut: true })
  expect(Math.max(...lengths)).toBe(3)
})

test('a list also ends after very many short messages', async () => {
  const short = Array.from({ length: 100 }, (_, at) => ({ id: '', at, head: null, content: '1' }))
  const { order } = owners(100, () => 1)
  const topics = {
    order: async (name: string, ask: EntityRequest) => (name === uid ? order(name, ask) : short),
  }
  const list = await newLists().inAll(topics, uid, terms)
  expect(list).toMatchObject({ messages: { length: maxListed }, isCut: true })
})

test.each([
  [Infinity, 32],
  [8 * 1024 * 1024, 2],
  [0, 1],
])('the list of the API ends after 16 MiB, or its part of %d free bytes', async (freeBytes, n) => {
  const api = {
    hub: owners(40, () => 512 * 1024),
    accounts: { lookingAfter: () => ({ uid }) },
    scheduledLists: newLists(),
    answerMemory: { freeBytes },
  }
  const answer = await scheduledOperations[0]!.run(api as never, { params: {} } as never)
  const { messages, more } = JSON.parse((answer as JsonText).text)
  expect([messages.length, more]).toEqual([n, true])
})

test('only a few lists are made at a time, and each waits no longer than a request may', async () => {
  const time = new VirtualTime()
  const lists = newLists(time)
  const order = vi.fn<() => Promise<never>>(() => new Promise(() => {}))
  const asked = Array.from({ length: maxScheduledLists + 1 }, (_, n) =>
    lists.inAll({ order }, userIdFromBigInt(BigInt(n + 1)), terms),
  )
  await turn()
  expect(order).toHaveBeenCalledTimes(maxScheduledLists)
  time.advance(limits.requestDeadlineMs)
  expect(await asked.at(-1)).toMatchObject({ why: 'queue-full' })
})

test('only a few large answers are under way, and small ones do not wait for them', async () => {
  const lists = newLists()
  const { order } = owners(100, () => 100_000)
  let large = 0
  const stuck = {
    order: async (name: string, ask: EntityRequest) => {
      if (ask.kind !== 'scheduled' || ask.maxBytes !== undefined) return order(name, ask)
      large++
      return new Promise(() => {})
    },
  }
  for (let n = 2n; n < 20n; n++) void lists.inAll(stuck, userIdFromBigInt(n), terms)
  void lists.inTopic(stuck, uid, group(1), terms)
  await turn()
  expect(large).toBe(maxLargeQuestions)
  const small = owners(3, () => 100)
  expect(await lists.inAll(small, uid, terms)).toMatchObject({ messages: { length: 3 } })
})

test('the list of one user takes two places, that of one topic none, and their bytes are paid for', async () => {
  await using edge = await TestEdge.open()
  const client = await edge.client(await edge.user('ann'))
  const { order } = owners(1, () => 100_000)
  const { promise: isAnswering, resolve: answer } = gate()
  let begun = 0
  edge.topics.order = async (name, ask) => {
    if (ask.kind === 'account') {
      begun++
      await isAnswering
    }
    return order(name, ask)
  }
  const count = maxScheduledLists + 1
  for (let n = 1; n <= count; n++)
    client.send({ get: { id: `${n}`, topic: 'me', what: 'scheduled' } })
  expect(await client.ask({ get: { topic: group(1), what: 'scheduled' } })).toMatchObject({
    params: { scheduled: { length: 1 } },
  })
  expect(begun).toBe(maxListsOfUser)

  const charge = vi.spyOn(edge.topics.debts, 'charge')
  onTestFinished(() => charge.mockRestore())
  answer()
  await eventually(() => charge.mock.calls.filter(([, ms]) => ms > 1).length >= count)
  await client.until((m) => m.ctrl?.id === `${count}` && m.ctrl.code === 200)
})

test('a user with 5,000 topics has their list in time, if each answer takes 40 ms', async () => {
  await using edge = await TestEdge.open()
  const client = await edge.client(await edge.user('ann'))
  const { order } = owners(5_000, (n) => (n % 1_000 === 0 ? 10 : 0))
  let trips = 0
  let trip: Promise<void> | null = null
  edge.topics.order = async (name, ask) => {
    await (trip ??= turn().then(() => void (trips++, (trip = null))))
    return order(name, ask)
  }
  const { params } = await client.ask({ get: { topic: 'me', what: 'scheduled' } })
  expect(params.scheduled).toHaveLength(5)
  expect(trips * 40).toBeLessThan(limits.requestDeadlineMs)
})

function gate() {
  let resolve = (): void => {}
  const promise = new Promise<void>((open) => (resolve = open))
  return { promise, resolve }
}
