import type { Index } from '../raft/entry.ts'

/** Where a record with entries of a group is on disk. */
export interface Position {
  readonly segment: number
  readonly offset: number
  readonly bytes: number
}

/** Which of its entries still count: [from, to]. */
export interface Located extends Position {
  readonly from: Index
  readonly to: Index
}

const placeNumbers = 3

/**
 * Where the entries of one group are on disk: one position for each record, sorted by first index.
 * A record counts only up to the first index of the next one, because a later append overwrites
 * what it overlaps. There are as many positions as records since the last compaction, four numbers
 * each.
 */
export class PositionIndex {
  #firsts: Index[] = []
  /** Segment, offset and bytes of each. Not objects: a node may have a million, and V8 would visit each. */
  #places: number[] = []
  #last: Index = 0

  /** The highest index that has a position. 0 if there is none. */
  get last(): Index {
    return this.#firsts.length === 0 ? 0 : this.#last
  }

  /** The oldest segment that has an entry of the group. Null if none has. */
  get oldestSegment(): number | null {
    return this.#position(this.#oldest)?.segment ?? null
  }

  /**
   * Which position is the oldest. Entries stand in the order in which they were written, except for those in front that were
   * written again. That may have happened several times, each time to fewer of them.
   */
  get #oldest(): number {
    let at = 0
    while (isBefore(this.#position(at + 1), this.#position(at))) at++
    return at
  }

  /** Entries [first, last] were appended at `position`. */
  add(first: Index, last: Index, position: Position): void {
    this.#cutFrom(first)
    this.#firsts.push(first)
    this.#places.push(position.segment, position.offset, position.bytes)
    this.#last = last
  }

  /**
   * Entries [first, last], the oldest of the log, were written again at `position`. They may end in
   * the middle of a record if that one overwrote some of them. The rest of that record stays where
   * it is.
   */
  relocate(first: Index, last: Index, position: Position): void {
    let drop = 0
    while (drop < this.#firsts.length && (this.#firsts[drop] as Index) <= last) drop++
    const cut = this.#position(drop - 1)
    const isCut = cut !== undefined && (this.#firsts[drop] ?? this.#last + 1) > last + 1
    this.#firsts.splice(0, drop, first, ...(isCut ? [last + 1] : []))
    const places = (isCut ? [position, cut] : [position]).flatMap((it) => [
      it.segment,
      it.offset,
      it.bytes,
    ])
    this.#places.splice(0, placeNumbers * drop, ...places)
    if (this.#firsts.length === 1) this.#last = Math.max(this.#last, last)
  }

  /** Entries up to `index` are no longer needed. */
  dropTo(index: Index): void {
    if (index >= this.#last) return this.clear()
    let drop = 0
    while (drop + 1 < this.#firsts.length && (this.#firsts[drop + 1] as Index) <= index + 1) drop++
    if (drop === 0) return
    this.#firsts.splice(0, drop)
    this.#places.splice(0, placeNumbers * drop)
  }

  clear(): void {
    this.#firsts = []
    this.#places = []
    this.#last = 0
  }

  /** The positions of [lo, hi), in order. Entries without a position are left out. */
  *locate(lo: Index, hi: Index): Generator<Located> {
    let at = this.#firsts.length - 1
    while (at > 0 && (this.#firsts[at] as Index) > lo) at--
    for (; at >= 0 && at < this.#firsts.length; at++) {
      const from = this.#firsts[at] as Index
      if (from >= hi) return
      const to = (this.#firsts[at + 1] ?? this.#last + 1) - 1
      const { segment, offset, bytes } = this.#position(at) as Position
      if (to >= lo) yield { segment, offset, bytes, from, to }
    }
  }

  /**
   * Returns the last entry that is in `segment` or an older one, and the bytes of all entries
   * up to there. Null if it has none. It does not look further once these are above `enoughBytes`.
   */
  pinned(
    segment: number,
    enoughBytes = Infinity,
  ): { readonly to: Index; readonly bytes: number } | null {
    const first = this.#oldest
    if ((this.#position(first)?.segment ?? Infinity) > segment) return null
    let bytes = 0
    let end = 0
    for (; end < this.#firsts.length && bytes <= enoughBytes; end++) {
      const from = placeNumbers * end
      if (end > first && this.#places[from]! > segment) break
      bytes += this.#places[from + 2]!
    }
    return { to: (this.#firsts[end] ?? this.#last + 1) - 1, bytes }
  }

  #position(at: number): Position | undefined {
    if (at < 0 || at >= this.#firsts.length) return undefined
    const places = this.#places
    const from = placeNumbers * at
    return { segment: places[from]!, offset: places[from + 1]!, bytes: places[from + 2]! }
  }

  #cutFrom(index: Index): void {
    while (this.#firsts.length > 0 && (this.#firsts[this.#firsts.length - 1] as Index) >= index) {
      this.#firsts.pop()
      this.#places.length -= placeNumbers
    }
  }
}

/** True if `a` was written before `b`. */
function isBefore(a: Position | undefined, b: Position | undefined): boolean {
  if (a === undefined || b === undefined) return false
  return a.segment < b.segment || (a.segment === b.segment && a.offset < b.offset)
}
