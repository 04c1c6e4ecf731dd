import { sysTopic } from '../ids/topic-name.ts'
import type { Json } from './command.ts'
import type { ChatLimits, Row } from './entity.ts'
import { isObject } from './json-merge.ts'
import { fromJsonRow, jsonRow } from './row-bytes.ts'
import type { Span } from './seq-ranges.ts'
import { decodeHead } from './topic-rows.ts'
import type { Head } from './topic-rows.ts'

/** Which messages of a topic the cluster keeps. */
export type Retention = Pick<ChatLimits, 'keepMessages' | 'keepMessagesS'>

/** The age limit is divided into so many steps. A message may become one step too old. */
const steps = 32
const leastStepMs = 1_000
/** Marks of one topic. Above: the one closest to its neighbours is dropped, and its messages go with the next. */
const maxMarks = 64
/**
 * The most messages by which a topic is trimmed at once; also no more than an eighth of what is
 * kept.
 */
const maxTrimStep = 256
/** How long members may let their topic keep messages, s: from a minute to ten years. */
const ownKeepS = { least: 60, most: 10 * 365 * 86_400 } as const

/** What members have chosen for their topic, s (`aux.keep`, protocol.md 9.4). 0: nothing, or nothing that counts. */
export function chosenLimit(aux: Json | undefined): number {
  const keep = isObject(aux) ? aux['keep'] : undefined
  if (typeof keep !== 'number' || !Number.isInteger(keep)) return 0
  return keep >= ownKeepS.least && keep <= ownKeepS.most ? keep : 0
}

/** [ms since 1970, seq], both rising: all messages below the seq were written by that time. */
export type TimeMark = readonly [ms: number, seq: number]

/** Messages of which the marks only say that they were written by a time, ms, and that may be much older. */
export interface Vague {
  readonly span: Span
  /** The time of the mark before them. */
  readonly since: number
  readonly by: number
}

/** For how long members want their topic to keep what they write. */
interface Choice {
  /** As `chosenLimit` gives it. */
  readonly keepS: number
  /** When they chose that, ms. Messages that an earlier choice concerned count as written then. */
  readonly since: number
  /** The first message that it concerns. */
  readonly from: number
  /** Messages from `from` up to here are gone, but for edits of earlier ones. `by`: the last delete transaction for that. */
  readonly gone: number
  readonly by: number
  readonly marks: readonly TimeMark[]
}

interface StoredTimes {
  readonly marks: readonly TimeMark[]
  readonly gaps?: readonly Span[]
  readonly choice?: Choice
}

/** Most topics have neither marks nor gaps, and share this. */
const none: readonly never[] = []

/**
 * Remembers roughly when messages were written. So what it calls old is old, even if the limit has changed since.
 */
export class TimeMarks {
  #marks: readonly TimeMark[] = none
  /** Numbers that no message has or will have, ascending: a restore has leapt over them. */
  #gaps: readonly Span[] = none
  /** It stands here so that a look at an idle topic needs no other row. */
  #choice: Choice | null = null
  dirty = false

  static open(row: Row | undefined): TimeMarks {
    const times = new TimeMarks()
    if (row === undefined) return times
    const { marks, gaps = [], choice = null } = fromJsonRow(row.value) as StoredTimes
    times.#marks = marks
    times.#gaps = gaps
    times.#choice = choice
    return times
  }

  /** The delete transaction of what has expired, which the next such one replaces. 0: there is none. */
  get expiredBy(): number {
    return this.#choice?.by ?? 0
  }

  /** The next expiry begins with this message. 0: members have chosen no time. */
  get expiresFrom(): number {
    return this.#choice?.gone ?? 0
  }

  /** Which messages go, for apps: those from `from` on, and what was written before `since`, ms, as if it were written then. */
  get concerned(): { readonly from: number; readonly since: number } | null {
    return this.#choice === null ? null : { from: this.#choice.from, since: this.#choice.since }
  }

  /**
   * From now on messages are kept for so long; 0: for as long as any. `next`: the next seq. Earlier messages stay:
   * who wrote them did not choose that, and to delete them takes the right to (protocol.md 5.8).
   */
  keepFor(keepS: number, next: number, now: number): void {
    const before = this.#choice
    if (keepS === (before?.keepS ?? 0)) return
    const marks = [[now, next] as const]
    const concerned = before ?? { from: next, gone: next, by: 0 }
    this.#choice = keepS === 0 ? null : { ...concerned, keepS, since: now, marks }
    this.dirty = true
  }

