/*
 * A link in which 64 MiB wait is reset, and that costs all users elections and requests (P10). So whoever can send much holds back
 * sooner. docs/internals/peer.md lists all senders.
 */

/** While more waits in a link, each sender of large messages has only a share, bytes. */
export const sharedFromBytes = 16 * 1024 * 1024
/** While more waits, no large call, stream or push is added, bytes. Answers to reads end sooner, so they keep out none of these. */
export const largeUpToBytes = 40 * 1024 * 1024
/** While more waits, no large signal of a voice or video call is added, bytes. */
export const signalsUpToBytes = 44 * 1024 * 1024
/** While more waits, hardly a small call is added, bytes. The rest is for Raft, and for answers. */
export const smallUpToBytes = 48 * 1024 * 1024
/** A message of up to this weight is small, and takes no share. */
export const smallWeight = 1_024
/** What one sender may add within `shareMs`, by weight. The message that passes it is the last. */
const shareWeight = 1024 * 1024
const shareMs = 1_000

/** Divides what is left of crowded links among those who send on them. */
export class LinkShares {
  /** What was added since `#since`, by link and sender. */
  readonly #added = new Map<string, number>()
  /** Monotonic ms. */
  #since = -Infinity

  /** For a link in which more than `sharedFromBytes` wait. `key` names link and sender. What is admitted counts as sent. */
  admits(key: string, weight: number, waitingBytes: number, now: number): boolean {
    if (weight <= smallWeight) return waitingBytes <= smallUpToBytes
    return waitingBytes <= largeUpToBytes && this.takes(key, weight, now)
  }

  /** For a signal of a voice or video call that was not admitted. No app repeats one, so its user has a share that lasts longer. */
  admitsSignal(key: string, weight: number, waitingBytes: number, now: number): boolean {
    return waitingBytes <= signalsUpToBytes && this.takes(key, weight, now)
  }

  /** Counts against the share of `key`, however full its link is. False: that share is used up. */
  takes(key: string, weight: number, now: number): boolean {
    if (now - this.#since >= shareMs) {
      this.#added.clear()
      this.#since = now
    }
    const added = this.#added.get(key) ?? 0
    if (added >= shareWeight) return false
    this.#added.set(key, added + weight)
    return true
  }
}

/** Roughly the bytes of a value on a link. A character counts as one. */
export function linkWeight(value: unknown): number {
  if (typeof value === 'string') return 1 + value.length
  if (ArrayBuffer.isView(value)) return value.byteLength
  if (typeof value !== 'object' || value === null) return 2
  const parts: readonly unknown[] = Array.isArray(value) ? value : Object.entries(value).flat()
  return parts.reduce<number>((sum, part) => sum + linkWeight(part), 1)
}
