import { sometimes } from '../assert.ts'
import { P } from '../chat/access-mode.ts'
import type { SessionId } from '../chat/command.ts'
import type { DataEvent } from '../chat/event.ts'
import type { CtrlPart } from '../chat/replies.ts'
import { partitionOf } from '../ids/routing-key.ts'
import type { ErrorCode } from '../errors.ts'
import type { GroupId } from '../ids/group-id.ts'
import { clientTopicName, kindOf, meTopic } from '../ids/topic-name.ts'
import type { TopicName } from '../ids/topic-name.ts'
import type { UserId } from '../ids/user-id.ts'
import { limits } from '../limits.ts'
import type { Clock, Timers } from '../ports.ts'
import { AttachedTopics, noHeapRoom, tooManyAttached } from './attached-topics.ts'
import { Attachment } from './attachment.ts'
import type { Calls } from './calls.ts'
import type { AskEntity } from './cards.ts'
import type { Attached, Post, TopicMessage } from '../wire/topic-messages.ts'
import { topicKinds, expandData } from '../wire/topic-messages.ts'
import { LostChanges } from './lost-changes.ts'
import { LostDeletions } from './lost-deletions.ts'
import { ProxyTopic } from './proxy-topic.ts'
import type { ProxyDeps } from './proxy-deps.ts'
import { pullPage } from './reads.ts'
import { Pulls } from './pulls.ts'
import { modeMessage } from './render.ts'
import { Reports } from './reports.ts'
import type { Subscriber, TopicRequest } from './topics.ts'
import { WatchCalls } from './watch-calls.ts'
import { WatchCosts } from './watch-costs.ts'
import type { WatchCostsDeps } from './watch-costs.ts'
import { Watches } from './watches.ts'

/** Pause before an owner that did not answer is asked again, ms. */
const retryMs = 50
/** The same after it has failed on a topic. It may do so for good, and every listener of the topic asks again. */
const brokenRetryMs = 2_000
/**
 * The longest time that an answer to `{sub me}` waits for the owners of the user's topics, ms. Above:
 * it leaves without them.
 */
const maxWatchMs = 2_000

interface ProxiesDeps extends WatchCostsDeps {
  readonly partitions: number
  readonly post: Post
  readonly calls: Calls
  readonly ask: AskEntity
  readonly timers: Timers
  readonly backlogs: ProxyDeps['backlogs']
}

/**
 * The proxy topics of this node: which session is attached where, and who watches what. Keeps the
 * stream of each proxy attached to the topic's owner, whichever node that is.
 */
export class Proxies {
  readonly #count: number
  readonly #post: Post
  readonly #calls: Calls
  readonly #ask: AskEntity
  readonly #watches: Watches
  readonly #watchCalls: WatchCalls
  readonly #deps: ProxyDeps
  readonly #timers: Timers
  readonly #clock: Clock
  readonly #pulls: Pulls
  readonly #reports: Reports
  readonly #proxies = new Map<TopicName, ProxyTopic>()
  readonly #attached: AttachedTopics

