import { sometimes } from '../assert.ts'
import type { UserId } from '../ids/user-id.ts'
import { limits } from '../limits.ts'
import type { Clock } from '../ports.ts'
import { PublishWindow } from './publish-window.ts'

/**
 * How long a publish may wait in its line, ms. Above: it is refused and not sent. In a window the time of the latest answer counts,
 * too. The rest of its deadline is for an owner that gets slower.
 */
export const maxHeldMs = limits.requestDeadlineMs / 2

/** A line calls one of its methods, once. */
export interface LinedPublish {
  /** Each user has producers of their own. */
  readonly uid: UserId
  /** '': the session. */
  readonly producer: string
  /** `forMs`: what is left of its deadline. Call `PublishLine.ended` when it has ended. */
  send(forMs: number): void
  refuse(): void
}

/** Changes the number of publishes that wait in all lines of the node. */
export type CountHeld = (more: 1 | -1) => void

interface Held {
  readonly publish: LinedPublish
  /** Monotonic ms. */
  readonly since: number
  /** It will be refused. */
  isVoid: boolean
}

/**
 * The publishes of one session to one topic that may not go yet, in their order. The first goes when three things hold:
 *
 * - No *ban* that the session has sent before it is under way. While the topic moves, that may wait at the last owner.
 * - It is the *turn* of its producer: no publish of another one is under way. The owner sees a hole only in the numbers of one
 *   producer, so it could not keep their order (P2).
 * - The *window* has room. There is one only after the owner had too much to do, and only for publishes that the session numbers.
 *
 * Fewer than `limits.maxOutstandingPerSession` wait. If one has waited too long for its turn, all are refused: its client will send it
 * again, and a later one would have overtaken it.
 */
export class PublishLine {
  readonly #clock: Clock
  readonly #count: CountHeld
  /** Whose turn it is. */
  #uid = ''
  #producer = ''
  #underWay = 0
  #bans = 0
  /** Requests other than publishes that wait for these bans. Their session waits with them, so it is one. */
  #behindBans: ((isSafe: boolean) => void)[] | null = null
  #window: PublishWindow | null = null
  /** A function stands for anything else that must not overtake the publishes. Null if nothing waits. */
  #waiting: (Held | (() => void))[] | null = null

  constructor(clock: Clock, count: CountHeld) {
    this.#clock = clock
    this.#count = count
  }

  get isIdle(): boolean {
    return this.#underWay === 0 && this.#bans === 0 && this.#waiting === null
  }

  get hasWaiting(): boolean {
    return this.#waiting !== null
  }

  get hasBans(): boolean {
    return this.#bans > 0
  }

  /** Null if none limits the publishes of this turn. */
  get window(): PublishWindow | null {
    return this.#producer === '' ? this.#window : null
  }

  add(publish: LinedPublish): void {
    if (this.#waiting === null && this.#window?.isNeedless === true) this.#window = null
    if (this.#waiting === null && this.#mayGo(publish)) return this.#send(publish, 0)
    sometimes(!this.#hasTurn(publish), 'edge: a publish waited for those of another producer')
    this.#waiting ??= []
    this.#waiting.push({ publish, since: this.#clock.monotonic(), isVoid: false })
    this.#count(1)
  }

  /** Calls `then` when all that waits now has gone on. */
  behind(then: () => void): void {
    if (this.#waiting === null) return then()
    this.#waiting.push(then)
    if (this.#isPressed) this.#goOn(0) // no answer has just come, and the latest one may be old
  }

  /** A ban goes, and later publishes wait. Call the result when it has ended. `hasFailed`: they are refused, for it may not hold. */
  ban(): (hasFailed: boolean) => void {
    this.#bans++
    return (hasFailed) => {
      this.#bans--
      if (hasFailed) this.#voidFrom(0)
      this.#goOn(0)
      if (this.hasBans && !hasFailed) return
      const waiting = this.#behindBans ?? []
      this.#behindBans = null
      for (const then of waiting) then(!hasFailed)
    }
  }

  /** Only if it `hasBans`. Calls `then` when all have had their answers, or with false when one has failed. */
  behindBans(then: (isSafe: boolean) => void): void {
    this.#behindBans ??= []
    this.#behindBans.push(then)
  }

  /** The owner had too much to do for a publish that is about to end. Without others under way there is no hole to fear. */
  overloaded(): void {
    if (this.#producer === '' && this.#underWay > 1) this.#window ??= new PublishWindow(this.#clock)
    this.window?.shrink()
  }

  /** `isUnknown`: an attempt may still be stored. Owners up to 0.3.29 would do that even in a later term, so no later turn may go. */
  ended(isUnknown: boolean): void {
    this.#underWay--
    this.window?.used()
    if (this.#waiting === null) return
    if (isUnknown) this.#voidFrom(this.#endOfTurn())
    this.#goOn(this.window?.answerMs ?? 0)
  }

  /** Refuses what is late, and sends what may go. `answerMs`: how long a publish of the window will wait for its answer. */
  #goOn(answerMs: number): void {
    while (this.#waiting !== null) {
      const next = this.#waiting[0]!
      if (typeof next === 'function') {
        this.#shift()
        next()
        continue
      }
      const { publish } = next
      const waitedMs = this.#clock.monotonic() - next.since
      if (this.window && this.#hasTurn(publish)) next.isVoid ||= waitedMs + answerMs > maxHeldMs
      else if (!next.isVoid && waitedMs > maxHeldMs) this.#voidFrom(0)
      if (!next.isVoid && !this.#mayGo(publish)) return
      this.#shift()
      this.#count(-1)
      if (next.isVoid) publish.refuse()
      else this.#send(publish, waitedMs)
    }
  }

  #hasTurn({ uid, producer }: LinedPublish): boolean {
    return producer === this.#producer && uid === this.#uid
  }

  #mayGo(publish: LinedPublish): boolean {
    if (this.#bans > 0) return false
    if (this.#underWay === 0) return true
    if (!this.#hasTurn(publish)) return false
    return this.window === null || this.window.hasRoom(this.#underWay) || this.#isPressed
  }

  /** True if a function waits right behind the publishes of this turn. The window then holds none of them back. */
  get #isPressed(): boolean {
    return typeof this.#waiting?.[this.#endOfTurn()] === 'function'
  }

  #send(publish: LinedPublish, waitedMs: number): void {
    this.#uid = publish.uid
    this.#producer = publish.producer
    this.#underWay++
    publish.send(limits.requestDeadlineMs - waitedMs)
  }

  /** The place of the first that waits for more than room in the window. */
  #endOfTurn(): number {
    const waiting = this.#waiting ?? []
    const at = waiting.findIndex(
      (it) => typeof it === 'function' || !(it.isVoid || this.#hasTurn(it.publish)),
    )
    return at < 0 ? waiting.length : at
  }

  #voidFrom(place: number): void {
    for (const it of this.#waiting?.slice(place) ?? [])
      if (typeof it !== 'function') it.isVoid = true
  }

  #shift(): void {
    this.#waiting?.shift()
    if (this.#waiting?.length === 0) this.#waiting = null
  }
}
