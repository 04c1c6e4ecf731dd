import type { StrangerMetering } from '../../src/session/read-meter.ts'

/** For a meter to which each read takes as long as its bytes allow. */
export class SlowReads implements StrangerMetering {
  readonly trustedProxies: string[] = []
  readonly bills: [payer: string, ms: number][] = []
  /** The connections that are held. */
  readonly waiting: (() => void)[] = []
  #now = 0
  #isOwed = false
  readonly clock = { now: Date.now, monotonic: () => (this.#now += 1_000) }
  readonly timers = { soon: (task: () => void) => void setImmediate(task) }
  readonly debts = {
    chargedMs: 0,
    charge: (payer: string, ms: number) => void this.bills.push([payer, ms]),
    whenPaid: (_payer: string, then: () => void) =>
      void (this.#isOwed ? this.waiting.push(then) : then()),
  }

  /** Everybody is in debt until `pay`. */
  owe(): void {
    this.#isOwed = true
  }

  pay(): void {
    this.#isOwed = false
    for (const then of this.waiting.splice(0)) then()
  }
}