  constructor(deps: ProxiesDeps) {
    this.#count = deps.partitions
    this.#post = deps.post
    this.#calls = deps.calls
    this.#ask = deps.ask
    const { clock, timers, calls } = deps
    this.#timers = timers
    this.#clock = clock
    this.#attached = new AttachedTopics(deps)
    this.#pulls = new Pulls(
      {
        clock,
        hasOwner: ({ partition }) => calls.ownerOf(partition) !== 0,
        page: (...asked) => pullPage(calls, ...asked),
      },
      timers,
      deps.metrics,
    )
    const lostDeletions = new LostDeletions(deps)
    this.#reports = new Reports({
      ...deps,
      answered: (proxy, [, , term, seq, modes]) => {
        if (proxy.isUnconfirmed) lostDeletions.compare(proxy, modes) // nothing else loses news
        proxy.attached(term, seq, modes)
        if (kindOf(proxy.name) === 'me') this.#watches.again(proxy.name as string as UserId)
      },
      later: (task, why) => this.#later(task, why),
    })
    this.#watchCalls = new WatchCalls({
      ...deps,
      isCurrent: (proxy) => this.#isCurrent(proxy),
      isWatching: (uid, topic) => this.#proxies.get(topic)?.watchers.has(uid) === true,
      tellOwner: (topic, message) => this.#tellOwner(topic, message),
      known: (uid, topic, isReader) => this.#watches.known(uid, topic, isReader),
      later: (task, why) => this.#later(task, why),
    })
    const lostChanges = new LostChanges({ ...deps, proxy: (topic) => this.get(topic) })
    this.#watches = new Watches({
      list: async (uid) => (await this.#ask(uid, { kind: 'list' })) as TopicName[] | undefined,
      watch: (topic, watcher, since) => this.#watchCalls.watch(this.#proxy(topic), watcher, since),
      unwatch: (topic, uid) => this.#unwatch(topic, uid),
      agent: (uid, ua) => void this.#ask(uid, { kind: 'agent', ua }),
      after: (ms, task) => void timers.after(ms, task),
      lostChanges,
      costs: new WatchCosts(deps),
      heapRoom: deps.heapRoom,
    })
    this.#deps = {
      now: () => clock.now(),
      backlogs: deps.backlogs,
      meSessions: (uid) => this.#meSessions(uid),
      translated: this.#watches.translated,
      isAttached: (sid, topic) => this.isAttached(sid, topic),
      doubt: (...about) => lostChanges.doubt(...about),
      catchUp: (topic, low, high) => this.#catchUp(topic, low, high),
      unlisted: (topic, deletion) => lostDeletions.fetch(topic, deletion),
      behind: (topic, attachment, missed) => this.#behind(topic, attachment, missed),
      numbersOnly: ({ name }, isEnough) =>
        this.#tellOwner(name, [topicKinds.numbersOnly, name, isEnough]),
      listChanged: (uid, { topic, gone, at }) => this.#watches.changed(uid, topic, gone, at),
      agentChanged: (uid, ua) => this.#watches.agentChanged(uid, ua),
      ownRights: (uid, mode) => this.#watches.hide(uid, (mode & P) === 0),
      seesOthers: (uid) => this.#proxies.get(meTopic(uid))?.rights.has(uid, P) === true,
      evicted: (subscriber, topic) => this.#evicted(subscriber, topic),
      idle: (topic) => this.#remove(topic),
    }
  }

  get size(): number {
    return this.#proxies.size
  }

  get(topic: TopicName): ProxyTopic | undefined {
    return this.#proxies.get(topic)
  }

  /** The same, when something is about to happen there. */
  used(topic: TopicName): ProxyTopic | undefined {
    const proxy = this.#proxies.get(topic)
    if (proxy !== undefined) this.#reports.use(proxy)
    return proxy
  }

  /** The sessions of this node that read the topic now. */
  attachedTo(topic: TopicName, needs: number): readonly Attachment[] {
    const proxy = this.#proxies.get(topic)
    const sessions = [...(proxy?.sessions.values() ?? [])]
    return sessions.filter(({ live, uid }) => live && proxy?.rights.allows(uid, needs, 0))
  }

  all(): Iterable<ProxyTopic> {
    return this.#proxies.values()
  }

  isAttached(sid: SessionId, topic: TopicName): boolean {
    return this.#proxies.get(topic)?.sessions.get(sid)?.live === true
  }

  isInChannel(sid: SessionId, topic: TopicName): boolean {
    return this.#proxies.get(topic)?.sessions.get(sid)?.isInChannel === true
  }

  /** A session is about to enter. What is streamed from now on waits for it. If there is no room for it, returns the answer. */
  arrive(from: Subscriber, request: TopicRequest): Attachment | CtrlPart {
    if (!this.#attached.fitsHeap(from, request.topic)) return noHeapRoom
    if (!this.#attached.add(from, request.topic)) return tooManyAttached
    const proxy = this.#proxy(request.topic)
    this.#reports.use(proxy)
    let attachment = proxy.sessions.get(from.sid)
    if (attachment === undefined) {
      attachment = new Attachment(from, request.asChan)
      proxy.sessions.set(from.sid, attachment)
    }
    attachment.asked++
    attachment.announcements = proxy.announcements
    return attachment
  }

  /** An answer lets the user in. Its rights count at once, also if the session must wait for something else. */
  granted({ topic, asChan }: TopicRequest, uid: UserId, attached: Attached): void {
    const [want, given, , isReader, term] = attached
    this.#proxies.get(topic)?.grant(term, uid, want, given, asChan || isReader)
  }

  /** The owner has let the session in. The answer holds the last message before its live stream. */
  entered(
    from: Subscriber,
    request: TopicRequest,
    attachment: Attachment,
    [, , seq, asChan, term, , isChannel = false, clear]: Attached,
    ts: number,
  ): void {
    attachment.asked--
    const proxy = this.#proxies.get(request.topic)
    const current = proxy?.sessions.get(from.sid)
    // The session may have gone before the owner had let it in.
    if (proxy === undefined || current === undefined) return this.#dropped(request.topic, from)
    if (current !== attachment) return // the session left and asked again, so the answer to the later request counts
    this.#reports.use(proxy)
    attachment.asChan = request.asChan || asChan
    attachment.isInChannel = isChannel
    if (!attachment.live) attachment.clear = clear ?? null
    attachment.resumes = request.cursor !== undefined
    const isFirst = !proxy.sessions.hasLive
    if (isFirst) proxy.members = null // what earlier sessions knew may have gone stale since
    proxy.enter(attachment, seq, ts, request.cursor)
    // The owner that let the session in has lost the topic, or has meanwhile had a report that lacks this session.
    const isLate = attachment.announcements !== proxy.announcements
    sometimes(isLate, 'topic: a session was let in while its owner was told who listens')
    if (isLate || term < this.#calls.termOf(proxy.partition)) this.#reports.repeat(proxy)
    if (isFirst && proxy.members?.beganUnsure === true) this.#reports.confirm(proxy, from)
  }

  /**
   * The owner let the session in to `me`: before it is told so, the owners of its topics hear of it, so
   * that it misses no news of what is published then. `ts`: when it was let in; `until`: when it must be
   * answered, monotonic ms.
   */
  watch(
    from: Subscriber,
    [want, given, , , , isAnother]: Attached,
    ts: number,
    until: number,
    ready: () => void,
  ): void {
    const me = this.#proxies.get(meTopic(from.uid))
    if (me?.sessions.has(from.sid) !== true) return ready() // it went away while the owner let it in
    me.known.confirm(from.uid, 0, ts)
    const isHidden = (want & given & P) === 0
    const left = until - this.#clock.monotonic()
    const withinMs = Math.max(0, Math.min(maxWatchMs, left / 2))
    this.#watches.arrive(from, { isAlone: isAnother !== true, isHidden, ts }, withinMs, ready)
  }

  /** The session asks for something. */
  acts(from: Subscriber): void {
    this.#watches.acts(from)
  }

  /** The owner did not let the session in, or nobody knows. */
  notEntered(from: Subscriber, topic: TopicName, attachment: Attachment): void {
    attachment.asked--
    const current = this.#proxies.get(topic)?.sessions.get(from.sid)
    // The session has gone. An attempt that was sent after that may have been carried out.
    if (current === undefined) return this.#dropped(topic, from)
    if (current === attachment && !attachment.live && attachment.asked === 0)
      this.depart(from.sid, topic)
  }

  /**
   * The owner has detached one session from one topic. The attachment stays while a later `{sub}`
   * is on its way.
   */
  expelled(sid: SessionId, topic: TopicName): void {
    const attachment = this.#proxies.get(topic)?.sessions.get(sid)
    if (attachment !== undefined && attachment.asked > 0) attachment.leave()
    else this.depart(sid, topic)
  }

  /** One session leaves one topic. */
  depart(sid: SessionId, topic: TopicName): void {
    // The owner of `me` notes when the user was last seen, but only if it knows of the session.
    const proxy = kindOf(topic) === 'me' ? this.used(topic) : this.#proxies.get(topic)
    const attachment = proxy?.leave(sid)
    if (attachment === undefined) return
    attachment.leave()
    // Also when it was not let in yet: an earlier `{sub}` of its may have been.
    this.#dropped(topic, attachment.subscriber)
    this.#detached(sid, attachment.uid, topic)
  }

  /** The session can take more again. */
  eased(sid: SessionId): void {
    this.#pulls.eased(sid)
  }

  /** The session is gone: detaches it everywhere. */
  forget(sid: SessionId): void {
    this.#pulls.forget(sid)
    for (const topic of this.#attached.of(sid)) this.depart(sid, topic)
  }

  /** Attaches the proxies of `partition` to its new owner. */
  ownerChanged(partition: GroupId): void {
    this.#watchCalls.ownerChanged(partition)
    this.#reports.ownerChanged(partition)
  }

  #unwatch(topic: TopicName, uid: UserId): void {
    const proxy = this.#proxies.get(topic)
    if (proxy !== undefined) this.#watchCalls.forget(proxy, uid)
    proxy?.unwatch(uid)
    this.#tellOwner(topic, [topicKinds.unwatch, topic, uid])
  }

  /** Turns from push to pull. The client learns this by a notice, or FanOut tells it on `me`. */
  #behind(topic: ProxyTopic, attachment: Attachment, missed: DataEvent | null): void {
    this.#pulls.begin(topic, attachment)
    const { subscriber, uid, asChan, since } = attachment
    if (missed !== null && subscriber.knowsNotices)
      subscriber.deliver(modeMessage(clientTopicName(topic.name, uid, asChan), 'pull', since))
  }

  #dropped(topic: TopicName, { sid, uid, userAgent, isBackground }: Subscriber): void {
    this.#tellOwner(topic, [topicKinds.dropped, topic, sid, uid, userAgent, isBackground])
  }

  /**
   * The owner has evicted the session, or the topic was deleted. The owner counts the sessions of a deleted topic until it is told.
   * And a report of this node, on its way at that moment, may have told it again that the session is here.
   */
  #evicted(subscriber: Subscriber, topic: TopicName): void {
    this.#dropped(topic, subscriber)
    this.#detached(subscriber.sid, subscriber.uid, topic)
  }

  #detached(sid: SessionId, uid: UserId, topic: TopicName): void {
    this.#attached.delete(sid, topic)
    if (kindOf(topic) === 'me' && this.#watches.depart(uid, sid))
      for (const waiting of this.#meSessions(uid)) waiting.dropNotices()
  }

  #proxy(topic: TopicName): ProxyTopic {
    let proxy = this.#proxies.get(topic)
    if (proxy === undefined) {
      proxy = new ProxyTopic(topic, partitionOf(topic, this.#count), this.#deps)
      this.#proxies.set(topic, proxy)
      this.#reports.add(proxy)
    }
    return proxy
  }

  #remove(proxy: ProxyTopic): void {
    if (this.#isCurrent(proxy)) this.#proxies.delete(proxy.name)
    this.#reports.remove(proxy)
    this.#deps.backlogs.recount(proxy, null)
  }

  /**
   * False for a proxy that everybody has left. Whatever still comes for it is ignored, because the
   * topic may have a new proxy.
   */
  #isCurrent(proxy: ProxyTopic): boolean {
    return this.#proxies.get(proxy.name) === proxy
  }

  #meSessions(uid: UserId): Iterable<Attachment> {
    return this.#proxies.get(meTopic(uid))?.sessions.values() ?? []
  }

  #catchUp(proxy: ProxyTopic, low: number, high: number): void {
    this.#calls.begin(proxy.partition, {
      make: (call) => [topicKinds.catchUp, call, proxy.name, low, high, limits.historyPageBytes],
      answered: (m) => {
        if (m[0] !== topicKinds.page) return 'more'
        if (!this.#isCurrent(proxy)) return 'done'
        this.#reports.use(proxy)
        if (proxy.isUnconfirmed) return 'done' // fetched again when the rights are known
        const [, , messages, cutAt] = m
        // Owners of an earlier version send complete pages only.
        const more = cutAt === undefined ? messages.length >= limits.maxHistoryPage : cutAt !== null
        proxy.caughtUp(messages.map(expandData), high, more, low)
        return 'done'
      },
      failed: (why) => {
        this.#later(() => {
          if (this.#isCurrent(proxy)) this.#catchUp(proxy, low, high) // held back until there is an owner again
        }, why)
      },
    })
  }

  /** A refusal may come at once. To ask again in the same turn could go on for ever. */
  #later(task: () => void, why?: ErrorCode): void {
    this.#timers.after(why === 'internal' ? brokenRetryMs : retryMs, task)
  }

  /** Sends a message that needs no answer. If it is lost, the owner learns the facts from the next report. */
  #tellOwner(topic: TopicName, message: TopicMessage): void {
    const owner = this.#calls.ownerOf(partitionOf(topic, this.#count))
    if (owner !== 0) this.#post(owner, message)
  }
}
