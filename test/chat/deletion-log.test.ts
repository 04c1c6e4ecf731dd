import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import type { SeqRange } from '../../src/chat/command.ts'
import {
  DeletionLog,
  maxDeletedSpans,
  maxDeletions,
  maxSpansOfMembers,
  maxSpansOfModerators,
} from '../../src/chat/deletion-log.ts'
import { maxEditSpans } from '../../src/chat/edits.ts'
import type { Row } from '../../src/chat/entity.ts'
import type { Write } from '../../src/chat/outcome.ts'
import { jsonRow, numberFromKey, numberKey } from '../../src/chat/row-bytes.ts'
import { openInSteps, rowBytesPerStep } from '../../src/chat/open.ts'
import { addSpans, countIds, joinSpans, withoutSpans } from '../../src/chat/seq-ranges.ts'
import type { Span } from '../../src/chat/seq-ranges.ts'
import { tables } from '../../src/chat/tables.ts'
import { TopicState } from '../../src/chat/topic-state.ts'
import { anna, ben, codes, limits, people, pub, team } from './world.ts'
import type { World } from './world.ts'

const deletion = fc.record({
  uid: fc.constantFrom('' as const, anna),
  low: fc.integer({ min: 1, max: 60 }),
  length: fc.integer({ min: 1, max: 9 }),
})

test('what is hidden is counted as it is listed', async () => {
  await fc.assert(
    fc.property(fc.array(deletion), fc.nat(70), fc.nat(70), (deletions, low, high) => {
      const log = new DeletionLog()
      for (const [i, { uid, low: from, length }] of deletions.entries()) {
        log.add({ id: i + 1, uid, spans: [[from, from + length]] })
        for (const reader of [anna, ben]) {
          const listed = countIds(log.hiddenFrom(reader, low, high))
          expect(log.countHidden(reader, low, high)).toBe(listed)
        }
      }
    }),
  )
})

test('what is shown of some spans is what is not listed as hidden', async () => {
  const span = fc.tuple(fc.nat(70), fc.nat(9)).map(([low, length]): Span => [low, low + length])
  await fc.assert(
    fc.property(fc.array(deletion), fc.array(span).map(joinSpans), (deletions, asked) => {
      const log = new DeletionLog()
      for (const [i, { uid, low, length }] of deletions.entries())
        log.add({ id: i + 1, uid, spans: [[low, low + length]] })
      const numbers = (spans: readonly Span[]): number[] =>
        spans.flatMap(([low, high]) => Array.from({ length: high - low }, (_, i) => low + i))
      for (const reader of [anna, ben, ''] as const) {
        const hidden = numbers(log.hiddenFrom(reader, 0, 99))
        const shown = numbers(asked).filter((seq) => !hidden.includes(seq))
        expect(numbers(log.shownOf(reader, asked))).toEqual(shown)
      }
    }),
  )
})

test('of a long list of spans, what lies between those that are asked about is skipped', () => {
  const others = Array.from({ length: 10_000 }, (_, i): Span => [2 * i, 2 * i + 1])
  const looked = new Set<PropertyKey>()
  const watched = new Proxy(others, { get: (list, at) => looked.add(at) && Reflect.get(list, at) })
  const ends: Span[] = [
    [0, 2],
    [19_998, 20_000],
  ]
  expect(withoutSpans(ends, watched)).toEqual([
    [1, 2],
    [19_999, 20_000],
  ])
  expect(looked.size).toBeLessThan(100)
})

test('spans that are added to a long list are joined as all would be', async () => {
  const span = fc.tuple(fc.nat(80), fc.nat(5)).map(([low, length]): Span => [low, low + length])
  const spans = fc.array(span).map(joinSpans)
  await fc.assert(
    fc.property(spans, spans, (known, more) => {
      const all = joinSpans([...known, ...more])
      addSpans(known, more)
      expect(known).toEqual(all)
    }),
    { numRuns: 1_000 },
  )
})

