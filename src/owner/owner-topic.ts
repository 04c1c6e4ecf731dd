import { sometimes } from '../assert.ts'
import type { SessionId } from '../chat/command.ts'
import type { ModesEvent, TopicEvent } from '../chat/event.ts'
import type { Outcome } from '../chat/outcome.ts'
import type { NodeIndex } from '../ids/node-index.ts'
import { kindOf } from '../ids/topic-name.ts'
import type { TopicName } from '../ids/topic-name.ts'
import type { UserId } from '../ids/user-id.ts'
import type { Cancel } from '../ports.ts'
import type { Interest, PageMessage, Watcher } from '../wire/topic-messages.ts'
import { flat } from '../wire/topic-messages.ts'
import { CallWatch } from './call-watch.ts'
import type { Grace, GraceDeps } from './grace.ts'
import { isSeeing, OnlineNotices } from './online-notices.ts'
import type { OnlineNoticesDeps } from './online-notices.ts'
import { Presence } from './presence.ts'
import type { Watching } from './presence.ts'

/** How a session is let in, as the rules say. */
type Attach = NonNullable<Outcome['attach']>

/** True for readers of channels and visitors: nobody is told when they come and go. */
export function isUnseen({ asChan, isVisit }: Attach): boolean {
  return asChan === true || isVisit === true
}

/** An answer that lets a user in, and has not left yet. */
interface Admission {
  readonly uid: UserId
  attach: Attach
}

export interface OwnerTopicDeps extends GraceDeps, OnlineNoticesDeps {
  /** That of its partition. */
  readonly grace: Grace
  /** There is something to send. */
  gathered(topic: OwnerTopic): void
  /** The last session of a user has left their `me`. `userAgent`: null if all were in the background. */
  seen(uid: UserId, userAgent: string | null): void
  /** A call between the two users of the topic must end. */
  endCall(topic: TopicName, seq: number, isLate: boolean, tooBusy: () => void): void
}

/**
 * A topic at its owner, apart from its rules: which nodes listen, and which events they must get.
 * Events are collected while releases run, and go to each node in one message.
 */
export class OwnerTopic {
  readonly name: TopicName
  readonly presence = new Presence()
  /** Set by OwnerTopics: how many breaks of links it has heard of. */
  knownBreaks = 0
  readonly #notices: OnlineNotices
  /** Null until there is a call. */
  #calls: CallWatch | null = null
  readonly #deps: OwnerTopicDeps
  /** The timers after which the ghosts of a node expire. */
  #expiring: Map<NodeIndex, Cancel> | null = null
  /** Null: none. An empty list would grow old, and keep all that it ever held until V8 collects all garbage. */
  #events: (TopicEvent | PageMessage)[] | null = null
  /** Nodes where perhaps nobody listens any more. They still get the collected events. */
  #leaving: Set<NodeIndex> | null = null
  /** Null: none, as in most topics. */
  #admissions: Set<Admission> | null = null
  /** On `me`: the program of the latest session that has left from the foreground, until the last session leaves. */
  #lastAgent: string | null = null

  constructor(name: TopicName, deps: OwnerTopicDeps) {
    this.name = name
    this.#deps = deps
    this.#notices = new OnlineNotices(this, deps)
  }

