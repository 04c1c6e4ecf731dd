import type { Cancel, Timers } from '../ports.ts'
import { isFinal, type CallOutcome } from './outcome.ts'

/** Logs in with the token on a connection of its own, which the result closes. `done` is not called after that. */
export type LogInAside = (token: string, done: (outcome: CallOutcome) => void) => Cancel

/** A token that has less time left is not renewed, ms. */
const minLeftMs = 4_000
/** Tokens keep their end in whole seconds. So ends that differ by less are the same, ms. */
const sameEndMs = 1_000

/**
 * Keeps a session's token fresh. Only a login gives a new one, and a session logs in once. So a connection that outlasted its token
 * would lose its user when it broke. When half of the token's time is over, a second connection fetches the next one. After a
 * failure that may pass, it tries again when half of the rest is over.
 */
export class TokenRenewal {
  readonly #timers: Timers
  /** By the clock of the cluster, ms since 1970. */
  readonly #now: () => number
  readonly #logIn: LogInAside
  readonly #renewed: (outcome: CallOutcome) => void
  #token = ''
  #expires = Number.NaN
  #cancel: Cancel = () => {}

  constructor(
    timers: Timers,
    now: () => number,
    logIn: LogInAside,
    renewed: (outcome: CallOutcome) => void,
  ) {
    this.#timers = timers
    this.#now = now
    this.#logIn = logIn
    this.#renewed = renewed
  }

  /** The session keeps this token from now on. `expires`: by the clock of the cluster, ms since 1970. */
  keep(token: string, expires: number): void {
    this.#token = token
    // No login moves the end of a limited token.
    if (Math.abs(expires - this.#expires) < sameEndMs) return
    this.stop()
    this.#expires = expires
    this.#plan(expires - this.#now())
  }

  stop(): void {
    this.#cancel()
    this.#expires = Number.NaN
  }

  #plan(leftMs: number): void {
    if (!(leftMs >= minLeftMs)) return // also if the server has named no time
    this.#cancel = this.#timers.after(leftMs / 2, () => {
      const close = this.#logIn(this.#token, (outcome) => {
        close()
        if (outcome.kind === 'ok') this.#renewed(outcome)
        // The attempt has taken time, and the timer of a frozen page comes late.
        else if (!isFinal(outcome)) this.#plan(Math.min(leftMs / 2, this.#expires - this.#now()))
      })
      this.#cancel = close
    })
  }
}
