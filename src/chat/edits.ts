import type { Row } from './entity.ts'
import { mayHaveKey } from './head-keys.ts'
import { pageMessages } from './message-pages.ts'
import type { Write } from './outcome.ts'
import { replacedSeq } from './replaced-seq.ts'
import { fromJsonRow, jsonRow, numberFromKey, numberKey } from './row-bytes.ts'
import { countIds, isIn, joinSpans, nextEndingAbove, withoutSpans } from './seq-ranges.ts'
import type { Span } from './seq-ranges.ts'
import { tables } from './tables.ts'

/** Spans of edits that go with one deletion. Each costs the owner time in one step, and every member a part of the notice. */
export const maxEditSpans = 8_192

/** Edits of a topic. Above: refused. One deletion may have to look at all of them in one step. */
export const maxEdits = 1_000_000

/**
 * For so many messages one deletion finds out whether they edit one that goes. Those that edit a message which it names are
 * cheap to find, and do not count.
 */
export const maxEditsFollowed = 65_536

/** False if a message with this head, as JSON text, certainly edits none. */
export function isEditing(head: string): boolean {
  return mayHaveKey(head, '"replace"')
}

/** {@link replacedSeq} of a head as JSON text. */
export function editedBy(head: string | null): number | null {
  if (head === null || !isEditing(head)) return 0
  return replacedSeq((JSON.parse(head) as { replace?: unknown }).replace)
}

/** An edit in a row: its distance from the first message of the page, and the message that it replaces. */
type Stored = readonly [offset: number, edited: number]

/**
 * Records which messages edit which (protocol.md 9.3), so that all versions of a message are deleted
 * together. An edit that belongs to somebody else goes as well. Apps do not show it, and channels refuse it (evaluate-pub.ts).
 *
 * A deletion looks through all later edits, so they are plain numbers in memory, and it makes no object for each.
 */
export class Edits {
  /** By page, ascending: the seq of an edit, the message that it replaces, the seq of the next edit, and so on. */
  #pages: Map<number, number[]> | null = null
  #dirty: Set<number> | null = null
  #count = 0
  /** The last answer of `outliving`, kept up to date. Null until somebody asks. */
  #outliving: { readonly from: number; spans: Span[] } | null = null
  /** The last answer of `expired`. Null when an edit has come or gone since. */
  #expired: { readonly asked: string; readonly spans: readonly Span[] } | null = null

  constructor(rows: readonly Row[]) {
    this.read(rows)
  }

  /** Takes stored rows that follow those before. */
  read(rows: readonly Row[]): void {
    for (const { key, value } of rows) {
      const page = numberFromKey(key)
      const pairs: number[] = []
      for (const [offset, edited] of fromJsonRow(value) as Stored[])
        pairs.push(page * pageMessages + offset, edited)
      this.#put(page, pairs)
    }
  }

  get count(): number {
    return this.#count
  }

  /** Approximate bytes in memory. */
  get weight(): number {
    return this.#count * 16 + (this.#pages?.size ?? 0) * 100
  }

  /** The newest message, `seq`, has this head, as JSON text. */
  add(seq: number, head: string): void {
    const edited = editedBy(head)
    if (edited === null || edited < 1 || edited >= seq) return
    const page = pageOf(seq)
    this.#write(page, [...(this.#pages?.get(page) ?? []), seq, edited])
    this.#noteOutliving(seq, edited)
  }

