import { sometimes } from '../assert.ts'
import { R } from '../chat/access-mode.ts'
import type { PresEvent } from '../chat/event.ts'
import type { UserId } from '../ids/user-id.ts'

/** The members who are attached to a group, as far as the sessions of this node were told. */
export class PresentMembers {
  /** Null while no session is here, and until the owner's first list. */
  #uids: Set<UserId> | null = null

  /** Members whom some session takes for gone, although they may be here. Null: none. */
  #doubted: Set<UserId> | null = null
  /** Members whom some session takes for here, although they are not in `#uids`. Null: none. */
  #believed: Set<UserId> | null = null

  forget(): void {
    this.#uids = null
    this.#doubted = null
    this.#believed = null
  }

  /** A session was shown whether the member is here. If the owner's next list says otherwise, that is announced. */
  shown(uid: UserId, isHere: boolean): void {
    if (this.#uids?.has(uid) === isHere) return
    if (isHere) (this.#believed ??= new Set()).add(uid)
    else (this.#doubted ??= new Set()).add(uid)
  }

  /** Takes note of what sessions are told. `hasSessions`: some are here. */
  follow({ what, to, src }: PresEvent, hasSessions: boolean): void {
    if (!hasSessions) return this.forget()
    if (to !== 'attached' || (what !== 'on' && what !== 'off')) return
    const uid = src as UserId
    this.#doubted?.delete(uid)
    this.#believed?.delete(uid)
    // It may be the end of an earlier stream to this node, which lacks what came next.
    if (this.#uids === null) this.shown(uid, what === 'on')
    else if (what === 'on') this.#uids.add(uid)
    else this.#uids.delete(uid)
  }

  /**
   * Takes the owner's list. Somebody may have come or gone while the group had no owner: returns what sessions must be
   * told now. `hasSessions`: some are here. `isEarly`: it may lack some, so it is only better than none.
   */
  compare(present: readonly UserId[], hasSessions: boolean, isEarly = false): readonly PresEvent[] {
    if (isEarly && this.#uids !== null) return []
    const now = new Set(present)
    const before = this.#uids ?? now // the sessions know it from their own lists
    const [doubted, believed] = [this.#doubted, this.#believed ?? []]
    this.forget()
    this.#uids = now
    if (!hasSessions) return []
    const gone = [...before, ...believed].filter((uid) => !now.has(uid))
    const come = present.filter((uid) => !before.has(uid) || doubted?.has(uid) === true)
    sometimes(gone.length + come.length > 0, 'topic: somebody came or went with an owner')
    return [...gone.map((uid) => news(uid, 'off')), ...come.map((uid) => news(uid, 'on'))]
  }
}

function news(uid: UserId, what: 'on' | 'off'): PresEvent {
  return { kind: 'pres', to: 'attached', what, src: uid, exceptUser: uid, needs: R, anyOf: 0 }
}
