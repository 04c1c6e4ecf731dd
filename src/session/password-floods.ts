import { lruCache } from '../edge/lru-cache.ts'

/** So many derivations at once, and then one each `everyMs`. More are a flood. */
interface Calm {
  readonly burst: number
  readonly everyMs: number
}

export const calmOfAddress: Calm = { burst: 4, everyMs: 10_000 }
/** Of all addresses that are calm, together. It bounds what very many addresses take from the node: about a tenth of a core. */
export const calmOfNode: Calm = { burst: 16, everyMs: 1_000 }
/** Addresses that are remembered. Above: the one used longest ago is forgotten. */
const maxAddresses = 16_384

/**
 * Tells a flood of passwords from the few that people send. A flood is hashed at a low priority, so that it holds up nobody.
 * People are not: on a busy machine a low priority gets too little time to log anybody in.
 */
export class PasswordFloods {
  /** When the derivations so far would be over if they had come calmly, monotonic ms. */
  readonly #byAddress = lruCache<string, number>(maxAddresses)
  #ofNode = -Infinity

  /** Counts a derivation for `address` at `now`, monotonic ms. True: it is part of a flood. */
  count(address: string, now: number): boolean {
    const ofAddress = oneMore(calmOfAddress, this.#byAddress.get(address) ?? now, now)
    this.#byAddress.set(address, ofAddress)
    if (isFlood(calmOfAddress, ofAddress, now)) return true
    this.#ofNode = oneMore(calmOfNode, this.#ofNode, now)
    return isFlood(calmOfNode, this.#ofNode, now)
  }
}

/** However long a flood has lasted, a pause of twice `everyMs` ends it. */
function oneMore({ burst, everyMs }: Calm, overAt: number, now: number): number {
  return Math.min(Math.max(overAt, now) + everyMs, now + (burst + 1) * everyMs)
}

function isFlood({ burst, everyMs }: Calm, overAt: number, now: number): boolean {
  return overAt > now + burst * everyMs
}
