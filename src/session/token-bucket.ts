import type { SharedLimit } from './shared-limits.ts'

/** The others hear of tokens when so large a part of a burst was taken. So few messages are enough. */
const reportedShare = 1 / 16

/** Limits a rate, with a burst of one second: at most `perSecond` tokens, refilled evenly. */
export class TokenBucket {
  #tokens: number
  #at: number
  #unreported = 0

  constructor(perSecond: number, nowMs: number) {
    this.#tokens = perSecond
    this.#at = nowMs
  }

  /**
   * Takes `count` tokens. Returns false if there is none. If there are too few the rest is owed, so what is larger than a burst
   * passes, too. `nowMs`: monotonic.
   */
  take(perSecond: number, nowMs: number, count = 1): boolean {
    this.#refill(perSecond, nowMs)
    if (this.#tokens < 1) return false
    this.#tokens -= count
    return true
  }

  /** Takes tokens of a limit that other processes keep, too, and tells them from time to time. `by`: as in SharedLimit. */
  takeShared(
    shared: SharedLimit,
    by: string,
    perSecond: number,
    nowMs: number,
    count = 1,
  ): boolean {
    const isTaken = this.take(perSecond, nowMs, count)
    if (isTaken) this.#unreported += count
    if (this.#unreported > 0 && this.#unreported >= perSecond * reportedShare) {
      shared.used(by, this.#unreported)
      this.#unreported = 0
    }
    return isTaken
  }

  /** A token of `takeShared` was not needed after all. */
  giveBackShared(shared: SharedLimit, by: string): void {
    this.#tokens += 1
    shared.used(by, -1)
  }

  /**
   * Tokens that other processes took from the same limit. They may have taken more than there were, at the same
   * moment: then nobody gets any until that is made up for. `atMs`: when they took them.
   */
  takenElsewhere(count: number, perSecond: number, atMs: number): void {
    // After a stall the news of many seconds come at once. Those tokens have long been refilled.
    if (atMs <= this.#at - 1_000) return
    this.#refill(perSecond, atMs)
    this.#tokens -= count
  }

  #refill(perSecond: number, nowMs: number): void {
    const refill = ((nowMs - this.#at) * perSecond) / 1_000
    this.#tokens = Math.min(Math.max(perSecond, 1), this.#tokens + Math.max(refill, 0))
    // What others took is heard of late. No time may count twice.
    this.#at = Math.max(this.#at, nowMs)
  }
}
