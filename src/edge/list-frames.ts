import type { Json } from '../chat/command.ts'
import { writeKeptNumbers } from '../wire/exact-numbers.ts'
import type { Addressee } from './render.ts'
import { ServerMessage } from './server-message.ts'
import { timeText, withTimes } from './times.ts'

/** Bytes of rows in one message of a list that may come in several. A larger row comes alone. */
const messageBytes = 64 * 1024

/**
 * Puts the rows of a list into `{meta sub}` messages of limited size. Clients merge a list that comes in
 * several messages (protocol.md 12.1). All but the last have `more`, so that a client knows when it has everything.
 */
export class ListFrames {
  readonly #to: Addressee
  readonly #ts: number
  readonly #maxBytes: number
  readonly #isOne: boolean
  #rows: string[] = []
  #bytes = 0
  /** Rows so far, in all messages. */
  count = 0
  /** The latest message has said that there is more. */
  #owesEnd = false

  /** `onlyBytes`: the list has one message of so many bytes, or of one row. */
  constructor(to: Addressee, ts: number, onlyBytes?: number) {
    this.#to = to
    this.#ts = ts
    this.#maxBytes = onlyBytes ?? messageBytes
    this.#isOne = onlyBytes !== undefined
  }

  /** Bytes of the rows that are in no message yet. */
  get bytes(): number {
    return this.#bytes
  }

  /**
   * Returns the messages that are full, and have a row behind them. A larger row does not wait for the next, or each open list
   * would hold one.
   */
  add(rows: readonly Json[]): ServerMessage[] {
    const full: ServerMessage[] = []
    for (const row of rows) {
      const text = writeKeptNumbers(withTimes(row))
      const bytes = Buffer.byteLength(text)
      if (this.#bytes + bytes > this.#maxBytes) full.push(...this.rest(!this.#isOne))
      this.#rows.push(text)
      this.#bytes += bytes
      this.count++
    }
    if (this.#bytes > this.#maxBytes && !this.#isOne) full.push(...this.rest(true))
    return full
  }

  /** Returns the message with the rows that are left, if there are any, or else the end of the list. `more`: it is not the last. */
  rest(more = false): ServerMessage[] {
    if (this.#rows.length === 0 && (more || !this.#owesEnd)) return []
    this.#owesEnd = more
    const { id, topic } = this.#to
    const head = JSON.stringify({
      ...(id === undefined ? {} : { id }),
      topic,
      ts: timeText(this.#ts),
      ...(more ? { more } : {}),
    })
    const rows = this.#rows.join(',')
    this.#rows = []
    this.#bytes = 0
    return [new ServerMessage(`{"meta":${head.slice(0, -1)},"sub":[${rows}]}}`)]
  }
}
