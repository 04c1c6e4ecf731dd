import { assert } from '../assert.ts'
import type { DeletedSeqs } from './deletions.ts'

/** The messages since to before - 1, which must be fetched from history. */
export interface SeqSpan {
  readonly since: number
  readonly before: number
}

/**
 * Puts the messages of a topic in order: each seq once, ascending. Messages arrive live, from
 * history, twice, and with holes after a reconnect. The cursor says which span is missing. It skips
 * a seq that history does not have either, or that the server calls deleted. It fetches nothing
 * itself.
 */
export class Cursor<M> {
  readonly #deliver: (message: M) => void
  /**
   * The last seq that was delivered or skipped. Null until the topic's seq shows where "live"
   * begins: a message does not, because it may be an old one that somebody else has asked for.
   */
  #last: number | null
  /** The highest seq that is known to exist. */
  #target = 0
  /** Messages that arrived before one that is missing below them. */
  readonly #held = new Map<number, M>()
  /** Spans of which nothing more will come: they are deleted, or history has given all. A span may have millions of numbers. */
  readonly #gone = new Set<SeqSpan>()
  #state: 'open' | 'paused' | 'stopped' = 'open'

  /** `since`: the first wanted seq; null for everything from the moment of attaching. */
  constructor(since: number | null, deliver: (message: M) => void) {
    this.#last = since === null ? null : Math.max(since, 1) - 1
    this.#deliver = deliver
  }

  /** The last seq that was delivered or skipped; 0 if there is none. */
  get last(): number {
    return this.#last ?? 0
  }

  /**
   * Everything up to this seq has been dealt with. Null before the first attach, if no past was
   * wanted.
   */
  get place(): number | null {
    return this.#last
  }

  /**
   * The server now sends everything above `asked`, the place that it was told. `seq`: the topic's latest message then.
   * If the session was attached already, later ones may have come before the answer.
   */
  resumed(seq: number, asked = this.last): void {
    // A topic that is behind the place is a new topic with new numbers.
    this.#last = asked > seq ? seq : (this.place ?? seq)
    // Without the pause these would be delivered by now, and the server may not send them again.
    if (this.#state === 'paused' && asked <= seq) return
    this.#target = this.#last
    this.#held.clear()
    this.#gone.clear()
  }

  /** From now on nothing is delivered or skipped, also if this is called during a delivery. */
  stop(): void {
    this.#state = 'stopped'
    this.#held.clear()
    this.#gone.clear()
  }

  /** Until `goOn` nothing is delivered, skipped or missing. What arrives meanwhile is held. */
  pause(): void {
    if (this.#state === 'open') this.#state = 'paused'
  }

  goOn(): void {
    if (this.#state === 'paused') this.#state = 'open'
    this.#drain()
  }

  /** The server says that the messages low to hi - 1 are deleted, or hidden from this reader. */
  deleted(low: number, hi: number): void {
    if (hi - 1 <= this.last) return
    this.#target = Math.max(this.#target, hi - 1)
    for (const seq of this.#held.keys()) if (seq >= low && seq < hi) this.#held.delete(seq)
    if (low <= this.last + 1 || this.#gone.size < maxHeld)
      this.#gone.add({ since: low, before: hi })
    this.#drain()
  }

  /** What waits here and was deleted is missing again. Its reader has heard of the deletion, and would keep it. */
  forget(isDeleted: DeletedSeqs): void {
    for (const seq of this.#held.keys()) if (isDeleted(seq)) this.#held.delete(seq)
  }

  /** Takes the topic's seq, as the server gave it after an attach. */
  attached(seq: number): void {
    this.#last ??= seq
    this.#target = Math.max(this.#target, seq)
    for (const early of this.#held.keys()) if (early <= this.#last) this.#held.delete(early)
    this.#drain()
  }

  /** Takes a message, whether it comes live or from history. */
  arrived(seq: number, message: M): void {
    if (seq <= this.last || this.#state === 'stopped') return
    this.#target = Math.max(this.#target, seq)
    // If too many wait already, drop it. `#target` remembers that it exists, so it is fetched
    // later. The next page always has room: `fetched` skips what is not here of it.
    if (seq <= this.last + pageSeqs || this.#held.size < maxHeld) this.#held.set(seq, message)
    this.#drain()
  }

  /**
   * The next span to fetch before more can be delivered, at most a page; null if nothing is
   * missing.
   */
  missing(): SeqSpan | null {
    if (this.#last === null || this.#last >= this.#target || this.#state !== 'open') return null
    let before = Math.min(this.#target + 1, this.#last + 1 + pageSeqs)
    for (const seq of this.#held.keys()) if (seq < before) before = seq
    for (const { since } of this.#gone) if (since < before) before = since
    return { since: this.#last + 1, before }
  }

  /** History has given all that it has of the span. */
  fetched(span: SeqSpan): void {
    if (this.#last === null) return
    assert(span.since <= this.#last + 1, 'CLIENT-2', { ...span, last: this.#last })
    this.#gone.add(span)
    this.#drain()
  }

  #drain(): void {
    while (this.#last !== null && this.#state === 'open') {
      const next = this.#last + 1
      const message = this.#held.get(next)
      if (message !== undefined) {
        this.#held.delete(next)
        this.#last = next
        this.#deliver(message)
        continue
      }
      const gone = [...this.#gone].find(({ since }) => since <= next)
      if (gone === undefined) return
      // What has arrived inside the span is delivered all the same.
      const before = Math.min(gone.before, ...this.#held.keys())
      if (before === gone.before) this.#gone.delete(gone)
      this.#last = Math.max(this.#last, before - 1)
    }
  }
}

/** Messages, and as many deleted spans, that may wait while a hole below them is filled. */
const maxHeld = 1_024

/** How many messages are asked for at once. A server gives at least as many in one page. */
const pageSeqs = 100
