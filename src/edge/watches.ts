import { sometimes } from '../assert.ts'
import type { SessionId } from '../chat/command.ts'
import { kindOf } from '../ids/topic-name.ts'
import type { TopicName } from '../ids/topic-name.ts'
import type { UserId } from '../ids/user-id.ts'
import type { Watcher } from '../wire/topic-messages.ts'
import { isRoot } from './addressee.ts'
import type { HeapRoom } from './heap-room.ts'
import type { LostChanges } from './lost-changes.ts'
import type { Subscriber } from './topics.ts'
import { watchBytes } from './watch-costs.ts'
import type { WatchCosts } from './watch-costs.ts'

/** Pause before a user's list is read again after a failure, ms. */
const listRetryMs = 500
/** How long a user must work with another program before others hear about it, ms. */
const agentPauseMs = 5_000
/** Topics that leave a list before it was read, and are kept in mind. Above: if one returns unheard, apps are not told. */
const maxLeftEarly = 64

/** Topics of one user whose owners are told in one turn. A bot may have a hundred thousand. */
export const topicsPerTurn = 4_096

/** A user with a session on `me` here. */
interface Watching {
  readonly sessions: Map<SessionId, Subscriber>
  readonly topics: Set<TopicName>
  /** Topics whose owners have not confirmed the watch yet. */
  readonly unknown: Set<TopicName>
  /** Topics that the user reads as channels. Null: none. */
  channels: Set<TopicName> | null
  /** The whole list is in `topics`. From then on, what a reading finds otherwise is news that was lost. */
  isListed: boolean
  /** Until then: topics of which the sessions were told that they are gone, `maxLeftEarly` at most. Null: none. */
  leftEarly: Set<TopicName> | null
  /**
   * The program that others see: the one of the latest request, on whichever node. Empty: another node
   * knows it.
   */
  agent: string
  /** The program of the latest request, if others still see another one. */
  nextAgent: string | undefined
  /** What owners are told. It ends only when the user has paid. */
  isHidden: boolean
  wantsHidden: boolean
  /** How often all owners were to be told anew. Only the latest goes on. */
  renewals: number
  /** A renewal waits until the user has paid. */
  awaitsPayment: boolean
  /** The user wants to hear about all messages from then on, ms: also in topics that a later reading of the list finds. */
  readonly since: number
  /**
   * Topics that changed while the list is being read. The list may be older than these changes. Null if
   * it is not being read.
   */
  changed: Set<TopicName> | null
  /** To be called when the owners of all topics have confirmed the watch. */
  waiting: (() => void)[]
}

export interface WatchesDeps {
  /** Reads the names in the user's list. Undefined if they are not available now. */
  list(uid: UserId): Promise<readonly TopicName[] | undefined>
  /**
   * Tells the topic's owner. {@link Watches.known} is called when it has confirmed. The user is told
   * what has happened there from `since` on, ms.
   */
  watch(topic: TopicName, watcher: Watcher, since?: number): void
  unwatch(topic: TopicName, uid: UserId): void
  /** Tells all nodes of the user that the user works with that program. */
  agent(uid: UserId, userAgent: string): void
  after(ms: number, task: () => void): void
  readonly lostChanges: Pick<LostChanges, 'add' | 'entered' | 'forget'>
  readonly costs: Pick<WatchCosts, 'admits' | 'release' | 'charge' | 'whenPaid'>
  readonly heapRoom?: HeapRoom | undefined
}

/**
 * Users with a session on this node that is attached to `me`, and the topics in their lists, which
 * send them news. There is one watch for each user, topic and node, however many sessions the user
 * has.
 */
export class Watches {
  readonly #watchers = new Map<UserId, Watching>()
  readonly #deps: WatchesDeps
  /** Those of the users who have a session of another protocol on `me` here. */
  readonly translated = new Set<UserId>()

