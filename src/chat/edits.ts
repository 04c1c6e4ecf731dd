import type { Row } from './entity.ts'
import { MessagePages } from './message-pages.ts'
import type { Write } from './outcome.ts'
import { isIn, joinSpans, withoutSpans } from './seq-ranges.ts'
import type { Span } from './seq-ranges.ts'
import { tables } from './tables.ts'

/** Spans of edits that go with one deletion. Each costs the owner time in one step, and every member a part of the notice. */
export const maxEditSpans = 8_192

/** False if a message with this head, as JSON text, certainly edits none. */
export function isEditing(head: string): boolean {
  return head.includes('"replace"')
}

/** The message that one with this head replaces. 0: none. */
export function editedBy(head: string | null): number {
  if (head === null || !isEditing(head)) return 0
  const { replace } = JSON.parse(head) as { replace?: unknown }
  return typeof replace === 'string' ? Number(/^:(\d{1,15})$/.exec(replace)?.[1] ?? 0) : 0
}

/**
 * Records which messages edit which (protocol.md 9.3), so that all versions of a message are deleted
 * together. An edit that belongs to somebody else is shown by no client, and goes as well.
 */
export class Edits {
  /** By the seq of the edit: the message that it replaces. */
  readonly #pages: MessagePages<number>

  constructor(rows: readonly Row[]) {
    this.#pages = new MessagePages(tables.edit, rows)
  }

  read(rows: readonly Row[]): void {
    this.#pages.read(rows)
  }

  get weight(): number {
    return this.#pages.weight
  }

  /** The newest message, `seq`, has this head, as JSON text. */
  add(seq: number, head: string): void {
    const edited = editedBy(head)
    if (edited >= 1 && edited < seq) this.#pages.add(seq, edited)
  }

  /**
   * `spans` with the edits of the messages in them, and the edits of those. `end`: behind the last message. Of more than
   * {@link maxEditSpans} the newest are taken: so what is left still leads to its message, and goes with the next deletion of that.
   */
  withEdits(spans: readonly Span[], end: number): Span[] {
    const first = spans[0]
    if (this.#pages.isEmpty || first === undefined) return [...spans]
    const edits: [number, number][] = []
    for (const [seq, edited] of this.#pages.in([[first[0] + 1, end]])) {
      // An edit comes after what it edits, so one pass is enough.
      if (!(isIn(spans, edited) || isIn(edits, edited)) || isIn(spans, seq)) continue
      const last = edits.at(-1)
      if (last?.[1] === seq) last[1]++
      else edits.push([seq, seq + 1])
    }
    return joinSpans([...spans, ...edits.slice(-maxEditSpans)])
  }

  /** `spans` without those messages that edit others of them. */
  withoutEdits(spans: readonly Span[]): Span[] {
    const edits: Span[] = []
    for (const [seq, edited] of this.#pages.in(spans))
      if (isIn(spans, edited)) edits.push([seq, seq + 1])
    return withoutSpans(spans, edits)
  }

  /** The messages in `spans` are gone for everybody. */
  forget(spans: readonly Span[]): void {
    this.#pages.take(spans)
  }

  takeWrites(writes: Write[]): void {
    this.#pages.takeWrites(writes)
  }
}
