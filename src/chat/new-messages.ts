import { assert } from '../assert.ts'
import { likelyMessageBytes, maxMessageBytes, messageKey, writeMessage } from './message-row.ts'
import type { StoredMessage } from './message-row.ts'
import type { Write } from './outcome.ts'
import { rowMemory } from './row-bytes.ts'
import { tables } from './tables.ts'

interface PendingMessage {
  readonly seq: number
  readonly message: StoredMessage
  readonly sender: Uint8Array | null
}

/** The messages of a topic that its next batch writes. */
export class NewMessages {
  #pending: PendingMessage[] = []

  get count(): number {
    return this.#pending.length
  }

  /** `sender`: the key of who wrote it. */
  add(seq: number, message: StoredMessage, sender: Uint8Array | null): void {
    const last = this.#pending[this.#pending.length - 1]
    assert(last === undefined || last.seq === seq - 1, 'CHAT-1', { last: last?.seq, seq })
    this.#pending.push({ seq, message, sender })
  }

  /** Puts all messages of the batch into one buffer, if their text is as short as usual. */
  takeWrites(writes: Write[]): void {
    const messages = this.#pending
    if (messages.length === 0) return
    this.#pending = []
    let size = 0
    for (const { message } of messages) size += likelyMessageBytes(message)
    const bytes = rowMemory(size)
    let at = 0
    for (const { seq, message, sender } of messages) {
      const end = writeMessage(bytes, at, message, sender)
      let value: Uint8Array
      if (end >= 0) {
        value = bytes.subarray(at, end)
        at = end
      } else {
        const own = new Uint8Array(maxMessageBytes(message))
        value = own.slice(0, writeMessage(own, 0, message, sender))
      }
      writes.push({ table: tables.messages, key: messageKey(seq), value })
    }
  }
}
