import { countUse } from '../limits.ts'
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

/** The memory of all backlogs of a node. A message that waits for many clients counts once. */
export class BacklogMemory {
  /** Those in which something waits. */
  readonly backlogs = new Set<Backlog>()
  readonly #maxBytes: number
  /** In how many backlogs each message is. */
  readonly #uses = new Map<ParsedMessage, number>()
  #bytes = 0

  /** Above `maxBytes` the client that holds most is closed. */
  constructor(maxBytes: number) {
    this.#maxBytes = maxBytes
  }

  count(message: ParsedMessage, more: 1 | -1): void {
    if (countUse(this.#uses, message, more)) this.#bytes += more * message.weight
  }

  /** Many may hold the same messages, so one that is closed need not free any. */
  makeRoom(): void {
    if (this.#bytes <= this.#maxBytes) return
    for (const backlog of [...this.backlogs].toSorted((a, b) => b.bytes - a.bytes)) {
      if (this.#bytes <= this.#maxBytes) return
      backlog.close()
      queueMicrotask(() => backlog.overflow()) // not while a topic goes through its readers
    }
  }
}

/** Counts the messages that wait until a client has its login, its index, or the name of the sender. */
export class Backlog {
  bytes = 0
  readonly #client: Pick<TranslatedClient, 'refuse'>
  readonly #memory: BacklogMemory
  readonly #messages = new Set<ParsedMessage>()
  #isClosed = false

  constructor(client: Pick<TranslatedClient, 'refuse'>, memory: BacklogMemory) {
    this.#client = client
    this.#memory = memory
  }

  /** The message begins to wait. Gives it back. */
  add(message: ParsedMessage): ParsedMessage {
    if (this.#isClosed || this.#messages.has(message)) return message
    this.#memory.backlogs.add(this)
    this.#messages.add(message)
    this.bytes += message.weight
    this.#memory.count(message, 1)
    if (this.#messages.size > maxHeld || this.bytes > maxHeldBytes) this.overflow()
    this.#memory.makeRoom()
    return message
  }

  /** It waits no longer. Gives it back. */
  remove(message: ParsedMessage): ParsedMessage {
    if (!this.#messages.delete(message)) return message
    this.bytes -= message.weight
    this.#memory.count(message, -1)
    if (this.#messages.size === 0) this.#memory.backlogs.delete(this)
    return message
  }

  overflow(): void {
    this.close()
    this.#client.refuse('too many messages', tryAgainLater)
  }

  /** The client has gone. Nothing counts from now on. */
  close(): void {
    this.#isClosed = true
    for (const message of this.#messages) this.remove(message)
  }
}
