import * as fc from 'fast-check'
import { describe, expect, test } from 'vitest'
import { keptFrom, sweepOf, TimeMarks } from '../../src/chat/retention.ts'
import { tables } from '../../src/chat/tables.ts'
import { emptyHead, encodeHead, selfKeys } from '../../src/chat/topic-rows.ts'
import { maxSwept, sweptAlong } from '../../src/chat/topic-state.ts'
import { group, head, isLimited, keep, kept, publish, read, removed, seqs } from './retained.ts'
import { step } from './commands.ts'
import { anna, ben, carl, pub, team } from './world.ts'
import type { World } from './world.ts'

describe('by number', () => {
  test('the newest stay, and no publish pays for more than a few', () => {
    const w = group()
    w.limits = kept(8)
    for (let n = 1; n <= 60; n++) {
      w.run(ben, team, pub('hello'))
      expect(seqs(w)).toEqual(Array.from({ length: Math.min(n, 8) }, (_, i) => n - i).reverse())
      expect(removed(w)).toBeLessThanOrEqual(1)
    }
    expect(head(w)).toMatchObject({ seq: 60, kept: 53, swept: 53 })
  })

  test('steps: an eighth of what is kept falls out at once', () => {
    const w = group()
    w.limits = kept(80)
    publish(w, 89)
    expect(head(w)).toMatchObject({ kept: 1, trim: 0, clear: 0 })
    publish(w, 1)
    expect(head(w)).toMatchObject({ kept: 11, trim: 1, clear: 1 })
    publish(w, 10)
    expect(head(w)).toMatchObject({ kept: 21, trim: 2, clear: 2 })
  })

  test('a limit set on a long topic: hidden with the next message, rows go in slices', () => {
    const w = group()
    w.shadowed = false
    publish(w, 1_500)
    w.shadowed = true
    w.limits = kept(100)
    publish(w, 1)
    expect(head(w)).toMatchObject({ seq: 1_501, kept: 1_402 })
    expect(removed(w)).toBe(sweptAlong + 2)
    expect(head(w).kept - head(w).swept).toBe(1_401 - sweptAlong - 2)
    for (const left of [871, 359, 0]) {
      w.written = []
      expect(w.ask(team, { kind: 'sweep' })).toBe(false)
      expect(removed(w)).toBeLessThanOrEqual(maxSwept)
      expect(head(w).kept - head(w).swept).toBe(left)
      expect(w.entity(team).needsSweep?.()).toBe(left > 0)
    }
    expect(seqs(w)).toHaveLength(100)
    expect(sweepOf(team, encodeHead(head(w)), undefined, w.limits).at <= w.now).toBe(false)
  })

  test('an idle topic is found due by its head alone, and a sweep trims it', () => {
    const w = group(30)
    const due = () => sweepOf(team, encodeHead(head(w)), undefined, w.limits).at <= w.now
    expect(due()).toBe(false)
    w.limits = kept(10)
    expect(due()).toBe(true)
    w.ask(team, { kind: 'sweep' })
    expect(seqs(w)).toHaveLength(10)
    expect(due()).toBe(false)
  })
})

