import type { Strain } from './pressure.ts'

/** In ms of work a second. */
const share = {
  /** However much there is to do. */
  least: 50,
  /** It begins here, and again after a pause. */
  first: 100,
  /** From here on it doubles more slowly, or the work of two doublings would be queued before a node says that it is late. */
  large: 400,
  /** With so much a node has nothing left for others, so it shrinks from here when somebody has to wait. */
  allOfIt: 1_000,
  /** From here on nobody waits. */
  most: 4_000,
} as const
/** At its start it doubles in so many ms. While a node is late it is halved in as many. */
const stepMs = 200
/** Once it is large it doubles in so many ms. */
const largeStepMs = 1_000
/** The start is over when nodes are late while it is large, or have been for so long in all, ms. One stall makes a node late for half of that. */
const mostLateMs = 500
/** Afterwards it grows by so much in a second, or by this part of itself. */
const growth = 50
const growthPart = 0.3
/** If nobody has used it for so long, ms, it says nothing about what the nodes can take. */
const pauseMs = 1_000

/**
 * What a node works for all users in debt together: as much as nobody else has to wait for. It is found as TCP finds its window
 * (RFC 5681, 3742): a slow start that doubles, halving under strain, careful growth, and a new start after a pause.
 * All times are monotonic ms.
 */
export class DebtorsShare {
  #msPerS: number = share.most
  /** Since the start. */
  #lateMs = 0
  #at: number
  #usedAt = -Infinity

  constructor(now: number) {
    this.#at = now
  }

  get msPerS(): number {
    return this.#msPerS
  }

  get isUnlimited(): boolean {
    return this.#msPerS >= share.most
  }

  /** Somebody has caused more work than is free. */
  used(now: number): void {
    if (now - this.#usedAt > pauseMs) this.#at = now // it does not grow for the time before
    this.#usedAt = now
  }

  /** Takes `strain` for what it was since the last call. */
  follow({ isLate, isWaitedFor }: Strain, now: number): void {
    const elapsed = now - this.#at
    this.#at = now
    if (!isWaitedFor) this.#msPerS = share.most
    else if (now - this.#usedAt > pauseMs) this.#restart()
    else if (isLate) this.#shrink(elapsed)
    else this.#grow(elapsed)
  }

  get #isLarge(): boolean {
    return this.#msPerS >= share.large
  }

  #restart(): void {
    this.#msPerS = share.first
    this.#lateMs = 0
  }

  #shrink(elapsed: number): void {
    this.#lateMs += this.#isLarge ? mostLateMs : elapsed
    const left = Math.min(this.#msPerS, share.allOfIt) * 0.5 ** (elapsed / stepMs)
    this.#msPerS = Math.max(share.least, left)
  }

  #grow(elapsed: number): void {
    const before = this.#msPerS
    const isStarting = this.#lateMs < mostLateMs
    const grown = isStarting
      ? before * 2 ** (elapsed / (this.#isLarge ? largeStepMs : stepMs))
      : before + (Math.max(growth, before * growthPart) * elapsed) / 1_000
    this.#msPerS = Math.min(share.most, grown)
  }
}
