import { expect, test, vi } from 'vitest'
import type { Command } from '../../src/chat/command.ts'
import type { OutboxItem } from '../../src/chat/outcome.ts'
import { jsonRow } from '../../src/chat/row-bytes.ts'
import { grpTopic } from '../../src/ids/topic-name.ts'
import { userIdFromHalves } from '../../src/ids/user-id.ts'
import { limits } from '../../src/limits.ts'
import type { EventDelivery, Errand, Loss, Receiver } from '../../src/partition/receiver.ts'
import { deliveryKey, deliveryNumber, firstDeliveryKey } from '../../src/partition/rows.ts'
import { publish, topic, uid, withGroup } from './world.ts'

interface Taken {
  readonly delivery: EventDelivery
  readonly errand: Errand
  readonly done: (isTaken: boolean) => void
}

/** A receiver whose answers the test gives. */
function receiver(more: Partial<Receiver> = {}) {
  const taken: Taken[] = []
  const losses: Loss[] = []
  const it: Receiver = {
    key: 1,
    name: 'test',
    isOrdered: true,
    settleMs: 0,
    wants: (event) => event.kind === 'message',
    take: (delivery, errand) => new Promise((done) => void taken.push({ delivery, errand, done })),
    lost: async (loss) => void losses.push(loss),
    ...more,
  }
  return { it, taken, losses }
}

const seqs = (taken: readonly Taken[]) =>
  taken.map(({ delivery: { event } }) => (event.kind === 'message' ? event.seq : event.kind))

async function settle(it: Awaited<ReturnType<typeof withGroup>>): Promise<void> {
  await it.run()
  await it.commit()
  it.time.advance(500) // the progress is due
  await it.run()
  await it.commit()
}

const kept = { keepBytes: 1_000_000, keepMs: 3_600_000 }

test('an event stands in the entry of its change, and leaves when that has committed', async () => {
  const { it: one, taken } = receiver()
  const it = await withGroup({ ...kept, receivers: [one] })
  const before = it.log.length
  it.ask('a', publish(1))
  await it.run()
  expect(it.log.length).toBe(before + 1)
  expect(taken).toEqual([])
  await settle(it)
  expect(seqs(taken)).toEqual([1])
  const { delivery } = taken[0]!
  expect((await delivery.message())?.content).toBe('"1"')
  expect(delivery.entity).toBe(topic)
})

test('events of one topic come one after the other, and do not wait for those of another', async () => {
  const { it: one, taken } = receiver()
  const it = await withGroup({ ...kept, receivers: [one] })
  const other = grpTopic(5, 7)
  it.ask('make', { kind: 'sub', create: 'grp' }, other)
  it.ask('a', publish(1))
  it.ask('b', publish(2))
  await settle(it)
  it.ask('c', publish(1), other)
  await settle(it)
  expect(taken.map(({ delivery }) => delivery.entity)).toEqual([topic, other])
  taken[0]!.done(true)
  await settle(it)
  expect(seqs(taken)).toEqual([1, 1, 2])
})

test('what was not accepted goes again under its id after a change of owner; the rest does not', async () => {
  const { it: one, taken } = receiver({ isOrdered: false })
  const it = await withGroup({ ...kept, receivers: [one] })
  for (let n = 1; n <= 3; n++) it.ask(`${n}`, publish(n))
  await settle(it)
  taken[0]!.done(true)
  taken[2]!.done(true)
  await settle(it)
  it.partition.follow(2, 9)
  expect(taken[1]!.errand.isWanted).toBe(false)
  await it.lead(3)
  await settle(it)
  expect(seqs(taken)).toEqual([1, 2, 3, 2])
  expect(taken[3]!.delivery.id).toBe(taken[1]!.delivery.id)
  taken[3]!.done(true)
  await settle(it)
  it.partition.follow(4, 9)
  await it.lead(5)
  await settle(it)
  expect(taken).toHaveLength(4)
})

