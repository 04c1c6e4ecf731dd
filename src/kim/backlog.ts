import type { DataObject, ParsedMessage } from '../session/client-protocol.ts'
import { tryAgainLater } from '../session/translated-client.ts'
import type { TranslatedClient } from '../session/translated-client.ts'
import { withoutContent } from './contents.ts'

/** Messages that wait for one client, and their memory in bytes. Above: it is closed, and begins again. */
const maxHeld = 4_096
const maxHeldBytes = 8 * 1024 * 1024
/** Memory for the values of a message that waits, bytes. Above: it waits as text, and is parsed again for its push. */
const maxValueBytes = 16 * 1024

/** All clients get the same one, so they still share its packet. */
const asText = new WeakMap<ParsedMessage, ParsedMessage>()

/** What to keep of a message while it waits. Values may take eighty times their text: a few short messages would fill a backlog. */
export function lightened(message: ParsedMessage): ParsedMessage {
  const { json, value, weight } = message
  if (value.data === undefined || weight - json.length <= maxValueBytes) return message
  const data = withoutContent(value.data)
  const light = asText.get(message) ?? {
    json,
    value: { data },
    weight: json.length,
    frames: undefined,
  }
  asText.set(message, light)
  return light
}

/** The data of such a message, with head and content. */
export function wholeData({ json, value }: ParsedMessage): DataObject {
  const whole = value.data?.content === null ? (JSON.parse(json) as typeof value) : value
  return whole.data as DataObject
}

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
