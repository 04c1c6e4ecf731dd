import { sometimes } from '../assert.ts'
import type { SessionId } from '../chat/command.ts'
import type { CallEvent } from '../chat/event.ts'
import type { Cancel, Timers } from '../ports.ts'
import type { Grace } from './grace.ts'

/** If the owner is too busy to end a call, it is asked again after this pause, ms. */
const endAgainMs = 1_000

export interface CallWatchDeps {
  readonly timers: Timers
  /** How long a session may be away before it counts as gone. */
  readonly grace: Grace
  /** Is the session attached to the topic? */
  isHere(party: CallEvent['parties'][number]): boolean
  /** `isLate`: nobody has answered in time. Otherwise a session of the call is gone. */
  end(seq: number, isLate: boolean, tooBusy: () => void): void
}

const none: CallEvent = { kind: 'call', seq: 0, parties: [], ringsMs: 0 }

/**
 * Sees to it that a call between two people ends when nobody answers it, and when one of its sessions or
 * nodes is gone (protocol.md 7.2).
 */
export class CallWatch {
  readonly #deps: CallWatchDeps
  #call = none
  #ringing: Cancel | null = null
  /**
   * Set at the beginning: a device that has just accepted may attach a moment later, and a new owner has
   * not heard of all sessions yet.
   */
  #early: Cancel | null = null
  #endingAgain: Cancel | null = null

  constructor(deps: CallWatchDeps) {
    this.#deps = deps
  }

  get isIdle(): boolean {
    return this.#call.parties.length === 0
  }

  follow(call: CallEvent): void {
    const { seq: known, parties: before } = this.#call
    if (call.seq === known && call.parties.length === before.length) return // told again
    if (call.seq === known) this.#stopWaiting() // accepted: an end that was refused is still due
    else this.close()
    this.#call = call
    const { seq, parties, ringsMs } = call
    if (parties.length === 0) return
    const { timers, grace } = this.#deps
    if (ringsMs > 0) this.#ringing = timers.after(ringsMs, () => this.#end(seq, true))
    const check = (): void => {
      this.#early = null
      this.check()
    }
    if (call.isOld !== true) this.#early = grace.after(check)
    else if (grace.isFirstOver) check()
    else this.#early = grace.afterFirst(check)
  }

  /** A session has left the topic. */
  left(sid: SessionId): void {
    if (this.#isParty(sid)) this.#end(this.#call.seq, false)
  }

  /** The owner was too busy for the hang-up of a session. Its app does not learn that, and may stay attached for days. */
  missedHangUp(sid: SessionId, seq: number): void {
    if (this.#isParty(sid)) this.#endLater(seq, false)
  }

  /** Sessions may be gone. */
  check(): void {
    if (this.#early !== null) return
    const { seq, parties } = this.#call
    const isBroken = parties.some((party) => !this.#deps.isHere(party))
    sometimes(isBroken, 'owner: a call lost one of its sessions')
    if (isBroken) this.#end(seq, false)
  }

  close(): void {
    this.#stopWaiting()
    this.#endingAgain?.()
    this.#endingAgain = null
    this.#call = none
  }

  #stopWaiting(): void {
    this.#ringing?.()
    this.#early?.()
    this.#ringing = null
    this.#early = null
  }

  #isParty(sid: SessionId): boolean {
    return this.#call.parties.some((party) => party.sid === sid)
  }

  #end(seq: number, isLate: boolean): void {
    this.#deps.end(seq, isLate, () => this.#endLater(seq, isLate))
  }

  /** A call has one such timer, however often its end is refused. */
  #endLater(seq: number, isLate: boolean): void {
    if (seq !== this.#call.seq) return
    this.#endingAgain?.()
    this.#endingAgain = this.#deps.timers.after(endAgainMs, () => this.#end(seq, isLate))
  }
}
