import { maxInvited } from '../chat/user-record.ts'
import type { UserId } from '../ids/user-id.ts'
import { MemoryShare, SeldomLines } from '../limits.ts'
import type { Clock, Counter, Logger, Metrics } from '../ports.ts'
import { Advances } from './advances.ts'
import type { HeapRoom } from './heap-room.ts'
import { work } from './work-debts.ts'
import type { WorkDebts } from './work-debts.ts'

/** So many topics of a user are always watched. Strangers would need hundreds of accounts to make a list longer. */
export const uncountedTopics = maxInvited + 512
/** What a watch counts on the user's node, bytes. It takes about half of that if nobody else there has the topic. */
export const watchBytes = 2_000
/** Enough for a phone with 2,000 chats that loses its connection every 4 s. On a busy node, such a debt could take minutes to pay. */
const advance = { maxMs: 1_000, forgottenPerS: 50, maxPayers: 16_384 }

export interface WatchCostsDeps {
  readonly clock: Clock
  readonly debts: WorkDebts
  readonly logger: Logger
  readonly metrics: Metrics
  /** See Answering. The watches of long lists have twice as much. */
  readonly longAnswerBytes?: number
  /** Missing: no heap is ever full. */
  readonly heapRoom?: HeapRoom
}

/** One small request can cause thousands of watches. So their user pays for the work, and long lists share a bound of memory (P10). */
export class WatchCosts {
  readonly #debts: WorkDebts
  readonly #advances: Advances
  readonly #memory: MemoryShare
  readonly #refused: Counter
  readonly #logger: Logger
  readonly #lines: SeldomLines
  /** Bytes for the longest list that each user has had since they came. */
  readonly #taken = new Map<UserId, number>()

  constructor({ clock, debts, logger, metrics, longAnswerBytes = Infinity }: WatchCostsDeps) {
    this.#debts = debts
    this.#logger = logger
    this.#lines = new SeldomLines(clock)
    this.#advances = new Advances(clock, advance)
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
    if (!this.#memory.allows(more, bytes)) {
      this.#refused.add()
      if (this.#lines.isDue('refused'))
        this.#logger.warn({ uid, topics }, 'the heap has no room for the topics of a user')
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
    this.#debts.charge(uid, this.#advances.uncovered(uid, topics * work[what]), false)
  }

  whenPaid(uid: UserId, then: () => void): void {
    this.#debts.whenPaid(uid, then)
  }
}
