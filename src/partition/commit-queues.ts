import type { Counter, Metrics } from '../ports.ts'

/**
 * A commit is slow if it takes so many times as long as the quickest of its partition, and so many ms more. Less is no sign of a
 * queue: it may wait for one write that is under way, and disks scatter.
 */
const slowTimes = 3
const slowMs = 10
/** Slow commits follow each other if one is proposed so soon after the last has ended, ms. */
const followsMs = 100
/** A queue stands for so long after it was seen, ms. */
const standsMs = 100
/** The quickest commit of a partition is that of the last two such periods, ms in which users waited. */
export const periodMs = 5_000

/**
 * Notices when the entries of this node wait in a queue: before a disk, or on a link. The event loop is not late then, but users
 * wait all the same (edge/pressure.ts). Times are monotonic ms.
 */
export class CommitQueues {
  readonly #queued: Counter
  #seenAt = -Infinity
  #waitedMs = 0

  constructor(metrics: Metrics) {
    this.#queued = metrics.counter(
      'partition_commits_queued_total',
      'Entries that stood in a queue before a disk or on a link. Users who cause much work give way then',
    )
  }

  get period(): number {
    return Math.floor(this.#waitedMs / periodMs)
  }

  stands(now: number): boolean {
    return now - this.#seenAt < standsMs
  }

  /**
   * Users who cause little work have been there for `ms` more. Only then are the quickest commits forgotten: heavy work has given way,
   * so a delay that has lasted is no queue. With nobody there, a queue may stand for hours.
   */
  waited(ms: number): void {
    this.#waitedMs += ms
  }

  seen(now: number): void {
    this.#seenAt = now
    this.#queued.add()
  }
}

/**
 * Tells a queue from a slow way, for one partition in one term. As in LEDBAT (RFC 6817), what exceeds the quickest time is waiting.
 * As in CoDel (RFC 8289), it counts only if it lasts: after a stall all that waited ends together, and what is proposed then is quick.
 */
export class CommitTimes {
  readonly #queues: CommitQueues
  #period = 0
  /** In this period, and in the one before. */
  #quickestMs = Infinity
  #quickestBeforeMs = Infinity
  /** When the first and the last of the slow commits ended that have followed each other until now. */
  #firstSlowAt = 0
  #lastSlowAt = -Infinity

  constructor(queues: CommitQueues) {
    this.#queues = queues
  }

  /** An entry that was proposed at `since` has committed. */
  committed(since: number, now: number): void {
    const tookMs = now - since
    if (tookMs <= slowTimes * this.#quickestWith(tookMs) + slowMs) {
      this.#lastSlowAt = -Infinity
      return
    }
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
