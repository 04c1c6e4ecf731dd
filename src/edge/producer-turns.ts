import { sometimes } from '../assert.ts'
import type { UserId } from '../ids/user-id.ts'
import type { Clock } from '../ports.ts'
import { maxHeldMs } from './publish-window.ts'

/** One of its methods is called, once. */
export interface WaitingPublish {
  readonly uid: UserId
  /** '': the session. */
  readonly producer: string
  /** Its turn has come. Call `ProducerTurns.end` when it has ended. */
  go(waitedMs: number): void
  refuse(): void
}

/** A function stands for anything else that must not overtake the publishes. */
type Waiting =
  | { readonly publish: WaitingPublish; readonly since: number; isVoid: boolean }
  | (() => void)

/**
 * Keeps the order of what one session publishes to one topic under several producers (P2). The owner sees a hole only in the numbers
 * of one producer. So the producers take turns: a publish waits here until those of other producers before it have ended.
 *
 * Fewer than `limits.maxOutstandingPerSession` wait. If one has waited for more than {@link maxHeldMs}, all are refused: its client
 * will send it again, and a later one would have overtaken it.
 */
export class ProducerTurns {
  readonly #clock: Clock
  /** Whose turn it is. Each user has producers of their own. */
  #uid = ''
  #producer = ''
  /** Publishes of this turn that have not ended. */
  #open = 0
  /** Null if nothing waits. */
  #waiting: Waiting[] | null = null

  constructor(clock: Clock) {
    this.#clock = clock
  }

  get isIdle(): boolean {
    return this.#open === 0 && this.#waiting === null
  }

  get hasWaiting(): boolean {
    return this.#waiting !== null
  }

  /** True if a publish may go at once. Then call `end` for it, and otherwise `wait`. */
  begin(uid: UserId, producer: string): boolean {
    if (this.#waiting !== null || !this.#mayGo(uid, producer)) return false
    this.#take(uid, producer)
    return true
  }

  wait(publish: WaitingPublish): void {
    sometimes(true, 'edge: a publish waited for those of another producer')
    this.#add({ publish, since: this.#clock.monotonic(), isVoid: false })
  }

  /** Calls `then` when all that waits now has gone on. */
  behind(then: () => void): void {
    if (this.#waiting === null) then()
    else this.#add(then)
  }

  /** `isUnknown`: an attempt may still be stored. Owners up to 0.3.29 would do that even in a later term, so no publish that waits may go. */
  end(isUnknown: boolean): void {
    this.#open--
    if (this.#waiting === null) return
    if (isUnknown) this.#voidAll()
    this.#goOn()
  }

  #voidAll(): void {
    for (const it of this.#waiting ?? []) if (typeof it !== 'function') it.isVoid = true
  }

  #goOn(): void {
    while (this.#waiting !== null) {
      const next = this.#waiting[0]!
      if (typeof next === 'function') {
        this.#shift()
        next()
        continue
      }
      const { publish, since } = next
      const waitedMs = this.#clock.monotonic() - since
      if (!next.isVoid && waitedMs > maxHeldMs) this.#voidAll()
      if (!next.isVoid && !this.#mayGo(publish.uid, publish.producer)) return
      this.#shift()
      if (next.isVoid) publish.refuse()
      else {
        this.#take(publish.uid, publish.producer)
        publish.go(waitedMs)
      }
    }
  }

  #mayGo(uid: UserId, producer: string): boolean {
    return this.#open === 0 || (producer === this.#producer && uid === this.#uid)
  }

  #take(uid: UserId, producer: string): void {
    this.#uid = uid
    this.#producer = producer
    this.#open++
  }

  #add(waiting: Waiting): void {
    this.#waiting ??= []
    this.#waiting.push(waiting)
  }

  #shift(): void {
    this.#waiting?.shift()
    if (this.#waiting?.length === 0) this.#waiting = null
  }
}
