import type { PresEvent } from '../chat/event.ts'
import type { UserId } from '../ids/user-id.ts'
import { SmallMap } from '../small-map.ts'

/** What the apps of a user know of a topic's row in their list. The fields are those of MeRow. */
interface KnownRow {
  read: number
  described: number
}

/**
 * The watchers of a topic whom an owner has confirmed, and what each was last told: of their row, and of who is online there.
 * Owners repeat both now and then, because they cannot know what has arrived. On `me` it holds the row of the user.
 */
export class KnownWatchers {
  /** Null: none, as in a topic that is only attached to. A row is null until an owner says it. */
  #confirmed: SmallMap<UserId, KnownRow | null> | null = null
  /** Null: nobody was told anything yet, as in most topics. */
  #latest: SmallMap<UserId, string> | null = null

  has(uid: UserId): boolean {
    return this.#confirmed?.has(uid) === true
  }

  /** Only the first row counts: apps fetch it when they come, and later learn only what they are told. */
  confirm(uid: UserId, read = 0, described?: number): void {
    if (this.rowOf(uid) !== null) return
    this.#confirmed ??= new SmallMap()
    this.#confirmed.set(uid, described === undefined ? null : { read, described })
  }

  rowOf(uid: UserId): KnownRow | null {
    return this.#confirmed?.get(uid) ?? null
  }

  /** Takes note of news that is passed on, if it is a `read` or an `upd`. */
  follow({ what, seq = 0, at, onlyUser, exceptUser }: PresEvent): void {
    if (what !== 'read' && at === undefined) return
    for (const uid of onlyUser === undefined ? (this.#confirmed?.keys() ?? []) : [onlyUser]) {
      const row = this.rowOf(uid)
      if (row === null || uid === exceptUser) continue
      if (at === undefined) row.read = Math.max(row.read, seq)
      else row.described = Math.max(row.described, at)
    }
  }

  /** Takes note that the user is told `on` or `off`. Returns false if it is what they were told last. */
  hears(uid: UserId, what: string): boolean {
    if (this.#latest?.get(uid) === what) return false
    this.#latest ??= new SmallMap()
    this.#latest.set(uid, what)
    return true
  }

  /** A list has shown the user whether somebody is online. If they were last told otherwise, their apps may believe either. */
  shown(uid: UserId, isOnline: boolean): void {
    if (this.#latest?.get(uid) === (isOnline ? 'off' : 'on')) this.#latest.delete(uid)
  }

  forget(uid: UserId): void {
    this.#confirmed?.delete(uid)
    this.#latest?.delete(uid)
  }
}