test('a log that is read in pages and trimmed hides the same from the first kept message on', async () => {
  const pages = fc.array(fc.array(deletion))
  await fc.assert(
    fc.property(pages, fc.array(fc.nat(70)), (all, trims) => {
      const log = new DeletionLog()
      let id = 0
      for (const page of all) {
        const rows = page.map(({ uid, low, length }) => {
          const value = jsonRow({ uid, spans: [[low, low + length]] })
          return { table: tables.deletion, key: numberKey(++id), value }
        })
        log.read(rows, Infinity)
      }
      for (const kept of [1, ...trims.toSorted((a, b) => a - b)]) {
        log.dropBelow(kept)
        for (const reader of [anna, ben]) {
          const own = all.flat().filter(({ uid }) => uid === '' || uid === reader)
          const hidden = joinSpans(
            own.map(({ low, length }) => [Math.max(low, kept), low + length]),
          )
          expect(log.hiddenFrom(reader, kept, 99)).toEqual(hidden)
          expect(log.countHidden(reader, kept, 99)).toBe(countIds(hidden))
        }
      }
    }),
    { numRuns: 500 },
  )
})

/** The odd numbers from `first` on, so many. */
const odd = (first: number, count: number): Span[] =>
  Array.from({ length: count }, (_, n) => [first + 2 * n, first + 2 * n + 1])

test('a transaction of very many spans, as earlier versions stored it, can be read', () => {
  const rows = [[[2, 3]], odd(1, 200_000)].map((spans, n) => {
    return { table: tables.deletion, key: numberKey(n + 1), value: jsonRow({ uid: anna, spans }) }
  })
  const log = DeletionLog.open(rows)
  expect(log.countHidden(anna, 1, 1e6)).toBe(200_001)
  expect(log.since(anna, 0, 9).clear).toBe(2)
})

test('few transactions of many spans each are opened in steps', () => {
  const w = people()
  w.run(anna, team, { kind: 'sub', create: 'grp' })
  const rows = Array.from({ length: 200 }, (_, n) => {
    const value = jsonRow({ uid: anna, spans: odd(1 + 2_048 * n, 1_024) })
    return { table: tables.deletion, key: numberKey(n + 1), value }
  })
  const bytes = rows.reduce((sum, { value }) => sum + value.length, 0)
  const steps = [...openInSteps(team, [...w.rows.get(team)!.values(), ...rows])]
  expect(bytes).toBeGreaterThan(5 * rowBytesPerStep)
  expect(bytes / steps.length).toBeLessThan(rowBytesPerStep + rows.at(-1)!.value.length)
})

/** A group with so many messages, as far as its head says. */
function longGroup(seq: number, deleted: readonly Span[], more?: (s: TopicState) => void): World {
  const w = people()
  w.shadowed = false
  w.run(anna, team, { kind: 'sub', create: 'grp' })
  const state = new TopicState(team, [...w.rows.get(team)!.values()])
  state.head.seq = seq
  state.hide(anna, deleted)
  more?.(state)
  for (const row of state.takeWrites() as Row[]) {
    w.rows.get(team)!.set(`${row.table}:${Buffer.from(row.key).toString('hex')}`, row)
  }
  w.open(team)
  return w
}

const remove = (w: World, ...delseq: SeqRange[]) =>
  w.run(anna, team, { kind: 'del', what: 'msg', delseq, hard: false })

test('a range that earlier deletions cut into very many pieces is stored as one', () => {
  const w = longGroup(5_000, odd(1, 2_500))
  expect(remove(w, { low: 1, hi: 5_001 }).events[0]).toMatchObject({
    delseq: [{ low: 1, hi: 5_001 }],
  })
})

test('when a topic remembers very many ranges, it takes only one at a time', () => {
  const w = longGroup(1e6, odd(101, maxDeletedSpans - 2))
  expect(codes(remove(w, { low: 1 }, { low: 3 }))).toEqual([200])
  expect(codes(remove(w, { low: 5 }, { low: 7 }))).toEqual([422])
  expect(codes(remove(w, { low: 5, hi: 8 }))).toEqual([200])
  // Also one that earlier deletions cut, and for everybody a message with its edit.
  expect(codes(remove(w, { low: 1, hi: 20 }))).toEqual([200])
  w.run(anna, team, pub('edited', { head: '{"replace":":50"}' }))
  const { events } = w.run(anna, team, {
    kind: 'del',
    what: 'msg',
    delseq: [{ low: 50 }],
    hard: true,
  })
  expect(events[0]).toMatchObject({ delseq: [{ low: 50 }, { low: 1e6 + 1 }] })
})

