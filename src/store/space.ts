import type { Counter, Gauge, Histogram, Metrics } from '../ports.ts'
import type { KeyRange, StoreSnapshot } from './store.ts'

/** What this needs of the database. Ranges are half-open, sizes are bytes in table files. */
export interface SpaceTarget {
  size(range: KeyRange): Promise<number>
  compact(range: KeyRange): Promise<void>
}

/**
 * At most this many bytes of table files are rewritten at once. If one key has more around it,
 * more.
 */
const pieceBytes = 64 * 1024 * 1024
/**
 * A range is rewritten when this share of it was removed. So each removed byte costs only a few
 * written ones.
 */
const leastShare = 1 / 4
/** An emptied range that takes less is left to LevelDB, bytes. */
const leastEmptiedBytes = 1024 * 1024
/** How often a range may be halved on the way to a piece: as often as its keys have bits. */
const maxDepth = 8 * 40

/** A range that waits for its turn. */
interface Rewrite {
  readonly range: KeyRange
  readonly pays: (size: number) => boolean
  /** The number of the last view that was opened before its rows were removed. */
  readonly lastView: number
  readonly end: (isDone: boolean | Promise<boolean>) => void
}

/**
 * Gives disk space back. LevelDB drops removed rows only when it rewrites the files that hold them,
 * and it rewrites only ranges that are written to. What was removed from a quiet range would stay
 * for ever (measured: 43 of 72 MiB after everything was removed). One range at a time is rewritten,
 * in pieces, so that a sync of the store waits for one piece at most.
 *
 * A view keeps the files that it has seen, so a rewrite would only take more space. A range waits until the views are closed that
 * were open when its rows were removed.
 */
export class Space {
  readonly #target: SpaceTarget
  readonly #ranges: Counter
  readonly #pieces: Histogram
  readonly #waitingRanges: Gauge
  /** Emptied ranges by their first keys, and one range for each caller of `reclaim`: a few for each group at most. */
  readonly #waiting = new Map<string | symbol, Rewrite>()
  /** The numbers of the open views, the oldest first. */
  readonly #views = new Set<number>()
  #lastView = 0
  #isBusy = false
  #ended = false

  constructor(target: SpaceTarget, metrics: Metrics) {
    this.#target = target
    this.#ranges = metrics.counter(
      'store_reclaimed_ranges_total',
      'Ranges rewritten to give back the space of removed rows',
    )
    this.#pieces = metrics.histogram(
      'store_reclaim_piece_seconds',
      'Time to rewrite one piece of such a range',
      [0.01, 0.03, 0.1, 0.3, 1, 3, 10],
    )
    this.#waitingRanges = metrics.gauge(
      'store_reclaim_waiting_ranges',
      'Ranges whose space is given back when another range, a backup, a digest or a snapshot is through',
    )
  }

  /** Resolves when the range has had its turn. False: too little of it was removed. */
  reclaim(range: KeyRange, removedBytes: number): Promise<boolean> {
    return this.#enter(Symbol(), range, (size) => removedBytes >= size * leastShare)
  }

  /** Rewrites a range without rows when its turn comes. */
  emptied(range: KeyRange): void {
    const name = Buffer.from(range.gte).toString('hex')
    this.#enter(name, range, (size) => size >= leastEmptiedBytes).catch(() => {
      // This only wastes space. If the disk is to blame, the next write reports it.
    })
  }

  /** Takes a view that has just been opened. Use the result in its place. */
  watch(view: StoreSnapshot): StoreSnapshot {
    const number = ++this.#lastView
    this.#views.add(number)
    const closed = (): void => {
      this.#views.delete(number)
      this.#next()
    }
    return { iterate: view.iterate.bind(view), close: () => view.close().finally(closed) }
  }

  /** The result says how many of the views that are open now still are. */
  openViews(): () => number {
    const last = this.#lastView
    return () => [...this.#views].filter((view) => view <= last).length
  }

  /** Begins no further piece. */
  end(): void {
    this.#ended = true
    for (const { end } of this.#waiting.values()) end(false)
    this.#waiting.clear()
  }

  #enter(name: string | symbol, range: KeyRange, pays: Rewrite['pays']): Promise<boolean> {
    if (this.#ended) return Promise.resolve(false)
    this.#waiting.get(name)?.end(false)
    this.#waiting.delete(name) // it goes to the end, because it may wait for later views
    return new Promise((end) => {
      this.#waiting.set(name, { range, pays, lastView: this.#lastView, end })
      this.#next()
    })
  }

  #next(): void {
    this.#waitingRanges.set(this.#waiting.size)
    const [first] = this.#waiting
    if (this.#isBusy || first === undefined) return
    const [name, rewrite] = first
    const [oldestView = Infinity] = this.#views
    if (oldestView <= rewrite.lastView) return
    this.#waiting.delete(name)
    this.#waitingRanges.set(this.#waiting.size)
    rewrite.end(this.#rewriteIf(rewrite))
  }

  async #rewriteIf({ range, pays }: Rewrite): Promise<boolean> {
    this.#isBusy = true
    try {
      const size = await this.#target.size(range)
      if (!pays(size)) return false
      this.#ranges.add()
      await this.#rewrite(range, size, 0)
      return true
    } finally {
      this.#isBusy = false
      this.#next()
    }
  }

  async #rewrite(range: KeyRange, size: number, depth: number): Promise<void> {
    if (this.#ended) return
    const middle = size > pieceBytes && depth < maxDepth ? middleOf(range) : null
    if (middle === null) {
      const began = performance.now()
      await this.#target.compact(range)
      this.#pieces.observe((performance.now() - began) / 1_000)
      return
    }
    for (const half of [
      { gte: range.gte, lt: middle },
      { gte: middle, lt: range.lt },
    ]) {
      const part = await this.#target.size(half)
      // There is nothing in this half, except in a file that reaches into it from a neighbour.
      if (part > 0) await this.#rewrite(half, part, depth + 1)
    }
  }
}

/** A key half-way between the two ends, if both are read as numbers. Null: there is none. */
export function middleOf({ gte, lt }: KeyRange): Uint8Array | null {
  const longer = Math.max(gte.length, lt.length)
  // Between neighbours, such as the ends of a group, there are only longer keys.
  const length = numberOf(lt, longer) - numberOf(gte, longer) === 1n ? longer + 1 : longer
  const [low, high] = [numberOf(gte, length), numberOf(lt, length)]
  const middle = (low + high) >> 1n
  if (middle <= low) return null
  const key = new Uint8Array(length)
  let rest = middle
  for (let at = length - 1; at >= 0; at--) {
    key[at] = Number(rest & 0xffn)
    rest >>= 8n
  }
  return key
}

function numberOf(key: Uint8Array, length: number): bigint {
  let value = 0n
  for (let at = 0; at < length; at++) value = (value << 8n) | BigInt(key[at] ?? 0)
  return value
}
