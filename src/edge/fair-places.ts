import { Shares } from '../limits.ts'
import type { Gauge, Timers } from '../ports.ts'

interface Bounds {
  readonly inAll: number
  readonly forOne: number
}

/**
 * Places for requests of users, or of addresses. The fewer are free, the fewer one of them gets ({@link Shares}), and those who wait
 * take turns. With a connection for each place, a request that has one spends none of its time waiting.
 * Unlike `FairQueue`, this keeps places free for those who come later: use it where one may hold a place for long.
 */
export class FairPlaces {
  readonly #forOne: number
  readonly #gauge: Gauge | undefined
  readonly #shares = new Shares()
  /** In the order of their turns. */
  readonly #lines = new Map<string, Set<(hasPlace: boolean) => void>>()
  #free: number
  #waiting = 0

  /** `gauge` gets the number of requests that wait. */
  constructor({ inAll, forOne }: Bounds, gauge?: Gauge) {
    this.#free = inAll
    this.#forOne = forOne
    this.#gauge = gauge
  }

  get waiting(): number {
    return this.#waiting
  }

  /** True if `who` may have another place now. */
  admits(who: string): boolean {
    return this.#shares.admits(who, Math.min(this.#free, this.#forOne - 1))
  }

  /** Takes a place if `who` may have one now. Call `leave` when the request has ended. */
  enterNow(who: string): boolean {
    if (!this.admits(who)) return false
    this.#shares.take(who)
    this.#free--
    return true
  }

  /** Waits for a place. False: `signal` came first, or `close`. */
  enter(who: string, signal: AbortSignal): Promise<boolean> {
    return new Promise((resolve) => {
      if (signal.aborted) return resolve(false)
      if (this.enterNow(who)) return resolve(true)
      const line = this.#lines.get(who) ?? new Set()
      const end = (hasPlace: boolean): void => {
        signal.removeEventListener('abort', giveUp)
        line.delete(end)
        if (line.size === 0) this.#lines.delete(who)
        this.#count(-1)
        resolve(hasPlace)
      }
      const giveUp = (): void => end(false)
      signal.addEventListener('abort', giveUp)
      this.#lines.set(who, line.add(end))
      this.#count(1)
    })
  }

  /** Waits for a place, `ms` at most. */
  async enterWithin(who: string, ms: number, timers: Timers): Promise<boolean> {
    if (this.enterNow(who)) return true
    const late = new AbortController()
    const cancel = timers.after(ms, () => late.abort())
    return this.enter(who, late.signal).finally(cancel)
  }

  leave(who: string): void {
    this.#shares.leave(who)
    this.#free++
    // Only those who have places are passed over, so this is short however many wait.
    for (const [next, line] of this.#lines) {
      if (this.#free === 0) return
      if (!this.enterNow(next)) continue
      this.#lines.delete(next)
      this.#lines.set(next, line)
      const [first] = line
      first?.(true)
    }
  }

  /** Nobody waits any longer. */
  close(): void {
    for (const line of this.#lines.values()) for (const end of line) end(false)
  }

  #count(more: number): void {
    this.#waiting += more
    this.#gauge?.set(this.#waiting)
  }
}
