import { sometimes } from '../assert.ts'
import { R } from '../chat/access-mode.ts'
import type { PresEvent } from '../chat/event.ts'
import type { UserId } from '../ids/user-id.ts'

/** The members who are attached to a group, as far as the sessions of this node were told. */
export class PresentMembers {
  /** Null while no session is here, and until the owner's first list. */
  #uids: Set<UserId> | null = null

  /** Those of them whom some session takes for gone. Null: none. */
  #doubted: Set<UserId> | null = null

  forget(): void {
    this.#uids = null
    this.#doubted = null
  }

  /** A session was shown that the member is not here. If the next list has them, they are announced again. */
  doubt(uid: UserId): void {
    if (this.#uids?.has(uid) !== false) (this.#doubted ??= new Set()).add(uid)
  }

  /** Takes note of what sessions are told. */
  follow({ what, to, src }: PresEvent): void {
    if (to !== 'attached' || (what !== 'on' && what !== 'off')) return
    this.#doubted?.delete(src as UserId)
    if (what === 'on') this.#uids?.add(src as UserId)
    else this.#uids?.delete(src as UserId)
  }

  /**
   * Takes the owner's list. Somebody may have come or gone while the group had no owner: returns what sessions must be
   * told now. `hasSessions`: some are here.
   */
  compare(present: readonly UserId[], hasSessions: boolean): readonly PresEvent[] {
    const now = new Set(present)
    const before = this.#uids ?? now // the sessions know it from their own lists
    this.#uids = now
    const doubted = this.#doubted
    this.#doubted = null
    if (!hasSessions) return []
    const gone = [...before].filter((uid) => !now.has(uid))
    const come = present.filter((uid) => !before.has(uid) || doubted?.has(uid) === true)
    sometimes(gone.length + come.length > 0, 'topic: somebody came or went with an owner')
    return [...gone.map((uid) => news(uid, 'off')), ...come.map((uid) => news(uid, 'on'))]
  }
}

function news(uid: UserId, what: 'on' | 'off'): PresEvent {
  return { kind: 'pres', to: 'attached', what, src: uid, exceptUser: uid, needs: R, anyOf: 0 }
}
