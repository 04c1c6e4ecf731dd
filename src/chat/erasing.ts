import type { Row } from './entity.ts'
import { messageKey } from './message-row.ts'
import type { Write } from './outcome.ts'
import { addSpans } from './seq-ranges.ts'
import type { Span } from './seq-ranges.ts'
import { tables } from './tables.ts'
import { decodeErasing, encodeErasing, selfKeys } from './topic-rows.ts'

/**
 * Rows of deleted messages that the deletion itself removes, and each `sweep`. The others are
 * hidden already. Later sweeps remove them and, a few at a time, other batches of the topic.
 */
export const maxErased = 4_096

const none: readonly Span[] = []

/** Messages hidden from everybody whose rows are not removed yet. */
export class Erasing {
  #spans: Span[]
  #isDue = false

  constructor(row: Row | undefined) {
    this.#spans = row === undefined ? [] : decodeErasing(row.value)
  }

  get isEmpty(): boolean {
    return this.#spans.length === 0
  }

  /** `isSlow`: the next batch has another purpose, and must not pay for them. */
  add(spans: readonly Span[], isSlow: boolean): void {
    addSpans(this.#spans, spans)
    this.#isDue ||= !isSlow
  }

  /** The next batch removes many of them. Returns false if none were left. */
  goOn(): boolean {
    if (this.isEmpty) return false
    this.#isDue = true
    return true
  }

  /** `along`: the most rows that a batch with another purpose removes. Returns the messages whose rows are removed. */
  takeWrites(writes: Write[], along: number): readonly Span[] {
    if (this.#isDue) return this.#take(writes, maxErased)
    return writes.length > 0 && !this.isEmpty ? this.#take(writes, along) : none
  }

  #take(writes: Write[], most: number): Span[] {
    this.#isDue = false
    const taken: Span[] = []
    let left = most
    while (left > 0) {
      const span = this.#spans.pop()
      if (span === undefined) break
      const [low, high] = span
      const from = Math.max(low, high - left)
      removeMessages(writes, [from, high])
      taken.push([from, high])
      left -= high - from
      if (from > low) this.#spans.push([low, from])
    }
    const value = this.isEmpty ? null : encodeErasing(this.#spans)
    writes.push({ table: tables.self, key: selfKeys.erasing, value })
    return taken
  }
}

export function removeMessages(writes: Write[], [low, high]: Span): void {
  for (let seq = low; seq < high; seq++) {
    writes.push({ table: tables.messages, key: messageKey(seq), value: null })
  }
}