  /**
   * The edits from message `from` on that lead to an earlier one. They stay when the messages around them expire. One that has
   * lost an edit on that way to a trim may still be among them.
   */
  outliving(from: number): readonly Span[] {
    if (this.#outliving?.from === from) return this.#outliving.spans
    this.#outliving = { from, spans: [] }
    for (const pairs of this.#pages?.values() ?? []) {
      if (pairs[pairs.length - 2]! < from) continue
      for (let at = 0; at < pairs.length; at += 2) this.#noteOutliving(pairs[at]!, pairs[at + 1]!)
    }
    return this.#outliving.spans
  }

  #noteOutliving(seq: number, edited: number): void {
    if (this.#outliving === null) return
    const { from, spans } = this.#outliving
    if (seq >= from && (edited < from || isIn(spans, edited))) append(spans, seq)
  }

  /**
   * `spans` with the edits of the messages in them, and the edits of those. Edits in one of the lists `hidden` are left out.
   * Of more than {@link maxEditSpans} the newest are taken: so what is left still leads to its message, and goes with the next deletion of that.
   */
  withEdits(spans: readonly Span[], hidden: readonly (readonly Span[])[]): Span[] {
    const edits = this.#editsOf(spans)
    for (const list of hidden) removeThoseIn(list, edits)
    return edits.length === 0 ? [...spans] : joinSpans([...spans, ...newestSpans(edits)])
  }

  /**
   * What goes when the time of the messages in `span` is over. An edit goes with its message, and not before: the text that it
   * has replaced would come back. The lists `hidden` have what is gone already.
   */
  expiring([low, high]: Span, hidden: readonly (readonly Span[])[]): Span[] {
    const staying: Span[] = []
    for (const pairs of this.#pages?.values() ?? []) {
      if (pairs[pairs.length - 2]! < low) continue
      for (let at = 0; at < pairs.length && pairs[at]! < high; at += 2) {
        const seq = pairs[at]!
        const edited = pairs[at + 1]!
        if (seq < low) continue
        const stays =
          edited < low ? !hidden.some((list) => isIn(list, edited)) : isIn(staying, edited)
        if (stays) append(staying, seq)
      }
      if (pairs[0]! >= high) break
    }
    const going = withoutSpans([[low, high]], staying)
    if (going.length <= maxEditSpans) return this.withEdits(going, hidden)
    // Publishes cannot make so many (piles.ts), but deletions between the edits can. Those need not be said again.
    const isThere = (span: Span) => hidden.every((list) => withoutSpans([span], list).length > 0)
    return this.withEdits(going.filter(isThere), hidden)
  }

  /**
   * As `expiring`, which looks at all edits: a run of refused publishes would do that hundreds of times in one step.
   * `clear`: the last delete transaction in `hidden`.
   */
  expired(span: Span, hidden: readonly (readonly Span[])[], clear: number): readonly Span[] {
    const asked = [...span, clear].join()
    if (this.#expired?.asked !== asked)
      this.#expired = { asked, spans: this.expiring(span, hidden) }
    return this.#expired.spans
  }

  /** `spans` without those messages that edit others of them. It looks at every page of `spans`, so they must be short. */
  withoutEdits(spans: readonly Span[]): Span[] {
    const edits: Span[] = []
    for (const [, pairs] of this.#pagesIn(spans)) {
      for (let at = 0; at < pairs.length; at += 2) {
        const seq = pairs[at]!
        if (isIn(spans, seq) && isIn(spans, pairs[at + 1]!)) edits.push([seq, seq + 1])
      }
    }
    return withoutSpans(spans, edits)
  }

  /** The rows of the messages in `spans`, a few thousand at most, are removed. */
  forget(spans: readonly Span[]): void {
    if (this.#pages === null) return
    const known = this.#outliving
    if (known !== null && countIds(withoutSpans(spans, known.spans)) < countIds(spans))
      known.spans = withoutSpans(known.spans, spans)
    for (const [page, pairs] of this.#pagesIn(spans)) {
      const kept = pairs.filter((_, at) => !isIn(spans, pairs[at - (at % 2)]!))
      if (kept.length < pairs.length) this.#write(page, kept)
    }
  }

  takeWrites(writes: Write[]): void {
    if (this.#dirty === null) return
    for (const page of this.#dirty) {
      const pairs = this.#pages?.get(page) ?? []
      const stored: Stored[] = []
      for (let at = 0; at < pairs.length; at += 2)
        stored.push([pairs[at]! % pageMessages, pairs[at + 1]!])
      const value = stored.length === 0 ? null : jsonRow(stored)
      writes.push({ table: tables.edit, key: numberKey(page), value })
    }
    this.#dirty = null
  }

  /** The edits outside `spans` that lead to a message in them, ascending. An edit comes after what it edits, so one pass is enough. */
  #editsOf(spans: readonly Span[]): number[] {
    const edits: number[] = []
    if (this.#pages === null || spans.length === 0) return edits
    const low = spans[0]![0]
    const high = spans.at(-1)![1]
    let followed = 0
    for (const pairs of this.#pages.values()) {
      if (pairs[pairs.length - 2]! <= low) continue
      for (let at = 0; at < pairs.length; at += 2) {
        const seq = pairs[at]!
        const edited = pairs[at + 1]!
        if (edited < low) continue
        const goes =
          (edited < high && isIn(spans, edited)) ||
          (isAmong(edits, edited) && followed++ < maxEditsFollowed && includes(edits, edited))
        if (goes && !(seq < high && isIn(spans, seq))) edits.push(seq)
      }
    }
    return edits
  }

  *#pagesIn(spans: readonly Span[]): Iterable<readonly [page: number, pairs: number[]]> {
    let page = 0
    for (const [low, high] of spans) {
      for (page = Math.max(page, pageOf(low)); page * pageMessages < high; page++) {
        const pairs = this.#pages?.get(page)
        if (pairs !== undefined) yield [page, pairs]
      }
    }
  }

  #write(page: number, pairs: number[]): void {
    this.#dirty ??= new Set()
    this.#dirty.add(page)
    this.#put(page, pairs)
  }

  #put(page: number, pairs: number[]): void {
    this.#pages ??= new Map()
    this.#expired = null
    this.#count += (pairs.length - (this.#pages.get(page)?.length ?? 0)) / 2
    if (pairs.length === 0) this.#pages.delete(page)
    else this.#pages.set(page, pairs.slice()) // without the room that an array keeps for growing
  }
}

function pageOf(seq: number): number {
  return Math.floor(seq / pageMessages)
}

/** `seq` lies behind all of `spans`. */
function append(spans: Span[], seq: number): void {
  const last = spans.at(-1)
  if (last?.[1] === seq) spans[spans.length - 1] = [last[0], seq + 1]
  else spans.push([seq, seq + 1])
}

/** Whether `seq` is between the first and the last of ascending `seqs`. */
function isAmong(seqs: readonly number[], seq: number): boolean {
  return seqs.length > 0 && seqs[0]! <= seq && seq <= seqs[seqs.length - 1]!
}

/** `seqs` are ascending. */
function includes(seqs: readonly number[], seq: number): boolean {
  let from = 0
  let to = seqs.length
  while (from < to) {
    const middle = (from + to) >> 1
    if (seqs[middle]! < seq) from = middle + 1
    else to = middle
  }
  return seqs[from] === seq
}

/** `seqs` are ascending. Both lists may be very long, so nothing is copied. */
function removeThoseIn(spans: readonly Span[], seqs: number[]): void {
  let at = 0
  let kept = 0
  for (const seq of seqs) {
    if (at < spans.length && spans[at]![1] <= seq) at = nextEndingAbove(spans, seq, at)
    if (at === spans.length || seq < spans[at]![0]) seqs[kept++] = seq
  }
  seqs.length = kept
}

/** The newest {@link maxEditSpans} spans that ascending `seqs` make. */
function newestSpans(seqs: readonly number[]): Span[] {
  const spans: [number, number][] = []
  let last: [number, number] | undefined
  for (let at = seqs.length - 1; at >= 0; at--) {
    const seq = seqs[at]!
    if (last?.[0] === seq + 1) last[0] = seq
    else if (spans.length === maxEditSpans) break
    else spans.push((last = [seq, seq + 1]))
  }
  return spans.toReversed()
}