  constructor(deps: WatchesDeps) {
    this.#deps = deps
    deps.heapRoom?.whenFull((mayKeep) => this.#closeAbove(mayKeep))
  }

  get size(): number {
    return this.#watchers.size
  }

  /**
   * A session attaches to `me`, which the owner allowed at `ts`. `ready` is called when the session can
   * miss no news from then on, or after `withinMs`. `isAlone`: the user has no other session anywhere.
   * `isHidden`: others may not see the user.
   */
  arrive(
    session: Subscriber,
    it: { readonly isAlone: boolean; readonly isHidden: boolean; readonly ts: number },
    withinMs: number,
    ready: () => void,
  ): void {
    const { uid, sid, userAgent } = session
    let watching = this.#watchers.get(uid)
    if (watching === undefined) {
      watching = {
        sessions: new Map(),
        topics: new Set(),
        unknown: new Set(),
        channels: null,
        isListed: false,
        leftEarly: null,
        agent: it.isAlone ? userAgent : '',
        nextAgent: undefined,
        isHidden: it.isHidden,
        wantsHidden: it.isHidden,
        renewals: 0,
        awaitsPayment: false,
        since: it.ts,
        changed: null,
        waiting: [],
      }
      this.#watchers.set(uid, watching)
      this.#read(uid, watching)
    }
    const wasBackground = isAllBackground(watching)
    watching.sessions.set(sid, session)
    if (session.isTranslated === true) this.translated.add(uid)
    if (wasBackground && !session.isBackground) this.#renew(uid, watching)
    this.#whenKnown(watching, withinMs, ready)
  }

  /** True if it was the last session, so that the user's watches have ended. */
  depart(uid: UserId, sid: SessionId): boolean {
    const watching = this.#watchers.get(uid)
    if (watching === undefined) return false
    watching.sessions.delete(sid)
    if (this.translated.has(uid) && !hasTranslated(watching)) this.translated.delete(uid)
    if (watching.sessions.size > 0) return false
    this.#watchers.delete(uid)
    this.#deps.costs.release(uid)
    // Only now: a crowd that comes must not get into debt for it.
    this.#deps.costs.charge(uid, 'watch', watching.topics.size)
    for (const topic of watching.topics) this.#deps.unwatch(topic, uid)
    this.#allKnown(watching)
    return true
  }

  /** A session has sent a request. Others see the program of the latest one. */
  acts({ uid, sid, userAgent }: Subscriber): void {
    const watching = this.#watchers.get(uid)
    if (watching === undefined) return
    const isWaiting = watching.nextAgent !== undefined
    if (!isWaiting && watching.agent === userAgent) return
    if (!watching.sessions.has(sid)) return
    watching.nextAgent = userAgent
    if (isWaiting) return
    this.#deps.after(agentPauseMs, () => {
      const next = watching.nextAgent
      watching.nextAgent = undefined
      if (next === undefined || next === watching.agent) return
      if (this.#watchers.get(uid) === watching) this.#deps.agent(uid, next)
    })
  }

  /** The user works with that program now, on this node or another. */
  agentChanged(uid: UserId, userAgent: string): void {
    const watching = this.#watchers.get(uid)
    if (watching === undefined) return
    watching.agent = userAgent
    this.#renew(uid, watching)
  }

  /** The user has become hidden, or visible again. Hiding waits for no debt. */
  hide(uid: UserId, isHidden: boolean): void {
    const watching = this.#watchers.get(uid)
    if (watching === undefined || watching.wantsHidden === isHidden) return
    watching.wantsHidden = isHidden
    if (!isHidden) this.#renew(uid, watching)
    else if (!watching.isHidden) this.#tellFace(uid, watching)
  }

  /** The user's own topic says that the list has changed. `at`: when, by the clock of that topic's owner. */
  changed(uid: UserId, topic: TopicName, gone: boolean, at?: number): void {
    const watching = this.#watchers.get(uid)
    if (watching === undefined) return
    watching.changed?.add(topic)
    watching.channels?.delete(topic)
    // Also before `isListed`: a long list is taken in turns, and a reading may overtake this news.
    const isWatched = watching.topics.has(topic)
    if (!gone) this.#deps.lostChanges.entered(uid, topic, isWatched)
    this.#deps.lostChanges.forget(uid, topic)
    if (gone) {
      if (!watching.isListed && (watching.leftEarly ??= new Set()).size < maxLeftEarly)
        watching.leftEarly.add(topic)
      if (watching.topics.delete(topic)) this.#deps.unwatch(topic, uid)
      this.known(uid, topic)
    } else if (
      !watching.topics.has(topic) &&
      this.#makeRoom(uid, watching, watching.topics.size + 1)
    )
      this.#add(uid, watching, topic, at, true)
  }

  /** The topic's owner has confirmed the watch. `isReader`: the user reads it as a channel. */
  known(uid: UserId, topic: TopicName, isReader = false): void {
    const watching = this.#watchers.get(uid)
    if (watching === undefined) return
    if (isReader && watching.topics.has(topic)) (watching.channels ??= new Set()).add(topic)
    watching.unknown.delete(topic)
    this.#allKnown(watching)
  }

  /** The stream of the user's own topic was interrupted, so changes of the list may be missing. */
  again(uid: UserId): void {
    const watching = this.#watchers.get(uid)
    if (watching !== undefined) this.#read(uid, watching)
  }

