import type { SeqRange } from '../chat/command.ts'
import { isIn } from '../chat/seq-ranges.ts'
import type { Span } from '../chat/seq-ranges.ts'
import type { ServerMessage } from './server-message.ts'

export type IsDeleted = (seq: number) => boolean

/** Empty until the next deletion comes. */
interface Link {
  deletion?: { readonly spans: readonly Span[]; readonly next: Link }
}

/**
 * What the stream reports as deleted for one session while pages are under way to it. The client has heard of that, and would keep
 * a message that came behind it. Only the end of the chain is held here, so a deletion is forgotten with the last older page.
 */
export class HeardDeletions {
  #end: Link = {}

  /** `ranges` are ascending. */
  add(ranges: readonly SeqRange[]): void {
    const spans = ranges.map(({ low, hi = low + 1 }): Span => [low, hi])
    const next = {}
    this.#end.deletion = { spans, next }
    this.#end = next
  }

  /** Call it when a page is asked for. The result knows what is deleted from now on. */
  fromNow(): IsDeleted {
    const first = this.#end
    return (seq) => {
      for (let it = first.deletion; it !== undefined; it = it.next.deletion) {
        if (isIn(it.spans, seq)) return true
      }
      return false
    }
  }
}

/** The frames of one answer that are messages. They may wait for a slow client, and be deleted meanwhile. */
export class PageFrames {
  readonly #isDeleted: IsDeleted | undefined
  readonly #checks = new WeakMap<ServerMessage, () => boolean>()

  /** `isDeleted`: of the answer's topic. Undefined: the session has no stream of it, or there are many. */
  constructor(isDeleted?: IsDeleted) {
    this.#isDeleted = isDeleted
  }

  /** `frame` is the message `seq`. Returns it. */
  add(frame: ServerMessage, seq: number, isDeleted = this.#isDeleted): ServerMessage {
    if (isDeleted !== undefined) this.#checks.set(frame, () => isDeleted(seq))
    return frame
  }

  /** True if the frame must not be sent any more. */
  readonly isStale = (frame: ServerMessage): boolean => this.#checks.get(frame)?.() === true
}
