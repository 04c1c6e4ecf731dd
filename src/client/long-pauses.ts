import type { Cancel } from '../ports.ts'
import type { ClientDeps } from './client-deps.ts'

const minMs = 60_000
const stepMs = 30_000
/** Networks change, so a pause that was too long is tried again after this, ms. */
const forgottenMs = 24 * 3_600_000
/** How long the server may take to answer a sign of life, ms. */
const answerMs = 10_000
/** Timers of a hidden tab are late by a minute. If one is later than this, the client has slept, ms. */
const sleptMs = 90_000

/**
 * The longest time between signs of life that the way to the server survives. Routers forget silent connections
 * after a time that nobody can ask them for, so it is tried: a pause that goes well makes the next one longer.
 * It outlives connections.
 */
export class LongestPause {
  #ms = minMs
  #tooLongMs = Infinity
  #forgetAt = Infinity

  get ms(): number {
    return this.#ms
  }

  /** False: not even the shortest pause goes well. Then the server must ask often, as usual, until that is forgotten. */
  isPossible(now: number): boolean {
    return this.#tooLongMs > minMs || now >= this.#forgetAt
  }

  /** The next node may allow less than the one before. */
  limit(maxMs: number): void {
    this.#ms = Math.min(this.#ms, maxMs)
  }

  /** `maxMs`: what the server allows. */
  survived(now: number, maxMs: number): void {
    if (now >= this.#forgetAt) this.#tooLongMs = this.#forgetAt = Infinity
    const next = Math.min(this.#ms + stepMs, maxMs)
    if (next < this.#tooLongMs) this.#ms = next
  }

  broke(now: number): void {
    this.#tooLongMs = this.#ms
    this.#forgetAt = now + forgottenMs
    this.#ms = Math.max(minMs, this.#ms - stepMs)
  }
}

export interface LongPausesDeps extends Pick<ClientDeps, 'clock' | 'timers'> {
  readonly longest: LongestPause
  /** What the server allows, ms. */
  readonly maxMs: number
  /** Asks the server for a sign of life. */
  ask(): void
  /** So much later that may be answered now, ms. */
  sendingMs(): number
  /** The connection is dead. */
  dead(): void
}

/** Asks for signs of life on one connection, as rarely as possible. */
export class LongPauses {
  readonly #deps: LongPausesDeps
  #heardAt: number
  /** When the first of the messages was sent after which nothing has come yet. Infinity: there is none. */
  #sentAt = Infinity
  /** What the sign of life is about that the server was asked for. Null: it was not. */
  #asked: 'pause' | 'message' | 'sleep' | null = null
  #cancel: Cancel = () => {}

  constructor(deps: LongPausesDeps) {
    this.#deps = deps
    this.#heardAt = deps.clock.monotonic()
    deps.longest.limit(deps.maxMs)
    this.#wait(deps.longest.ms)
  }

  heard(): void {
    const { clock, longest, maxMs } = this.#deps
    this.#heardAt = clock.monotonic()
    this.#sentAt = Infinity
    const asked = this.#asked
    if (asked === null) return
    this.#asked = null
    if (asked === 'pause') longest.survived(this.#heardAt, maxMs)
    this.#wait(longest.ms)
  }

  /** The client has sent a message. Something must come soon, or the connection may be dead. */
  sent(): void {
    if (this.#sentAt !== Infinity) return
    this.#sentAt = this.#deps.clock.monotonic()
    if (this.#asked === null) this.#wait(answerMs)
  }

  /** The connection has ended. If it did not survive a pause, that was too long. */
  close(): void {
    this.#cancel()
    if (this.#asked === 'pause') this.#deps.longest.broke(this.#deps.clock.monotonic())
    this.#asked = null
  }

  #wait(ms: number): void {
    this.#cancel()
    this.#cancel = this.#deps.timers.after(ms, () => this.#look())
  }

  #look(): void {
    const { clock, longest, timers } = this.#deps
    const now = clock.monotonic()
    const pauseEndsAt = this.#heardAt + longest.ms
    const nextAt = Math.min(pauseEndsAt, this.#sentAt + answerMs)
    if (now < nextAt) return this.#wait(nextAt - now)
    // If the connection has not survived a sleep, that says nothing about the pause that was planned.
    if (now > pauseEndsAt + sleptMs) this.#asked = 'sleep'
    else this.#asked = now < pauseEndsAt ? 'message' : 'pause'
    this.#cancel = timers.after(answerMs + this.#deps.sendingMs(), () => this.#deps.dead())
    this.#deps.ask()
  }
}
