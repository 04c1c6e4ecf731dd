import type { StoredMessage } from '../chat/message-row.ts'
import { ownJson } from '../limits.ts'
import type { Effect } from './effect.ts'
import { isMessageRow } from './rows.ts'

/** What the messages of one partition weigh together, in characters. Above: further ones are read from the store. */
export const maxFreshWeight = 64 * 1024
/** What a message weighs besides its texts. */
const leastWeight = 128

/**
 * The messages of the latest deliveries, so that receivers who keep up need not read them from the store. They are those of the rows:
 * no row of a message is ever changed, and if any is removed, all are forgotten.
 */
export class FreshMessages {
  /** By the numbers of their deliveries, ascending. */
  readonly #messages = new Map<number, StoredMessage>()
  #weight = 0

  add(number: number, message: StoredMessage): void {
    const weight = this.#weight + weightOf(message)
    if (weight > maxFreshWeight) return
    const { from, ts, head, content } = message
    this.#messages.set(number, { from, ts, head: head && ownJson(head), content: ownJson(content) })
    this.#weight = weight
  }

  /** Undefined: only the store knows. */
  get(number: number): StoredMessage | undefined {
    return this.#messages.get(number)
  }

  /** Hears of all changes of the partition, before they commit. */
  proposed(effects: readonly Effect[]): void {
    if (this.#messages.size === 0) return
    if (effects.some(({ key, value }) => value === null && isMessageRow(key))) this.forget()
  }

  /** Forgets those below this number. */
  forget(below = Infinity): void {
    for (const [number, message] of this.#messages) {
      if (number >= below) return
      this.#messages.delete(number)
      this.#weight -= weightOf(message)
    }
  }
}

function weightOf({ head, content }: StoredMessage): number {
  return leastWeight + (head?.length ?? 0) + content.length
}
