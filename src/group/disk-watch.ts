import { isHeirDue } from './heir.ts'

/**
 * Counts for how many ticks the oldest store has been under way. It counts ticks, because a stalled
 * event loop is no hanging disk.
 */
export class DiskWatch {
  readonly #limit: number
  #oldest: unknown = undefined
  #ticks = 0

  constructor(limitTicks: number) {
    this.#limit = limitTicks
  }

  /**
   * `oldest` identifies the store; undefined: there is none. Returns true at the limit, and now
   * and then while that store does not end.
   */
  tick(oldest: unknown): boolean {
    if (oldest === undefined || oldest !== this.#oldest) {
      this.#oldest = oldest
      this.#ticks = 0
      return false
    }
    this.#ticks++
    return isHeirDue(this.#ticks, this.#limit, this.#limit)
  }
}
