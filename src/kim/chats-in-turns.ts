import { FoundMessages } from './found-messages.ts'
import type { FoundMessage } from './found-messages.ts'

/** Characters of messages after which the next chat has its turn. */
const turnLength = 256 * 1024
/** The same of all turns but the first of each chat. Above: the chats that have most lose their oldest messages. */
const maxLength = 32 * 1024 * 1024

export interface IndexPage {
  /** Those that belong into the index, the newest first. */
  readonly messages: readonly FoundMessage[]
  /** Characters of all that was read. */
  readonly length: number
  /** The next page ends below this message. 0: there is none. */
  readonly before: number
}

/** Reads the newest messages from `low` on and below `before`. Undefined: no answer came. */
type ReadPage = (topic: string, low: number, before: number) => Promise<IndexPage | undefined>

interface Chat {
  readonly topic: string
  readonly low: number
  before: number
  /** Its messages that were found so far. */
  count: number
}

/**
 * Reads the chats of an index. That needs only the time and the sender of a message, but gets all of it, and a stranger may have
 * written gigabytes. So chats take turns while there is room, and none takes that of a quieter one (P10).
 */
export class ChatsInTurns {
  readonly #read: ReadPage
  readonly #found = new FoundMessages()
  /** Those that have more, in the order of their next turns. */
  readonly #waiting: Chat[] = []

  constructor(read: ReadPage) {
    this.#read = read
  }

  /** The first turn of a chat whose messages from `low` to `high` are wanted. False: no answer came. */
  async begin(topic: string, low: number, high: number): Promise<boolean> {
    return (await this.#turn({ topic, low, before: high + 1, count: 0 })) !== undefined
  }

  /** All further turns, and what was found, in the order of the numbers. Undefined: no answer came. */
  async finish(): Promise<FoundMessage[] | undefined> {
    for (let left = maxLength; left > 0 && this.#waiting.length > 0;) {
      const length = await this.#turn(this.#waiting.shift() as Chat)
      if (length === undefined) return undefined
      left -= length
    }
    return this.#found.all()
  }

  /** Gives the characters that were read. */
  async #turn(chat: Chat): Promise<number | undefined> {
    const room = (): number => (chat.before > chat.low ? this.#found.room - chat.count : 0)
    let length = 0
    while (room() > 0 && length < turnLength) {
      const page = await this.#read(chat.topic, chat.low, chat.before)
      if (page === undefined) return undefined
      const messages = page.messages.slice(0, room())
      this.#found.add(messages, chat.count)
      chat.count += messages.length
      chat.before = page.before
      length += page.length
    }
    if (room() > 0) this.#waiting.push(chat)
    return length
  }
}
