import * as fc from 'fast-check'
import { describe, expect, test } from 'vitest'
import { BrokenInvariant } from '../../src/assert.ts'
import { Cursor } from '../../src/client/cursor.ts'
import { Reconnect } from '../../src/client/reconnect.ts'

function cursor(since: number | null) {
  const seen: number[] = []
  const made = new Cursor<number>(since, (seq) => void seen.push(seq))
  return {
    seen,
    cursor: made,
    arrive: (...seqs: number[]) => seqs.forEach((s) => made.arrived(s, s)),
  }
}

describe('a cursor', () => {
  test('live from the attach on: starts at the first message, fills what a break lost', () => {
    const { seen, cursor: c, arrive } = cursor(null)
    c.attached(41)
    expect(c.missing()).toBeNull()
    arrive(42, 43)
    c.attached(46)
    expect(c.missing()).toEqual({ since: 44, before: 47 })
    arrive(46, 45)
    expect(c.missing()).toEqual({ since: 44, before: 45 })
    arrive(44)
    expect(c.missing()).toBeNull()
    expect(seen).toEqual([42, 43, 44, 45, 46])
  })

  test('what came between a first attach without messages and the next is fetched', () => {
    const { seen, cursor: c, arrive } = cursor(null)
    c.attached(10)
    c.attached(12)
    expect(c.missing()).toEqual({ since: 11, before: 13 })
    arrive(12, 11)
    expect(seen).toEqual([11, 12])
  })

  test('a first live message above the known seq shows a hole', () => {
    const { seen, cursor: c, arrive } = cursor(null)
    c.attached(10)
    arrive(12)
    expect([seen, c.missing()]).toEqual([[], { since: 11, before: 12 }])
  })

  test('old and live messages may come before the topic tells its seq', () => {
    const { seen, cursor: c, arrive } = cursor(null)
    arrive(2, 3, 7)
    c.attached(6)
    arrive(7, 8)
    expect([seen, c.missing()]).toEqual([[7, 8], null])
  })

  test('from a given seq, by pages; deleted messages are passed over', () => {
    const { seen, cursor: c, arrive } = cursor(3)
    c.attached(250)
    const first = c.missing()
    expect(first).toEqual({ since: 3, before: 103 })
    arrive(99, 50, 4)
    c.fetched(first as { since: number; before: number })
    expect(seen).toEqual([4, 50, 99])
    expect(c.missing()).toEqual({ since: 103, before: 203 })
    expect(c.last).toBe(102)
  })

  test('deleted numbers that the server names are passed over, in their place', () => {
    const { seen, cursor: c, arrive } = cursor(1)
    c.resumed(9)
    c.deleted(3, 5)
    c.deleted(8, 9)
    expect(c.missing()).toEqual({ since: 1, before: 3 })
    arrive(1, 2, 5, 6, 7)
    expect([seen, c.last, c.missing()]).toEqual([[1, 2, 5, 6, 7], 8, null])
    arrive(9)
    expect(seen.at(-1)).toBe(9)
  })

  test('spans of millions are passed over at once, also behind a message that is still to come', () => {
    const { seen, cursor: c, arrive } = cursor(1)
    c.resumed(2e8)
    c.deleted(1, 1e8)
    c.deleted(1e8 + 1, 2e8)
    arrive(1e8, 2e8)
    expect([seen, c.missing()]).toEqual([[1e8, 2e8], null])
  })

  test('resumed: what waited behind a hole comes again, and nothing is asked for', () => {
    const { seen, cursor: c, arrive } = cursor(1)
    c.attached(20)
    arrive(1, 2, 7, 8)
    expect([c.place, c.missing()]).toEqual([2, { since: 3, before: 7 }])
    c.resumed(20)
    expect(c.missing()).toBeNull()
    arrive(...Array.from({ length: 18 }, (_, i) => i + 3))
    expect(seen).toEqual(Array.from({ length: 20 }, (_, i) => i + 1))
  })

  test('resumed where nothing came yet: from the seq of the first attach; of a new life, from there', () => {
    const { seen, cursor: c, arrive } = cursor(null)
    expect(c.place).toBeNull()
    c.attached(41)
    expect(c.place).toBe(41)
    c.resumed(44)
    arrive(42, 43, 44)
    c.resumed(3)
    expect(c.place).toBe(3)
    arrive(4)
    expect(seen).toEqual([42, 43, 44, 4])
  })

  test('CLIENT-2: a span that skips something is never taken as fetched', () => {
    const { cursor: c } = cursor(1)
    c.attached(9)
    expect(() => c.fetched({ since: 5, before: 9 })).toThrow(BrokenInvariant)
  })

  test('a page of history has room, however many live messages wait behind the hole', () => {
    const { seen, cursor: c, arrive } = cursor(1)
    const all = Array.from({ length: 3_000 }, (_, i) => i + 1)
    arrive(...all.slice(250))
    for (let span = c.missing(); span !== null; span = c.missing()) {
      // History gives the newest first.
      arrive(...all.slice(span.since - 1, span.before - 1).toReversed())
      c.fetched(span)
    }
    expect(seen).toEqual(all)
  })

  test('what has come during a pause is delivered, although an attach was answered meanwhile', () => {
    const { seen, cursor: c, arrive } = cursor(1)
    c.pause()
    arrive(1)
    c.resumed(0, 0)
    c.goOn()
    expect(seen).toEqual([1])
  })

  test('whatever order, losses, repeats and deletions: each existing seq once, rising', async () => {
    const event = fc.oneof(
      fc.record({ kind: fc.constant('live' as const), lost: fc.boolean(), again: fc.boolean() }),
      fc.constant({ kind: 'reconnect' as const }),
      fc.record({ kind: fc.constant('delete' as const), at: fc.nat(200) }),
      fc.constant({ kind: 'fetch' as const }),
      fc.constant({ kind: 'pause' as const }),
      fc.constant({ kind: 'go on' as const }),
    )
    await fc.assert(
      fc.property(
        fc.integer({ min: 1, max: 20 }),
        fc.array(event, { maxLength: 300 }),
        (since, events) => {
          const { seen, cursor: c, arrive } = cursor(since)
          const stored = new Set<number>()
          let top = 0
          const fetch = () => {
            const span = c.missing()
            if (span === null) return false
            for (let s = span.before - 1; s >= span.since; s--) if (stored.has(s)) arrive(s)
            c.fetched(span)
            return true
          }
          for (const e of events) {
            if (e.kind === 'live') {
              stored.add(++top)
              if (!e.lost) arrive(top)
              if (e.again && !e.lost) arrive(top)
            } else if (e.kind === 'reconnect') c.attached(top)
            else if (e.kind === 'fetch') fetch()
            else if (e.kind === 'pause') c.pause()
            else if (e.kind === 'go on') c.goOn()
            else stored.delete(1 + (e.at % (top + 1)))
          }
          c.goOn()
          c.attached(top)
          while (fetch());
          for (let n = 1; n < seen.length; n++) {
            expect(seen[n]).toBeGreaterThan(seen[n - 1] as number)
          }
          const shown = new Set(seen)
          for (const seq of stored) expect(shown.has(seq)).toBe(seq >= since)
        },
      ),
      { numRuns: 200 },
    )
  })
})

