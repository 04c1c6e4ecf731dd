import { TimeSlice } from '../limits.ts'
import type { Clock, Counter, Gauge, Metrics, Timers } from '../ports.ts'
import type { PeerMessage } from '../wire/peer-frames.ts'
import { joined } from '../wire/publish-runs.ts'

/**
 * Messages of this node to itself. They arrive at the end of the turn, in order, without being
 * encoded. If they take long, the others arrive in later turns. Publishes are joined to runs, as on any link.
 */
export class Loopback {
  readonly #clock: Clock
  readonly #timers: Timers
  readonly #slice: TimeSlice
  readonly #maxWaiting: number
  readonly #deliver: (message: PeerMessage) => void
  readonly #gauge: Gauge
  readonly #refused: Counter
  #waiting: PeerMessage[] = []
  #isClosed = false

  constructor(
    { clock, timers }: { readonly clock: Clock; readonly timers: Timers },
    metrics: Metrics,
    maxWaiting: number,
    deliver: (message: PeerMessage) => void,
  ) {
    this.#gauge = metrics.gauge('peer_loopback', 'Messages to this node itself in the last turn')
    this.#refused = metrics.counter(
      'peer_loopback_refused_total',
      'Messages to this node itself above the bound',
    )
    this.#clock = clock
    this.#timers = timers
    this.#slice = new TimeSlice({ clock, timers })
    this.#maxWaiting = maxWaiting
    this.#deliver = deliver
  }

  /** Returns false, and does not take the message, if too many wait or if this is closed. */
  post(message: PeerMessage): boolean {
    if (this.#isClosed) return false
    const run = joined(this.#waiting.at(-1), message)
    if (run !== null) {
      this.#waiting[this.#waiting.length - 1] = run
      return true
    }
    if (this.#waiting.length >= this.#maxWaiting) {
      this.#refused.add()
      return false
    }
    if (this.#waiting.push(message) === 1) this.#timers.soon(this.#drain)
    return true
  }

  close(): void {
    this.#isClosed = true
    this.#waiting = []
  }

  readonly #drain = (): void => {
    const batch = this.#waiting
    this.#waiting = []
    this.#gauge.set(batch.length)
    let now = this.#clock.monotonic()
    for (let at = 0; at < batch.length && !this.#isClosed; at++) {
      if (this.#slice.isOver) {
        this.#waiting = batch.slice(at).concat(this.#waiting)
        return this.#slice.later(this.#drain)
      }
      this.#deliver(batch[at]!)
      now = this.#slice.spent(now)
    }
  }
}
