import { expect, test, vi } from 'vitest'
import { grpTopic } from '../../src/ids/topic-name.ts'
import type { TopicName } from '../../src/ids/topic-name.ts'
import { userIdFromHalves } from '../../src/ids/user-id.ts'
import { Courier, maxInLines, maxOpen } from '../../src/partition/courier.ts'
import type { NumberedRecord, ReceiverProgress } from '../../src/partition/courier.ts'
import { Lines } from '../../src/partition/lines.ts'
import type { EventDelivery, Receiver } from '../../src/partition/receiver.ts'
import { silentLogger } from '../../src/ports.ts'
import { seeded } from '../group/virtual-time.ts'
import { actor, publish, topic, withGroup } from './world.ts'

const hook = { key: 1, name: 'test', isOrdered: true, settleMs: 0, lost: async () => {} }
const other = grpTopic(5, 7)
const members = 600

/** A large group has been deleted, and then another topic has got a message. The hook has not answered since. */
async function afterDeletion(keepBytes = 1_000_000) {
  const taken: { delivery: EventDelivery; accept(): void }[] = []
  const accepted: string[] = []
  const receiver: Receiver = {
    ...hook,
    wants: (event) => event.kind !== 'member' || event.what === 'left',
    async take(delivery, errand) {
      await new Promise<void>((accept) => void taken.push({ delivery, accept }))
      if (errand.isWanted) accepted.push(delivery.id)
      return errand.isWanted
    },
  }
  const options = { keepBytes, keepMs: 3_600_000, receivers: [receiver] }
  const it = await withGroup(options, { maxSubscriberCount: members })
  const settle = async (): Promise<void> => {
    for (let n = 0; n < 5; n++) {
      await it.run()
      await it.commit()
      it.time.advance(500) // the progress is due
    }
  }
  const unheard = { released: () => {}, refused: () => {} }
  it.ask('make', { kind: 'sub', create: 'grp' }, other)
  for (let n = 1; n < members; n++) {
    const member = { ...actor, uid: userIdFromHalves(1, n), attached: false }
    it.partition.command(topic, member, { kind: 'sub' }, unheard)
  }
  await settle()
  it.partition.ask(topic, { kind: 'close-topic', admin: 'operator' }, unheard)
  await settle()
  it.ask('a', publish(1), other)
  await settle()
  let answered = 0
  const accept = async (most = Infinity): Promise<void> => {
    while (answered < Math.min(most, taken.length)) {
      taken[answered++]!.accept()
      await it.run()
    }
    await settle()
  }
  const of = (entity: string) =>
    taken.map(({ delivery }) => delivery).filter((one) => one.entity === entity)
  return { ...it, settle, accept, accepted, of }
}

test('the members who leave a deleted group hold up no other topic', async () => {
  const it = await afterDeletion()
  expect(it.of(topic)).toHaveLength(1)
  expect(it.of(other)).toMatchObject([{ event: { kind: 'message', seq: 1 } }])
  expect(it.partition.deliveries?.status).toMatchObject([{ waiting: members + 2 }])
  await it.accept()
  const events = it.of(topic).map(({ event }) => (event.kind === 'member' ? event.uid : event.kind))
  expect(events).toHaveLength(members + 1)
  expect(new Set(events).size).toBe(members + 1)
  expect(events.at(-1)).toBe('end')
  expect(it.partition.deliveries?.status).toMatchObject([{ waiting: 0, lost: 0 }])
})

test.for([
  ['many', 101],
  ['few', members - 100],
] as const)(
  'if %s are left, the next owner sends nothing that has passed them',
  async ([, told]) => {
    const it = await afterDeletion()
    await it.accept(told)
    it.partition.follow(2, 9)
    await it.lead(3)
    await it.settle()
    await it.accept()
    expect(it.of(other)).toHaveLength(1)
    const ids = it.of(topic).map(({ id }) => id)
    expect(new Set(ids).size).toBe(members + 1)
    expect(ids).toHaveLength(members + 2) // one was under way
  },
)

test('operators see the one that is being sent before later events', async () => {
  const it = await afterDeletion()
  for (let n = 2; n < 100; n++) it.ask('', publish(n), other)
  await it.settle()
  await it.accept(50)
  const [oldest] = it.partition.deliveries!.status[0]!.open
  expect(oldest).toMatchObject({ id: it.of(topic).at(-1)?.id, event: 'member' })
})