describe('where to connect next', () => {
  const noJitter = { below: () => 0 }

  test('the first round is quick, later rounds double up to the bound', () => {
    const reconnect = new Reconnect(['a', 'b'], { minMs: 100, maxMs: 500 }, noJitter)
    const attempts = Array.from({ length: 10 }, () => reconnect.next())
    expect(attempts.map(({ address }) => address).join('')).toBe('ababababab')
    expect(attempts.map(({ waitMs }) => waitMs)).toEqual([
      0, 0, 100, 100, 200, 200, 400, 400, 500, 500,
    ])
    reconnect.succeeded()
    expect(reconnect.next().waitMs).toBe(0)
  })

  test('jitter stays within half a pause; the first address is drawn', () => {
    const most = { below: (bound: number) => bound - 1 }
    const reconnect = new Reconnect(['a', 'b', 'c'], { minMs: 100, maxMs: 500 }, most)
    const last = { address: 'c', waitMs: 50, isRecommended: false }
    expect(reconnect.next()).toEqual(last)
    reconnect.next()
    reconnect.next()
    expect(reconnect.next()).toEqual(last)
  })

  test('recommended addresses come next, and are known later', () => {
    const reconnect = new Reconnect(['a', 'b'], { minMs: 100, maxMs: 500 }, noJitter)
    const next = () => reconnect.next().address
    expect(next()).toBe('a')
    reconnect.recommend(['x', 'y', 'b']) // `x` is where the client connects
    expect([next(), next(), next()]).toEqual(['y', 'b', 'b'])
    reconnect.recommend(['z', 'a'])
    reconnect.succeeded()
    expect([next(), next(), next(), next()]).toEqual(['z', 'a', 'b', 'z'])
    reconnect.recommend([]) // from one that does not know
    expect([next(), next(), next()]).toEqual(['a', 'b', 'z'])
  })

  test('CLIENT-1: without addresses there is no client', () => {
    expect(() => new Reconnect([], { minMs: 1, maxMs: 2 }, noJitter)).toThrow(BrokenInvariant)
  })
})
