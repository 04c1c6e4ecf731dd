import { Backoff } from '../peer/backoff.ts'
import type { Cancel, Clock, Random, Timers } from '../ports.ts'

/** Pauses of a receiver that fails, ms. */
const pauses = { minMs: 500, maxMs: 60_000 }
/** A receiver may ask for a longer pause, up to this, ms. */
export const maxRetryAfterMs = 3_600_000
/** The part of the places that retries may have, since they may hang. Others wait. */
const retryShare = 1 / 2

/** `retry`: it has failed before, so another failure says little about the receiver. */
export type Try = 'first' | 'retry'

/** The requests of one kind of {@link Try}. */
class Line {
  /** In the order in which they came, each with how often it has failed. */
  readonly waiting = new Map<() => void, number>()
  readonly backoff: Backoff
  running = 0
  isFailing = false
  /** Monotonic ms. */
  pausedUntil = 0

  constructor(random: Random) {
    this.backoff = new Backoff(pauses, random)
  }
}

/**
 * Decides when the next request may go to a receiver: several at a time while it answers. While it fails, only one, and
 * after a pause that grows. First tries and retries take turns, and a failure pauses only its own kind. So a few requests
 * that always fail do not make the receiver look dead.
 */
export class Pacer {
  readonly #width: number
  readonly #clock: Clock
  readonly #timers: Timers
  readonly #lines: Readonly<Record<Try, Line>>
  #lastTry: Try = 'retry'
  /** The first try that came last, and whether it goes before the oldest. */
  #newest: (() => void) | null = null
  #isNewestNext = false
  /** The receiver has asked for a pause until then, monotonic ms. */
  #askedUntil = 0
  #timer: { readonly at: number; readonly cancel: Cancel } | null = null
  /** When it last accepted or refused a request, or got a first try while it had none, monotonic ms. */
  #movedAt = 0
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
    this.#lines = { first: new Line(deps.random), retry: new Line(deps.random) }
  }

  /** For so long it has had first tries, and has neither accepted nor refused anything, ms. */
  get stuckMs(): number {
    return this.#hasFirstTries ? this.#clock.monotonic() - this.#movedAt : 0
  }

  get #hasFirstTries(): boolean {
    const { waiting, running } = this.#lines.first
    return waiting.size + running > 0
  }

  /**
   * Resolves with true when a request may go; call `leave` when it has ended. False: `signal` came first.
   * `failures`: how often it has failed in a row.
   */
  enter(kind: Try, signal?: AbortSignal, failures = 0): Promise<boolean> {
    const { waiting } = this.#lines[kind]
    return new Promise((resolve) => {
      if (signal?.aborted === true) return resolve(false)
      const end = (): void => {
        signal?.removeEventListener('abort', giveUp)
        resolve(true)
      }
      const giveUp = (): void => {
        waiting.delete(end)
        resolve(false)
      }
      signal?.addEventListener('abort', giveUp)
      if (!this.#hasFirstTries) this.#movedAt = this.#clock.monotonic()
      waiting.set(end, failures)
      if (kind === 'first') this.#newest = end
      this.#next()
    })
  }

  /** `unused`: no request was made, so nothing is known about the receiver. `retryAfterMs`: it asks for such a pause. */
  leave(
    kind: Try,
    outcome: 'accepted' | 'refused' | 'failed' | 'unused',
    retryAfterMs: number | null = null,
  ): void {
    const line = this.#lines[kind]
    line.running--
    if (outcome === 'unused') return this.#next()
    if (outcome === 'accepted') this.accepted++
    const now = this.#clock.monotonic()
    if (outcome === 'failed') {
      line.isFailing = true
      // Requests that were under way together fail together: that is one failure.
      if (now >= line.pausedUntil) line.pausedUntil = now + line.backoff.next()
    } else {
      this.#movedAt = now
      for (const each of Object.values(this.#lines)) {
        each.isFailing = false
        each.backoff.reset()
        each.pausedUntil = Math.min(each.pausedUntil, now + pauses.minMs)
      }
    }
    const asked = Math.min(maxRetryAfterMs, retryAfterMs ?? 0)
    this.#askedUntil = Math.max(this.#askedUntil, now + asked)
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
    this.#timer?.cancel()
    for (const { waiting } of Object.values(this.#lines)) {
      for (const wake of waiting.keys()) wake()
      waiting.clear()
    }
    for (const end of this.#resting) end()
  }

  #next(): void {
    const now = this.#clock.monotonic()
    for (;;) {
      const turns = [this.#lastTry === 'first' ? 'retry' : 'first', this.#lastTry] as const
      const ready = turns.filter((it) => this.#lines[it].waiting.size > 0 && this.#hasPlace(it))
      if (ready.length === 0) return
      const kind = ready.find((it) => this.#pausedUntil(it) <= now)
      if (kind === undefined)
        return this.#goOnAt(Math.min(...ready.map((it) => this.#pausedUntil(it))), now)
      this.#start(kind)
    }
  }

  #hasPlace(kind: Try): boolean {
    const { first, retry } = this.#lines
    if (first.running + retry.running >= (first.isFailing ? 1 : this.#width)) return false
    return kind === 'first' || retry.running < (retry.isFailing ? 1 : this.#width * retryShare)
  }

  #pausedUntil(kind: Try): number {
    return Math.max(this.#askedUntil, this.#lines[kind].pausedUntil)
  }

  /**
   * While first tries fail, every other one is the newest: those that came together may all fail for one reason. While
   * retries fail, the most hopeful goes next: each before it would cost a pause.
   */
  #start(kind: Try): void {
    const line = this.#lines[kind]
    let [wake] = line.waiting.keys()
    if (kind === 'retry' && line.isFailing) wake = mostHopeful(line.waiting)
    if (kind === 'first' && line.isFailing) {
      if (this.#isNewestNext && this.#newest !== null && line.waiting.has(this.#newest))
        wake = this.#newest
      this.#isNewestNext = !this.#isNewestNext
    }
    if (wake === undefined) return
    line.waiting.delete(wake)
    line.running++
    this.#lastTry = kind
    wake()
  }

  #goOnAt(at: number, now: number): void {
    if (this.#timer !== null && this.#timer.at <= at) return
    this.#timer?.cancel()
    const cancel = this.#timers.after(at - now, () => {
      this.#timer = null
      this.#next()
    })
    this.#timer = { at, cancel }
  }
}

/** Of those that have failed least often, the one that came last. */
function mostHopeful(waiting: Line['waiting']): (() => void) | undefined {
  let best: (() => void) | undefined
  let fewest = Infinity
  for (const [wake, failures] of waiting) {
    if (failures > fewest) continue
    best = wake
    fewest = failures
  }
  return best
}
