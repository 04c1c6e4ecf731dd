import { sometimes } from '../assert.ts'
import type { Counter, Metrics } from '../ports.ts'
import type { Message } from '../raft/message.ts'

/**
 * Entries of all groups that wait for the log. Each leader bounds only what it sends in one group, so a node whose disk
 * hangs, or is slower than the others, would get that much for each of its groups.
 */
export class Unstored {
  readonly #maxBytes: number
  readonly #dropped: Counter
  bytes = 0

  constructor(maxBytes: number, metrics: Metrics) {
    this.#maxBytes = maxBytes
    this.#dropped = metrics.counter(
      'group_appends_dropped_total',
      'Appends whose entries this node dropped, because too many waited for its log',
    )
  }

  /**
   * What a group that waits for the log gets in place of `m`. To its leader the entries are lost. It hears of that when the
   * disk has answered, and sends them again.
   */
  admitted(m: Message): Message {
    if (this.bytes < this.#maxBytes || m.kind !== 'append' || m.entries.length === 0) return m
    sometimes(true, 'group: entries were dropped, because too many waited for the log')
    this.#dropped.add()
    return { ...m, entries: [] }
  }
}
