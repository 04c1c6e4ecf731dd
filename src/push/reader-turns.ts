import type { TopicName } from '../ids/topic-name.ts'
import { FairQueue } from '../limits.ts'
import type { EndTask } from '../limits.ts'
import type { Metrics, Timers } from '../ports.ts'

/** Readers of all topics whose devices and badges are asked for at the same time. Above: they wait, and topics take turns. */
export const maxReadersAsked = 128
/** After so long a reader goes on without a place, ms. Otherwise one partition without an owner would stop all notices. */
export const readerPlaceMs = 500
/** Readers of one message whose notices are made as fast as their accounts answer. With more, each waits for the notices of one before. */
export const maxUnpaced = 128
/** For so long at most, ms. Otherwise a few members whose servers hang would stop the notices of their topic. */
const paceMs = 1_000

export interface BegunNotice {
  /** Resolves when its delivery may end. False: it was given up. */
  readonly ended: Promise<boolean>
  /** Its account, device or push service fails. To wait for it would only slow down the readers behind it. */
  readonly isStuck: boolean
}

/**
 * Asks about the readers of messages a few at a time. A badge takes up to 100 questions, and a new owner begins with hundreds of
 * messages for each partition. All at once they would take every call that the node may have open, and users would be refused.
 */
export class ReaderTurns {
  readonly #queue: FairQueue<TopicName>
  readonly #timers: Timers

  constructor({ timers, metrics }: { readonly timers: Timers; readonly metrics: Metrics }) {
    const help = 'Readers of messages whose devices and badges will be asked for later'
    this.#queue = new FairQueue(maxReadersAsked, metrics.gauge('push_readers_waiting', help))
    this.#timers = timers
  }

  async run<T>(topic: TopicName, ask: () => Promise<T>): Promise<T> {
    const free = await new Promise<EndTask>((begin) => this.#queue.add(topic, begin))
    const cancel = this.#timers.after(readerPlaceMs, free)
    try {
      return await ask()
    } finally {
      cancel()
      free()
    }
  }

  /**
   * Resolves when the next reader of a large topic may follow the one who gets `notices`. Accounts answer far faster than push
   * services, so all its notices would wait there at once, in front of those of other topics (P10).
   */
  async pace(notices: readonly BegunNotice[]): Promise<void> {
    const leaving = notices.filter(({ isStuck }) => !isStuck).map(({ ended }) => ended)
    if (leaving.length === 0) return
    await new Promise<void>((resolve) => {
      const cancel = this.#timers.after(paceMs, resolve)
      void Promise.allSettled(leaving).then(cancel).then(resolve)
    })
  }
}
