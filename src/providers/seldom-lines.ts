import type { Clock } from '../ports.ts'

/** Anybody can make a login fail, so the log tells of one kind of failure only this often, ms. */
const lineEveryMs = 60_000

/** Keeps strangers from filling the log. */
export class SeldomLines {
  readonly #loggedAt = new Map<unknown, number>()
  readonly #clock: Clock

  constructor(clock: Clock) {
    this.#clock = clock
  }

  /** True: write the line now. Each `kind` is remembered for ever, so it must be nothing that a client has written. */
  isDue(kind: unknown): boolean {
    const now = this.#clock.monotonic()
    if (now - (this.#loggedAt.get(kind) ?? -Infinity) < lineEveryMs) return false
    this.#loggedAt.set(kind, now)
    return true
  }
}