  close(): void {
    for (const cancel of this.#expiring?.values() ?? []) cancel()
    this.#expiring = null
    this.#notices.close()
    this.#calls?.close()
  }

  get isIdle(): boolean {
    if (!this.presence.isEmpty || this.#events !== null) return false
    return (
      (this.#expiring?.size ?? 0) === 0 && this.#notices.isIdle && this.#calls?.isIdle !== false
    )
  }

  // --- the stream ---

  publish(events: readonly TopicEvent[]): void {
    for (const event of events) {
      if (event.kind === 'call') {
        this.#calls ??= this.#newCallWatch()
        this.#calls.follow(event)
        continue
      }
      if (event.kind === 'account') continue
      if (event.kind === 'visits-end') {
        this.#evictVisitors()
        continue
      }
      if (event.kind === 'closed') this.#admissions = null
      if (!this.presence.isEmpty) {
        this.#events ??= []
        this.#events.push(event.kind === 'data' ? flat(event) : event)
      }
      if (event.kind === 'modes') {
        this.#correct(event)
        this.presence.reads(event.uid, event.reader === true)
        const mode = event.member ? event.want & event.given : 0
        if (this.#notices.learn(event.uid, mode) && event.member) {
          this.#notices.muted(event.uid, !isSeeing(mode))
        }
        this.presence.rightsChanged()
      } else if (event.kind === 'evict') this.evict(event.uid)
    }
    if (events.length > 0) this.#deps.gathered(this)
  }

  /** An open group is no channel, so all who are unseen there visit it. */
  #evictVisitors(): void {
    const visitors = [...this.presence.users].filter((uid) => this.presence.isReader(uid))
    this.publish(visitors.map((uid) => ({ kind: 'evict', uid, unsub: false })))
  }

  take(): readonly (TopicEvent | PageMessage)[] {
    const events = this.#events
    this.#events = null
    return events ?? []
  }

  /**
   * Stops the stream to a node where nobody listens. The node still gets what is collected by now:
   * this may say that its last session was evicted, which it would not learn otherwise.
   */
  trim(node: NodeIndex): void {
    this.#leaving ??= new Set()
    this.#leaving.add(node)
    this.#deps.gathered(this)
  }

  /** The node gets the events of this turn, although it has not said that somebody listens there. */
  include(node: NodeIndex): void {
    if (this.presence.isStreamedTo(node)) return
    this.presence.listen(node)
    this.trim(node)
  }

  /** The collected events were sent. */
  sent(): void {
    if (this.#leaving === null) return
    for (const node of this.#leaving) this.presence.trim(node)
    this.#leaving = null
  }

  // --- who is here ---

  /** True if others see the user as online: attached to the group, or on `me` for a p2p topic. */
  online(uid: UserId): boolean {
    return this.#notices.isOnline(uid)
  }

  /** True if anybody is attached. Of a group: if members were last told so, because only a change of that is told later. */
  get isActive(): boolean {
    return kindOf(this.name) === 'grp' ? this.#notices.isOnline('topic') : this.presence.active
  }

  /** `reader`: the session reads a channel or visits. Nobody is told when such sessions come and go. */
  attach(
    node: NodeIndex,
    sid: SessionId,
    uid: UserId,
    reader: boolean,
    isBackground: boolean,
  ): void {
    const isFirst = !this.presence.hasSessions(node)
    this.presence.attach(node, sid, uid, reader)
    this.#notices.came(uid, isBackground)
    if (isFirst) this.#notices.tellAll()
  }

  /**
   * An answer that lets the user in must wait. Call the result when it leaves: it returns the rights as
   * they are then. The node takes those in an answer for newer than all that it has heard. Null: the topic was
   * deleted meanwhile.
   */
  letIn(uid: UserId, attach: Attach): () => Attach | null {
    const admission: Admission = { uid, attach }
    this.#admissions ??= new Set()
    this.#admissions.add(admission)
    return () => {
      if (this.#admissions?.delete(admission) !== true) return null
      if (this.#admissions.size === 0) this.#admissions = null
      return admission.attach
    }
  }

  #correct({ uid, want, given }: ModesEvent): void {
    for (const admission of this.#admissions ?? []) {
      if (admission.uid === uid) admission.attach = { ...admission.attach, want, given }
    }
  }

  detach(node: NodeIndex, sid: SessionId, uid: UserId, userAgent = '', isBackground = false): void {
    const wasHere = this.presence.detach(node, sid)
    if (wasHere) this.#noteSeen(uid, isBackground ? null : userAgent)
    this.#notices.left(uid)
    this.#calls?.left(sid)
    this.trim(node)
  }

  /** A session has left. `userAgent`: null if it was in the background, where nobody sees it. */
  #noteSeen(uid: UserId, userAgent: string | null): void {
    if (kindOf(this.name) !== 'me') return
    this.#lastAgent = userAgent ?? this.#lastAgent
    if (this.presence.attached(uid)) return
    this.#deps.seen(uid, this.#lastAgent)
    this.#lastAgent = null
  }

  missedHangUp(sid: SessionId, seq: number): void {
    this.#calls?.missedHangUp(sid, seq)
  }

  /** All sessions of a user are detached. */
  evict(uid: UserId): void {
    this.presence.evict(uid)
    this.#notices.removed(uid)
    this.#calls?.check()
  }

  /** The rules have confirmed a watcher of that node, who may be gone by now. `before`: what the node said before. */
  watched(
    node: NodeIndex,
    [uid, ua, visibility, isNew]: Watcher,
    before: Watching | undefined,
  ): void {
    if (!this.presence.watches(node, uid)) return
    const isHidden = visibility === 'hidden'
    if (isHidden) this.#notices.removed(uid)
    else this.#notices.came(uid, visibility === 'later')
    if (isNew === true) this.#notices.met(uid)
    if (before === undefined) return
    if (before.isHidden !== isHidden) this.#notices.hid(uid, isHidden)
    else if (!isHidden && ua !== '') this.#notices.agentChanged(uid, ua)
  }

  unwatch(node: NodeIndex, uid: UserId): void {
    this.presence.unwatch(node, uid)
    this.#notices.left(uid)
    this.trim(node)
  }

  /**
   * An edge reports anew who is there. `isInherited`: another owner knew more about the topic, or this one has
   * forgotten it.
   */
  retell(
    node: NodeIndex,
    sids: Interest[3],
    watchers: readonly Watcher[],
    isInherited: boolean,
  ): void {
    if (this.presence.retell(node, sids, watchers)) this.#expireSoon(node)
    else this.#keep(node)
    if (isInherited) this.#notices.inherit()
    // All may have left while the report waited for an owner.
    if (sids.length === 0 && watchers.length === 0) this.trim(node)
  }

  /**
   * The rules have told the rights of all in a report. Only now is it known whom others may see: not readers, visitors
   * and those without P. Who was there before is not announced again.
   */
  reported(sids: Interest[3], watchers: readonly Watcher[]): void {
    for (const [uid, , visibility, isNew] of watchers) {
      if (isNew === true) this.#notices.came(uid, visibility === 'later')
      else this.#notices.wasHere(uid)
    }
    for (const [, uid] of sids) this.#notices.wasHere(uid)
    this.#notices.repeat()
  }

  /** The rules have told the rights of a user who listens on some node. */
  knows(uid: UserId, mode: number, reader: boolean): void {
    this.presence.reads(uid, reader)
    if (reader) this.#notices.isReader(uid)
    this.#notices.learn(uid, mode)
  }

  /**
   * The link to a node broke. Its users count as gone after the grace period, unless the node
   * reports them again.
   */
  nodeDown(node: NodeIndex): void {
    if (!this.presence.isStreamedTo(node)) return
    if (this.presence.orphan(node)) this.#expireSoon(node)
    else this.#deps.gathered(this)
  }

  #expireSoon(node: NodeIndex): void {
    this.#keep(node)
    const expire = (): void => {
      this.#expiring?.delete(node)
      const users = this.presence.expire(node)
      sometimes(users.size > 0, 'topic: ghosts of a node expired')
      for (const uid of users) {
        this.#noteSeen(uid, '')
        this.#notices.removed(uid)
      }
      this.#calls?.check()
      this.#deps.gathered(this)
    }
    this.#expiring ??= new Map()
    this.#expiring.set(node, this.#deps.grace.after(expire))
  }

  #newCallWatch(): CallWatch {
    return new CallWatch({
      ...this.#deps,
      isHere: ({ node, sid }) => this.presence.holds(node, sid),
      end: (...ending) => this.#deps.endCall(this.name, ...ending),
    })
  }

  #keep(node: NodeIndex): void {
    this.#expiring?.get(node)?.()
    this.#expiring?.delete(node)
  }
}
