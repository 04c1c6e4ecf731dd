import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { J, P, R } from '../../src/chat/access-mode.ts'
import type { EntityRequest, EntityResponse } from '../../src/chat/ask.ts'
import type { EventDelivery } from '../../src/partition/receiver.ts'
import { noMetrics, silentLogger } from '../../src/ports.ts'
import { PushReceiver } from '../../src/push/push-receiver.ts'
import { maxUnpaced } from '../../src/push/reader-turns.ts'
import { virtualWay } from './virtual-way.ts'

/** A look remembers six messages before its own. With more deleted ones a message may go untold (docs/internals/push.md). */
const maxDeleted = 6

/** A topic whose members are all away. `regain`: its node loses the lead, gets it back, and hands over what has not ended. */
function topicOf(count: number) {
  const state = { isDown: false, silentBelow: 0, last: 0 }
  const { time, seen, sender } = virtualWay(() => ({ isTaken: !state.isDown, ms: 50 }))
  const [open, deleted] = [new Set<number>(), new Set<number>()]
  const readers = Array.from({ length: count }, (_, n) => ({ uid: `${n}`, unread: 1 }))
  const answer = (entity: string, question: EntityRequest): unknown => {
    if (question.kind === 'row')
      return { acs: { want: J | R | P, given: J | R | P }, seq: state.last, read: 0 }
    if (question.kind === 'notice-readers') {
      if (deleted.has(question.seq)) return { readers: [] }
      return { readers: question.only ? [{ uid: question.only, unread: 1 }] : readers }
    }
    if (Number(entity) < state.silentBelow) return undefined
    return { devices: [{ id: `service/${entity}`, lang: '' }], noticed: [] }
  }
  const receiver = new PushReceiver({
    clock: time,
    timers: time,
    logger: silentLogger,
    metrics: noMetrics,
    hasContent: false,
    settleMs: 0,
    idleMs: 60_000,
    sender,
    ask: async (entity, question) => answer(entity, question) as EntityResponse,
    reads: () => false,
    owns: () => true,
  })
  let term = { isWanted: true, failed: () => {} }
  const hand = (seq: number): void => {
    const message = async () => (deleted.has(seq) ? null : { from: '', head: null, content: '""' })
    const delivery = { entity: 'grpOne', event: { kind: 'message', seq }, message }
    const errand = term
    open.add(seq)
    void receiver
      .take(delivery as unknown as EventDelivery, errand)
      .then(() => errand.isWanted && open.delete(seq))
  }
  const acts = {
    publish: () => hand(++state.last),
    burst: (n: number) => Array.from({ length: n }, acts.publish),
    delete: (n: number) => {
      for (let seq = state.last; seq > state.last - (n % 4) && deleted.size < maxDeleted; seq--)
        deleted.add(seq)
    },
    silence: (n: number) => (state.silentBelow = n % 2 === 0 ? 0 : n * 3),
    outage: () => (state.isDown = !state.isDown),
    regain: () => {
      term.isWanted = false
      term = { ...term, isWanted: true }
      for (const seq of open) hand(seq)
    },
  }
  return { time, seen, state, open, deleted, acts, receiver }
}

// Not both at once: only its owner remembers for which earlier messages one stands.
test.each(['delete', 'regain'] as const)(
  'with %s and outages all hear of the latest message that is left, and all deliveries end',
  async (mishap) => {
    const step = fc.tuple(
      fc.constantFrom(...(['publish', 'burst', 'silence', 'outage', mishap] as const)),
      fc.integer({ min: 1, max: 50 }),
      fc.constantFrom(0, 1, 60, 300, 1_200),
    )
    const counts = fc.constantFrom(2, maxUnpaced + 2)
    const all = fc.array(step, { maxLength: 16, size: 'max' })
    const property = fc.property(counts, all, async (count, steps) => {
      const { time, seen, state, open, deleted, acts, receiver } = topicOf(count)
      for (const [act, n, ms] of steps) {
        acts[act](n)
        await time.advance(ms)
      }
      Object.assign(state, { isDown: false, silentBelow: 0 })
      await time.advance(120_000)
      const left = [...open]
      receiver.close()
      let latest = state.last
      while (deleted.has(latest)) latest--
      const told = [...seen.latestSeq.values()].filter((seq) => seq >= latest).length
      expect(left).toEqual([])
      if (latest > 0) expect(told).toBe(count)
    })
    await fc.assert(property, { numRuns: 40 })
  },
)
