import { Backoff } from '../peer/backoff.ts'
import type { Cancel, Clock, Random, Timers } from '../ports.ts'

/** Pauses of a receiver that fails, ms. */
const pauses = { minMs: 500, maxMs: 60_000 }
/** A receiver may ask for a longer pause, up to this, ms. */
const maxRetryAfterMs = 3_600_000

/**
 * Decides when the next request may go to a receiver: several at a time while it answers. While it fails, only one, and
 * after a pause that grows.
 */
export class Pacer {
  readonly #width: number
  readonly #clock: Clock
  readonly #timers: Timers
  readonly #backoff: Backoff
  readonly #waiting = new Set<() => void>()
  #running = 0
  #isFailing = false
  #pausedUntil = 0
  #timer: Cancel | null = null
  /** How many requests it has accepted so far. */
  accepted = 0
  isClosed = false
  readonly #resting = new Set<() => void>()

  constructor(
    width: number,
    deps: { readonly clock: Clock; readonly timers: Timers; readonly random: Random },
  ) {
    this.#width = width
    this.#clock = deps.clock
    this.#timers = deps.timers
    this.#backoff = new Backoff(pauses, deps.random)
  }

  /** Resolves with true when a request may go; call `leave` when it has ended. False: `signal` came first. */
  enter(signal?: AbortSignal): Promise<boolean> {
    return new Promise((resolve) => {
      if (signal?.aborted === true) return resolve(false)
      const end = (): void => {
        signal?.removeEventListener('abort', giveUp)
        resolve(true)
      }
      const giveUp = (): void => {
        this.#waiting.delete(end)
        resolve(false)
      }
      signal?.addEventListener('abort', giveUp)
      this.#waiting.add(end)
      this.#next()
    })
  }

  /** `unused`: no request was made, so nothing is known about the receiver. `retryAfterMs`: it asks for such a pause. */
  leave(
    outcome: 'accepted' | 'refused' | 'failed' | 'unused',
    retryAfterMs: number | null = null,
  ): void {
    this.#running--
    if (outcome === 'unused') return this.#next()
    if (outcome === 'accepted') this.accepted++
    this.#isFailing = outcome === 'failed'
    if (!this.#isFailing) this.#backoff.reset()
    const now = this.#clock.monotonic()
    // Requests that were under way together fail together: that is one failure.
    const isNew = this.#isFailing && now >= this.#pausedUntil
    const ownMs = isNew ? this.#backoff.next() : 0
    const asked = Math.min(maxRetryAfterMs, retryAfterMs ?? 0)
    this.#pausedUntil = Math.max(this.#pausedUntil, now + Math.max(asked, ownMs))
    this.#next()
  }

  /** Resolves after that time, with `signal`, or when the pacer is closed. */
  rest(ms: number, signal?: AbortSignal): Promise<void> {
    return new Promise((resolve) => {
      if (signal?.aborted === true) return resolve()
      const end = (): void => {
        cancel()
        this.#resting.delete(end)
        signal?.removeEventListener('abort', end)
        resolve()
      }
      const cancel = this.#timers.after(ms, end)
      this.#resting.add(end)
      signal?.addEventListener('abort', end)
    })
  }

  /** Nobody waits any longer. */
  close(): void {
    this.isClosed = true
    this.#timer?.()
    for (const wake of this.#waiting) wake()
    this.#waiting.clear()
    for (const end of this.#resting) end()
  }

  #next(): void {
    const restMs = this.#pausedUntil - this.#clock.monotonic()
    if (restMs > 0) {
      this.#timer ??= this.#timers.after(restMs, () => {
        this.#timer = null
        this.#next()
      })
      return
    }
    const width = this.#isFailing ? 1 : this.#width
    for (const wake of this.#waiting) {
      if (this.#running >= width) return
      this.#waiting.delete(wake)
      this.#running++
      wake()
    }
  }
}
