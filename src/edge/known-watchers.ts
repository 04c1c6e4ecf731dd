import type { UserId } from '../ids/user-id.ts'

/**
 * The watchers of a topic whom an owner has confirmed, and what each was last told of who is online there. Owners
 * repeat that now and then, because they cannot know what has arrived.
 */
export class KnownWatchers {
  /** Null: none, as in a topic that is only attached to. */
  #confirmed: Set<UserId> | null = null
  /** Null: nobody was told anything yet, as in most topics. */
  #latest: Map<UserId, string> | null = null

  has(uid: UserId): boolean {
    return this.#confirmed?.has(uid) === true
  }

  confirm(uid: UserId): void {
    this.#confirmed ??= new Set()
    this.#confirmed.add(uid)
  }

  /** Takes note that the user is told `on` or `off`. Returns false if it is what they were told last. */
  hears(uid: UserId, what: string): boolean {
    if (this.#latest?.get(uid) === what) return false
    this.#latest ??= new Map()
    this.#latest.set(uid, what)
    return true
  }

  /** The user may believe `off` by now, whatever they were told. */
  doubt(uid: UserId): void {
    if (this.#latest?.get(uid) === 'on') this.#latest.delete(uid)
  }

  forget(uid: UserId): void {
    this.#confirmed?.delete(uid)
    this.#latest?.delete(uid)
  }

  clear(): void {
    this.#confirmed = null
    this.#latest = null
  }
}
