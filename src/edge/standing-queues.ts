import type { Counter, Metrics, Queues, QueueWatch, Timed } from '../ports.ts'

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
/** A queue stands for as long as it took to pass it, because no news of it need come sooner. At least and at most, ms. */
const leastStandsMs = 100
const mostStandsMs = 5_000
/** The quickest on a way is that of the last two such periods, ms in which users waited. */
const periodMs = 5_000
/** While a queue stands, periods are so many times as long: a deep one needs that to drain. */
const drainTimes = 10

/**
 * Notices when what this node sends waits in a queue: before a disk, or on a link. The event loop is not late then, but users
 * wait all the same (pressure.ts). Times are monotonic ms.
 */
export class StandingQueues implements Queues {
  readonly #queued: Record<Timed, Counter>
  #standsUntil = -Infinity
  #waitedMs = 0

  constructor(metrics: Metrics) {
    this.#queued = {
      commits: metrics.counter(
        'work_queued_commits_total',
        'Commits that stood in a long queue before a disk or on a link. Users who cause much work give way then',
      ),
      pings: metrics.counter(
        'work_queued_pings_total',
        'Pings that stood in a long queue on a link to another node. Users who cause much work give way then',
      ),
    }
  }

  watch(timed: Timed): QueueWatch {
    const way = new Way()
    return {
      ended: (since, now, bytes) => {
        if (!way.wasQueued(since, now, bytes, Math.floor(this.#waitedMs / periodMs))) return
        this.#queued[timed].add()
        const standsMs = Math.min(mostStandsMs, Math.max(leastStandsMs, now - since))
        this.#standsUntil = Math.max(this.#standsUntil, now + standsMs)
      },
    }
  }

  stands(now: number): boolean {
    return now < this.#standsUntil
  }

  /**
   * Users who cause little work have been there for `ms` more. Only then are the quickest times forgotten: heavy work has given way,
   * so a delay that has lasted is no queue. With nobody there, a queue may stand for hours.
   */
  waited(ms: number, now: number): void {
    this.#waitedMs += this.stands(now) ? ms / drainTimes : ms
  }
}

/**
 * Tells a queue from a slow way. As in LEDBAT (RFC 6817), what exceeds the quickest time is waiting. As in CoDel (RFC 8289), it
 * counts only if it lasts: after a stall all that waited ends together, and what begins then is quick.
 */
class Way {
  #period = 0
  /** In this period, and in the one before. */
  #quickestMs = Infinity
  #quickestBeforeMs = Infinity
  /** When the first and the last of the slow ones ended that have followed each other until now. */
  #firstSlowAt = 0
  #lastSlowAt = -Infinity

  /** Takes each time of this way, in the order of their ends. */
  wasQueued(since: number, now: number, bytes: number, period: number): boolean {
    const tookMs = now - since
    const isSlow = tookMs > slowTimes * this.#quickestWith(tookMs, period) + slowMs
    if (!isSlow) this.#lastSlowAt = -Infinity
    if (!isSlow || bytes < leastQueuedBytes) return false
    if (since - this.#lastSlowAt > followsMs) this.#firstSlowAt = now
    this.#lastSlowAt = now
    return since >= this.#firstSlowAt
  }

  #quickestWith(tookMs: number, period: number): number {
    if (period !== this.#period) {
      this.#quickestBeforeMs = period === this.#period + 1 ? this.#quickestMs : Infinity
      this.#quickestMs = Infinity
      this.#period = period
    }
    this.#quickestMs = Math.min(this.#quickestMs, tookMs)
    return Math.min(this.#quickestMs, this.#quickestBeforeMs)
  }
}