test('after a fold the same is hidden, also by the rows, and nobody misses a deletion', async () => {
  const step = fc.tuple(deletion, fc.constantFrom('add', 'add', 'fold', 'write', 'forget'))
  await fc.assert(
    fc.property(fc.array(step, { size: 'medium' }), (steps) => {
      const [plain, log] = [new DeletionLog(), new DeletionLog()]
      const rows = new Map<number, Row>()
      const write = (): void => {
        const writes: Write[] = []
        log.takeWrites(writes)
        expect(new Set(writes.map(({ key }) => numberFromKey(key))).size).toBe(writes.length)
        for (const { table, key, value } of writes) {
          if (value === null) rows.delete(numberFromKey(key))
          else rows.set(numberFromKey(key), { table, key, value })
        }
      }
      for (const [i, [{ uid, low, length }, then]] of steps.entries()) {
        for (const it of [plain, log]) it.add({ id: i + 1, uid, spans: [[low, low + length]] })
        if (then === 'fold') log.fold(0)
        if (then === 'write') write()
        if (then === 'forget') for (const it of [plain, log]) it.forget(anna)
      }
      write()
      const opened = DeletionLog.open([...rows.values()])
      expect([opened.size, opened.spans]).toEqual([log.size, log.spans])
      for (const uid of [anna, ben]) {
        expect(opened.hiddenFrom(uid, 1, 99)).toEqual(plain.hiddenFrom(uid, 1, 99))
        for (let since = 1; since <= steps.length; since++) {
          const [all, told] = [plain, opened].map((it) => it.since(uid, since, Infinity))
          expect([told!.clear, withoutSpans(all!.spans, told!.spans)]).toEqual([all!.clear, []])
        }
      }
    }),
  )
})

test('a full log makes room, and loses nothing when what has expired is replaced', () => {
  const s = new TopicState(team, [])
  const now = 1_800_000_000_000
  const expireOne = (at: number): void => {
    s.append({ from: anna, ts: at, head: null, content: '1' })
    s.trim(at + 60_000, { limits })
  }
  s.head.seq = maxDeletions
  s.times.keepFor(60, s.head.seq + 1, now)
  for (let n = 1; n <= maxDeletions; n++) {
    s.deletions.add({ id: ++s.head.deletions, uid: '', spans: [[n, n + 1]] })
    if (n === 1_023) expireOne(now)
  }
  s.hide(ben, [[1, 2]])
  expect(s.deletions.size).toBeLessThan(maxDeletions)
  expireOne(now + 60_000)
  expect(s.deletedSince(anna, 0, 2_000).spans[0]![0]).toBe(1)
})

/** A topic in which each of `spans` was deleted for everybody by a transaction of its own. */
function deletedOneByOne(spans: readonly Span[]): TopicState {
  const s = new TopicState(team, [])
  s.head.seq = 1e6
  for (const span of spans) s.deletions.add({ id: ++s.head.deletions, uid: '', spans: [span] })
  return s
}

test('one answer has thousands of transactions', () => {
  const s = deletedOneByOne(odd(1, 9_000))
  expect(s.deletedSince(anna, 2, Infinity)).toEqual({ clear: 9_000, spans: odd(3, 8_999) })
})

test('one answer has any number of transactions whose ranges join', () => {
  const s = deletedOneByOne(Array.from({ length: 30_000 }, (_, n) => [n + 1, n + 2]))
  s.hide(anna, [[40_000, 40_001]])
  s.hide(ben, [[50_000, 50_001]])
  const spans = [[1, 30_001], ...odd(40_000, 1)]
  expect(s.deletedSince(anna, 0, Infinity)).toEqual({ clear: 30_001, spans })
  expect(s.deletedSince(anna, 0, 20_000)).toEqual({ clear: 19_999, spans: [[1, 30_001]] })
})

test('ranges that join count as one, however many others the topic has had', () => {
  const flood = Array.from({ length: 12_000 }, (_, n): Span => [50_000 + n, 50_001 + n])
  const s = deletedOneByOne([...odd(1, 10_000), ...flood])
  expect(s.deletedSince(anna, 10_001, Infinity)).toEqual({
    clear: 22_000,
    spans: [[50_000, 62_000]],
  })
})

test('one answer does not look through all ranges, however well they join', () => {
  const s = deletedOneByOne(odd(1, 80_000))
  s.head.kept = 200_000
  expect(s.deletedSince(anna, 0, Infinity)).toEqual({ clear: 65_536, spans: [[1, 200_000]] })
})