test('those that are dropped while they wait are counted', async () => {
  const it = await afterDeletion(100_000)
  for (let n = 2; n < 400; n++) it.ask('', publish(n), other)
  await it.settle()
  expect(it.partition.deliveries?.status[0]?.lost).toBeGreaterThan(100)
  await it.accept()
  const { waiting, lost } = it.partition.deliveries!.status[0]!
  expect(waiting).toBe(0)
  expect(it.accepted.length + lost).toBe(members + 400)
})

/** Couriers of one owner after the other, over a log whose reads end when the test says. */
function drawnWorld(seed: number) {
  const random = seeded(seed)
  const below = (n: number): number => random.below(n)
  const records: NumberedRecord[] = []
  /** Reads and requests that are under way. */
  const pending: (() => void)[] = []
  /** Since the last replay that has asked for them. */
  const accepted = new Set<number>()
  const faults: string[] = []
  /** What was handed over although it had been accepted. */
  const repeated: string[] = []
  const log = {
    next: 1,
    first: 1,
    read(from: number, limit: number) {
      const found = records.slice(Math.max(from, log.first) - 1).slice(0, limit)
      return new Promise<NumberedRecord[]>((done) => void pending.push(() => done(found)))
    },
    deliver: (it: NumberedRecord) => ({ ...it, id: `${it.number}`, message: async () => null }),
    idOf: String,
  }
  const begin = (saved?: ReceiverProgress): Courier => {
    const busy = new Set<string>()
    const take: Receiver['take'] = ({ id, entity }, errand) => {
      const isOwed = (it: NumberedRecord) => it.entity === entity && !accepted.has(it.number)
      const passed = records.slice(log.first - 1, Number(id) - 1).find(isOwed)
      if (passed !== undefined) faults.push(`${id} has passed ${passed.number}`)
      if (busy.has(entity)) faults.push(`${id} goes beside another one`)
      if (accepted.has(Number(id))) repeated.push(id)
      busy.add(entity)
      return new Promise((done) => {
        pending.push(() => {
          busy.delete(entity)
          if (errand.isWanted) accepted.add(Number(id))
          done(errand.isWanted)
        })
      })
    }
    const courier = new Courier({
      receiver: { ...hook, wants: () => true, take },
      log,
      saved,
      logger: silentLogger,
      lost: { add: () => {} },
      changed: () => {},
      broken: (error) => void faults.push(String(error)),
    })
    void courier.resume()
    return courier
  }
  const add = (count: number, topicOf: (n: number) => number): void => {
    for (let n = 0; n < count; n++) {
      const entity = grpTopic(5, topicOf(n))
      records.push({ number: log.next++, at: 0, entity, event: { kind: 'end' } })
    }
  }
  const step = async (): Promise<void> => {
    pending.splice(below(pending.length), 1)[0]?.()
    for (let n = 0; n < 3; n++) await Promise.resolve()
  }
  return { below, records, pending, accepted, faults, repeated, log, begin, add, step }
}

/** A courier that has read `count` events, for a hook that never answers. */
async function withLines(count: number, topicOf: (number: number) => TopicName) {
  const record = (number: number): NumberedRecord => {
    return { number, at: 0, entity: topicOf(number), event: { kind: 'end' } }
  }
  const log = {
    next: count + 1,
    first: 1,
    read: async (from: number, limit: number) =>
      Array.from({ length: Math.min(limit, log.next - from) }, (_, n) => record(from + n)),
    deliver: (it: NumberedRecord) => ({ ...it, id: `${it.number}`, message: async () => null }),
    idOf: String,
  }
  const taken: string[] = []
  const take: Receiver['take'] = ({ entity }) => new Promise(() => void taken.push(entity))
  const changed = vi.fn<() => void>()
  const courier = new Courier({
    receiver: { ...hook, wants: () => true, take },
    log,
    saved: { next: 1, open: [], lost: 0, reported: 0 },
    logger: silentLogger,
    lost: { add: () => {} },
    changed,
    broken: (error) => expect.unreachable(String(error)),
  })
  await courier.resume()
  await new Promise(setImmediate) // all reads have ended
  return { courier, log, taken, changed }
}

test.for([
  ['one topic', 1, 20_000, true],
  ['topics that take turns', maxOpen - 1, 1_000, true],
  ['as many topics as may be open', maxOpen, 1_000, false],
  ['a topic that fills the lines', 1, maxInLines + 1, false],
] as const)('P10: the events of %s wait, and those of another topic come behind', async (row) => {
  const [, topics, count, passes] = row
  const topicOf = (n: number) => (n <= count ? grpTopic(6, n % topics) : other)
  const { courier, taken } = await withLines(count + 1, topicOf)
  expect(taken).toHaveLength(topics + Number(passes))
  expect(taken.includes(other)).toBe(passes)
  expect(courier.status.waiting).toBe(count + 1)
  expect(JSON.stringify(courier.progress).length).toBeLessThan(12_000)
})

