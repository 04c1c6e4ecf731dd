import type { Entries } from '../small-map.ts'

/** Something with the time when it left, ms since 1970; 0: it has not. */
interface Leaver {
  readonly left: number
}

/**
 * Finds who left first, of those in a map. All are looked at once, and then again only when everybody who had left by then
 * was found or has come back.
 */
export class FirstToLeave<K extends string, V extends Leaver> {
  readonly #all: Entries<K, V>
  readonly #leftOf: (it: V) => number
  /** Who left, and when; the first stands last. */
  #order: (readonly [K, number])[] = []

  /** `leftOf`: 0 for those who are never found. It must not change for somebody who has left. */
  constructor(all: Entries<K, V>, leftOf: (it: V) => number = (it) => it.left) {
    this.#all = all
    this.#leftOf = leftOf
  }

  /** `now`: when the latest left. Of those who left at the same time, the one whose key is the lowest. */
  find(now: number): K | undefined {
    const latest = this.#order[0]
    if (latest !== undefined && latest[1] >= now) this.#order = [] // the clock was set back
    return this.#next() ?? this.#look(now)
  }

  #next(): K | undefined {
    for (let next = this.#order.pop(); next !== undefined; next = this.#order.pop()) {
      const [key, left] = next
      const it = this.#all.get(key)
      if (it !== undefined && this.#leftOf(it) === left) return key
    }
    return undefined
  }

  #look(now: number): K | undefined {
    const order: [K, number][] = []
    for (const [key, it] of this.#all) {
      const left = this.#leftOf(it)
      if (left > 0) order.push([key, left])
    }
    order.sort(([a, left], [b, other]) => other - left || (a < b ? 1 : -1))
    const first = order.at(-1)
    // More may leave at this very moment, and come before those who just did.
    this.#order = order.filter(([, left]) => left < now)
    return this.#next() ?? first?.[0]
  }
}