test('ranges of messages that are no longer kept count as one', () => {
  const s = deletedOneByOne(odd(1, 20_000))
  s.trim(0, { limits: { keepMessages: 1e6 - 30_001, keepMessagesS: 0 } })
  const spans = [[1, 30_002], ...odd(30_003, 4_999)]
  expect(s.deletedSince(anna, 0, Infinity)).toEqual({ clear: 20_001, spans })
})

test('whoever goes on behind the number of each answer misses no deletion, and has the newest at once', () => {
  const all = odd(11, 20_000)
  const s = deletedOneByOne(all)
  s.head.kept = 5
  s.head.trim = ++s.head.deletions
  const answers = [s.deletedSince(anna, 0, Infinity)]
  while (answers.length < 4) answers.push(s.deletedSince(anna, answers.at(-1)!.clear + 1, Infinity))
  expect(answers.map(({ clear }) => clear)).toEqual([8_192, 16_384, 20_001, 0])
  expect(answers[0]!.spans).toEqual([[1, 5], ...all.slice(0, 8_192), ...all.slice(-1_024)])
  expect(joinSpans(answers.flatMap(({ spans }) => spans))).toEqual([[1, 5], ...all])
})

test('however much a member has deleted, a moderator still can', () => {
  const w = longGroup(1e6, odd(101, maxSpansOfMembers))
  const command = { kind: 'del', what: 'msg', delseq: [{ low: 1 }], hard: true } as const
  w.run(ben, team, { kind: 'sub' })
  expect(codes(w.run(ben, team, command))).toEqual([422])
  expect(codes(w.run(anna, team, command))).toEqual([200])
})

test('a moderator cannot add ranges without end, but can always clear the topic', () => {
  const w = longGroup(1e6, odd(101, maxSpansOfModerators - 1))
  const erase = (range: SeqRange) =>
    codes(w.run(anna, team, { kind: 'del', what: 'msg', delseq: [range], hard: true }))
  w.run(anna, team, pub('edited', { head: '{"replace":":50"}' }))
  expect(erase({ low: 50 }), 'with its edit it is two ranges').toEqual([422])
  expect(erase({ low: 3 })).toEqual([200])
  expect(erase({ low: 5 })).toEqual([422])
  expect(erase({ low: 1, hi: 10 })).toEqual([200])
  expect(erase({ low: 1, hi: 1e6 + 2 })).toEqual([200])
}, 30_000)

test.each([true, false])(
  'a message with very many scattered edits goes at once, and they in several deletions; hard: %s',
  (hard) => {
    const w = longGroup(1e6, [[1, 2]], (state) => {
      // Each edits the one before, so the oldest alone lead to the message.
      for (let n = 0; n < maxEditSpans + 2; n++)
        state.rare.edits.add(52 + 2 * n, `{"replace":":${50 + 2 * n}"}`)
    })
    const erased = () => {
      const command = { kind: 'del', what: 'msg', delseq: [{ low: 50 }], hard } as const
      return (w.run(anna, team, command).events[0] as { delseq?: SeqRange[] } | undefined)?.delseq
    }
    const first = erased()
    expect(first).toHaveLength(1 + maxEditSpans)
    expect(first?.[0]).toEqual({ low: 50 })
    expect(erased()).toEqual([{ low: 52 }, { low: 54 }])
    expect(erased()).toBeUndefined()
  },
)

test('a topic with very many transactions takes another', () => {
  const w = longGroup(1e6, [[1, 2]])
  const rows = w.rows.get(team)!
  const state = new TopicState(team, [...rows.values()])
  for (let n = 2; n <= maxDeletions; n++) {
    state.deletions.add({ id: ++state.head.deletions, uid: '', spans: [[n, n + 1]] })
  }
  state.touchHead()
  for (const row of state.takeWrites() as Row[]) {
    rows.set(`${row.table}:${Buffer.from(row.key).toString('hex')}`, row)
  }
  w.open(team)
  const command = { kind: 'del', what: 'msg', delseq: [{ low: 1e6 }], hard: true } as const
  expect(codes(w.run(anna, team, command))).toEqual([200])
  expect(rows.size).toBeLessThan(maxDeletions)
}, 30_000)
