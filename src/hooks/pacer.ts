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

/** A request that waits for its turn. */
interface Waiting {
  /** How often it has failed in a row. */
  readonly failures: number
  readonly topic: string
  wake(): void
}

/** The requests of one kind of {@link Try}. */
class Line {
  /** In the order in which they came. */
  readonly waiting = new Set<Waiting>()
  /** The same by topic, in the order of their turns. */
  readonly #byTopic = new Map<string, Set<Waiting>>()
  readonly backoff: Backoff
  running = 0
  isFailing = false
  /** Monotonic ms. */
  pausedUntil = 0

  constructor(random: Random) {
    this.backoff = new Backoff(pauses, random)
  }

  add(request: Waiting): void {
    this.waiting.add(request)
    this.#byTopic.set(request.topic, (this.#byTopic.get(request.topic) ?? new Set()).add(request))
  }

  remove(request: Waiting): void {
    this.waiting.delete(request)
    const ofTopic = this.#byTopic.get(request.topic)
    ofTopic?.delete(request)
    if (ofTopic?.size === 0) this.#byTopic.delete(request.topic)
  }

  /** The oldest of the topic whose turn it is. That topic comes last afterwards. */
  turn(): Waiting | undefined {
    const [next] = this.#byTopic
    if (next === undefined) return undefined
    const [topic, ofTopic] = next
    this.#byTopic.delete(topic)
    this.#byTopic.set(topic, ofTopic)
    const [oldest] = ofTopic
    return oldest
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
  #newest: Waiting | null = null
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
   * `failures`: how often it has failed in a row. Topics take turns, so a large group holds up no other chat for long.
   */
  enter(kind: Try, signal?: AbortSignal, failures = 0, topic = ''): Promise<boolean> {
    const line = this.#lines[kind]
    return new Promise((resolve) => {
      if (signal?.aborted === true) return resolve(false)
      const wake = (): void => {
        signal?.removeEventListener('abort', giveUp)
        resolve(true)
      }
      const request = { failures, topic, wake }
      const giveUp = (): void => {
        line.remove(request)
        resolve(false)
      }
      signal?.addEventListener('abort', giveUp)
      if (!this.#hasFirstTries) this.#movedAt = this.#clock.monotonic()
      line.add(request)
      if (kind === 'first') this.#newest = request
      this.#next()
    })
  }

  /** `unused`: no request was made, or it says nothing about the receiver. `retryAfterMs`: it asks for such a pause. */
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
    for (const line of Object.values(this.#lines)) {
      for (const request of line.waiting) {
        line.remove(request)
        request.wake()
      }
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
    let next = kind === 'retry' && line.isFailing ? mostHopeful(line.waiting) : line.turn()
    if (kind === 'first' && line.isFailing) {
      if (this.#isNewestNext && this.#newest !== null && line.waiting.has(this.#newest))
        next = this.#newest
      this.#isNewestNext = !this.#isNewestNext
    }
    if (next === undefined) return
    line.remove(next)
    line.running++
    this.#lastTry = kind
    next.wake()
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
function mostHopeful(waiting: Line['waiting']): Waiting | undefined {
  let best: Waiting | undefined
  for (const request of waiting) {
    if (request.failures <= (best?.failures ?? Infinity)) best = request
  }
  return best
}
