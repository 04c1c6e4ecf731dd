import type { Clock } from '../ports.ts'
import { lruCache } from './lru-cache.ts'

export interface AdvanceBounds {
  /** What one payer gets at most, ms. */
  readonly maxMs: number
  /** So much of it is forgotten in a second, ms. */
  readonly forgottenPerS: number
  /** Above: the one not seen for longest begins anew. */
  readonly maxPayers: number
}

interface Advance {
  ms: number
  /** When `ms` was right, monotonic ms. */
  at: number
}

/** Work that ordinary clients cause in bursts. It is not charged until somebody goes on and on. */
export class Advances {
  readonly #clock: Pick<Clock, 'monotonic'>
  readonly #bounds: AdvanceBounds
  readonly #advances

  constructor(clock: Pick<Clock, 'monotonic'>, bounds: AdvanceBounds) {
    this.#clock = clock
    this.#bounds = bounds
    this.#advances = lruCache<string, Advance>(bounds.maxPayers)
  }

  /** How much may be advanced now, ms. */
  left(payer: string): number {
    return this.#bounds.maxMs - this.#of(payer).ms
  }

  /** Advances as much of `ms` as it may. Returns the rest, which is to be charged. */
  uncovered(payer: string, ms: number): number {
    const advance = this.#of(payer)
    const advanced = Math.min(ms, this.#bounds.maxMs - advance.ms)
    advance.ms += advanced
    return ms - advanced
  }

  /** Takes up to `ms` off an advance, because somebody else pays them. Returns how much that was. */
  relieve(payer: string, ms: number): number {
    const advance = this.#of(payer)
    const relief = Math.min(advance.ms, ms)
    advance.ms -= relief
    return relief
  }

  #of(payer: string): Advance {
    const now = this.#clock.monotonic()
    let advance = this.#advances.get(payer)
    if (advance === undefined) this.#advances.set(payer, (advance = { ms: 0, at: now }))
    advance.ms = Math.max(0, advance.ms - ((now - advance.at) * this.#bounds.forgottenPerS) / 1_000)
    advance.at = now
    return advance
  }
}
