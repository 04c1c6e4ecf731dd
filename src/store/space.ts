import type { Counter, Histogram, Metrics } from '../ports.ts'
import type { KeyRange } from './store.ts'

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

/**
 * Gives disk space back. LevelDB drops removed rows only when it rewrites the files that hold them,
 * and it rewrites only ranges that are written to. What was removed from a quiet range would stay
 * for ever (measured: 43 of 72 MiB after everything was removed). One range at a time is rewritten,
 * in pieces, so that a sync of the store waits for one piece at most.
 */
export class Space {
  readonly #target: SpaceTarget
  readonly #ranges: Counter
  readonly #pieces: Histogram
  /** Emptied ranges that wait, by their first keys: a few for each group at most. */
  readonly #emptied = new Map<string, KeyRange>()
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
  }

  /**
   * Returns false if another range is being rewritten, or if too little of this one was removed.
   */
  reclaim(range: KeyRange, removedBytes: number): Promise<boolean> {
    return this.#rewriteIf(range, (size) => removedBytes >= size * leastShare)
  }

  /** Rewrites a range without rows, as soon as no other is being rewritten. */
  emptied(range: KeyRange): void {
    this.#emptied.set(Buffer.from(range.gte).toString('hex'), range)
    this.#next()
  }

  /** Begins no further piece. */
  end(): void {
    this.#ended = true
  }

  #next(): void {
    const [first] = this.#emptied
    if (this.#isBusy || first === undefined) return
    this.#emptied.delete(first[0])
    this.#rewriteIf(first[1], (size) => size >= leastEmptiedBytes).catch(() => {
      // This only wastes space. If the disk is to blame, the next write reports it.
    })
  }

  async #rewriteIf(range: KeyRange, pays: (size: number) => boolean): Promise<boolean> {
    if (this.#isBusy || this.#ended) return false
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
