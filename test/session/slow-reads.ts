import type { StrangerMetering } from '../../src/session/stranger-meters.ts'

/** For a meter to which each read takes as long as its bytes allow. */
export class SlowReads implements StrangerMetering {
  readonly trustedProxies: string[] = []
  readonly bills: [payer: string, ms: number][] = []
  /** The connections that are held. */
  readonly waiting: (() => void)[] = []
  /** Their new connections are held. */
  readonly debtors = new Set<string>()
  #now = 0
  #isOwed = false
  readonly clock = { now: Date.now, monotonic: () => (this.#now += 1_000) }
  readonly timers = { soon: (task: () => void) => void setImmediate(task), after: () => () => {} }
  readonly debts = {
    chargedMs: 0,
    isInDebt: (payer: string) => this.debtors.has(payer),
    relieve: () => 0,
    charge: (payer: string, ms: number) => void (payer !== '' && this.bills.push([payer, ms])),
    whenPaid: (_payer: string, then: () => void) =>
      void (this.#isOwed ? this.waiting.push(then) : then()),
  }

  /** Everybody is in debt until `pay`. */
  owe(): void {
    this.#isOwed = true
  }

  pay(): void {
    this.#isOwed = false
    this.debtors.clear()
    for (const then of this.waiting.splice(0)) then()
  }
}
