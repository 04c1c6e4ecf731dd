import type { SeqRange } from '../chat/command.ts'
import { isIn } from '../chat/seq-ranges.ts'
import type { Span } from '../chat/seq-ranges.ts'
import type { TopicName } from '../ids/topic-name.ts'
import type { ServerMessage } from './server-message.ts'
import type { Subscriber } from './topics.ts'

export type IsDeleted = (seq: number) => boolean

/** Empty until the next deletion comes. */
interface Link {
  deletion?: { readonly topic: TopicName; readonly spans: readonly Span[]; readonly next: Link }
}

/**
 * What streams report as deleted for one session while pages are under way to it. The client has heard of that, and would keep
 * a message that came behind it. Only the end of the chain is held here, so a deletion is forgotten with the last older page.
 */
class HeardDeletions {
  #end: Link = {}

  /** `ranges` are ascending. */
  add(topic: TopicName, ranges: readonly SeqRange[]): void {
    const spans = ranges.map(({ low, hi = low + 1 }): Span => [low, hi])
    const next = {}
    this.#end.deletion = { topic, spans, next }
    this.#end = next
  }

  /** Call it when a page is asked for. The result knows what is deleted from now on. */
  fromNow(topic: TopicName): IsDeleted {
    const first = this.#end
    return (seq) => {
      for (let it = first.deletion; it !== undefined; it = it.next.deletion) {
        if (it.topic === topic && isIn(it.spans, seq)) return true
      }
      return false
    }
  }
}

/** Of sessions that have asked for a page. It outlasts their stay in a topic: so does the page, and they may come back. */
const heard = new WeakMap<Subscriber, HeardDeletions>()

/** A page is asked for. The result says which of its messages must not be sent any more. */
export function deletedFromNow(session: Subscriber, topic: TopicName): IsDeleted {
  return heard.getOrInsertComputed(session, () => new HeardDeletions()).fromNow(topic)
}

export function noteDeletion(
  session: Subscriber,
  topic: TopicName,
  ranges: readonly SeqRange[],
): void {
  heard.get(session)?.add(topic, ranges)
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
