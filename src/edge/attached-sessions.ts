import type { SessionId } from '../chat/command.ts'
import type { UserId } from '../ids/user-id.ts'
import { SmallMap } from '../small-map.ts'
import type { Attachment } from './attachment.ts'

/** With more sessions it is worth its memory to know whose they are. */
const maxUnsorted = 32

/** The sessions of a node that are attached to a topic, or soon will be. */
export class AttachedSessions extends SmallMap<SessionId, Attachment> {
  /** Null while there are few. */
  #byUser: Map<UserId, Set<Attachment>> | null = null

  override set(sid: SessionId, attachment: Attachment): void {
    this.delete(sid)
    super.set(sid, attachment)
    if (this.#byUser !== null) this.#sort(attachment)
  }

  override delete(sid: SessionId): boolean {
    const attachment = this.get(sid)
    if (attachment === undefined) return false
    const own = this.#byUser?.get(attachment.uid)
    own?.delete(attachment)
    if (own?.size === 0) this.#byUser?.delete(attachment.uid)
    super.delete(sid)
    if (this.size === 0) this.#byUser = null
    return true
  }

  override clear(): void {
    super.clear()
    this.#byUser = null
  }

  get hasLive(): boolean {
    for (const { live } of this.values()) if (live) return true
    return false
  }

  users(): readonly UserId[] {
    return [...this.values()].map(({ uid }) => uid)
  }

  /** The sessions of one user. */
  ofUser(uid: UserId): readonly Attachment[] {
    if (this.size <= maxUnsorted && this.#byUser === null) {
      return [...this.values()].filter((attachment) => attachment.uid === uid)
    }
    if (this.#byUser === null) {
      this.#byUser = new Map()
      for (const attachment of this.values()) this.#sort(attachment)
    }
    return [...(this.#byUser.get(uid) ?? [])]
  }

  #sort(attachment: Attachment): void {
    const own = this.#byUser?.get(attachment.uid)
    if (own === undefined) this.#byUser?.set(attachment.uid, new Set([attachment]))
    else own.add(attachment)
  }
}
