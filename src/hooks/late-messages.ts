import type { EntityRequest, EntityResponse } from '../chat/ask.ts'
import type { StoredMessage } from '../chat/message-row.ts'
import type { Shown } from '../chat/oldest-shown.ts'
import { isIn } from '../chat/seq-ranges.ts'
import { lruCache } from '../edge/lru-cache.ts'
import type { TopicName } from '../ids/topic-name.ts'
import { limits } from '../limits.ts'
import type { EventDelivery } from '../partition/receiver.ts'
import type { Clock } from '../ports.ts'

/** A message counts as still there for so long after it was written, or after its topic has said so, ms. */
const trustedMs = 2_000
/** Topics whose last answer is kept. Above: the one that was not needed for longest is asked again. */
const maxTopics = 1_024

export interface LateMessagesDeps {
  readonly clock: Clock
  /** Asks a topic. Undefined: no answer. Null: it cannot be read. */
  ask(entity: string, ask: EntityRequest): Promise<EntityResponse | undefined>
}

/**
 * The row of a message that has expired, or went with very many others, stays for minutes. So the topic of a late event is
 * asked, and about the next messages as well: its answer waits for what the partition is committing, and with one event for each
 * commit a hook would never catch up with a busy topic.
 */
export class LateMessages {
  readonly #deps: LateMessagesDeps
  /** `askedAt`: monotonic ms. */
  readonly #answers = lruCache<TopicName, Shown & { readonly askedAt: number }>(maxTopics)

  constructor(deps: LateMessagesDeps) {
    this.#deps = deps
  }

  /** The message that the event names. Null: it is gone. */
  async messageOf(delivery: EventDelivery): Promise<StoredMessage | null> {
    const { entity, at, event } = delivery
    const message = await delivery.message()
    const isLate = this.#deps.clock.now() - at >= trustedMs
    if (message === null || !isLate || event.kind !== 'message') return message
    return (await this.#isShown(entity, event.seq)) ? message : null
  }

  /** True also if the topic does not answer: `deleted` would cost the hook a message for good. */
  async #isShown(topic: TopicName, seq: number): Promise<boolean> {
    const now = this.#deps.clock.monotonic()
    const last = this.#answers.get(topic)
    // What an answer leaves out may have been written since.
    if (last !== undefined && now - last.askedAt < trustedMs && isIn(last.spans, seq)) return true
    const high = seq + limits.maxHistoryPage
    const question = { kind: 'shown', low: seq, high, mayBeStale: true } as const
    const shown = (await this.#deps.ask(topic, question)) as Shown | null | undefined
    if (shown === null || shown === undefined) return true
    this.#answers.set(topic, { spans: shown.spans, askedAt: now })
    return isIn(shown.spans, seq)
  }
}
