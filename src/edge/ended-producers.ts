import type { EntityRequest } from '../chat/ask.ts'
import type { Counter, Gauge, Metrics } from '../ports.ts'
import type { EndedProducer } from './numbering.ts'

/** Topics that are being told at once. Sessions end in crowds, and nobody waits for this. */
export const maxEnding = 32
/** Producers that wait for their turn. Above: the topic is not told, and keeps the producer until it has too many. */
export const maxEnded = 65_536

/** Asks an entity, and resolves when it has answered or never will. */
type Order = (entity: string, ask: EntityRequest) => Promise<unknown>

/**
 * Tells topics that they may forget the producers of sessions that are gone. Otherwise a chat of two phones, which come
 * with a new session each time, would keep 1,024 of them: a megabyte in its owner's memory, and as many rows to be read
 * before its first message.
 */
export class EndedProducers {
  readonly #order: Order
  readonly #waiting: EndedProducer[] = []
  readonly #count: Gauge
  readonly #leftOut: Counter
  #ending = 0

  constructor({ order, metrics }: { order: Order; metrics: Metrics }) {
    this.#order = order
    this.#count = metrics.gauge(
      'producers_ended_waiting',
      'Producers of sessions that are gone, which their topics will be told to forget',
    )
    this.#leftOut = metrics.counter(
      'producers_ended_left_out_total',
      'Producers of sessions that are gone, which their topics keep because too many waited',
    )
  }

  add(ended: EndedProducer): void {
    if (this.#waiting.length >= maxEnded) return this.#leftOut.add()
    this.#waiting.push(ended)
    this.#count.set(this.#waiting.length)
    if (this.#ending < maxEnding) void this.#tellAll()
  }

  /** What fails is not repeated: it only costs the topic some space. */
  async #tellAll(): Promise<void> {
    this.#ending++
    for (let next = this.#waiting.pop(); next !== undefined; next = this.#waiting.pop()) {
      this.#count.set(this.#waiting.length)
      const { topic, uid, producer } = next
      await this.#order(topic, { kind: 'producer-end', uid, producer })
    }
    this.#ending--
  }
}
