import { limits } from '../limits.ts'
import type { Clock, Gauge } from '../ports.ts'

/** An answer that takes less than so much longer than the quickest shows that the owner can take more, ms. */
const quickMs = 250
/** One that takes so much longer shows that too much is under way, ms. */
const slowMs = 1_000
/** The quickest answer counts as so long at most, ms. Slow disks explain that much; a longer one has waited in a queue. */
const maxQuickestMs = 1_500
/**
 * How long a publish may take from its arrival to its answer, if the owner is as fast as last time, ms. Above: it is refused and
 * not sent. The rest of its deadline is for an owner that gets slower.
 */
export const maxHeldMs = limits.requestDeadlineMs / 2
/** A window ends when no publish of it has ended for so long, ms. It then knows nothing about the owner any more. */
export const maxUnusedWindowMs = 10_000

/** A publish that has no number yet. One of its methods is called, once. */
export interface HeldPublish {
  /** `forMs`: what is left of its deadline. */
  send(forMs: number): void
  refuse(): void
}

/**
 * Limits the publishes that one session has under way to one topic, after their owner had too much to do. Without it, each publish that
 * is refused makes all behind it come out of order, and the owner spends its time on these.
 *
 * It begins with one publish at a time, which leaves no hole. It grows with quick answers and shrinks with slow ones, as the window of
 * TCP does. The others wait here in their order: fewer than `limits.maxOutstandingPerSession`, and until an earlier one ends.
 */
export class PublishWindow {
  readonly #clock: Clock
  readonly #count: HeldCount
  readonly #numbers: { readonly underWay: number }
  readonly #held: { readonly publish: HeldPublish; readonly since: number }[] = []
  #size = 1
  /** How long the latest answer took. */
  #answerMs = 0
  #quickestMs = maxQuickestMs
  /** When its latest publish ended, monotonic ms. */
  #usedAt: number

  constructor(numbers: { readonly underWay: number }, count: HeldCount, clock: Clock) {
    this.#numbers = numbers
    this.#count = count
    this.#clock = clock
    this.#usedAt = clock.monotonic()
  }

  get isEmpty(): boolean {
    return this.#held.length === 0
  }

  /** True if it has grown so far that it limits nothing, or was not used for long. */
  get isNeedless(): boolean {
    const isOld = this.#clock.monotonic() - this.#usedAt > maxUnusedWindowMs
    return this.isEmpty && (isOld || this.#size >= limits.maxOutstandingPerSession)
  }

  /** `waitedMs`: for its turn (producer-turns.ts). */
  add(publish: HeldPublish, waitedMs: number): void {
    if (this.isEmpty && this.#hasRoom) return publish.send(limits.requestDeadlineMs - waitedMs)
    this.#held.push({ publish, since: this.#clock.monotonic() - waitedMs })
    this.#count.add(1)
  }

  /** The owner has answered a publish that was sent at `sentAt`, monotonic ms. Null: before there was a window. */
  answered(sentAt: number | null): void {
    if (sentAt !== null) this.#resize(this.#clock.monotonic() - sentAt)
    this.goOn()
  }

  #resize(ms: number): void {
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

  /** Refuses what would be answered too late, and sends what there is room for. `isAll`: there is room for all. */
  goOn(isAll = false): void {
    if (!isAll) this.#usedAt = this.#clock.monotonic()
    for (let next = this.#held[0]; next !== undefined; next = this.#held[0]) {
      const heldMs = this.#clock.monotonic() - next.since
      // With `isAll` no answer has just come, and the latest one may be old.
      const isLate = heldMs + (isAll ? 0 : this.#answerMs) > maxHeldMs
      if (!isLate && !isAll && !this.#hasRoom) return
      this.#held.shift()
      this.#count.add(-1)
      if (isLate) next.publish.refuse()
      else next.publish.send(limits.requestDeadlineMs - heldMs)
    }
  }

  get #hasRoom(): boolean {
    return this.#numbers.underWay + 1 <= this.#size
  }
}

/** Counts the publishes that wait on a node, in windows or for their turn. */
export class HeldCount {
  readonly #gauge: Gauge
  value = 0

  constructor(gauge: Gauge) {
    this.#gauge = gauge
  }

  add(more: number): void {
    this.#gauge.set((this.value += more))
  }
}
