import type { Span } from './seq-ranges.ts'

/** What a deletion, or an edit in a channel, must know of stored messages. Rules read no rows, so the owner of the topic looks it up. */
export interface MessageLookUp {
  /** Which of these has the user written? */
  readonly authorOf: readonly Span[]
  /** Which of these were written after `since`, ms? Null: their age does not matter. */
  readonly ageOf: { readonly span: Span; readonly since: number } | null
}

export interface FoundInMessages {
  readonly own: readonly Span[]
  /** The messages from this seq on are young enough, or gone. */
  readonly youngFrom: number
}
