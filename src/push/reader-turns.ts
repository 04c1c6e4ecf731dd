import type { TopicName } from '../ids/topic-name.ts'
import { FairQueue } from '../limits.ts'
import type { EndTask } from '../limits.ts'
import type { Metrics, Timers } from '../ports.ts'

/** Readers of all topics whose devices and badges are asked for at the same time. Above: they wait, and topics take turns. */
export const maxReadersAsked = 128
/** After so long a reader goes on without a place, ms. Otherwise one partition without an owner would stop all notices. */
export const readerPlaceMs = 500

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

  async run(topic: TopicName, ask: () => Promise<void>): Promise<void> {
    const free = await new Promise<EndTask>((begin) => this.#queue.add(topic, begin))
    const cancel = this.#timers.after(readerPlaceMs, free)
    try {
      await ask()
    } finally {
      cancel()
      free()
    }
  }
}
