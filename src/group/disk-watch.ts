import type { Clock } from '../ports.ts'
import { isHeirDue } from './heir.ts'

/** Other disks are faster if a store takes so many times as long as a commit. On equal disks each takes one to two syncs. */
const slowerThanCommits = 3
/** A disk that does not answer for so many times the limit hangs, whatever the others do. */
const patience = 4
/** A disk counts as slow for so long after a store has passed the limit, ms. */
const slowForMs = 10_000

/**
 * Counts for how many ticks the oldest store has been under way. It counts ticks, because a stalled
 * event loop is no hanging disk.
 */
export class DiskWatch {
  readonly #limit: number
  readonly #clock: Clock
  #oldest: unknown = undefined
  #ticks = 0
  /** Monotonic ms. */
  #slowUntil = -Infinity

  constructor(limitTicks: number, clock: Clock) {
    this.#limit = limitTicks
    this.#clock = clock
  }

  /** True if a store has passed the limit lately. As a leader this node would soon have to give way again. */
  get isSlow(): boolean {
    return this.#clock.monotonic() < this.#slowUntil
  }

  /**
   * `oldest` identifies the store; undefined: there is none. Returns true, now and then, if another node should lead. None would
   * do better while commits are slow, too: then every majority has a slow disk, and an election takes several more syncs.
   */
  tick(oldest: unknown, commitTicks: number): boolean {
    if (oldest === undefined || oldest !== this.#oldest) {
      this.#oldest = oldest
      this.#ticks = 0
      return false
    }
    const ticks = ++this.#ticks
    if (!isHeirDue(ticks, this.#limit, this.#limit)) return false
    this.#slowUntil = this.#clock.monotonic() + slowForMs
    return ticks >= Math.min(slowerThanCommits * commitTicks, patience * this.#limit)
  }
}