  #read(uid: UserId, watching: Watching): void {
    const changed = new Set<TopicName>()
    watching.changed = changed
    const again = (): void => this.#deps.after(listRetryMs, () => this.again(uid))
    this.#deps.list(uid).then((topics) => {
      this.#deps.costs.charge(uid, 'listed', topics?.length ?? 0)
      if (watching.changed !== changed) return // the list is being read again
      if (topics === undefined) again()
      else this.#listed(uid, watching, new Set(topics), changed)
    }, again)
  }

  #listed(
    uid: UserId,
    watching: Watching,
    topics: ReadonlySet<TopicName>,
    changed: ReadonlySet<TopicName>,
  ): void {
    if (this.#watchers.get(uid) !== watching) return // the user is gone meanwhile
    if (!this.#makeRoom(uid, watching, topics.size)) return
    for (const topic of watching.topics) {
      if (topics.has(topic) || changed.has(topic)) continue
      watching.topics.delete(topic)
      watching.unknown.delete(topic)
      this.#deps.unwatch(topic, uid)
      const wasReader = watching.channels?.delete(topic) === true
      if (watching.isListed) this.#deps.lostChanges.add({ uid, topic, gone: true, wasReader })
    }
    this.#inTurns(topics.values(), {
      isWanted: () => this.#watchers.get(uid) === watching && watching.changed === changed,
      each: (topic) => {
        if (changed.has(topic)) return
        const isNews = watching.isListed || watching.leftEarly?.has(topic) === true
        if (isNews && !watching.topics.has(topic))
          this.#deps.lostChanges.add({ uid, topic, gone: false })
        this.#add(uid, watching, topic, watching.since, isNews)
      },
      done: () => {
        watching.isListed = true
        watching.leftEarly = null
        watching.changed = null
        this.#allKnown(watching)
      },
    })
  }

  /** False: the node has no room for so many topics. The user's sessions would miss news, so they are closed. */
  #makeRoom(uid: UserId, watching: Watching, topics: number): boolean {
    if (hasRoot(watching)) return true
    // Who has their list keeps it until they are closed: it is read again at each failover, and strangers can add to it.
    const fitsHeap =
      watching.isListed || this.#deps.heapRoom?.admits(topics, topics * watchBytes) !== false
    if (fitsHeap && this.#deps.costs.admits(uid, topics)) return true
    closeSessions(watching)
    return false
  }

  #closeAbove(mayKeep: number): number {
    const heavy = [...this.#watchers.values()].filter(
      (it) => it.topics.size > mayKeep && !hasRoot(it),
    )
    for (const watching of heavy) closeSessions(watching)
    return heavy.length
  }

  /** `isNew`: the user's sessions have had their list without this topic, so the owner of a p2p must say who is online. */
  #add(
    uid: UserId,
    watching: Watching,
    topic: TopicName,
    since: number | undefined,
    isNew: boolean,
  ): void {
    if (watching.topics.has(topic)) return
    watching.topics.add(topic)
    watching.unknown.add(topic)
    const face = faceOf(uid, watching)
    const asks = isNew && kindOf(topic) === 'p2p'
    this.#deps.watch(topic, asks ? [uid, face[1], face[2] ?? 'shown', true] : face, since)
  }

  /** A request on another node can cause this, and does not wait there for the user's debt here. */
  #renew(uid: UserId, watching: Watching): void {
    if (watching.awaitsPayment) return
    watching.awaitsPayment = true
    this.#deps.costs.whenPaid(uid, () => {
      watching.awaitsPayment = false
      if (this.#watchers.get(uid) === watching) this.#tellFace(uid, watching)
    })
  }

  /** Tells all owners what others may see of the user now. */
  #tellFace(uid: UserId, watching: Watching): void {
    this.#deps.costs.charge(uid, 'watch', watching.topics.size)
    watching.isHidden = watching.wantsHidden
    const face = faceOf(uid, watching)
    const renewal = ++watching.renewals
    this.#inTurns([...watching.topics].values(), {
      isWanted: () => this.#watchers.get(uid) === watching && watching.renewals === renewal,
      each: (topic) => watching.topics.has(topic) && this.#deps.watch(topic, face),
    })
  }

  /** The first topics at once, and the others in later turns for as long as that is wanted. */
  #inTurns(
    topics: Iterator<TopicName, undefined>,
    work: { isWanted(): boolean; each(topic: TopicName): unknown; done?(): void },
  ): void {
    if (!work.isWanted()) return
    for (let n = 0; n < topicsPerTurn; n++) {
      const { done, value } = topics.next()
      if (done === true) return work.done?.()
      work.each(value)
    }
    this.#deps.after(1, () => this.#inTurns(topics, work))
  }

  #whenKnown(watching: Watching, withinMs: number, ready: () => void): void {
    let isOver = false
    const once = (): void => {
      if (isOver) return
      isOver = true
      ready()
    }
    watching.waiting.push(once)
    this.#allKnown(watching)
    if (isOver) return
    this.#deps.after(withinMs, () => {
      sometimes(!isOver, 'topic: somebody came to `me` before all their topics knew')
      once()
    })
  }

  #allKnown(watching: Watching): void {
    const isHere = watching.sessions.size > 0
    if (isHere && (watching.changed !== null || watching.unknown.size > 0)) return
    for (const ready of watching.waiting.splice(0)) ready()
  }
}

function hasRoot({ sessions }: Watching): boolean {
  return [...sessions.values()].some(isRoot)
}

function closeSessions({ sessions }: Watching): void {
  for (const session of sessions.values()) session.tooSlow?.()
}

function faceOf(uid: UserId, watching: Watching): Watcher {
  const { agent } = watching
  if (watching.isHidden) return [uid, agent, 'hidden']
  return isAllBackground(watching) ? [uid, agent, 'later'] : [uid, agent]
}

function isAllBackground({ sessions }: Watching): boolean {
  return sessions.size > 0 && [...sessions.values()].every(({ isBackground }) => isBackground)
}

function hasTranslated({ sessions }: Watching): boolean {
  for (const { isTranslated } of sessions.values()) if (isTranslated === true) return true
  return false
}
