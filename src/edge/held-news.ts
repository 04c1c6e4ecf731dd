import type { Cancel, Timers } from '../ports.ts'

/** News that one session has waiting in one topic. Above: the oldest waits no longer. */
export const maxHeldNews = 4_096
/** How long an answer holds news back, ms. Above: it may wait for a lost owner or a slow client, so the news goes first. */
export const maxHoldMs = 2_000

/** An answer that is being written, and the news that has come since, up to the next answer. */
interface Stretch {
  isOver: boolean
  readonly news: (() => void)[]
  /** So many answers that wait for their turns have stopped its clock. */
  stops: number
  /** Gives the answer `maxHoldMs` from now. */
  readonly startClock: () => void
  stopClock: Cancel
}

/**
 * A list or description is older than it arrives: it waits for cards, or for the client. Apps believe what comes
 * last. So news waits for the answers that were begun before it.
 */
export class HeldNews {
  readonly #stretches: Stretch[] = []
  #count = 0

  get isHolding(): boolean {
    return this.#stretches.length > 0
  }

  /** An answer is begun. Call the result when it is written. */
  begin(timers: Timers): () => void {
    const startClock = (): void => {
      stretch.stopClock()
      if (!stretch.isOver) stretch.stopClock = timers.after(maxHoldMs, end)
    }
    const stretch: Stretch = { isOver: false, news: [], stops: 0, startClock, stopClock() {} }
    this.#stretches.push(stretch)
    const end = (): void => {
      stretch.stopClock()
      stretch.isOver = true
      while (this.#stretches[0]?.isOver === true) this.#tellOldest()
    }
    startClock()
    return end
  }

  /** An answer waits for its turn. The time of those that are open begins anew when the result is called, and no other waits. */
  prolong(): () => void {
    const open = [...this.#stretches]
    for (const stretch of open) if (++stretch.stops === 1) stretch.stopClock()
    return () => {
      for (const stretch of open) if (--stretch.stops === 0) stretch.startClock()
    }
  }

  /** Calls `tell` now, or in its turn. */
  add(tell: () => void): void {
    while (this.#count >= maxHeldNews) this.#tellOldest()
    const last = this.#stretches.at(-1)
    if (last === undefined) return tell()
    last.news.push(tell)
    this.#count++
  }

  /** Nothing waits any longer. */
  tellAll(): void {
    while (this.#stretches.length > 0) this.#tellOldest()
  }

  #tellOldest(): void {
    const news = this.#stretches.shift()?.news ?? []
    this.#count -= news.length
    for (const tell of news) tell()
  }
}
