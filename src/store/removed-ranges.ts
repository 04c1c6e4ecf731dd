import { keyAfter, rangeOfBoth } from './keys.ts'
import type { KeyRange, Op } from './store.ts'

/** Ranges that wait. Above: space that is given back later, by `Space`. */
const maxRanges = 1_024
/** The keys of a topic's messages differ in their last bytes only. */
const tailBytes = 8
/** Each key begins with its group. No range spans two: all groups between them would be rewritten. */
const groupBytes = 2

/**
 * Gives the space of removed rows back at once. That costs a rewrite for little, so it is for a
 * full disk only, where people remove things to get space.
 */
export class RemovedRanges {
  readonly #reclaim: (range: KeyRange) => Promise<unknown>
  readonly #ranges = new Map<string, KeyRange>()
  #isBusy = false

  /** `reclaim`: rewrites a range. */
  constructor(reclaim: (range: KeyRange) => Promise<unknown>) {
    this.#reclaim = reclaim
  }

  /** These rows have been written. Their space is given back by `giveBack`. */
  note(ops: readonly Op[]): void {
    for (const { key, value } of ops) if (value === null) this.#add(key)
  }

  /** Resolves when the space of all noted rows is given back. */
  async giveBack(): Promise<void> {
    if (this.#isBusy) return
    this.#isBusy = true
    try {
      for (const [topic, range] of this.#ranges) {
        this.#ranges.delete(topic)
        await this.#reclaim(range)
      }
    } finally {
      this.#isBusy = false
    }
  }

  #add(key: Uint8Array): void {
    const headBytes = Math.max(key.length - tailBytes, groupBytes)
    const topic = Buffer.from(key).toString('latin1', 0, headBytes)
    if (!this.#ranges.has(topic) && this.#ranges.size >= maxRanges) return
    const row = { gte: key, lt: keyAfter(key) }
    this.#ranges.set(topic, rangeOfBoth(row, this.#ranges.get(topic) ?? row))
  }
}