test.for(['nothing else', 'drops', 'new owners', 'earlier owners', 'replays', 'all'])(
  'whatever is drawn, each event comes in its order or is counted as lost: %s',
  async (what) => {
    const has = (it: string): boolean => what === it || what === 'all'
    for (let seed = 1; seed <= 12; seed++) {
      const { below, log, accepted, ...it } = drawnWorld(seed)
      let courier = it.begin()
      for (let move = 0; move < 1_000; move++) {
        const drawn = below(200)
        const [first, topics] = [below(6), 1 + below(2)]
        if (drawn < 12) it.add(1 + below(drawn < 3 ? 300 : 5), (n) => first + (n % topics))
        else if (drawn === 12 && has('drops')) log.first += below(log.next - log.first + 1)
        else if (drawn === 13 && has('new owners')) {
          courier.close()
          expect(courier.progress.open.length).toBeLessThanOrEqual(2 * maxOpen)
          courier = it.begin(courier.progress)
        } else if (drawn === 15 && has('earlier owners')) {
          courier.close()
          courier = it.begin({ ...courier.progress, passed: undefined })
        } else if (drawn === 14 && has('replays')) {
          const from = log.first + below(log.next - log.first + 1)
          for (let number = from; number < log.next; number++) accepted.delete(number)
          courier.replay(from)
        }
        if (drawn <= 12) courier.wake()
        await it.step()
      }
      while (it.pending.length > 0) await it.step()
      courier.wake()
      const missing = it.records.filter(({ number }) => !accepted.has(number))
      const { waiting, lost } = courier.status
      const kept = missing.filter(({ number }) => number >= log.first)
      expect({ seed, faults: it.faults, kept, waiting }).toEqual({
        seed,
        faults: [],
        kept: [],
        waiting: 0,
      })
      if (!has('earlier owners')) expect(it.repeated).toEqual([])
      // A new owner does not know of all that was accepted.
      if (what === 'all') expect(lost).toBeGreaterThanOrEqual(missing.length)
      else expect(lost).toBe(missing.length)
    }
  },
)

test('while an owner takes over more than 256 open ones, its progress still names them all', async () => {
  const it = drawnWorld(1)
  it.add(400, (n) => (n < 399 ? 0 : 1))
  const open = it.records.map(({ number }) => number)
  const courier = it.begin({ next: 401, open, lost: 0, reported: 0 })
  for (let n = 0; n < 350; n++) {
    it.pending.pop()?.() // the latest is a read
    await new Promise(setImmediate)
  }
  expect(courier.progress).toMatchObject({ next: 401, open })
})

test('an owner that has not yet read as far as the one before says what was accepted from it', async () => {
  const it = drawnWorld(1)
  it.add(1_000, (n) => (n % 500 === 0 ? 0 : 1))
  for (const { number, entity } of it.records)
    if (entity !== grpTopic(5, 0)) it.accepted.add(number)
  const passed = { upTo: 1_001, firsts: [[grpTopic(5, 0), 1]] } as const
  const courier = it.begin({ next: 1, open: [], passed, lost: 0, reported: 0 })
  while (!it.accepted.has(1)) {
    it.pending.shift()?.()
    await new Promise(setImmediate)
  }
  expect(courier.progress.passed).toEqual({ upTo: 1_001, firsts: [[grpTopic(5, 0), maxOpen + 1]] })
})

test('while the hook is away, events that join their lines cause no row of progress', async () => {
  const { courier, log, changed } = await withLines(1_000, (n) => grpTopic(6, n % 200))
  changed.mockClear()
  log.next++
  courier.wake()
  await new Promise(setImmediate)
  expect(courier.progress.passed?.upTo).toBe(log.next)
  expect(changed).not.toHaveBeenCalled()
})

test('a long line takes no more time for each delivery than short ones', () => {
  const usedBy = (topics: number): number => {
    const lines = new Lines()
    const names = Array.from({ length: topics }, (_, n) => grpTopic(6, n))
    for (let number = 0; number < 100_000; number++) lines.join(names[number % topics]!, { number })
    const before = process.threadCpuUsage()
    for (let number = 0; number < 100_000; number++) lines.shift(names[number % topics]!)
    const { user, system } = process.threadCpuUsage(before)
    expect(lines.count).toBe(0)
    return user + system
  }
  // Moving all the others up for each takes hundreds of times as long.
  expect(usedBy(1)).toBeLessThan(20 * usedBy(100))
})
