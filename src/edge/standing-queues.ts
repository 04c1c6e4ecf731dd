import type { Counter, Metrics, Queues, QueueWatch } from '../ports.ts'

/**
 * Something is slow if it takes so many times as long as the quickest on its way, and so many ms more. Less is no sign of a
 * queue: it may wait for one write that is under way.
 */
const slowTimes = 3
const slowMs = 10
/** With fewer bytes on the way, they are not what makes it slow: disks and links scatter. To hold anybody back would not help. */
export const leastQueuedBytes = 256 * 1024
/** Slow ones follow each other if one begins so soon after the last has ended, ms. */
const followsMs = 100
/** A queue stands for so long after it was seen, ms. */
const standsMs = 100
/** The quickest on a way is that of the last two such periods, ms in which users waited. */
const periodMs = 5_000

/**
 * Notices when what this node sends waits in a queue: before a disk, or on a link. The event loop is not late then, but users
 * wait all the same (pressure.ts). Times are monotonic ms.
 */
export class StandingQueues implements Queues {
  readonly #seen: Counter
  #seenAt = -Infinity
  #waitedMs = 0

  constructor(metrics: Metrics) {
    this.#seen = metrics.counter(
      'work_queued_total',
      'Commits and pings that stood in a long queue before a disk or on a link. Users who cause much work give way then',
    )
  }

  get period(): number {
    return Math.floor(this.#waitedMs / periodMs)
  }

  watch(): QueueWatch {
    return new Way(this)
  }

  stands(now: number): boolean {
    return now - this.#seenAt < standsMs
  }

  /**
   * Users who cause little work have been there for `ms` more. Only then are the quickest times forgotten: heavy work has given way,
   * so a delay that has lasted is no queue. With nobody there, a queue may stand for hours.
   */
  waited(ms: number): void {
    this.#waitedMs += ms
  }

  seen(now: number): void {
    this.#seenAt = now
    this.#seen.add()
  }
}

/**
 * Tells a queue from a slow way. As in LEDBAT (RFC 6817), what exceeds the quickest time is waiting. As in CoDel (RFC 8289), it
 * counts only if it lasts: after a stall all that waited ends together, and what begins then is quick.
 */
class Way implements QueueWatch {
  readonly #queues: StandingQueues
  #period = 0
  /** In this period, and in the one before. */
  #quickestMs = Infinity
  #quickestBeforeMs = Infinity
  /** When the first and the last of the slow ones ended that have followed each other until now. */
  #firstSlowAt = 0
  #lastSlowAt = -Infinity

  constructor(queues: StandingQueues) {
    this.#queues = queues
  }

  ended(since: number, now: number, bytes: number): void {
    const tookMs = now - since
    const isSlow = tookMs > slowTimes * this.#quickestWith(tookMs) + slowMs
    if (!isSlow) this.#lastSlowAt = -Infinity
    if (!isSlow || bytes < leastQueuedBytes) return
    if (since - this.#lastSlowAt > followsMs) this.#firstSlowAt = now
    this.#lastSlowAt = now
    if (since >= this.#firstSlowAt) this.#queues.seen(now)
  }

  #quickestWith(tookMs: number): number {
    const { period } = this.#queues
    if (period !== this.#period) {
      this.#quickestBeforeMs = period === this.#period + 1 ? this.#quickestMs : Infinity
      this.#quickestMs = Infinity
      this.#period = period
    }
    this.#quickestMs = Math.min(this.#quickestMs, tookMs)
    return Math.min(this.#quickestMs, this.#quickestBeforeMs)
  }
}
