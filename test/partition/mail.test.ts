import { expect, test } from 'vitest'
import type { Effect } from '../../src/partition/effect.ts'
import { partitionMemory } from '../../src/partition/entity-memory.ts'
import { noMetrics, silentLogger } from '../../src/ports.ts'
import { IncomingFacts } from '../../src/partition/facts.ts'
import { Inbox } from '../../src/partition/inbox.ts'
import { Outbox } from '../../src/partition/outbox.ts'
import type { OutboxMessage } from '../../src/chat/outcome.ts'

import type { Sink } from '../../src/partition/evaluation.ts'
import type { EntityResult } from '../../src/chat/entity.ts'
import { readMailRow } from '../../src/partition/rows.ts'
import { partitionOf } from '../../src/ids/routing-key.ts'
import type { OutboxItem } from '../../src/chat/outcome.ts'
import { VirtualTime } from '../peer/virtual-time.ts'

const partitions = 4
const target = 2
/** Names that route to the target. */
const names = Array.from({ length: 200 }, (_, i) => `nam:basic:${i}`).filter(
  (name) => partitionOf(name, partitions) === target,
)

function item(i: number): OutboxItem {
  return { to: names[i % names.length]!, fact: { kind: 'name-free', holder: 'x' as never } }
}

/** Deliveries that the test answers by hand. */
function outbox(waiting: (more: number) => void = () => {}) {
  const carried: { messages: readonly OutboxMessage[]; done: (upTo: number | null) => void }[] = []
  const tasks: (() => void)[] = []
  const made = new Outbox({
    timers: {
      after: (_ms, task) => {
        tasks.push(task)
        return () => {}
      },
      every: () => () => {},
      soon: (task) => task(),
    },
    carry: (_target, messages, done) => void carried.push({ messages, done }),
    partitions,
    waiting,
    batchDue: () => {},
  })
  return { made, carried, tasks }
}

test('messages travel only after their entry committed, in order, and one delivery at a time', () => {
  const { made, carried } = outbox()
  const effects: Effect[] = []
  const first = made.add([item(0), item(1)], effects)
  const second = made.add([item(2)], effects)
  expect(carried).toEqual([])
  made.committed(first)
  expect(carried).toHaveLength(1)
  expect(carried[0]!.messages.map((l) => l.counter)).toEqual([1, 2])
  made.committed(second)
  expect(carried).toHaveLength(1)
  carried[0]!.done(2)
  expect(carried[1]!.messages.map((l) => l.counter)).toEqual([3])
})

test('no answer: the same messages go again; arrived ones are removed by the next batch', () => {
  const { made, carried, tasks } = outbox()
  const effects: Effect[] = []
  made.committed(made.add([item(0)], effects))
  carried[0]!.done(null)
  tasks.shift()!()
  expect(carried[1]!.messages).toEqual(carried[0]!.messages)
  let arrived = false
  made.whenDelivered({ target, counter: 1 }, () => (arrived = true))
  expect(arrived).toBe(false)
  carried[1]!.done(1)
  expect(arrived).toBe(true)
  const removals: Effect[] = []
  made.takeArrived(removals)
  expect(removals).toEqual([{ key: effects[0]!.key, value: null }])
})

test('who waits for a message when the term ends is told after a moment for the next owner', () => {
  const { made, tasks } = outbox()
  made.committed(made.add([item(0)], []))
  let isTold = false
  made.whenDelivered({ target, counter: 1 }, () => (isTold = true))
  made.close()
  expect(isTold).toBe(false)
  for (const task of tasks) task()
  expect(isTold).toBe(true)
})

test('what is large travels in several deliveries, each in its turn and at least one message long', () => {
  const { made, carried } = outbox()
  const large = (i: number): OutboxItem => {
    const account = { public: 'x'.repeat(i === 1 ? 2_000_000 : 200_000) }
    return { to: item(i).to, fact: { kind: 'account', account: account as never } }
  }
  made.committed(
    made.add(
      Array.from({ length: 6 }, (_, i) => large(i)),
      [],
    ),
  )
  for (let n = 0; n < carried.length; n++) carried[n]!.done(carried[n]!.messages.at(-1)!.counter)
  expect(carried.map(({ messages }) => messages.map(({ counter }) => counter))).toEqual([
    [1],
    [2],
    [3, 4],
    [5, 6],
  ])
})

test('a new owner reads rows back and goes on where the old one was', () => {
  const old = outbox()
  const effects: Effect[] = []
  old.made.add([item(0), item(1)], effects)
  const { made, carried } = outbox()
  for (const { key, value } of effects) {
    const row = readMailRow(key, value!)
    if (row.kind === 'counter') made.restoreCounter(row.target, row.counter)
    if (row.kind === 'item') made.restoreItem(row.target, row.counter, value!)
  }
  made.sendAll()
  expect(carried[0]!.messages.map((l) => l.counter)).toEqual([1, 2])
  expect(made.add([item(2)], [])).toEqual([{ target, counter: 3 }])
})

