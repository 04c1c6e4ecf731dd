import type { SeqRange } from './command.ts'

/** Half-open. Lists of spans are ascending, and their spans neither overlap nor touch. */
export type Span = readonly [low: number, high: number]

/**
 * Messages that one delete request with several ranges may name. Above: malformed (protocol.md
 * 5.8).
 */
export const maxDeletedIds = 1_024

/** Sorts spans, and joins those that overlap or touch. Empty ones disappear. */
export function joinSpans(spans: readonly Span[]): Span[] {
  const sorted = spans.filter(([low, high]) => high > low).sort((a, b) => a[0] - b[0])
  const joined: [number, number][] = []
  let last: [number, number] | undefined
  for (const [low, high] of sorted) {
    if (last !== undefined && low <= last[1]) last[1] = Math.max(last[1], high)
    else joined.push((last = [low, high]))
  }
  return joined
}

/** Joins `more` into `spans`, which may be very long: nothing is sorted, and what lies below `more` is not looked at. */
export function addSpans(spans: Span[], more: readonly Span[]): void {
  const later = spans.splice(firstEndingAbove(spans, (more[0]?.[0] ?? Infinity) - 1))
  const put = (span: Span): void => {
    const last = spans.at(-1)
    if (last === undefined || span[0] > last[1]) spans.push(span)
    else if (span[1] > last[1]) spans[spans.length - 1] = [last[0], span[1]]
  }
  let at = 0
  for (const span of more) {
    while (at < later.length && later[at]![0] <= span[0]) put(later[at++]!)
    if (span[1] > span[0]) put(span)
  }
  while (at < later.length) put(later[at++]!)
}

export function isIn(spans: readonly Span[], seq: number): boolean {
  const span = spans[firstEndingAbove(spans, seq)]
  return span !== undefined && span[0] <= seq
}

/** The parts of `spans` inside [low, high). */
export function clipSpans(spans: readonly Span[], low: number, high: number): Span[] {
  const clipped: Span[] = []
  for (const span of spans) {
    const from = Math.max(span[0], low)
    const to = Math.min(span[1], high)
    if (from < to) clipped.push([from, to])
  }
  return clipped
}

/** The same for spans that are ascending and may be very many. */
export function spansWithin(spans: readonly Span[], low: number, high: number): Span[] {
  const from = firstEndingAbove(spans, low)
  let to = from
  while (to < spans.length && spans[to]![0] < high) to++
  return clipSpans(spans.slice(from, to), low, high)
}

/** The index of the first span that ends above `seq`, by a binary search in [from, to), because there may be many. */
export function firstEndingAbove(
  spans: readonly Span[],
  seq: number,
  from = 0,
  to = spans.length,
): number {
  while (from < to) {
    const middle = (from + to) >> 1
    if (spans[middle]![1] <= seq) from = middle + 1
    else to = middle
  }
  return from
}

/** The same from the index `from` on, for who goes through a long list: it takes the longer the further it has to go. */
export function nextEndingAbove(spans: readonly Span[], seq: number, from: number): number {
  let to = from
  for (let step = 1; to < spans.length && spans[to]![1] <= seq; step *= 2) {
    from = to + 1
    to += step
  }
  return firstEndingAbove(spans, seq, from, Math.min(to, spans.length))
}

/** The parts of `spans` that lie in none of `others`. Both are ascending. Of `others` it skips what lies between `spans`. */
export function withoutSpans(spans: readonly Span[], others: readonly Span[]): Span[] {
  const left: Span[] = []
  let at = 0
  for (const span of spans) {
    const high = span[1]
    let from = span[0]
    at = nextEndingAbove(others, from, at)
    for (let i = at; i < others.length && others[i]![0] < high; i++) {
      if (others[i]![0] > from) left.push([from, others[i]![0]])
      from = others[i]![1]
    }
    if (from < high) left.push([from, high])
  }
  return left
}

/**
 * The highest `limit` numbers of `spans` that lie in none of `lists`. All are ascending. It looks at no more of the lists than it has to, because
 * they may be long.
 */
export function highestOutside(
  spans: readonly Span[],
  lists: readonly (readonly Span[])[],
  limit: number,
): Span[] {
  const found: Span[] = []
  const places = lists.map((list) => ({ list, at: list.length - 1 }))
  let left = limit
  for (const [low, high] of spans.toReversed()) {
    let end = high
    while (end > low && left > 0) {
      let from = Math.max(low, end - left)
      for (const place of places) {
        place.at = lastBelow(place.list, end, place.at)
        const span = place.list[place.at]
        if (span === undefined) continue
        if (span[1] >= end) end = from = span[0] // the highest number is in it
        else from = Math.max(from, span[1])
        if (from >= end) break
      }
      if (from >= end) continue
      found.push([from, end])
      left -= end - from
      end = from
    }
  }
  return joinSpans(found)
}

/** The place of the last span that begins below `end`, at `to` or before it; -1: there is none. */
function lastBelow(spans: readonly Span[], end: number, to: number): number {
  if (to < 0 || spans[to]![0] < end) return to
  let from = -1
  while (to - from > 1) {
    const middle = (from + to) >> 1
    if (spans[middle]![0] < end) from = middle
    else to = middle
  }
  return from
}

export function countIds(spans: readonly Span[]): number {
  let count = 0
  for (const [low, high] of spans) count += high - low
  return count
}

/** What a delete request means in a topic with messages up to `seq`. Null if it is malformed. */
export function deleteSpans(ranges: readonly SeqRange[] | undefined, seq: number): Span[] | null {
  if (ranges === undefined || ranges.length === 0) return null
  const spans: Span[] = []
  for (const { low, hi } of ranges) {
    if (!Number.isSafeInteger(low) || low < 1 || low > seq) return null
    if (hi === undefined || hi === 0) spans.push([low, low + 1])
    else if (!Number.isSafeInteger(hi) || hi <= low) return null
    else spans.push([low, Math.min(hi, seq + 1)])
  }
  const joined = joinSpans(spans)
  return joined.length > 1 && countIds(joined) > maxDeletedIds ? null : joined
}

/** Spans as clients write them: a single message has no `hi`. */
export function wireRanges(spans: readonly Span[]): { low: number; hi?: number }[] {
  return spans.map(([low, hi]) => (hi === low + 1 ? { low } : { low, hi }))
}

/** The number of items that a client asks for, within `cap`. Zero or missing: as many as may be. */
export function atMost(limit: number | undefined, cap: number): number {
  return limit === undefined || limit === 0 ? cap : Math.min(limit, cap)
}