test('above the bound the oldest are dropped, and the receiver hears how many', async () => {
  const { it: one, taken, losses } = receiver()
  const it = await withGroup({ ...kept, keepBytes: 40_000, receivers: [one] })
  for (let n = 1; n <= 600; n++) it.ask(`${n}`, publish(n))
  await settle(it)
  expect(it.sent.filter((line) => !line.endsWith('202'))).toEqual([])
  await settle(it)
  await settle(it)
  const rows = await it.partition.rows.between(Uint8Array.of(0x13), Uint8Array.of(0x14), {
    limit: 1_000,
  })
  const bytes = rows.reduce((sum, [, value]) => sum + value.length, 0)
  expect(bytes).toBeGreaterThan(30_000)
  expect(bytes).toBeLessThanOrEqual(40_000)
  expect(taken[0]!.errand.isWanted).toBe(false)
  // The receiver gives up what was dropped.
  for (let at = 0; at < taken.length; at++) {
    taken[at]!.done(taken[at]!.errand.isWanted)
    await it.run()
    if (at % 50 === 0) await settle(it)
  }
  await settle(it)
  const accepted = taken.filter(({ errand }) => errand.isWanted).length
  expect(seqs(taken).at(-1)).toBe(600)
  expect(losses.reduce((sum, { count }) => sum + count, 0)).toBe(600 - accepted)
})

test('a replay sends everything since a time again, under the same ids', async () => {
  const { it: one, taken } = receiver()
  const it = await withGroup({ ...kept, receivers: [one] })
  const times: number[] = []
  for (let n = 1; n <= 3; n++) {
    it.time.advance(1_000)
    times.push(it.time.now())
    it.ask(`${n}`, publish(n))
    await settle(it)
    taken.at(-1)!.done(true)
    await settle(it)
  }
  expect(await it.partition.deliveries!.replay(times[1]!)).toBe(2)
  await settle(it)
  taken.at(-1)!.done(true)
  await settle(it)
  expect(seqs(taken)).toEqual([1, 2, 3, 2, 3])
  expect(taken[3]!.delivery.id).toBe(taken[1]!.delivery.id)
})

test('a replay keeps the order while events wait, and loses none of them', async () => {
  const { it: one, taken, losses } = receiver()
  const it = await withGroup({ ...kept, receivers: [one] })
  for (let n = 1; n <= 3; n++) it.ask(`${n}`, publish(n))
  await settle(it)
  taken[0]!.done(true)
  await settle(it)
  await it.partition.deliveries!.replay(0)
  await settle(it)
  expect(seqs(taken)).toEqual([1, 2])
  for (let at = 1; at < taken.length; at++) {
    taken[at]!.done(taken[at]!.errand.isWanted)
    await settle(it)
  }
  expect(seqs(taken.filter(({ errand }) => errand.isWanted))).toEqual([1, 1, 2, 3])
  expect(losses).toEqual([])
  expect(it.partition.deliveries!.status).toMatchObject([{ waiting: 0 }])
})

test('what waited does not go to a receiver that wants it no longer', async () => {
  let isWanting = true
  const { it: one, taken } = receiver({ wants: ({ kind }) => isWanting && kind === 'message' })
  const it = await withGroup({ ...kept, receivers: [one] })
  it.ask('a', publish(1))
  await settle(it)
  it.partition.follow(2, 9)
  isWanting = false
  await it.lead(3)
  await settle(it)
  expect(seqs(taken)).toEqual([1])
  expect(it.partition.deliveries!.status).toMatchObject([{ waiting: 0, lost: 0 }])
})

test('rows that nobody can want again are removed, and the numbers go on', async () => {
  const { it: one, taken } = receiver({ isOrdered: false })
  const it = await withGroup({ ...kept, receivers: [one] })
  it.ask('a', publish(1))
  await settle(it)
  taken[0]!.done(true)
  await settle(it)
  it.time.advance(60_000)
  await settle(it)
  const range = [Uint8Array.of(0x13), Uint8Array.of(0x14)] as const
  expect(await it.partition.rows.between(...range, { limit: 9 })).toEqual([])
  it.partition.follow(2, 9)
  await it.lead(3)
  it.ask('b', publish(2))
  await settle(it)
  expect(seqs(taken)).toEqual([1, 2])
  expect(taken[1]!.delivery.id).toMatch(/^1-2-/)
})

