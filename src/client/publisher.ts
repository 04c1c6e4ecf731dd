import type { FlotillaClient, PublishOptions } from './client.ts'
import type { CallOutcome } from './outcome.ts'
import { realClientDeps, type ClientDeps } from './client-deps.ts'
import { datedProducer, sendDeadlineMs, untilKnown, type DatedProducer } from './until-known.ts'

/**
 * Refusals that every later message of the producer would get, too. `out of order`: the topic lacks earlier ones, as after
 * a restore. The texts are those of the table of errors, which is too large for a browser's bundle.
 */
const lasting = ['key retired', 'out of order']

/** Topics with no message under way whose producers are kept. Above: the one that has rested longest gets a new one next time. */
export const maxRestingTopics = 4_096

/**
 * Publishes so that each message is stored exactly once (P3). Each has an idempotency key, and is
 * sent again with the same key as long as nobody knows whether it was stored. A topic has one
 * message under way at a time, in the order of the calls.
 */
export class Publisher {
  readonly #client: FlotillaClient
  readonly #deps: ClientDeps
  readonly #topics = new Map<string, Lane>()
  /** Topics with no message under way. The first has rested longest. */
  readonly #resting = new Set<string>()

  constructor(client: FlotillaClient, deps: ClientDeps = realClientDeps) {
    this.#client = client
    this.#deps = deps
  }

  /**
   * The deadline counts from this call, or from when the topic last stored an earlier message of this publisher. So a long
   * queue takes its time, but in an outage a message whose turn has not come by the deadline fails, and is never sent.
   * The outcome is unknown only if the deadline passed without an answer. The topic then goes on
   * with a new producer, so that the message in doubt cannot hold up the next ones. If the topic
   * has retired the producer, or lost its last messages, this one is sent again under a new one.
   */
  async publish(
    topic: string,
    content: unknown,
    options: PublishOptions = {},
    deadlineMs = sendDeadlineMs,
  ): Promise<CallOutcome> {
    const calledAt = this.#deps.clock.monotonic()
    const lane = this.#topics.get(topic) ?? {
      ...this.#newProducer(),
      storedAt: calledAt,
      tail: Promise.resolve(),
    }
    this.#topics.set(topic, lane)
    this.#resting.delete(topic)
    const turn = lane.tail.then(() =>
      this.#until(lane, topic, content, options, Math.max(calledAt, lane.storedAt) + deadlineMs),
    )
    const tail: Promise<void> = turn
      .catch(() => {}) // the caller hears of it
      .then(() => {
        if (lane.tail === tail) this.#rest(topic)
      })
    lane.tail = tail
    return await turn
  }

  #rest(topic: string): void {
    this.#resting.add(topic)
    if (this.#resting.size <= maxRestingTopics) return
    const [longest = topic] = this.#resting
    this.#resting.delete(longest)
    this.#topics.delete(longest)
  }

  async #until(
    lane: Lane,
    topic: string,
    content: unknown,
    options: PublishOptions,
    dueAt: number,
  ): Promise<CallOutcome> {
    const send = async (): Promise<CallOutcome> => {
      const outcome = await untilKnown(
        (timeoutMs) => {
          const key = { producer: lane.producer, n: lane.n }
          return this.#client.publish(topic, content, { ...options, key, timeoutMs })
        },
        lane,
        () => this.#newProducer(),
        this.#deps,
        dueAt - this.#deps.clock.monotonic(),
      )
      if (outcome.kind === 'ok') {
        lane.n++
        lane.storedAt = this.#deps.clock.monotonic()
      }
      if (outcome.kind === 'unknown' || lasting.includes(outcome.text))
        Object.assign(lane, this.#newProducer())
      return outcome
    }
    const first = await send()
    // It fails only if no attempt is in doubt, so nothing can be stored twice.
    return first.kind === 'fail' && lasting.includes(first.text) ? send() : first
  }

  #newProducer(): Omit<Lane, 'storedAt' | 'tail'> {
    return { ...datedProducer(this.#client, this.#deps), n: 1 }
  }
}

interface Lane extends DatedProducer {
  /** The number of the next message. A refused message does not use one up. */
  n: number
  /** When the last message was stored, or the first one was handed in, monotonic ms. */
  storedAt: number
  tail: Promise<unknown>
}
