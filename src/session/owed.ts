import type { EntityRequest } from '../chat/ask.ts'
import { Shares } from '../limits.ts'
import type { Logger } from '../ports.ts'
import type { SessionMetrics } from './session-metrics.ts'

/** Requests that are owed. One entity may have as many as are free. Above: the node insists on a new one for 4 s only. */
export const maxOwed = 10_000

interface OwedRequest {
  readonly request: EntityRequest['kind']
  /** Empty: not known yet. */
  readonly entity: string
}

/** Requests that no client waits for, or would ask for again. They are only in memory, so a node that stops waits for them. */
export class Owed {
  readonly #open = new Set<OwedRequest>()
  readonly #shares = new Shares()
  readonly #metrics: Pick<SessionMetrics, 'owed'>

  constructor(metrics: Pick<SessionMetrics, 'owed'>) {
    this.#metrics = metrics
  }

  get size(): number {
    return this.#open.size
  }

  hasRoomFor(entity: string): boolean {
    return this.#shares.admits(entity, maxOwed - this.size)
  }

  /** The request is owed until `work` has ended. */
  until<T>(work: Promise<T>, owed: OwedRequest): Promise<T> {
    this.#metrics.owed.set(this.#open.add(owed).size)
    this.#shares.take(owed.entity)
    return work.finally(() => {
      this.#open.delete(owed)
      this.#shares.leave(owed.entity)
      this.#metrics.owed.set(this.size)
    })
  }

  giveUp(logger: Logger): void {
    for (const owed of this.#open) logger.warn({ ...owed }, 'the stop gives up a request')
    this.#open.clear()
  }
}
