import { assert } from '../assert.ts'
import { encodeMessage, messageKey, senderBytes } from './message-row.ts'
import type { StoredMessage } from './message-row.ts'
import type { Write } from './outcome.ts'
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

  takeWrites(writes: Write[]): void {
    const messages = this.#pending
    if (messages === null) return
    this.#pending = null
    let seq = this.#lastSeq - messages.length
    let from = ''
    let sender: Uint8Array | null = null
    for (const message of messages) {
      if (message.from !== from) sender = senderBytes(message)
      from = message.from
      const value = encodeMessage(message, sender)
      writes.push({ table: tables.messages, key: messageKey(++seq), value })
    }
  }
}
