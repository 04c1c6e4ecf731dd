import type { ParsedMessage } from '../session/client-protocol.ts'
import { tryAgainLater } from '../session/translated-client.ts'
import type { TranslatedClient } from '../session/translated-client.ts'

/** Messages that wait for one client, and their memory in bytes. Above: it is closed, and begins again. */
const maxHeld = 4_096
const maxHeldBytes = 8 * 1024 * 1024

/** Counts the messages that wait until a client has its login, its index, or the name of the sender. */
export class Backlog {
  readonly #client: Pick<TranslatedClient, 'refuse'>
  #count = 0
  #bytes = 0

  constructor(client: Pick<TranslatedClient, 'refuse'>) {
    this.#client = client
  }

  /** The message begins to wait. Gives it back. */
  add(message: ParsedMessage): ParsedMessage {
    this.#count++
    this.#bytes += message.weight
    if (this.#count > maxHeld || this.#bytes > maxHeldBytes) {
      this.#client.refuse('too many messages', tryAgainLater)
    }
    return message
  }

  /** It waits no longer. Gives it back. */
  remove(message: ParsedMessage): ParsedMessage {
    this.#count--
    this.#bytes -= message.weight
    return message
  }
}
