import type { SeqRange, SessionId } from '../chat/command.ts'
import type { ReplyPart } from '../chat/outcome.ts'
import { isIn, withoutSpans } from '../chat/seq-ranges.ts'
import type { Span } from '../chat/seq-ranges.ts'
import type { TopicName } from '../ids/topic-name.ts'
import type { Answer } from './answer.ts'

/**
 * The messages that open answers have yet to send. No stream reports what is deleted between two stays, but a later answer does, and
 * may overtake them. Clients can ask for that at will, so it is not kept among the `HeardDeletions`: it only makes these pages shorter.
 */
export class OpenPages {
  /** By session and topic. */
  readonly #open = new Map<string, Set<{ left: readonly Span[] }>>()

  /** `write` gets an answer that also knows which of its messages later answers call deleted. */
  during(
    answer: Answer,
    parts: readonly ReplyPart[],
    write: (answer: Answer) => Promise<void>,
  ): Promise<void> {
    const asked = parts.find((part) => part.kind === 'history')?.ranges
    if (asked === undefined) return write(answer)
    const key = `${answer.reader.subscriber.sid} ${answer.reader.topic}`
    const page = { left: asked }
    const pages = this.#open.getOrInsertComputed(key, () => new Set()).add(page)
    const isDeleted = (seq: number): boolean =>
      answer.isDeleted?.(seq) === true || (!isIn(page.left, seq) && isIn(asked, seq))
    return write({ ...answer, isDeleted }).finally(() => {
      pages.delete(page)
      if (pages.size === 0) this.#open.delete(key)
    })
  }

  /** The session is about to get these parts. */
  shorten(sid: SessionId, topic: TopicName, parts: readonly ReplyPart[]): void {
    const del = parts.find((part) => part.kind === 'meta' && part.part === 'del')
    if (del?.kind !== 'meta') return
    const pages = this.#open.get(`${sid} ${topic}`)
    if (pages === undefined) return
    const { delseq } = del.value as unknown as { delseq: readonly SeqRange[] }
    const spans = delseq.map(({ low, hi = low + 1 }): Span => [low, hi])
    for (const page of pages) page.left = withoutSpans(page.left, spans)
  }
}