  /** Messages whose time, as members have chosen it, is over by now, and that are still there. */
  expired({ seq, touched }: Head, now: number): Span | null {
    if (this.#choice === null) return null
    const { keepS, since, gone, marks } = this.#choice
    const cutoff = now - keepS * 1000
    if (cutoff < since) return null
    const end = touched <= cutoff ? seq + 1 : oldBelow(marks, cutoff)
    return end > gone ? [gone, end] : null
  }

  /** The messages below `end` that had to go are gone, the latest of them by the delete transaction `by`. */
  went(end: number, by: number): void {
    if (this.#choice === null) return
    this.#choice = { ...this.#choice, gone: end, by }
    this.dirty = true
  }

  get gaps(): readonly Span[] {
    return this.#gaps
  }

  /** No message has a number of this span, which lies behind all others. */
  leap(span: Span): void {
    this.#gaps = [...this.#gaps, span]
    this.dirty = true
  }

  /** The number that lies `count` messages before `seq`. */
  before(seq: number, count: number): number {
    let from = seq - count
    for (const [low, high] of this.#gaps.toReversed()) if (from < high) from -= high - low
    return from
  }

  /** Message `seq` is being written at `now`, and the one before it was at `before`. */
  wrote(seq: number, now: number, before: number, { keepMessagesS }: Retention): void {
    // The head is about to forget how young the earlier ones are. That takes a mark even without a limit, which may come later.
    const isSetBack = now < before - leastStepMs
    const marks = isSetBack
      ? withMark(this.#marks, [before, seq], -Infinity)
      : marked(this.#marks, [before, seq], now, keepMessagesS)
    if (marks !== this.#marks) this.dirty = true
    this.#marks = marks
    if (this.#choice === null) return
    const own = marked(this.#choice.marks, [before, seq], now, this.#choice.keepS)
    if (own === this.#choice.marks) return
    this.#choice = { ...this.#choice, marks: own }
    this.dirty = true
  }

  /** All messages are gone, and older ones follow. The marks would let those count as young. */
  forgetMarks(): void {
    this.dirty ||= this.#marks.length > 0
    this.#marks = []
  }

  /** Where marks are missing for the limit of the cluster, because it was longer or off when the messages came. */
  vague(head: Head, { keepMessagesS }: Retention): Vague[] {
    if (keepMessagesS === 0 || head.state !== 'live') return []
    const marks: TimeMark[] = [...this.#marks, [this.allWrittenBy(head), head.seq + 1]]
    return marks.flatMap(([by, high], i) => {
      const [since, low] = marks[i - 1] ?? [-Infinity, 1]
      const isVague = by - since > stepMs(keepMessagesS) && high - low > 1 && high > head.kept
      return isVague ? [{ span: [Math.max(low, head.kept), high], since, by }] : []
    })
  }

  /** Adds marks that were made from the times of stored messages. */
  learn(found: readonly TimeMark[], now: number, { keepMessagesS }: Retention): void {
    const all = [...this.#marks, ...found].sort((a, b) => a[0] - b[0] || a[1] - b[1])
    const distinct = all.filter(([time], i) => time !== all[i + 1]?.[0])
    this.#marks = thinned(distinct, now - keepMessagesS * 1000)
    this.dirty = true
  }

  /** The time by which all messages count as written, ms: that of the last one, unless the clock was set back before it. */
  allWrittenBy({ touched }: Head): number {
    return Math.max(touched, this.#marks.at(-1)?.[0] ?? 0)
  }

  /** All messages below the result were written before `cutoff`. 1 if that is known of none. */
  oldBelow(cutoff: number): number {
    return oldBelow(this.#marks, cutoff)
  }

  /** When the next message becomes too old for the cluster or for the members, ms. Infinity: none will. */
  nextExpiry(head: Head, { keepMessagesS }: Retention): number {
    const last = { seq: head.seq, touched: this.allWrittenBy(head) }
    const ofCluster =
      keepMessagesS === 0
        ? Infinity
        : writtenBy(last, this.#marks, head.kept) + keepMessagesS * 1000
    if (this.#choice === null) return ofCluster
    const { keepS, since, gone, marks } = this.#choice
    return Math.min(ofCluster, Math.max(since, writtenBy(head, marks, gone)) + keepS * 1000)
  }

  encode(): Uint8Array {
    const gaps = this.#gaps.length === 0 ? {} : { gaps: this.#gaps }
    const choice = this.#choice === null ? {} : { choice: this.#choice }
    return jsonRow({ marks: this.#marks, ...gaps, ...choice } satisfies StoredTimes)
  }
}

function oldBelow(marks: readonly TimeMark[], cutoff: number): number {
  let seq = 1
  for (const [time, first] of marks) if (time <= cutoff) seq = first
  return seq
}

/** The first time by which message `seq` is known to be written, ms. Infinity: there is no such message yet. */
function writtenBy(
  head: Pick<Head, 'seq' | 'touched'>,
  marks: readonly TimeMark[],
  seq: number,
): number {
  if (seq > head.seq) return Infinity
  return Math.min(head.touched, marks.find(([, first]) => first > seq)?.[0] ?? Infinity)
}

/** The same list if it needs no further mark for a limit of `keepS`; 0: there is none. */
function marked(
  marks: readonly TimeMark[],
  mark: TimeMark,
  now: number,
  keepS: number,
): readonly TimeMark[] {
  if (keepS === 0) return marks
  const last = marks.at(-1)
  if (last !== undefined && now < last[0] + stepMs(keepS)) return marks
  return withMark(marks, mark, now - keepS * 1000)
}

function withMark(marks: readonly TimeMark[], [time, seq]: TimeMark, cutoff: number): TimeMark[] {
  const last = marks.at(-1)?.[0] ?? 0 // the clock may have been set back
  return thinned([...marks, [Math.max(time, last), seq]], cutoff)
}

/** At most {@link maxMarks} of them, and of those up to `cutoff` only the last. */
function thinned(marks: readonly TimeMark[], cutoff: number): TimeMark[] {
  const useless = marks.findLastIndex(([at]) => at <= cutoff)
  const kept = marks.slice(Math.max(0, useless))
  while (kept.length > maxMarks) {
    const gaps = kept.slice(2).map(([at], i) => at - kept[i]![0])
    kept.splice(gaps.indexOf(Math.min(...gaps)) + 1, 1)
  }
  return kept
}

/** By how much a message may become too old for a limit of `keepS`. */
export function stepMs(keepS: number): number {
  return Math.max((keepS * 1000) / steps, leastStepMs)
}

/**
 * The first seq that is kept. It never falls, and leaves at least the newest `keepMessages` and
 * everything younger than `keepMessagesS`. It moves in steps, so that few batches have to pay for
 * it. Reports go only by age: anybody can send them, and would push out those about themselves.
 */
export function keptFrom(
  name: string,
  head: Head,
  marks: TimeMarks,
  now: number,
  limits: Retention,
): number {
  const { keepMessages, keepMessagesS } = limits
  let { kept } = head
  if (keepMessages > 0 && name !== sysTopic) {
    const step = Math.max(1, Math.min(maxTrimStep, keepMessages >> 3))
    const from = marks.before(head.seq + 1, keepMessages)
    if (from >= kept + step) kept = from
  }
  if (keepMessagesS > 0) {
    const cutoff = now - keepMessagesS * 1000
    const from = marks.allWrittenBy(head) <= cutoff ? head.seq + 1 : marks.oldBelow(cutoff)
    kept = Math.max(kept, from)
  }
  return kept
}

/** From when on a sweep has messages to remove if nothing else happens in the topic, ms. 0: at once. Infinity: never. */
export function sweepTime(name: string, head: Head, marks: TimeMarks, limits: Retention): number {
  if (head.swept < head.kept) return 0
  if (head.state !== 'live') return Infinity
  const areTooMany = keptFrom(name, head, marks, -Infinity, limits) > head.kept
  return areTooMany ? 0 : marks.nextExpiry(head, limits)
}

/** The `sweepTime` of an idle topic, whether it was deleted, and where it lacks marks. Its head and time rows tell that. */
export function sweepOf(
  name: string,
  head: Uint8Array,
  times: Uint8Array | undefined,
  limits: Retention,
): { readonly at: number; readonly isGone: boolean; readonly vague: readonly Vague[] } {
  const decoded = decodeHead(head)
  const row = times === undefined ? undefined : { table: 0, key: head, value: times }
  const marks = TimeMarks.open(row)
  const isGone = decoded.state === 'gone'
  return {
    at: sweepTime(name, decoded, marks, limits),
    isGone,
    vague: marks.vague(decoded, limits),
  }
}
