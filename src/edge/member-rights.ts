import { J, R, effective } from '../chat/access-mode.ts'
import type { UserId } from '../ids/user-id.ts'
import { SmallMap } from '../small-map.ts'

/** Members whose rights are kept although they are not here. */
const spareMembers = 1_024

/** What the stream has said about one member. `reader`: reads a channel. */
interface Member {
  readonly want: number
  readonly given: number
  readonly reader: boolean
  /** The user's sessions may have heard otherwise from an answer. */
  readonly isDoubted?: true
}

/** A session, with what was last found out about its rights. */
export interface KnownReader {
  readonly uid: UserId
  mayRead: boolean
  /** How often rights had changed in the topic by then. -1: nothing was found out yet. */
  rightsChanges: number
}

/** The rights of the members who read a topic on this node, by the latest news from its stream. */
export class MemberRights {
  readonly #members = new SmallMap<UserId, Member>()
  #changes = 0
  /** True once a member was taken out. No eviction may have followed, so an unknown user may have a paused session. */
  #hasLostOne = false

  /** `member`: false if the user is no member any more. True if somebody who may have a session here has lost or got the right to read. */
  set(uid: UserId, want: number, given: number, member: boolean, reader: boolean): boolean {
    const [wasKnown, couldRead] = [this.#members.has(uid), this.has(uid, R | J)]
    this.#changes++
    if (member) this.#members.set(uid, { want, given, reader })
    else if (this.#members.delete(uid)) this.#hasLostOne = true
    return (wasKnown || this.#hasLostOne) && couldRead !== this.has(uid, R | J)
  }

  /** Until the stream next names the user, their rights are told after a gap even if they are as known here. */
  doubt(uid: UserId): void {
    const member = this.#members.get(uid)
    if (member !== undefined) this.#members.set(uid, { ...member, isDoubted: true })
  }

  /** True if the user is known, and their sessions here may believe in other rights than these. */
  differ(uid: UserId, want: number, given: number): boolean {
    const member = this.#members.get(uid)
    if (member === undefined) return false
    return member.isDoubted === true || member.want !== want || member.given !== given
  }

  /** Keeps only those for whom `isHere` holds, if the others are many: open groups have any number of visitors. */
  trim(here: number, isHere: () => ReadonlySet<UserId>): void {
    if (this.#members.size <= 2 * here + spareMembers) return
    const users = isHere()
    this.keepOnly((uid) => users.has(uid))
  }

  /** Forgets all others. They must have no session here. */
  keepOnly(isKept: (uid: UserId) => boolean): void {
    this.#changes++
    for (const uid of this.#members.keys()) if (!isKept(uid)) this.#members.delete(uid)
  }

  /**
   * True if the user reads a channel. Readers see it as `chn…` and do not learn who writes, reads
   * or types.
   */
  reads(uid: UserId): boolean {
    return this.#members.get(uid)?.reader === true
  }

  /** Undefined if the user is no member, or nothing was said of them. */
  of(uid: UserId): Member | undefined {
    return this.#members.get(uid)
  }

  /** True if the user has all these rights. */
  has(uid: UserId, bits: number): boolean {
    const member = this.#members.get(uid)
    return member !== undefined && (effective(member.want, member.given) & bits) === bits
  }

  /** True if the session gets messages. It is asked for each of them, so its user is looked up only after a change. */
  mayRead(session: KnownReader): boolean {
    if (session.rightsChanges !== this.#changes) {
      session.rightsChanges = this.#changes
      session.mayRead = this.has(session.uid, R | J)
    }
    return session.mayRead
  }

  /** True if the user has all rights of `needs`, and at least one of `anyOf` unless that is 0. */
  allows(uid: UserId, needs: number, anyOf: number): boolean {
    if (needs === 0 && anyOf === 0) return true
    const member = this.#members.get(uid)
    if (member === undefined) return false
    const mode = effective(member.want, member.given)
    return (mode & needs) === needs && (anyOf === 0 || (mode & anyOf) !== 0)
  }
}
