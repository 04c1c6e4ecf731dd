import type { Errand } from '../partition/receiver.ts'
import type { Clock, Counter, Logger, Metrics } from '../ports.ts'
import type { DeviceSender } from './device-sender.ts'
import type { Ask } from './questions.ts'

/** Events of one kind whose notices are being made or sent. Above: a further one has none. */
const maxUnderWay = 4_096

export interface FromMemoryDeps {
  readonly clock: Clock
  readonly logger: Logger
  readonly metrics: Metrics
  readonly sender: Pick<DeviceSender, 'send'>
  readonly ask: Ask
}

/** Of a notice that has no delivery. Its `Update` says when it ends; the sender counts and logs its failures. */
export const noDelivery: Errand = { isWanted: true, failed: () => {} }

/** Work for notices that have no delivery. Nothing of them is stored, so they end with this node, and no other repeats them. */
export class FromMemory {
  readonly #logger: Logger
  readonly #dropped: Counter
  #underWay = 0

  constructor({ logger, metrics }: FromMemoryDeps) {
    this.#logger = logger
    this.#dropped = metrics.counter(
      'push_dropped_total',
      'Notices about other things than messages that were left out, because there were too many',
    )
  }

  run(work: () => Promise<unknown>): void {
    if (this.#underWay >= maxUnderWay) return this.drop()
    this.#underWay++
    void work()
      .catch((error: unknown) => this.#logger.error({ error: String(error) }, 'a notice failed'))
      .finally(() => this.#underWay--)
  }

  drop(): void {
    this.#dropped.add()
  }
}