test('the gauge shows what waits in all outboxes of the node, also while nothing arrives', () => {
  const shown = new Map<string, number>()
  const gauge = (name: string) => ({ set: (value: number) => void shown.set(name, value) })
  const bounds = { entityBytes: 1, uncommittedBytes: 1 }
  const clock = new VirtualTime()
  const { countFacts } = partitionMemory(bounds, { ...noMetrics, gauge }, { clock, timers: clock })
  const [stuck, other] = [outbox(countFacts), outbox(countFacts)]
  stuck.made.committed(stuck.made.add([item(0), item(1)], []))
  other.made.committed(other.made.add([item(2)], []))
  expect(shown.get('partition_outbox_messages')).toBe(3)
  other.carried[0]!.done(1)
  expect(shown.get('partition_outbox_messages')).toBe(2)
  stuck.made.close()
  expect(shown.get('partition_outbox_messages')).toBe(0)
})

test('PARTITION-3: rows with falling counters stop the owner', () => {
  const { made } = outbox()
  const effects: Effect[] = []
  outbox().made.add([item(0), item(1)], effects)
  const items = effects.filter(({ key }) => key[0] === 3)
  made.restoreItem(target, 2, items[1]!.value!)
  expect(() => made.restoreItem(target, 1, items[0]!.value!)).toThrow(/PARTITION-3/)
})

/** An inbox whose messages are evaluated by hand. */
function inbox() {
  const made = new Inbox()
  const rules: { message: OutboxMessage; sink: Sink<EntityResult>; evaluated: () => void }[] = []
  const take = (counters: number[]) => {
    const answers: (number | null)[] = []
    const messages = counters.map((counter) => ({ counter, item: item(counter) }))
    made.take(
      7,
      messages,
      (upTo) => answers.push(upTo),
      (message, sink, evaluated) => rules.push({ message, sink, evaluated }),
    )
    return answers
  }
  const evaluate = (at: number) => {
    made.taken(7, rules[at]!.message.counter)
    rules[at]!.evaluated()
  }
  const release = (at: number) =>
    rules[at]!.sink.released({ response: null, events: [], outbox: [] }, [], 0)
  return { made, rules, take, evaluate, release }
}

test('messages are evaluated one after the other and answered when all are committed', () => {
  const { rules, take, evaluate, release } = inbox()
  const answers = take([1, 2])
  expect(rules).toHaveLength(1)
  evaluate(0)
  expect(rules).toHaveLength(2)
  evaluate(1)
  release(0)
  expect(answers).toEqual([])
  release(1)
  expect(answers).toEqual([2])
})

test('a message that was taken before is not evaluated again', () => {
  const { made, rules, take } = inbox()
  made.restore(7, 3)
  expect(take([2, 3])).toEqual([3])
  expect(rules).toEqual([])
})

test.each([
  ['a loss, and says so once', 3, 6, [{ partition: target, source: 7, missed: 2 }]],
  ['a leap, and says nothing', 3, 2 ** 50 + 1, []],
  ['a loss that follows a leap', 2 ** 50 + 3, 2 ** 50 + 6, [{ missed: 2 }]],
])('a partition goes on behind %s', (_, taken, next, told) => {
  const said: object[] = []
  const logger = { ...silentLogger, error: (fields: object) => void said.push(fields) }
  const facts = new IncomingFacts(target, logger, (it) => {
    it.also?.([])
    it.sink.released({ response: null, events: [], outbox: [] }, [], 0)
  })
  const made = new Inbox()
  made.restore(7, taken)
  const messages = [0, 1].map((n) => ({ counter: next + n, item: item(6 + n) }))
  const done: unknown[] = []
  facts.take(
    made,
    7,
    messages,
    (upTo) => done.push(upTo),
    (entity) => done.push(entity),
  )
  expect(done).toEqual([item(6).to, item(7).to, next + 1])
  expect(said).toMatchObject(told)
})

test('a second delivery of the same source waits for the first', () => {
  const { rules, take, evaluate, release } = inbox()
  const answers = [take([1]), take([1]), take([1, 2])]
  expect(answers).toEqual([[null], [null], []]) // a refusal of the latest would bring it again at once
  evaluate(0)
  release(0)
  expect(answers).toEqual([[null], [null], [1]])
  expect(rules).toHaveLength(1)
})

test('a refused message makes the source ask again', () => {
  const { rules, take, evaluate } = inbox()
  const answers = take([1])
  evaluate(0)
  rules[0]!.sink.refused('term-changed')
  expect(answers).toEqual([null])
})
