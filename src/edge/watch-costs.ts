import { maxInvited } from '../chat/user-record.ts'
import type { UserId } from '../ids/user-id.ts'
import { MemoryShare } from '../limits.ts'
import type { Counter, Metrics } from '../ports.ts'
import { work } from './work-debts.ts'
import type { WorkDebts } from './work-debts.ts'

/** So many topics of a user are always watched. Strangers would need hundreds of accounts to make a list longer. */
export const uncountedTopics = maxInvited + 512
/** What a watch takes on the user's node if nobody else there has the topic, bytes. */
export const watchBytes = 2_000

export interface WatchCostsDeps {
  readonly debts: WorkDebts
  readonly metrics: Metrics
  /** See Answering. The watches of long lists have twice as much. */
  readonly longAnswerBytes?: number
}

/** One small request can cause thousands of watches. So their user pays for the work, and long lists share a bound of memory (P10). */
export class WatchCosts {
  readonly #debts: WorkDebts
  readonly #memory: MemoryShare
  readonly #refused: Counter
  /** Bytes for the longest list that each user has had since they came. */
  readonly #taken = new Map<UserId, number>()

  constructor({ debts, metrics, longAnswerBytes = Infinity }: WatchCostsDeps) {
    this.#debts = debts
    this.#memory = new MemoryShare(
      2 * longAnswerBytes,
      metrics.gauge('watch_bytes', 'Memory for the news of users with very many topics'),
    )
    this.#refused = metrics.counter(
      'watch_refusals_total',
      'Users with very many topics who were closed with 1013, because there was no memory for their news',
    )
  }

  /** Takes room for a list of so many topics. A user may have as much as stays free. False: that is too little. */
  admits(uid: UserId, topics: number): boolean {
    const bytes = (topics - uncountedTopics) * watchBytes
    const more = bytes - (this.#taken.get(uid) ?? 0)
    if (more <= 0) return true
    if (bytes > this.#memory.maxBytes - this.#memory.bytes - more) {
      this.#refused.add()
      return false
    }
    this.#taken.set(uid, bytes)
    this.#memory.add(more)
    return true
  }

  /** The user has gone. */
  release(uid: UserId): void {
    this.#memory.add(-(this.#taken.get(uid) ?? 0))
    this.#taken.delete(uid)
  }

  /** Nobody waits for the answer to such work. */
  charge(uid: UserId, what: 'listed' | 'watch', topics: number): void {
    this.#debts.charge(uid, topics * work[what], false)
  }

  whenPaid(uid: UserId, then: () => void): void {
    this.#debts.whenPaid(uid, then)
  }
}
