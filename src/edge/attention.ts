import type { Cancel, Timers } from '../ports.ts'

/** How often something is looked at, ms: while it matters, and while it does not. */
const alertMs = 20
const calmMs = 250
/** Looks that follow each other closely after something has happened: a second. */
const rousedLooks = 50

/** Looks often while something is going on, and seldom while not, so that an idle node sleeps. */
export class Attention {
  readonly #timers: Timers
  readonly #look: () => boolean
  #isAlert = false
  #looksLeft = 0
  #looking: Cancel

  /** `look` returns true while it should be called often. */
  constructor(timers: Timers, look: () => boolean) {
    this.#timers = timers
    this.#look = look
    this.#looking = this.#every(calmMs)
  }

  /** How much time lies between two looks now, ms. */
  get everyMs(): number {
    return this.#isAlert ? alertMs : calmMs
  }

  /** Something has happened, and more may follow. Returns false if looks were frequent already. */
  rouse(): boolean {
    this.#looksLeft = rousedLooks
    if (this.#isAlert) return false
    this.#turn(true)
    return true
  }

  close(): void {
    this.#looking()
  }

  #turn(isAlert: boolean): void {
    this.#isAlert = isAlert
    this.#looking()
    this.#looking = this.#every(this.everyMs)
  }

  #every(ms: number): Cancel {
    return this.#timers.every(ms, () => {
      if (this.#looksLeft > 0) this.#looksLeft--
      const isAlert = this.#look() || this.#looksLeft > 0
      if (isAlert !== this.#isAlert) this.#turn(isAlert)
    })
  }
}
