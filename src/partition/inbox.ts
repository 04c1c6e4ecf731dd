import type { EntityResult } from '../chat/entity.ts'
import type { GroupId } from '../ids/group-id.ts'
import type { Effect } from './effect.ts'
import type { Sink } from './evaluation.ts'
import type { OutboxMessage } from '../chat/outcome.ts'

import { counterValue, inboxKey } from './rows.ts'

/**
 * Evaluates one message, and calls `evaluated` when that is done. The outcome follows after the
 * commit. `missed`: so many messages before it will never come.
 */
export type ApplyFact = (
  message: OutboxMessage,
  sink: Sink<EntityResult>,
  evaluated: () => void,
  missed: number,
) => void

interface Delivery {
  readonly messages: readonly OutboxMessage[]
  done: (upTo: number | null) => void
  at: number
  open: number
  failed: boolean
}

/**
 * Remembers which messages of other partitions this one has taken: the last counter of each source.
 * It stands in the same entry as the changes of the message, so each message has its effect exactly
 * once. The messages of one source are evaluated strictly one after the other. Each term has an
 * inbox of its own.
 */
export class Inbox {
  /** The last counter that was evaluated, by source. */
  readonly #last = new Map<GroupId, number>()
  readonly #running = new Map<GroupId, Delivery>()

  restore(source: GroupId, last: number): void {
    this.#last.set(source, last)
  }

  /**
   * The row that records the counter. It belongs into the entry with the effects of the message.
   */
  taken(source: GroupId, counter: number): Effect {
    this.#last.set(source, counter)
    return { key: inboxKey(source), value: counterValue(counter) }
  }

  /**
   * Evaluates the new ones among `messages`. `done(counter)`: all up to there are committed.
   * `done(null)`: send again, as when this node is not the owner any more.
   *
   * A source repeats a delivery that takes longer than a call. The repetition then gets the answer of
   * the first. If it were refused, it would come twenty times a second, when there is most to do.
   *
   * A source always begins with the first message that it still has. So one that is missing before
   * it was lost, as by `accept-loss`, and waiting for it would hold up all others for ever.
   */
  take(
    source: GroupId,
    messages: readonly OutboxMessage[],
    done: (upTo: number | null) => void,
    rule: ApplyFact,
  ): void {
    const running = this.#running.get(source)
    if (running !== undefined) {
      const earlier = running.done
      running.done = done
      return earlier(null)
    }
    const delivery: Delivery = { messages, done, at: 0, open: 1, failed: false }
    this.#running.set(source, delivery)
    this.#next(source, delivery, rule)
  }

  #next(source: GroupId, delivery: Delivery, rule: ApplyFact): void {
    for (;;) {
      const message = delivery.messages[delivery.at]
      if (message === undefined || delivery.failed) return this.#close(source, delivery)
      const last = this.#last.get(source) ?? 0
      delivery.at++
      if (message.counter <= last) continue
      delivery.open++
      let now = true
      let evaluated = false
      const sink: Sink<EntityResult> = {
        released: () => this.#close(source, delivery),
        refused: () => {
          delivery.failed = true
          if (!evaluated) this.#close(source, delivery) // the loop does not go on either
          this.#close(source, delivery)
        },
      }
      const goOn = (): void => {
        evaluated = true
        if (!now) this.#next(source, delivery, rule)
      }
      rule(message, sink, goOn, message.counter - last - 1)
      now = false
      if (!evaluated) return // its entity is being read, or it was refused
    }
  }

  /** The loop counts as one, and so does each message under way. */
  #close(source: GroupId, delivery: Delivery): void {
    delivery.open--
    if (delivery.open > 0) return
    this.#running.delete(source)
    const last = delivery.messages[delivery.messages.length - 1]
    delivery.done(delivery.failed || last === undefined ? null : last.counter)
  }
}
