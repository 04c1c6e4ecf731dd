import { lruCache } from '../edge/lru-cache.ts'
import { ownLimit } from './shared-limits.ts'
import type { SharedLimit } from './shared-limits.ts'

/** Pairs of address and login that are remembered. Above: the one used longest ago is forgotten. */
const maxPairs = 10_000
/** Wrong passwords without a delay, because people mistype. */
const freeFailures = 5
const firstPauseMs = 250
/** The owner of the login may use the same address, and clients give up after 5 s. */
const maxPauseMs = 3_000
/** What other processes hear of a password that is checked here, as a count of guesses. */
const guess = { begun: 0, wrong: 1, right: -1 }

interface Failures {
  count: number
  until: number
}

/**
 * Limits how fast one address may guess the password of one login. After some wrong passwords in a
 * row there is a pause before the next is checked. If the pause is short enough to wait for, nobody
 * is refused.
 */
export class LoginBackoff {
  readonly #failures = lruCache<string, Failures>(maxPairs)
  readonly #shared: SharedLimit

  constructor(shared = ownLimit) {
    this.#shared = shared
    shared.onUsed((pair, count, atMs) => {
      if (count === guess.wrong) this.#fail(pair, atMs)
      else if (count === guess.begun) this.#rest(pair, atMs)
      else this.#failures.delete(pair)
    })
  }

  /** `nowMs`: monotonic. */
  mayTry(address: string, login: string, nowMs: number): boolean {
    const failures = this.#failures.get(`${address}|${login}`)
    return failures === undefined || nowMs >= failures.until
  }

  hasFailed(address: string, login: string): boolean {
    return this.#failures.has(`${address}|${login}`)
  }

  /** A password is being checked. Once there is a pause, no second one is checked beside it. */
  began(address: string, login: string, nowMs: number): void {
    const pair = `${address}|${login}`
    if (this.#rest(pair, nowMs)) this.#shared.used(pair, guess.begun)
  }

  failed(address: string, login: string, nowMs: number): void {
    const pair = `${address}|${login}`
    this.#fail(pair, nowMs)
    this.#shared.used(pair, guess.wrong)
  }

  succeeded(address: string, login: string): void {
    const pair = `${address}|${login}`
    if (this.#failures.delete(pair)) this.#shared.used(pair, guess.right)
  }

  /** Begins the pause that follows from earlier failures. False: there were none. */
  #rest(pair: string, atMs: number): boolean {
    const failures = this.#failures.get(pair)
    if (failures === undefined) return false
    // Late news of another process must not shorten it.
    failures.until = Math.max(failures.until, atMs + pauseAfter(failures.count))
    return true
  }

  #fail(pair: string, atMs: number): void {
    const { count, until } = this.#failures.get(pair) ?? { count: 0, until: atMs }
    this.#failures.set(pair, { count: count + 1, until })
    this.#rest(pair, atMs)
  }
}

function pauseAfter(failures: number): number {
  const over = failures - freeFailures
  return over <= 0 ? 0 : Math.min(firstPauseMs * 2 ** (over - 1), maxPauseMs)
}
