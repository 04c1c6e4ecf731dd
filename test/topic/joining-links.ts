import { joined } from '../../src/wire/publish-runs.ts'
import type { TopicMessage } from '../../src/wire/topic-messages.ts'

/** Joins publishes to runs, as real links do: a publish may join the last message that is still on its way. */
export class JoiningLinks {
  readonly #last = new Map<unknown, { message: TopicMessage }>()

  /** Call the result when the message arrives. Null: it travels with the one before it. */
  send(
    link: unknown,
    message: TopicMessage,
    deliver: (arrived: TopicMessage) => void,
  ): (() => void) | null {
    const last = this.#last.get(link)
    const run = joined(last?.message, message)
    if (last !== undefined && run !== null) {
      last.message = run
      return null
    }
    const sent = { message }
    this.#last.set(link, sent)
    return () => {
      if (this.#last.get(link) === sent) this.#last.delete(link)
      deliver(sent.message)
    }
  }
}
