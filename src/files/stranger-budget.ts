import { Shares } from '../limits.ts'

/** What a node takes from all strangers in one grace time, bytes. Above: 422. */
const maxBytes = 32 * 1024 * 1024
/** If the cluster has a quota, it is no more than this part of that. */
const partOfQuota = 1 / 16
/** A smaller file counts as so many bytes, so the files are few, too. */
const leastBytes = 16 * 1024

/**
 * Anybody may upload an avatar for a new account. So that this costs members little, such files have a budget of their own,
 * of which one address gets about half. A file counts until it would be removed if nobody named it.
 */
export class StrangerBudget {
  readonly #mostBytes: number
  readonly #graceMs: number
  readonly #shares = new Shares()
  /** The oldest first. */
  readonly #files: { readonly address: string; readonly bytes: number; readonly at: number }[] = []
  #bytes = 0

  /** `quotaBytes`: of the cluster; 0: it has none. */
  constructor(quotaBytes: number, graceMs: number) {
    this.#mostBytes = quotaBytes === 0 ? maxBytes : Math.min(maxBytes, quotaBytes * partOfQuota)
    this.#graceMs = graceMs
  }

  /** Counts a file. False: there is no room for it. `now`: ms. */
  take(address: string, size: number, now: number): boolean {
    this.#forget(now - this.#graceMs)
    const bytes = Math.max(size, leastBytes)
    const free = this.#mostBytes - this.#bytes
    if (bytes > free || !this.#shares.admits(address, free)) return false
    this.#files.push({ address, bytes, at: now })
    this.#shares.take(address, bytes)
    this.#bytes += bytes
    return true
  }

  #forget(until: number): void {
    while (this.#files[0] !== undefined && this.#files[0].at <= until) {
      const { address, bytes } = this.#files.shift()!
      this.#shares.leave(address, bytes)
      this.#bytes -= bytes
    }
  }
}
