import type { Data } from './protocol.ts'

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

  messages(): readonly Data[] {
    return [...this.#found.values()].toSorted((a, b) => a.seq - b.seq).slice(-this.#limit)
  }
}
