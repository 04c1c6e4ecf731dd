import { deletedBy } from './deletions.ts'
import type { CallOutcome } from './outcome.ts'
import type { Data, ServerObject } from './protocol.ts'

export interface HistoryQuery {
  readonly since?: number
  readonly before?: number
  readonly limit?: number
}

/** Messages in a page of the server (protocol.md 5.6). Older ones that come meanwhile may lie behind a hole. */
const maxPage = 100

/**
 * Collects a page of history from the stream. A `{data}` message does not say which request it
 * answers.
 */
export class Collector {
  readonly #topic: string
  readonly #since: number
  readonly #before: number
  readonly #limit: number
  readonly #found = new Map<number, Data>()
  /** They keep their places in the page, so that no older message moves up. */
  readonly #deleted = new Set<number>()

  constructor(topic: string, query: HistoryQuery) {
    this.#topic = topic
    this.#since = query.since ?? 1
    this.#before = query.before || Infinity
    const { limit = 0 } = query
    this.#limit = limit > 0 ? Math.min(limit, maxPage) : maxPage
  }

  take(data: Data): void {
    const isAsked = data.seq >= this.#since && data.seq < this.#before
    if (data.topic === this.#topic && isAsked) this.#found.set(data.seq, data)
  }

  /** Leaves out what the object calls deleted: the caller has heard of that before the page ends, and would keep it. */
  forget(object: ServerObject): void {
    if ((object.meta ?? object.pres)?.topic !== this.#topic) return
    const isDeleted = deletedBy(object)
    if (isDeleted === undefined) return
    for (const seq of this.#found.keys()) if (isDeleted(seq)) this.#deleted.add(seq)
  }

  messages(outcome: CallOutcome): readonly Data[] {
    const page = [...this.#found.values()].toSorted((a, b) => a.seq - b.seq).slice(-this.#limit)
    // Older ones, of another page or from a cursor, may have moved up into the places of messages that were deleted and did not come.
    const first = outcome.kind === 'ok' ? Number(outcome.params['before'] ?? 0) : 0
    return page.filter(({ seq }) => seq >= first && !this.#deleted.has(seq))
  }
}
