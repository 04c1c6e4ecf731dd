import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import type { MessageLookUp } from '../../src/chat/message-look-up.ts'
import { stepMs } from '../../src/chat/retention.ts'
import { userIdFromHalves } from '../../src/ids/user-id.ts'
import { lookUpMarks, lookUpMessages } from '../../src/partition/look-up.ts'

const anna = userIdFromHalves(1, 1)

/** Messages as [seq, ts], ascending. */
async function youngFrom(
  stored: readonly (readonly [number, number])[],
  ageOf: MessageLookUp['ageOf'],
) {
  let reads = 0
  const ascending = async (_: Uint8Array, low: number, high: number, part: { limit: number }) => {
    reads++
    const messages = stored
      .filter(([seq]) => low <= seq && seq < high)
      .slice(0, part.limit)
      .map(([seq, ts]) => ({
        seq,
        bytes: 1,
        message: { from: anna, ts, head: null, content: '0' },
      }))
    return { messages, cutAt: null, bytes: messages.length }
  }
  const wanted = { authorOf: [], ageOf }
  const found = await lookUpMessages({ ascending }, new Uint8Array(17), anna, wanted)
  return { from: found.youngFrom, reads }
}

test('young messages begin behind the last old one that is stored, whatever gaps there are', async () => {
  const step = fc.tuple(fc.constantFrom(1, 1, 1, 2, 9, 2 ** 32), fc.nat(3))
  const span = fc.tuple(fc.integer({ min: 1, max: 40 }), fc.constantFrom(1, 2, 30, 2 ** 40))
  await fc.assert(
    fc.property(fc.array(step), span, fc.nat(20), async (steps, [low, count], since) => {
      let [seq, ts] = [0, 0]
      const stored = steps.map(([more, ms]) => [(seq += more), (ts += ms)] as const)
      const old = stored.filter(([n, at]) => low <= n && n < low + count && at <= since)
      const { from, reads } = await youngFrom(stored, { span: [low, low + count], since })
      expect(from).toBe(Math.max(low, ...old.map(([n]) => n + 1)))
      expect(reads).toBeLessThanOrEqual(Math.log2(count) + 2)
    }),
  )
})

test('one read is enough if the first is young', async () => {
  const stored = Array.from({ length: 100 }, (_, i) => [i + 1, 50] as const)
  expect(await youngFrom(stored, { span: [1, 101], since: 49 })).toEqual({ from: 1, reads: 1 })
})

test('a message that is dated in the future gets no mark, and neither do those behind it', async () => {
  const [keepS, now] = [3_600, 1e12]
  // The clock was set back: the mark behind these messages lies in the future, too.
  const times = [now - 1e7, now + 1_000, now - 1e7]
  const ascending = async (_: Uint8Array, low: number) => {
    const message = { from: anna, ts: times[low - 1]!, head: null, content: '0' }
    return { messages: [{ seq: low, bytes: 1, message }], cutAt: low, bytes: 1 }
  }
  const vague = { span: [1, 4], since: 0, by: now + 2 * stepMs(keepS) } as const
  const marks = await lookUpMarks({ ascending }, new Uint8Array(17), [vague], { keepS, now })
  expect(marks).toEqual([[now - keepS * 1_000, 2]])
})
