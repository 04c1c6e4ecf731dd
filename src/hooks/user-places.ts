import type { UserId } from '../ids/user-id.ts'
import { Shares } from '../limits.ts'
import type { Gauge } from '../ports.ts'

interface Bounds {
  readonly inAll: number
  readonly perUser: number
}

/**
 * Places for requests that users cause. The fewer are free, the fewer one user gets ({@link Shares}), and users who wait
 * take turns. With a connection for each place, a request that has one spends none of its time waiting.
 */
export class UserPlaces {
  readonly #perUser: number
  readonly #gauge: Gauge | undefined
  readonly #shares = new Shares()
  /** In the order of their turns. */
  readonly #lines = new Map<UserId, Set<(hasPlace: boolean) => void>>()
  #free: number
  #waiting = 0

  /** `gauge` gets the number of requests that wait. */
  constructor({ inAll, perUser }: Bounds, gauge?: Gauge) {
    this.#free = inAll
    this.#perUser = perUser
    this.#gauge = gauge
  }

  get waiting(): number {
    return this.#waiting
  }

  /** Takes a place if the user may have one now. Call `leave` when the request has ended. */
  enterNow(uid: UserId): boolean {
    if (!this.#shares.admits(uid, Math.min(this.#free, this.#perUser - 1))) return false
    this.#shares.take(uid)
    this.#free--
    return true
  }

  /** Waits for a place. False: `signal` came first, or `close`. */
  enter(uid: UserId, signal: AbortSignal): Promise<boolean> {
    return new Promise((resolve) => {
      if (signal.aborted) return resolve(false)
      if (this.enterNow(uid)) return resolve(true)
      const line = this.#lines.get(uid) ?? new Set()
      const end = (hasPlace: boolean): void => {
        signal.removeEventListener('abort', giveUp)
        line.delete(end)
        if (line.size === 0) this.#lines.delete(uid)
        this.#count(-1)
        resolve(hasPlace)
      }
      const giveUp = (): void => end(false)
      signal.addEventListener('abort', giveUp)
      this.#lines.set(uid, line.add(end))
      this.#count(1)
    })
  }

  leave(uid: UserId): void {
    this.#shares.leave(uid)
    this.#free++
    // Only users who have places are passed over, so this is short however many wait.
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