describe('by age', () => {
  test('what is old goes with the next message, what is young stays', () => {
    const w = group()
    w.limits = kept(0, 3_200) // marks every 100 s
    for (let n = 0; n < 40; n++) {
      publish(w, 1)
      w.now += 50_000
    }
    expect(head(w).kept).toBe(1) // the first is 2,000 s old
    w.now += 2_000_000
    publish(w, 1)
    // Numbers 1 to 17 are 3,200 s old and more. The last two of them may be within a step.
    expect(head(w).kept).toBeGreaterThanOrEqual(16)
    expect(head(w).kept).toBeLessThanOrEqual(18)
  })

  test('switched on later: until a sweep brings marks, what was written before counts from the next message on', () => {
    const w = group(5)
    w.limits = kept(0, 60)
    publish(w, 1)
    expect(head(w).kept).toBe(1)
    w.now += 61_000
    publish(w, 1)
    expect(head(w)).toMatchObject({ seq: 7, kept: 7 })
  })

  test('an idle topic is emptied; nothing of it is unread', () => {
    const w = group(5)
    w.limits = kept(0, 60)
    w.now += 61_000
    expect(sweepOf(team, encodeHead(head(w)), undefined, w.limits).at <= w.now).toBe(true)
    w.ask(team, { kind: 'sweep' })
    expect(seqs(w)).toEqual([])
    expect(head(w)).toMatchObject({ seq: 5, kept: 6, swept: 6 })
    expect(w.ask(team, { kind: 'row', uid: ben })).toMatchObject({ seq: 5, read: 5, recv: 5 })
    publish(w, 1)
    expect(seqs(w)).toEqual([6])
  })

  test('nothing younger than the limit ever goes, whatever the limit was before', async () => {
    const pause = fc.integer({ min: 0, max: 40_000 })
    const keepS = fc.constantFrom(0, 1, 10, 60, 600)
    await fc.assert(
      fc.property(fc.array(fc.tuple(pause, keepS), { maxLength: 120 }), (steps) => {
        const marks = new TimeMarks()
        const state = emptyHead()
        const written: number[] = []
        let now = 1_000_000
        for (const [ms, keepMessagesS] of steps) {
          now += ms
          written.push(now)
          state.seq++
          state.touched = now
          const ends = { keepMessages: 0, keepMessagesS }
          marks.wrote(state.seq, now, written.at(-2) ?? 0, ends)
          const from = keptFrom(team, state, marks, now, ends)
          expect(from).toBeGreaterThanOrEqual(state.kept)
          for (let seq = state.kept; seq < from; seq++) {
            expect(written[seq - 1]).toBeLessThanOrEqual(now - keepMessagesS * 1000)
          }
          state.kept = from
        }
      }),
    )
  })
})

describe('what readers are told', () => {
  function trimmed(): World {
    const w = group()
    w.limits = kept(10)
    publish(w, 30)
    return w
  }
  const get = (w: World, query: object, what = ['data']) =>
    w.run(ben, team, { kind: 'get', query: { what, ...query } } as never).parts

  test('an old cursor: messages from what is kept on, and behind them what is gone', () => {
    const w = trimmed()
    const told = { kind: 'meta', part: 'del', value: { clear: 20, delseq: [{ low: 1, hi: 21 }] } }
    expect(get(w, { data: { since: 5 } })).toEqual([
      expect.objectContaining({ kind: 'history', ranges: [[21, 31]], hidden: [] }),
      told,
    ])
    expect(get(w, { data: { since: 5, before: 15 } })).toEqual([
      expect.objectContaining({ code: 204 }),
      told,
    ])
    expect(get(w, { data: { ranges: [{ low: 3, hi: 6 }] } }).at(-1)).toEqual(told)
    expect(get(w, {}, ['data', 'del']).filter((p) => p.kind === 'meta')).toEqual([told])
  })

  test('a cursor in what is kept, or none: nothing but messages', () => {
    const w = trimmed()
    expect(get(w, { data: { since: 21 } })).toHaveLength(1)
    expect(get(w, { data: { limit: 5 } })).toHaveLength(1)
  })

  test('deletions are told as for messages deleted by hand, and only once to who knows', () => {
    const w = trimmed()
    w.run(anna, team, { kind: 'del', what: 'msg', hard: true, delseq: [{ low: 25, hi: 27 }] })
    const delseq = [
      { low: 1, hi: 21 },
      { low: 25, hi: 27 },
    ]
    expect(get(w, {}, ['del'])).toMatchObject([{ value: { clear: 21, delseq } }])
    expect(get(w, { del: { since: 21 } }, ['del'])).toMatchObject([
      { value: { clear: 21, delseq: [delseq[1]] } },
    ])
    expect(get(w, { del: { since: 22 } }, ['del'])).toMatchObject([{ code: 204 }])
    const [desc] = get(w, {}, ['desc'])
    expect(desc).toMatchObject({ value: { seq: 30, clear: 21, read: 22, recv: 22 } })
  })

  test('deletions that only concern what was trimmed are forgotten', () => {
    const w = group(12)
    for (const low of [1, 2, 3]) {
      w.run(ben, team, { kind: 'del', what: 'msg', hard: false, delseq: [{ low }] })
    }
    const count = () =>
      [...w.rows.get(team)!.values()].filter((row) => row.table === tables.deletion).length
    expect(count()).toBe(3)
    w.limits = kept(10)
    publish(w, 1)
    expect(count()).toBe(0)
    expect(get(w, {}, ['del'])).toMatchObject([
      { value: { clear: 4, delseq: [{ low: 1, hi: 4 }] } },
    ])
  })
})