test('while the clock is in doubt, no event is dropped for its age', async () => {
  const { it: one, taken } = receiver()
  const it = await withGroup({ ...kept, keepMs: 1_000, receivers: [one] })
  const time = Object.assign(it.time, { isInDoubt: true })
  const isWantedLater = async (): Promise<boolean> => {
    await settle(it)
    time.advance(120_000)
    await settle(it)
    return taken[0]!.errand.isWanted
  }
  it.ask('a', publish(1))
  expect(await isWantedLater()).toBe(true)
  time.isInDoubt = false
  expect(await isWantedLater()).toBe(false)
})

test('accounts are told of, too', async () => {
  const { it: one, taken } = receiver({ wants: ({ kind }) => kind === 'account' })
  const it = await withGroup({ ...kept, receivers: [one] })
  const defacs = { auth: 0, anon: 0 }
  const account = { uid, level: 'auth', at: 5, defacs, tags: [] } as const
  const sink = { released: () => undefined, refused: () => undefined }
  it.partition.ask(uid, { kind: 'account-create', account }, sink)
  await settle(it)
  expect(taken.map(({ delivery: { event } }) => event)).toEqual([
    { kind: 'account', what: 'created' },
  ])
})

test('the first event of all is not lost with the owner that took it', async () => {
  const { it: one, taken } = receiver()
  const it = await withGroup({ ...kept, receivers: [one] })
  it.ask('a', publish(1))
  await it.run()
  await it.commit()
  it.partition.follow(2, 9)
  await it.lead(3)
  await settle(it)
  expect(seqs(taken.filter(({ errand }) => errand.isWanted))).toEqual([1])
})

test('what an owner leaves survives the next one, whose own turn has not come before it goes', async () => {
  const { it: one, taken: quick } = receiver()
  const { it: other, taken: slow } = receiver({ key: 2, settleMs: 10_000 })
  const it = await withGroup({ ...kept, receivers: [one, other] })
  it.time.advance(10_000)
  it.ask('a', publish(1))
  await settle(it)
  expect([seqs(quick), seqs(slow)]).toEqual([[1], [1]])
  it.partition.follow(2, 9)
  await it.lead(3)
  it.ask('b', publish(2))
  quick.at(-1)!.done(true) // so that the progress of both is written
  await settle(it)
  await settle(it)
  // Nobody hears of a message before this node knows who reads it.
  expect([seqs(quick), seqs(slow)]).toEqual([[1, 1, 2], [1]])
  it.partition.follow(4, 9)
  await it.lead(5)
  it.time.advance(10_000)
  await settle(it)
  slow.at(-1)!.done(true)
  await settle(it)
  expect(seqs(slow)).toEqual([1, 1, 2])
})

test.each([
  ['share its entry', 0],
  ['fill its entry', limits.maxBatchBytes],
])(
  'the event of a fact that waited for rows comes before those of later facts that %s',
  async (_, size) => {
    const { it: one, taken } = receiver({ wants: () => true })
    const it = await withGroup({ ...kept, receivers: [one] })
    const users = [1, 2].map((n) => userIdFromHalves(1, n))
    const sink = { released: () => undefined, refused: () => undefined }
    it.partition.ask(users[1]!, { kind: 'list' }, sink) // so that only the first must be read
    await settle(it)
    for (const confirm of it.reads) confirm(it.log.length)
    const created = (n: number, fn: string): OutboxItem => {
      const defacs = { auth: 0, anon: 0 }
      const account = { uid: users[n]!, level: 'auth', at: 5, defacs, tags: [] } as const
      return { to: account.uid, fact: { kind: 'account', account: { ...account, public: { fn } } } }
    }
    const items = [created(0, 'Ann'), created(1, 'x'.repeat(size))]
    const messages = items.map((item, at) => ({ counter: at + 1, item }))
    taken.length = 0
    it.partition.receiveOutbox(2, messages, () => {}, () => {}) // oxfmt-ignore
    await settle(it)
    expect(taken.map(({ delivery }) => delivery.entity)).toEqual(users)
  },
)

test('events count towards the size of their entry', async () => {
  const it = await withGroup({ ...kept, receivers: [receiver().it] })
  // A publish counts as its content and 256 bytes, so this one would just fit without its event.
  const content = `"${'x'.repeat(limits.maxEntryBytes - 256 - 2)}"`
  it.ask('huge', { ...publish(1), content } as Command)
  await it.run()
  expect(it.sent).toEqual(['huge 413'])
})

