import { assert, sometimes } from '../assert.ts'
import { isNodeIndex } from './node-index.ts'
import type { NodeIndex } from './node-index.ts'

/** An unsigned 64-bit number as two unsigned 32-bit halves. Minting an id needs no BigInt. */
export interface Id64 {
  readonly high: number
  readonly low: number
}

/**
 * 2025-01-01T00:00:00Z in ms since 1970. Never change it, or ids repeat. 41 bits last until
 * September 2094.
 */
export const epochMs = 1_735_689_600_000

/**
 * Bits of an id from the top: one zero, 41 for ms since the epoch, 10 for the machine, 12 for the
 * counter. Never change them.
 */
export const timeBits = 41
export const idsPerMs = 4096

/** How far ahead of the ids in use the next ceiling is saved, ms. */
export const reserveAheadMs = 3_000

/** When less than this is left below the ceiling, it is time to save the next one, ms. */
export const reserveMarginMs = 1_000

/**
 * Why no id was minted. `needs-ceiling`: save ceilingToSave() and call reserve(). `epoch-over`: the
 * 41 bits are used up.
 */
export type MintRefusal = 'needs-ceiling' | 'epoch-over'

/**
 * Mints ids that never repeat in the cluster (P7). The machine number is granted once, and the time
 * in an id never goes back. While the clock is behind the newest id, or is useless, ids continue
 * from the last ms, 4,096 in each. So a wrong clock gives ids a wrong age, and never stops them.
 * Only the ceiling is durable: every minted id is below it, it is saved before ids near it are
 * used, and a restart begins at it. This class is pure: the caller brings the clock and saves the
 * ceiling.
 */
export class Snowflake {
  readonly machine: NodeIndex
  #ms: number
  #counter = 0
  #ceiling: number

  /**
   * `savedCeilingMs`: the ceiling that the last run of this node saved, ms since 1970; 0 for a new
   * machine number. Call reserve() before you mint.
   */
  constructor(machine: NodeIndex, savedCeilingMs: number) {
    assert(isNodeIndex(machine), 'IDS-10', { machine })
    assert(Number.isSafeInteger(savedCeilingMs) && savedCeilingMs >= 0, 'IDS-11', {
      savedCeilingMs,
    })
    this.machine = machine
    this.#ms = Math.max(savedCeilingMs, epochMs)
    this.#ceiling = this.#ms
  }

  /** Mints one id, or says why it cannot. `nowMs`: wall clock, ms since 1970. */
  next(nowMs: number): Id64 | MintRefusal {
    const now = usable(nowMs)
    let ms = this.#ms
    let counter = this.#counter
    if (now > ms) {
      ms = now
      counter = 0
    } else if (counter === idsPerMs) {
      sometimes(true, 'ids: counter overflow')
      ms++
      counter = 0
    }
    if (ms >= epochEndMs) return 'epoch-over'
    if (ms >= this.#ceiling) return 'needs-ceiling'
    sometimes(now < ms, 'ids: minted ahead of the clock')
    this.#ms = ms
    this.#counter = counter + 1
    return layOut(ms - epochMs, this.machine, counter)
  }

  /** How far ids are ahead of the clock, ms; 0 if they are not. */
  aheadMs(nowMs: number): number {
    return Math.max(0, this.#ms - usable(nowMs))
  }

  /**
   * The ceiling to save next, ms since 1970; null while there is enough room below the current one.
   * Ask before the first id, and after `needs-ceiling`.
   */
  ceilingToSave(nowMs: number): number | null {
    const reach = Math.max(usable(nowMs), this.#ms)
    return this.#ceiling - reach > reserveMarginMs ? null : reach + reserveAheadMs
  }

  /**
   * Call this when `untilMs` is on disk: from then on ids below it may be minted. A lower ceiling
   * than the current one changes nothing.
   */
  reserve(untilMs: number): void {
    assert(Number.isSafeInteger(untilMs), 'IDS-11', { untilMs })
    this.#ceiling = Math.max(this.#ceiling, untilMs)
  }
}

/** The first ms that does not fit into an id. */
export const epochEndMs = epochMs + 2 ** timeBits

/** A clock outside the epoch, or without a number, has no effect. */
function usable(nowMs: number): number {
  const now = Math.floor(nowMs)
  return now >= epochMs && now < epochEndMs ? now : epochMs
}

/** When, where and in which order an id was minted. `ms` since 1970. */
export function snowflakeParts(id: Id64): { ms: number; machine: NodeIndex; counter: number } {
  return {
    ms: id.high * 1024 + (id.low >>> 22) + epochMs,
    machine: (id.low >>> 12) & 0x3ff,
    counter: id.low & 0xfff,
  }
}

export function id64ToBigInt(id: Id64): bigint {
  return (BigInt(id.high) << 32n) | BigInt(id.low)
}

function layOut(ms: number, machine: NodeIndex, counter: number): Id64 {
  return {
    high: Math.floor(ms / 1024),
    low: (((ms & 0x3ff) << 22) | (machine << 12) | counter) >>> 0,
  }
}
