import { getWords } from '../chat/command.ts'
import type { Cancel } from '../ports.ts'
import { noAnswer, notSent, outcomeOf, type CallOutcome } from './outcome.ts'
import type { Ctrl, Meta } from './protocol.ts'
import type { ClientDeps } from './client-deps.ts'

/** How a request ended, with every `{meta}` that came for it. */
export interface RequestAnswer {
  readonly outcome: CallOutcome
  readonly metas: readonly Meta[]
}

export type AnswerDone = (answer: RequestAnswer) => void

interface Pending {
  readonly id: string
  dueAt: number
  /** Answers that are still to come. A `{get}` of three words gets three. */
  left: number
  /** Of a `{get}`. Other parts answer nothing: a page may be followed by what was trimmed (protocol.md 5.6). */
  readonly what: string | undefined
  readonly metas: Meta[]
  readonly done: AnswerDone
  isSent: boolean
  /** False: its deadline is shorter than that of the server, so the caller wants a quick end, whatever else is on the line. */
  readonly isPatient: boolean
  /** What its own bytes need on the slowest line, ms. */
  sendMs: number
  /** `#receivingMs` when it was sent. Infinity: what arrives gives it no more time. */
  receivingBefore: number
}

/** The requests without an answer, by id. Each ends exactly once. */
export class ClientRequests {
  readonly #deps: ClientDeps
  readonly #pending = new Map<string, Pending>()
  #nextId: number
  #cancelSweep: Cancel | null = null
  /** The sum of `sendMs` of all requests. */
  #sendingMs = 0
  /** For how long the line may have been busy with what has arrived so far, ms. */
  #receivingMs = 0
  #receivedAt = -Infinity

  constructor(deps: ClientDeps) {
    this.#deps = deps
    // A random start, as in the stock libraries, so that the ids of two runs rarely meet in a log.
    this.#nextId = 1 + deps.random.below(0x1ffff)
  }

  get size(): number {
    return this.#pending.size
  }

  /** Registers a request that is due in `timeoutMs` and gets `answers` answers. Returns its id. */
  open(timeoutMs: number, answers: number, done: AnswerDone, what?: string): string {
    const id = String(this.#nextId++)
    const dueAt = this.#deps.clock.monotonic() + timeoutMs
    this.#pending.set(id, {
      id,
      dueAt,
      left: answers,
      what,
      metas: [],
      done,
      isSent: false,
      isPatient: timeoutMs >= usualTimeoutMs,
      sendMs: 0,
      receivingBefore: Infinity,
    })
    this.#cancelSweep ??= this.#deps.timers.after(sweepMs, this.#sweep)
    return id
  }

  isOpen(id: string): boolean {
    return this.#pending.has(id)
  }

  /** From now on only the server knows whether it happens. It gets the time that its `bytes` need on a slow line, and those before them. */
  sent(id: string, bytes = 0): void {
    const pending = this.#pending.get(id)
    if (pending === undefined) return
    pending.isSent = true
    pending.sendMs = bytes / slowBytesPerMs
    pending.dueAt += pending.sendMs
    if (pending.isPatient) {
      pending.dueAt += Math.min(maxBehindMs, this.#sendingMs)
      pending.receivingBefore = this.#receivingMs
    }
    this.#sendingMs += pending.sendMs
  }

  /** A message of so many characters has come. Answers may have stood behind it, so its time does not count against their requests. */
  received(length: number): void {
    const now = this.#deps.clock.monotonic()
    this.#receivingMs += Math.min(length / slowBytesPerMs, now - this.#receivedAt)
    this.#receivedAt = now
  }

  /** For how long the largest request without an answer may keep a slow line silent, ms. */
  get longestSendMs(): number {
    let longest = 0
    for (const { sendMs } of this.#pending.values()) longest = Math.max(longest, sendMs)
    return longest
  }

  /** True if a request that was sent still waits for its answer. */
  get isAwaiting(): boolean {
    for (const pending of this.#pending.values()) if (pending.isSent) return true
    return false
  }

  ctrl(ctrl: Ctrl): void {
    const pending = ctrl.id === undefined ? undefined : this.#pending.get(ctrl.id)
    if (pending === undefined) return
    pending.left--
    if (pending.left <= 0 || ctrl.code >= 400) this.#end(pending, outcomeOf(ctrl))
  }

  meta(meta: Meta): void {
    const pending = meta.id === undefined ? undefined : this.#pending.get(meta.id)
    if (pending === undefined) return
    pending.metas.push(meta)
    if (meta.more === true) return // the list goes on in the next one
    for (const word of getWords)
      if (word in meta && (pending.what?.includes(word) ?? true)) pending.left--
    if (pending.left > 0) return
    this.#end(pending, outcomeOf({ code: 200, text: 'ok', topic: meta.topic }))
  }

  /** Ends a request that could not be sent. */
  refuse(id: string, why: CallOutcome): void {
    const pending = this.#pending.get(id)
    if (pending !== undefined) this.#end(pending, why)
  }

  /** The connection is gone. Requests that were sent end as unknown; the others go on waiting. */
  connectionLost(): void {
    for (const pending of this.#pending.values()) {
      if (pending.isSent) this.#end(pending, noAnswer('closed'))
    }
  }

  /** Ends all requests. */
  close(): void {
    this.#cancelSweep?.()
    this.connectionLost()
    for (const pending of this.#pending.values()) this.#end(pending, notSent('closed'))
  }

  #end(pending: Pending, outcome: CallOutcome): void {
    this.#pending.delete(pending.id)
    this.#sendingMs = this.#pending.size === 0 ? 0 : this.#sendingMs - pending.sendMs
    pending.done({ outcome, metas: pending.metas })
  }

  readonly #sweep = (): void => {
    this.#cancelSweep = null
    const now = this.#deps.clock.monotonic()
    for (const pending of this.#pending.values()) {
      const behindMs = Math.max(0, this.#receivingMs - pending.receivingBefore)
      if (pending.dueAt + Math.min(maxBehindMs, behindMs) > now) continue
      this.#end(pending, pending.isSent ? noAnswer('timeout') : notSent('no connection in time'))
    }
    if (this.#pending.size > 0) {
      this.#cancelSweep ??= this.#deps.timers.after(sweepMs, this.#sweep)
    }
  }
}

/** The deadline of a request unless its caller names one, ms. A node answers within 4 s. */
export const usualTimeoutMs = 5_000

/**
 * The deadline of a request that is repeated until it succeeds, and whose answer may take long, ms: a page of history on a slow line, or
 * one of a thousand topics that attach again. A repetition would only stand behind it, and be late, too.
 */
export const longTimeoutMs = 600_000

/** A request gets at most so much more time for other requests that go out before it, and as much for what comes in, ms. */
const maxBehindMs = 60_000

/** The slowest line on which the largest message gets through: 5 kB/s. */
const slowBytesPerMs = 5

/** How late a passed deadline may be noticed, ms. */
const sweepMs = 25
