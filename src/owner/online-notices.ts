import { sometimes } from '../assert.ts'
import { J, P, R } from '../chat/access-mode.ts'
import type { PresEvent, TopicEvent } from '../chat/event.ts'
import { maxSmallGroup } from '../chat/large-group.ts'
import { kindOf, otherUser, p2pUsers } from '../ids/topic-name.ts'
import type { TopicKind, TopicName } from '../ids/topic-name.ts'
import type { UserId } from '../ids/user-id.ts'
import type { Cancel, Timers } from '../ports.ts'
import { SmallMap } from '../small-map.ts'
import { Announcer } from './announcer.ts'
import type { Audience, Subject } from './announcer.ts'
import type { Grace } from './grace.ts'
import type { Presence } from './presence.ts'

/** How long a background session must stay before others hear of it, ms (protocol.md 6.4). */
const backgroundMs = 5_000

/**
 * While more members than this have a group open, nobody is told who: with each of them the news, and those who get it,
 * would be more.
 */
const maxAnnounced = maxSmallGroup
/** When so few are left, everybody is told again. Not before, or one who comes and goes would make news of all. */
const fewEnough = maxSmallGroup / 2

export interface OnlineNoticesDeps {
  readonly timers: Timers
  /** How long after the last sign of a user the others learn that the user is offline, ms. */
  readonly graceMs: number
  readonly grace: Grace
  readonly isHeapFull?: (() => boolean) | undefined
}

/** The topic that the notices are about. */
export interface NoticedTopic {
  readonly name: TopicName
  readonly presence: Presence
  publish(events: readonly TopicEvent[]): void
}

/**
 * Tells members who is online (protocol.md 6.2). In a p2p topic each of the two hears about the other one's
 * sessions on `me`. In a group the attached members hear about each other, and members on `me` hear whether
 * anybody is attached. A user without P in a p2p topic, or on `me`, is hidden and hears nothing.
 */
export class OnlineNotices implements Audience {
  readonly #topic: NoticedTopic
  readonly #name: TopicName
  readonly #kind: TopicKind
  readonly #presence: Presence
  readonly #deps: OnlineNoticesDeps
  readonly #announcer: Announcer
  /** Not null while nodes may still report who was here under the owner before. */
  #inheriting: Cancel | null = null
  /** Members who have no P here. Of a group only those who are here: any number may have left it. */
  #muted: Set<UserId> | null = null
  /** Whose rights the rules have told, in a chat of two. Until then nothing must announce a user: they may have blocked the other one. */
  #checked: UserId | 'both' | null = null
  /** The program of each user that others were last told. Null: of none. */
  #agents: SmallMap<UserId, string> | null = null
  /** So many members have the group open that nobody is told who. */
  #isCrowd = false

  constructor(topic: NoticedTopic, deps: OnlineNoticesDeps) {
    this.#topic = topic
    this.#name = topic.name
    this.#kind = kindOf(topic.name)
    this.#presence = topic.presence
    this.#deps = deps
    this.#announcer = new Announcer(deps.timers, this)
  }

  get isIdle(): boolean {
    return this.#announcer.isIdle && this.#inheriting === null
  }

  close(): void {
    this.#announcer.close()
    this.#inheriting?.()
  }

  /** True if others were last told that the user, or the group, is online. */
  isOnline(subject: Subject): boolean {
    return this.#announcer.isAnnounced(subject)
  }

  came(uid: UserId, isBackground: boolean): void {
    this.#check(uid, isBackground ? backgroundMs : 0)
  }

