import { lruCache } from '../edge/lru-cache.ts'
import { ownLimit } from './shared-limits.ts'
import type { SharedLimit } from './shared-limits.ts'
import { TokenBucket } from './token-bucket.ts'

/**
 * Addresses that are remembered. Above: the one not seen for longest is forgotten, and begins with
 * a full bucket.
 */
export const maxAddresses = 16_384

/** Limits how often something comes from one address or user, or goes to one. */
export class AddressGate {
  readonly #most: number
  readonly #periodS: number
  readonly #shared: SharedLimit
  readonly #buckets = lruCache<string, TokenBucket>(maxAddresses)

  /** Admits `most` in `periodS` seconds, and so many at once. `most` 0: no limit. */
  constructor(most: number, periodS = 1, shared = ownLimit) {
    this.#most = most
    this.#periodS = periodS
    this.#shared = shared
    shared.onUsed((address, count, atMs) => {
      const at = atMs / periodS
      this.#bucketOf(address, at).takenElsewhere(count, most, at)
    })
  }

  /** `nowMs`: monotonic. `count`: as in {@link TokenBucket.take}. */
  admits(address: string, nowMs: number, count = 1): boolean {
    if (this.#most === 0) return true
    const at = nowMs / this.#periodS // buckets count by the second
    return this.#bucketOf(address, at).takeShared(this.#shared, address, this.#most, at, count)
  }

  /** What was admitted has not happened, and does not count. */
  giveBack(address: string): void {
    this.#buckets.get(address)?.giveBackShared(this.#shared, address)
  }

  #bucketOf(address: string, at: number): TokenBucket {
    let bucket = this.#buckets.get(address)
    if (bucket === undefined) {
      bucket = new TokenBucket(this.#most, at)
      this.#buckets.set(address, bucket)
    }
    return bucket
  }
}

/**
 * The network that counts as one client: the address itself for IPv4, also when written as IPv6;
 * the first 64 bits for IPv6, because a customer has at least that many addresses.
 */
export function networkOf(address: string): string {
  if (address.startsWith('::ffff:')) return address.slice(7)
  if (!address.includes(':')) return address
  const [head = '', tail = ''] = address.split('::')
  const front = head === '' ? [] : head.split(':')
  const back = tail === '' ? [] : tail.split(':')
  const gap = address.includes('::') ? 8 - front.length - back.length : 0
  const words = [...front, ...Array.from({ length: Math.max(gap, 0) }, () => '0'), ...back]
  return words.slice(0, 4).join(':')
}
