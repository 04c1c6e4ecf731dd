import type { QueueWatch } from '../ports.ts'

/** A probe follows so many bytes, and so many ms after the last one at the earliest. */
export const probeBytes = 128 * 1024
const probeEveryMs = 20

/**
 * Times the queue of one connection. The usual pings are too rare for that, so a link that carries much sends one more behind its
 * bytes, and the next when that is answered. Times are monotonic ms.
 */
export class QueueProbe {
  readonly #watch: QueueWatch
  /** Since the last probe was sent. */
  #writtenBytes = 0
  #sentAt = -Infinity
  /** What the open probe follows. Null: none is open. */
  #aheadBytes: number | null = null

  constructor(watch: QueueWatch) {
    this.#watch = watch
  }

  /** So many bytes are about to be written. True: enough has been written for a probe, so ask `begins`. */
  wrote(bytes: number): boolean {
    this.#writtenBytes += bytes
    return this.#writtenBytes >= probeBytes && this.#aheadBytes === null
  }

  /** True: send a ping with this time. */
  begins(now: number): boolean {
    if (now - this.#sentAt < probeEveryMs) return false
    this.#sentAt = now
    this.#aheadBytes = this.#writtenBytes
    this.#writtenBytes = 0
    return true
  }

  /** Takes the answer to any ping. True if it was the probe, which is of no other use. */
  answered(askedAt: number, now: number): boolean {
    const aheadBytes = askedAt === this.#sentAt ? this.#aheadBytes : null
    if (aheadBytes !== null) this.#aheadBytes = null
    this.#watch.ended(askedAt, now, aheadBytes ?? 0)
    return aheadBytes !== null
  }
}