test('CHAT-9: whatever is done, what is kept is there and what is trimmed is hidden', async () => {
  await fc.assert(
    fc.property(fc.array(step, { minLength: 5, maxLength: 40 }), (steps) => {
      const w = group(2)
      w.run(carl, team, { kind: 'sub' })
      w.limits = kept(4, 600)
      let before = head(w)
      for (const { uid, command, pause } of steps) {
        w.now += pause
        w.run(uid, team, command)
        const now = head(w)
        expect(now.kept).toBeGreaterThanOrEqual(before.kept)
        expect(now.kept).toBeLessThanOrEqual(now.seq + 1)
        expect(now.swept).toBeLessThanOrEqual(now.kept)
        expect(seqs(w).every((seq) => seq >= now.swept)).toBe(true)
        expect(now.trim).toBeLessThanOrEqual(now.clear)
        before = now
      }
    }),
    { numRuns: 40 },
  )
})

describe('by the members of a topic', () => {
  test('messages go when their time is over, also for readers who come before any sweep', () => {
    const w = group()
    expect(w.run(anna, team, keep(600)).parts).toMatchObject([{ code: 200 }])
    publish(w, 3)
    w.now += 500_000
    publish(w, 1)
    w.now += 150_000
    expect(read(w)).toEqual([4])
    w.now += 500_000
    expect(read(w)).toEqual([])
    expect(seqs(w)).toEqual([1, 2, 3, 4])
    w.ask(team, { kind: 'sweep' })
    expect(seqs(w)).toEqual([])
    publish(w, 1)
    expect(read(w)).toEqual([5])
  })

  test('nobody makes messages go that were there before, and others may go on to read', () => {
    const w = group(3)
    w.run(anna, team, keep(60))
    const keeping = { from: 4, since: w.now } // so that apps remove the same
    const { parts } = w.run(ben, team, { kind: 'get', query: { what: ['aux'] } })
    expect(parts).toMatchObject([{ value: { keep: 60, keeping } }])
    publish(w, 2)
    w.now += 86_400_000
    expect(read(w)).toEqual([1, 2, 3])
    w.ask(team, { kind: 'sweep' })
    expect(seqs(w)).toEqual([1, 2, 3])
    expect(w.ask(team, { kind: 'row', uid: ben })).toMatchObject({ seq: 5, read: 2 }) // three are unread
    w.run(anna, team, keep(0))
    publish(w, 1)
    w.now += 86_400_000
    expect(read(w)).toEqual([1, 2, 3, 6])
  })

  test.each([0, 60, 86_400])(
    'while the time is in doubt, a limit of %i s shows nothing again',
    (seconds) => {
      const w = group()
      w.isTimeInDoubt = true
      expect(w.run(anna, team, keep(600)).parts).toMatchObject([{ code: 200 }])
      publish(w, 2)
      w.now += 700_000
      expect(w.run(anna, team, keep(seconds)).parts).toMatchObject([
        { code: 503, params: { reason: expect.stringContaining('clock trust') } },
      ])
      const pin = { kind: 'set', aux: { pins: [1] } } as const
      expect(w.run(anna, team, pin).parts).toMatchObject([{ code: 200 }])
      expect([read(w), seqs(w)]).toEqual([[], [1, 2]])
      w.isTimeInDoubt = false
      expect(w.run(anna, team, keep(seconds)).parts).toMatchObject([{ code: 200 }])
      expect(read(w)).toEqual([])
    },
  )

  test('what goes is one deletion, which grows; whoever was away is told all of it', () => {
    const w = group(1)
    w.run(anna, team, keep(60))
    for (let n = 0; n < 100; n++) {
      publish(w, 1)
      w.now += 10_000
    }
    w.ask(team, { kind: 'sweep' })
    const rows = [...w.rows.get(team)!.values()]
    expect(rows.filter(({ table }) => table === tables.deletion)).toHaveLength(1)
    const { parts } = w.run(ben, team, { kind: 'get', query: { what: ['del'] } })
    const hi = read(w)[1]!
    expect(hi).toBeGreaterThan(90)
    expect(parts).toMatchObject([{ value: { clear: head(w).clear, delseq: [{ low: 2, hi }] } }])
  })

  test('the shorter limit counts, and without one of their own that of the cluster', () => {
    const w = group()
    w.limits = kept(0, 3_600)
    w.run(anna, team, keep(60))
    publish(w, 1)
    w.now += 100_000
    expect(read(w)).toEqual([])
    w.run(anna, team, keep('\u2421'))
    publish(w, 1)
    w.now += 100_000
    expect(read(w)).toEqual([2])
    w.now += 3_600_000
    w.ask(team, { kind: 'sweep' })
    expect(read(w)).toEqual([])
  })

  test('with another time, messages that go anyway begin anew', () => {
    const w = group()
    w.run(anna, team, keep(86_400))
    for (let n = 0; n < 5; n++) {
      publish(w, 1)
      w.now += 10_000_000
    }
    w.run(anna, team, keep(60))
    expect(read(w)).toEqual([1, 2, 3, 4, 5])
    w.now += 59_000
    w.ask(team, { kind: 'sweep' })
    expect(read(w)).toEqual([1, 2, 3, 4, 5])
    w.now += 1_000
    expect(read(w)).toEqual([])
  })

  test('nobody makes messages outlive the limit of the cluster, or the row grow, by changing the time', () => {
    const w = group()
    w.limits = kept(0, 3_600)
    publish(w, 1)
    for (let n = 0; n < 250; n++) {
      w.now += 20_000
      w.run(anna, team, keep(3_000 + (n % 2)))
      publish(w, 1)
    }
    expect(head(w).kept).toBeGreaterThan(1)
    const rows = [...(w.rows.get(team)?.values() ?? [])]
    const own = rows.filter((row) => row.table === tables.self).map((row) => row.value!.length)
    expect(Math.max(...own)).toBeLessThan(4_000)
  })

  test('only admins set it, and what is no time is refused', () => {
    const w = group()
    expect(w.run(ben, team, keep(60)).parts).toMatchObject([{ code: 403 }])
    for (const wrong of [59, 60.5, '1 day', -1, 1e12]) {
      expect(w.run(anna, team, keep(wrong)).parts).toMatchObject([{ code: 422 }])
      expect(isLimited(w)).toBe(false)
    }
    w.run(anna, team, keep(60))
    expect(isLimited(w)).toBe(true)
    w.run(anna, team, keep(0))
    expect(isLimited(w)).toBe(false)
  })

  test('what was chosen while an older node owned the topic counts as soon as somebody comes', () => {
    const w = group(2)
    w.run(anna, team, keep(600))
    // Version 0.1.0 knows no such limit, and writes the times without it.
    const rows = w.rows.get(team)!
    for (const [id, { table, key }] of rows) {
      if (table === tables.self && key[0] === selfKeys.times[0]) rows.delete(id)
    }
    w.open(team)
    w.now += 3_600_000
    expect(read(w)).toEqual([1, 2])
    w.open(team)
    expect(isLimited(w)).toBe(true)
    publish(w, 1)
    w.now += 601_000
    expect(read(w)).toEqual([1, 2])
  })
})

test('a topic knows the very moment from which a sweep has something to remove', async () => {
  const keepS = fc.constantFrom(0, 60, 600)
  const event = fc.record({ laterMs: fc.nat(50_000), keep: fc.option(keepS, { freq: 2 }) })
  const property = fc.property(keepS, fc.array(event, { size: 'medium' }), (ofCluster, events) => {
    const w = group()
    w.limits = kept(0, ofCluster)
    for (const { laterMs, keep } of events) {
      w.now += laterMs
      w.run(anna, team, keep === null ? pub('hello') : { kind: 'set', aux: { keep } })
    }
    const changesAt = (now: number): boolean => {
      const before = head(w)
      w.now = now
      w.ask(team, { kind: 'sweep' })
      return head(w).deletions > before.deletions || head(w).swept > before.swept
    }
    for (let at; (at = w.entity(team).sweepAt!(w.limits)) < Infinity;) {
      if (at > w.now) expect(changesAt(at - 1)).toBe(false)
      expect(changesAt(Math.max(at, w.now))).toBe(true)
    }
    expect(changesAt(w.now + 1e9)).toBe(false)
  })
  await fc.assert(property)
})
