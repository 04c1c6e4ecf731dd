import { assert } from '../assert.ts'
import { userIdBytes } from '../ids/user-id.ts'
import { likelyMessageBytes, maxMessageBytes, messageKey, writeMessage } from './message-row.ts'
import type { StoredMessage } from './message-row.ts'
import type { Write } from './outcome.ts'
import { rowMemory } from './row-bytes.ts'
import { tables } from './tables.ts'

/** The messages of a topic that its next batch writes. */
export class NewMessages {
  /** Null: none. */
  #pending: StoredMessage[] | null = null
  #lastSeq = 0

  get count(): number {
    return this.#pending?.length ?? 0
  }

  add(seq: number, message: StoredMessage): void {
    const last = this.#lastSeq
    assert(this.#pending === null || last === seq - 1, 'CHAT-1', { last, seq })
    this.#lastSeq = seq
    if (this.#pending === null) this.#pending = [message]
    else this.#pending.push(message)
  }

  /** Puts all messages of the batch into one buffer, if their text is as short as usual. */
  takeWrites(writes: Write[]): void {
    const messages = this.#pending
    if (messages === null) return
    this.#pending = null
    let size = 0
    for (const message of messages) size += likelyMessageBytes(message)
    const bytes = rowMemory(size)
    let at = 0
    let seq = this.#lastSeq - messages.length
    let from = ''
    let sender: Uint8Array | null = null
    for (const message of messages) {
      if (message.from !== from) sender = message.from === '' ? null : userIdBytes(message.from)
      from = message.from
      const end = writeMessage(bytes, at, message, sender)
      let value: Uint8Array
      if (end >= 0) {
        value = bytes.subarray(at, end)
        at = end
      } else {
        const own = new Uint8Array(maxMessageBytes(message))
        value = own.slice(0, writeMessage(own, 0, message, sender))
      }
      writes.push({ table: tables.messages, key: messageKey(++seq), value })
    }
  }
}