  /** The topic has just come to a member who is on `me`. Others may have been faster. Who has a group open knows that it is online. */
  met(uid: UserId): void {
    if (this.#kind === 'grp' && this.#presence.attached(uid)) return
    if (this.#muted?.has(uid) !== true) this.tellOther(uid, true)
  }

  /** A member has become hidden on `me`, or visible again. Who has no P here saw nobody before, and sees nobody now. */
  hid(uid: UserId, isHidden: boolean): void {
    if (this.#muted?.has(uid) !== true) this.tellOther(uid, !isHidden)
  }

  /** A member has lost P here, or has it again. Who is hidden on `me` sees nobody, and an `off` would say that somebody is there. */
  muted(uid: UserId, isMuted: boolean): void {
    if (!isMuted || this.#presence.agentOf(uid) !== undefined) this.tellOther(uid, !isMuted)
  }

  /** A full heap has no room for the grace: with its timers a group takes half as much again, and thousands may be left at once. */
  left(uid: UserId): void {
    this.#check(uid, this.#deps.isHeapFull?.() === true ? 0 : this.#deps.graceMs)
  }

  /** The user is gone for certain: no grace. */
  removed(uid: UserId): void {
    this.#check(uid, 0)
  }

  /** The user reads a channel. Nobody hears about readers. */
  isReader(uid: UserId): void {
    this.#announcer.forget(uid)
  }

  /** A node has reported again that the user is here. The owner before this one has told the others. */
  wasHere(uid: UserId): void {
    if (this.#inheriting !== null) {
      if (this.isOn(uid)) this.#announcer.assume(uid)
      if (this.isOn('topic')) this.#announcer.assume('topic')
    }
    this.#check(uid, 0)
  }

  /**
   * To be called when nodes report who is here and this owner does not know what others were told. The one before
   * may have announced users who went away with it. After the grace, when all nodes have reported, everybody is
   * told how it is.
   */
  inherit(): void {
    if (this.#kind !== 'p2p' && this.#kind !== 'grp') return
    this.#inheriting ??= this.#deps.grace.after(() => {
      this.#inheriting = null
      this.repeat()
    })
  }

  /**
   * A node reports anew who is there, so it may have missed something. Tells members again what was told last;
   * nodes pass on only what their sessions do not know.
   */
  repeat(): void {
    if (this.#inheriting !== null) return
    if (this.#kind === 'grp') this.#announcer.repeat('topic')
    this.tellAll()
    if (this.#kind === 'p2p') for (const uid of p2pUsers(this.#name)) this.#announcer.repeat(uid)
  }

  /** Sends all nodes the list of attached members. They compare it with what their clients know. */
  tellAll(): void {
    if (this.#kind !== 'grp') return
    const uids = [...this.#announcer.allOn].filter((on): on is UserId => on !== 'topic')
    const isEarly = this.#inheriting !== null
    this.#topic.publish([{ kind: 'present', uids, ...(isEarly && { isEarly }) }])
  }

  /** Takes note of a member's rights. Returns true if the member became visible or hidden by that. */
  learn(uid: UserId, mode: number): boolean {
    if (this.#kind === 'p2p') this.#checked = (this.#checked ?? uid) === uid ? uid : 'both'
    if (this.#kind === 'grp' && !this.#presence.isHere(uid)) return false
    const isMuted = !isSeeing(mode)
    if (isMuted === (this.#muted?.has(uid) === true)) return false
    this.#muted ??= new Set()
    if (isMuted) this.#muted.add(uid)
    else this.#muted.delete(uid)
    if (this.#kind === 'p2p') this.#announcer.check(uid, 0)
    return true
  }

  /** Tells a member's own sessions who is online, or that nobody is, when the member may not see it any more. */
  tellOther(uid: UserId, isSeeing: boolean): void {
    if (this.#kind !== 'p2p' && this.#kind !== 'grp') return
    const other = this.#kind === 'p2p' ? otherUser(this.#name, uid) : 'topic'
    const mayBelieveOn = !isSeeing && this.#inheriting !== null // the owner before may have said so
    if (!this.#announcer.isAnnounced(other) && !mayBelieveOn) return
    const notice = { onlyUser: uid, evenAttached: true }
    this.#topic.publish([pres('watchers', isSeeing ? 'on' : 'off', notice)])
  }

  /** A node has reported the program of a user. Others hear about it if it is another one. */
  agentChanged(uid: UserId, ua: string): void {
    if (!this.#announcer.isAnnounced(uid) || (this.#agents?.get(uid) ?? '') === ua) return
    this.#noteAgent(uid, ua)
    const event =
      this.#kind === 'p2p'
        ? pres('watchers', 'ua', { ...this.#toPeerOf(uid), ua })
        : pres('attached', 'ua', { src: uid, ua, needs: R, exceptUser: uid })
    this.#topic.publish([event])
  }

  #check(uid: UserId, ms: number): void {
    if (this.#kind !== 'p2p' && this.#kind !== 'grp') return
    if (this.#kind === 'grp') {
      if (this.#muted?.has(uid) === true && !this.#presence.isHere(uid)) this.#muted.delete(uid)
      this.#countHeads()
    }
    this.#announcer.check(uid, ms)
    if (this.#kind === 'grp') this.#announcer.check('topic', ms)
  }

  #countHeads(): void {
    const { attachedMembers } = this.#presence
    if (attachedMembers > (this.#isCrowd ? fewEnough : maxAnnounced) === this.#isCrowd) return
    this.#isCrowd = !this.#isCrowd
    sometimes(this.#isCrowd, 'owner: so many came to a group that nobody is told who')
    const concerned = this.#isCrowd ? this.#announcer.allOn : this.#presence.users
    // Most likely the owner before had a crowd, too. If not, the list at the end of the grace tells the nodes.
    const isSilent = this.#isCrowd && this.#inheriting !== null
    for (const subject of concerned) {
      if (subject === 'topic') continue
      if (isSilent) this.#announcer.forget(subject)
      else this.#announcer.check(subject, 0)
    }
  }

  isOn(subject: Subject): boolean {
    const presence = this.#presence
    if (subject === 'topic') return this.#kind === 'grp' && presence.attachedMembers > 0
    if (this.#kind === 'grp') return !this.#isCrowd && presence.isAttachedMember(subject)
    if (this.#checked !== 'both' && this.#checked !== subject) return false
    return presence.agentOf(subject) !== undefined && this.#muted?.has(subject) !== true
  }

  tell(subject: Subject, isOn: boolean): void {
    const what = isOn ? 'on' : 'off'
    const ua = subject !== 'topic' && isOn ? (this.#presence.agentOf(subject) ?? '') : ''
    if (subject !== 'topic') this.#noteAgent(subject, ua)
    if (subject === 'topic') {
      this.#topic.publish([pres('watchers', what, { needs: P, evenAttached: true })])
    } else if (this.#kind === 'grp') {
      const whom = { src: subject, needs: R, exceptUser: subject }
      this.#topic.publish([pres('attached', what, whom)])
    } else {
      this.#topic.publish([pres('watchers', what, { ...this.#toPeerOf(subject), ua })])
    }
  }

  #noteAgent(uid: UserId, ua: string): void {
    if (ua === '') this.#agents?.delete(uid)
    else (this.#agents ??= new SmallMap()).set(uid, ua)
  }

  #toPeerOf(uid: UserId): Partial<PresEvent> {
    return { onlyUser: otherUser(this.#name, uid), needs: P, evenAttached: true }
  }
}

function pres(
  to: PresEvent['to'],
  what: 'on' | 'off' | 'ua',
  fields: Partial<Omit<PresEvent, 'kind' | 'to' | 'what'>>,
): PresEvent {
  return { kind: 'pres', to, what, needs: 0, anyOf: 0, ...fields }
}

/** Members hear about others only with J and P. */
export function isSeeing(mode: number): boolean {
  return (mode & (J | P)) === (J | P)
}
