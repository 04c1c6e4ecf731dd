import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import type { Command } from '../../src/chat/command.ts'
import type { StoredMessage } from '../../src/chat/message-row.ts'
import { maxFreshWeight } from '../../src/partition/fresh-messages.ts'
import type { EventDelivery, Receiver } from '../../src/partition/receiver.ts'
import { entityKey } from '../../src/partition/rows.ts'
import { liveHeap } from '../session/heap.ts'
import { publish, topic, withGroup } from './world.ts'

/** A partition whose receiver takes every message at once, and is done with them when the test says so. */
async function withReceiver({ isOrdered = false, keepMessages = 0 } = {}) {
  const taken: EventDelivery[] = []
  const open: ((isTaken: boolean) => void)[] = []
  const receiver: Receiver = {
    key: 1,
    name: 'test',
    isOrdered,
    settleMs: 0,
    wants: ({ kind }) => kind === 'message',
    take(delivery) {
      taken.push(delivery)
      return new Promise((done) => void open.push(done))
    },
    lost: async () => {},
  }
  const options = { keepBytes: 1e6, keepMs: 1e9, receivers: [receiver] }
  const it = await withGroup(options, { keepMessages })
  const settle = async (ms = 0): Promise<void> => {
    it.time.advance(ms)
    await it.run()
    await it.commit()
  }
  const reread = (): number => it.counted.get('deliveries_reread_total') ?? 0
  return { it, taken, open, settle, reread }
}

const withText = (n: number, length: number) =>
  ({ ...publish(n), content: `"${'a'.repeat(length)}"` }) as Command
const deletion = (seq: number): Command => ({
  kind: 'del',
  what: 'msg',
  delseq: [{ low: seq }],
  hard: true,
})
const shown = (it: StoredMessage | null | undefined) =>
  it ? { from: it.from, ts: it.ts, head: it.head, content: it.content } : null

test('a receiver that keeps up reads nothing from the store, however much is written', async () => {
  const { it, taken, settle, reread } = await withReceiver()
  for (let n = 1; n <= 20; n++) {
    it.ask(`${n}`, withText(n, maxFreshWeight / 4))
    await settle()
    expect((await taken.at(-1)!.message())?.content).toHaveLength(maxFreshWeight / 4 + 2)
    await settle(500)
  }
  expect([taken.length, reread()]).toEqual([20, 0])
})

test('one that keeps an order finds in memory what has waited, up to the bound', async () => {
  const { it, taken, open, settle, reread } = await withReceiver({ isOrdered: true })
  for (let n = 1; n <= 5; n++) it.ask(`${n}`, withText(n, maxFreshWeight / 4))
  const rereads: number[] = []
  for (let n = 1; n <= 5; n++) {
    await settle(500)
    expect(await taken[n - 1]!.message()).not.toBeNull()
    rereads.push(reread())
    open[n - 1]!(true)
  }
  expect(rereads).toEqual([0, 0, 0, 1, 2])
})

test('a short message keeps nothing of the long request that it was cut from', async () => {
  const { it, taken, settle, reread } = await withReceiver()
  const before = liveHeap()
  for (let n = 1; n <= 100; n++) {
    const request = JSON.stringify([{ mime: `text/plain ${n}` }, `a short text ${n}`]).padEnd(
      500_000,
    )
    const [head, content] = /(\{.*\}),(".*")/.exec(request)!.slice(1)
    it.ask(`${n}`, { ...publish(n), head, content } as Command)
  }
  await settle()
  expect(liveHeap() - before).toBeLessThan(10_000_000)
  expect([(await taken[99]!.message())?.content, reread()]).toEqual(['"a short text 100"', 0])
})

test('a former owner reads the store: it does not hear what is deleted any more', async () => {
  const { it, taken, settle, reread } = await withReceiver()
  it.ask('a', publish(1))
  await settle()
  it.partition.follow(2, 9)
  expect([(await taken[0]!.message())?.content, reread()]).toEqual(['"1"', 1])
})

test('a delivery has the message that its row has, and none when that is gone', async () => {
  const step = fc.oneof(fc.constantFrom('publish', 'publish', 'commit'), fc.nat(3))
  const story = fc.asyncProperty(
    fc.array(step, { maxLength: 25, size: 'max' }),
    fc.constantFrom(0, 2),
    async (steps, keepMessages) => {
      const { it, taken, settle } = await withReceiver({ keepMessages })
      let last = 0
      for (const next of [...steps, 'commit']) {
        if (next === 'publish') it.ask('p', publish(++last))
        else if (typeof next === 'number') it.ask('d', deletion(Math.max(1, last - next)))
        if (next !== 'commit') continue
        await settle()
        for (const [i, delivery] of taken.entries()) {
          const row = await it.partition.rows.ascending(entityKey(topic), i + 1, i + 2, {
            limit: 1,
          })
          expect(shown(await delivery.message())).toEqual(shown(row.messages[0]?.message))
        }
      }
      expect(taken).toHaveLength(last)
    },
  )
  await fc.assert(story)
})
