import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import type { OutboxItem } from '../../src/chat/outcome.ts'
import { groupPrefix } from '../../src/ids/group-id.ts'
import { partitionOf } from '../../src/ids/routing-key.ts'
import type { Effect } from '../../src/partition/effect.ts'
import { Inbox } from '../../src/partition/inbox.ts'
import { leapOfMail } from '../../src/partition/mail-leap.ts'
import { Outbox } from '../../src/partition/outbox.ts'
import { PartitionRows } from '../../src/partition/partition-rows.ts'
import { outboxCounterKey, readMailRow } from '../../src/partition/rows.ts'
import { readMail } from '../../src/partition/stored-mail.ts'
import { VirtualTime } from '../peer/virtual-time.ts'
import { AgedStore } from './aged-store.ts'

const partitions = 4
const names = Array.from({ length: 100 }, (_, n) => `nam:basic:${n}`)

function item(target: number): OutboxItem {
  const to = names.find((name) => partitionOf(name, partitions) === target)!
  return { to, fact: { kind: 'name-free', holder: 'x' as never } }
}

/** Its messages arrive up to the counter that `upTo` gives for their partition. */
function outboxWith(upTo: (target: number) => number) {
  const arrived: string[] = []
  const outbox = new Outbox({
    timers: new VirtualTime(),
    carry(target, messages, done) {
      const taken = messages.filter(({ counter }) => counter <= upTo(target))
      for (const { counter } of taken) arrived.push(`${target} ${counter}`)
      done(taken.at(-1)?.counter ?? null)
    },
    partitions,
    waiting: () => {},
    batchDue: () => {},
  })
  return { outbox, arrived }
}

/** How many messages to a partition have arrived, and how many wait behind these. */
type Lane = readonly [arrived: number, waiting: number]

/** A new owner reads what one with these lanes has left, and sends it. */
async function takeOver(lanes: readonly Lane[], isKept: (row: Effect) => boolean = () => true) {
  const store = new AgedStore()
  const rows = new PartitionRows(1, store, 0, () => {})
  const old = outboxWith((target) => lanes[target - 1]![0]).outbox
  const effects: Effect[] = []
  for (const [at, [arrived, waiting]] of lanes.entries()) {
    const items = Array<OutboxItem>(arrived + waiting).fill(item(at + 1))
    old.committed(old.add(items, effects))
  }
  old.takeArrived(effects)
  await store.write(
    effects.filter(isKept).map((it) => ({ ...it, key: Buffer.concat([rows.prefix, it.key]) })),
  )
  const { outbox, arrived } = outboxWith(() => Infinity)
  await readMail({ id: 1, partitions }, rows, outbox, new Inbox())
  outbox.sendAll()
  const next = lanes.map((_, at) => outbox.add([item(at + 1)], [])[0]!.counter)
  return { arrived, next, steps: store.steps }
}

function left(lanes: readonly Lane[]) {
  const arrived = lanes.flatMap(([before, length], at) =>
    Array.from({ length }, (_, n) => `${at + 1} ${before + n + 1}`),
  )
  return { arrived, next: lanes.map(([before, waiting]) => before + waiting + 1) }
}

test.for<Lane[]>([
  [[2_000, 0]],
  [
    [2_000, 3],
    [0, 5_000],
    [700, 0],
    [300, 1],
  ],
])('a new owner steps over no message that has arrived (%j)', async (lanes) => {
  expect(await takeOver(lanes)).toEqual({ ...left(lanes), steps: 0 })
})

test('a new owner finds all that waits, also if the last partition has no counter', async () => {
  const count = fc.oneof(fc.nat(5), fc.nat(70))
  const some = fc.array(fc.tuple(count, count), { maxLength: partitions })
  // Owners up to 0.3.15 write that counter only with a message.
  const isOfOld = ({ key, value }: Effect): boolean =>
    Buffer.compare(key, outboxCounterKey(partitions)) !== 0 || value!.some((byte) => byte > 0)
  await fc.assert(
    fc.property(some, async (lanes) => {
      expect(await takeOver(lanes, isOfOld)).toMatchObject(left(lanes))
    }),
  )
})

test.each([0, 3, 1_400])(
  '%i messages wait before each leap, and keep their numbers',
  async (count) => {
    const store = new AgedStore()
    const rows = new PartitionRows(1, store, 0, () => {})
    const write = (effects: Effect[]) =>
      store.write(effects.map((it) => ({ ...it, key: Buffer.concat([rows.prefix, it.key]) })))
    const sent: string[] = []
    // The clock of the second leap is behind.
    for (const now of [1.8e12, 0, null]) {
      const { outbox } = outboxWith(() => 0)
      await readMail({ id: 1, partitions }, rows, outbox, new Inbox())
      const effects: Effect[] = []
      const receipts = outbox.add(Array<OutboxItem>(count).fill(item(2)), effects)
      sent.push(...receipts.map(({ counter }) => `2 ${counter}`))
      await write(effects)
      if (now !== null) await write(await leapOfMail(1, store, [2, 3], now))
    }
    const { outbox, arrived } = outboxWith(() => Infinity)
    await readMail({ id: 1, partitions }, rows, outbox, new Inbox())
    outbox.sendAll()
    expect(arrived).toEqual(sent)
  },
)

test('a leap ends behind the earlier ones, also if they were lost', async () => {
  const leap = async (store: AgedStore, minute: number): Promise<number> => {
    const [row] = await leapOfMail(1, store, [2], 1.8e12 + minute * 60_000)
    await store.write([{ ...row!, key: Buffer.concat([groupPrefix(1), row!.key]) }])
    return readMailRow(row!.key, row!.value!).counter
  }
  const store = new AgedStore()
  await leap(store, 0)
  const second = await leap(store, 10)
  expect(await leap(new AgedStore(), 20)).toBeGreaterThan(second)
})
