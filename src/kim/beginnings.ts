import type { MeRow } from '../chat/ask.ts'
import { maxOfChat } from './found-messages.ts'
import { timeIn } from './message-id.ts'

export interface Beginning {
  /** Behind which message the stream begins. */
  readonly cursor: number
  /** What it brings, but is no push: messages up to a number and before a time, ms. */
  readonly old: { readonly upTo: number; readonly before: number } | null
}

interface FirstIndex {
  /** From which time on it lists, ms. */
  readonly since: number
  /** The number that the client has named. */
  readonly after: bigint
  /** The last message of each chat in the user's list. */
  readonly lasts: Map<string, number>
}

/**
 * Where the streams of a connection begin. News on `me` may name only the last of several messages, or come too late. The
 * received mark does not tell what this client lacks, because the user's other devices raise it. So a stream goes on from the index.
 */
export class Beginnings {
  readonly #loggedInAt: number
  /** Null: there was none. */
  #index: FirstIndex | null = null

  /** `loggedInAt`: by the clock of an owner, ms. */
  constructor(loggedInAt: number) {
    this.#loggedInAt = loggedInAt
  }

  /** An index begins with these chats. */
  listed(topics: readonly string[], since: number, after: bigint): void {
    this.#index ??= { since, after, lasts: new Map(topics.map((topic) => [topic, notYet])) }
  }

  /** It has found the last message of one of them. */
  reached(topic: string, seq: number): void {
    if (this.#index?.lasts.get(topic) === notYet) this.#index.lasts.set(topic, seq)
  }

  /**
   * True if the index has left the message out because of the client's number, and it is older than the login. Late news may
   * name such a one. The times are those of different clocks, so they alone would also hold back new messages.
   */
  isPassed(topic: string, seq: number, id: bigint): boolean {
    if (this.#index === null || this.#index.after === 0n) return false
    const { after, lasts } = this.#index
    return id <= after && seq <= (lasts.get(topic) ?? 0) && timeIn(id) < this.#loggedInAt
  }

  /** `latest`: the stream must bring all behind this message. */
  of(topic: string, row: MeRow, latest: number): Beginning {
    const upTo = Math.min(row.seq, latest)
    // A chat comes into the list a little after it has begun. The index has none of its messages then.
    const index = this.#index
    const isNew = index !== null && !index.lasts.has(topic)
    const since = isNew ? Math.min(index.since, this.#loggedInAt) : this.#loggedInAt
    const indexed = isNew ? 0 : (index?.lasts.get(topic) ?? notYet)
    // The time of the login is by another clock, so it counts only where the index has not said what is new.
    const isIndexed = !isNew && indexed !== notYet
    const before = Math.max(isIndexed ? 0 : since, row.joined ?? 0)
    if (row.touched < before) return { cursor: upTo, old: null }
    const marked = isIndexed ? upTo : (row.missedAfter ?? upTo)
    const cursor = Math.min(upTo, marked, Math.max(indexed, row.seq - maxOfChat))
    return { cursor, old: { upTo, before } }
  }
}

/** Beyond every message, so only the received mark counts. */
const notYet = Number.MAX_SAFE_INTEGER
