import { limits } from '../limits.ts'
import type { Clock } from '../ports.ts'

/** An answer that takes less than so much longer than the quickest shows that the owner can take more, ms. */
const quickMs = 250
/** One that takes so much longer shows that too much is under way, ms. */
const slowMs = 1_000
/** The quickest answer counts as so long at most, ms. Slow disks explain that much; a longer one has waited in a queue. */
const maxQuickestMs = 1_500
/** A window ends when no publish of it has ended for so long, ms. It then knows nothing about the owner any more. */
export const maxUnusedWindowMs = 10_000

/**
 * Limits the publishes that one session has under way to one topic, after their owner had too much to do. Without it, each publish that
 * is refused makes all behind it come out of order, and the owner spends its time on these.
 *
 * It begins with one publish at a time, which leaves no hole. It grows with quick answers and shrinks with slow ones, as the window of
 * TCP does. The others wait in their line (publish-line.ts).
 */
export class PublishWindow {
  readonly #clock: Clock
  #size = 1
  #answerMs = 0
  #quickestMs = maxQuickestMs
  /** When its latest publish ended, monotonic ms. */
  #usedAt: number

  constructor(clock: Clock) {
    this.#clock = clock
    this.#usedAt = clock.monotonic()
  }

  /** How long the latest answer took. */
  get answerMs(): number {
    return this.#answerMs
  }

  /** True if it has grown so far that it limits nothing, or was not used for long. */
  get isNeedless(): boolean {
    const isOld = this.#clock.monotonic() - this.#usedAt > maxUnusedWindowMs
    return isOld || this.#size >= limits.maxOutstandingPerSession
  }

  hasRoom(underWay: number): boolean {
    return underWay + 1 <= this.#size
  }

  /** The owner has answered a publish that was sent at `sentAt`, monotonic ms. */
  answered(sentAt: number): void {
    const ms = this.#clock.monotonic() - sentAt
    this.#answerMs = ms
    this.#quickestMs = Math.min(this.#quickestMs, ms)
    const queuedMs = ms - this.#quickestMs
    if (queuedMs < quickMs) this.#size++
    else if (queuedMs < slowMs) this.#size += 1 / this.#size
    else if (this.#size > 1) this.#size = Math.max(1, this.#size - 1 / 2)
    // It cannot send less. So the owner itself has become slower, and the quickest answer is out of date.
    else this.#quickestMs = Math.min(ms, maxQuickestMs)
  }

  shrink(): void {
    this.#size = 1
  }

  used(): void {
    this.#usedAt = this.#clock.monotonic()
  }
}