test.for([0, 1, 2])('a new owner begins behind what was removed, with %i left', async (left) => {
  const { it: one, taken } = receiver({ isOrdered: false })
  const it = await withGroup({ ...kept, receivers: [one] })
  for (let n = 1; n <= 5 + left; n++) it.ask(`${n}`, publish(n))
  await settle(it)
  for (const { done } of taken.splice(0).slice(0, 5)) done(true)
  await settle(it)
  it.time.advance(60_000)
  await settle(it)
  it.partition.follow(2, 9)
  const between = vi.spyOn(it.partition.rows, 'between')
  await it.lead(3)
  it.ask('next', publish(6 + left))
  await settle(it)
  expect(seqs(taken)).toEqual([6, 7, 8].slice(0, left + 1))
  const reads = between.mock.calls.filter(([gte]) => gte[0] === deliveryKey(0)[0])
  expect(Math.min(...reads.map(([gte]) => deliveryNumber(gte)))).toBe(6)
  expect(reads.some(([, , { reverse }]) => reverse === true)).toBe(left > 0)
})

test('a receiver that keeps up costs a steady chat neither entries nor reads', async () => {
  const { it: one, taken } = receiver({ isOrdered: false })
  const it = await withGroup({ ...kept, receivers: [one] })
  await settle(it)
  const between = vi.spyOn(it.partition.rows, 'between')
  const before = it.log.length
  for (let n = 1; n <= 20; n++) {
    it.ask(`${n}`, publish(n))
    await it.run()
    await it.commit()
    expect(seqs(taken).at(-1)).toBe(n)
    taken.at(-1)!.done(true)
    await it.run()
    it.time.advance(300)
    await it.run()
  }
  expect(it.log.length - before).toBe(20)
  expect(between).not.toHaveBeenCalled()
  it.partition.follow(2, 9)
  await it.lead(3)
  await settle(it)
  expect(seqs(taken).slice(20)).toEqual([20])
})

test('many rows that nobody can want again do not wait for the next look', async () => {
  const { it: one } = receiver({ isOrdered: false, take: async () => true })
  const it = await withGroup({ ...kept, receivers: [one] })
  for (let n = 1; n <= 256; n++) it.ask(`${n}`, publish(n))
  for (let n = 0; n < 3; n++) await settle(it)
  expect(await it.partition.rows.between(deliveryKey(0), deliveryKey(999), { limit: 1 })).toEqual(
    [],
  )
})

test('nothing is passed over if an owner of 0.3.4 has counted from 1 again', async () => {
  const { it: one, taken } = receiver()
  const it = await withGroup({ ...kept, receivers: [one] })
  it.ask('a', publish(1))
  await settle(it)
  it.partition.follow(2, 9)
  const key = Buffer.concat([it.partition.rows.prefix, firstDeliveryKey])
  await it.store.write([{ key, value: jsonRow(500) }])
  await it.lead(3)
  await settle(it)
  expect(seqs(taken)).toEqual([1, 1])
})

test.for([0, 1])('event 0 is lost unsaved, and the next owner loses event %i', async (lost) => {
  const { it: one, taken, losses } = receiver({ isOrdered: false })
  const it = await withGroup({ ...kept, receivers: [one] })
  for (let n = 1; n <= 2; n++) it.ask(`${n}`, publish(n))
  await settle(it)
  await settle(it)
  taken[0]!.done(false)
  await it.run()
  it.partition.follow(2, 9)
  await it.lead(3)
  await settle(it)
  expect(seqs(taken)).toEqual([1, 2, 1, 2])
  for (const event of [0, 1]) taken[2 + event]!.done(event !== lost)
  await settle(it)
  expect(losses.map(({ id }) => id === losses[0]!.id)).toEqual([true, lost === 0])
})

test('a loss that the receiver has not accepted keeps its id at the next owner', async () => {
  const losses: Loss[] = []
  const lost = (loss: Loss) => new Promise<void>(() => losses.push(loss))
  const { it: one, taken } = receiver({ lost })
  const it = await withGroup({ ...kept, receivers: [one] })
  it.ask('a', publish(1))
  await settle(it)
  taken[0]!.done(false)
  await settle(it)
  it.partition.follow(2, 9)
  await it.lead(3)
  await settle(it)
  expect(losses).toEqual([losses[0], losses[0]])
})
