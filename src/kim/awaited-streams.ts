import type { Timers } from '../ports.ts'
import { askAgain } from '../session/translated-client.ts'
import type { TranslatedClient } from '../session/translated-client.ts'

/**
 * Topics that have a message for the client, but do not let its session in now. Each is asked again once, however many messages
 * follow. If one of those began the stream, the earlier ones would come behind it.
 */
export class AwaitedStreams {
  readonly #client: TranslatedClient
  readonly #timers: Timers
  /** The first message that each has to bring. */
  readonly #firsts = new Map<string, number>()

  constructor(client: TranslatedClient, timers: Timers) {
    this.#client = client
    this.#timers = timers
  }

  /** True if the topic is awaited already. Then its next attempt covers this message, too. */
  covers(topic: string, seq: number): boolean {
    const first = this.#firsts.get(topic)
    if (first !== undefined) this.#firsts.set(topic, Math.min(first, seq))
    return first !== undefined
  }

  /** Calls `ask` a little later. */
  add(topic: string, seq: number, ask: (first: number) => void): void {
    if (this.covers(topic, seq)) return
    this.#firsts.set(topic, seq)
    askAgain(this.#client, this.#timers, () => {
      const first = this.#firsts.get(topic) as number
      this.#firsts.delete(topic)
      ask(first)
    })
  }
}
