import type { ErrorCode } from '../errors.ts'
import type { GroupId } from '../ids/group-id.ts'
import type { TopicName } from '../ids/topic-name.ts'
import type { UserId } from '../ids/user-id.ts'
import { FairQueue, limits } from '../limits.ts'
import type { EndTask } from '../limits.ts'
import type { Clock, Metrics } from '../ports.ts'
import { expandData, topicKinds } from '../wire/topic-messages.ts'
import type { TopicMessage, Watcher } from '../wire/topic-messages.ts'
import type { Calls } from './calls.ts'
import { tellToFetch } from './lost-news.ts'
import type { ProxyTopic } from './proxy-topic.ts'

/**
 * Calls of one node that tell owners who watches their topics. Above: they wait, and users take turns.
 * When a crowd comes back, every other call stands behind these, and each may need rows from the disk.
 */
export const maxWatchCalls = 1_000

export interface WatchCallsDeps {
  readonly calls: Calls
  readonly clock: Clock
  readonly metrics: Metrics
  /** False for a proxy that everybody has left. */
  isCurrent(proxy: ProxyTopic): boolean
  /** True if the user watches the topic now, through whichever proxy. */
  isWatching(uid: UserId, topic: TopicName): boolean
  tellOwner(topic: TopicName, message: TopicMessage): void
  /** The owner knows the watcher, or cannot read the topic. `isReader`: they read it as a channel. */
  known(uid: UserId, topic: TopicName, isReader?: boolean): void
  /** Runs a task after a pause that fits the reason why a call has failed. */
  later(task: () => void, why?: ErrorCode): void
}

interface Waiting {
  readonly proxy: ProxyTopic
  readonly watcher: Watcher
  readonly since: number | undefined
}

/** Tells the owners of topics which users on this node watch them. */
export class WatchCalls {
  readonly #deps: WatchCallsDeps
  readonly #queue: FairQueue<UserId>
  /** By user and topic. A later call takes the place of one that waits: users can ask for them faster than owners answer. */
  readonly #waiting = new Map<string, Waiting>()
  /** Those of them whose partition has no owner. As calls they could take all places from the other partitions. */
  readonly #ownerless = new Map<GroupId, Map<string, UserId>>()

  constructor(deps: WatchCallsDeps) {
    this.#deps = deps
    const waiting = deps.metrics.gauge(
      'watch_calls_waiting',
      'Topics whose owners will hear later who watches them, because too many such calls are open',
    )
    this.#queue = new FairQueue(maxWatchCalls, waiting)
  }

  /** `since`, ms: the user is told about a latest message from then on, and about a later change of their row. */
  watch(proxy: ProxyTopic, latest: Watcher, since?: number): void {
    const [uid, ua, visibility = 'shown'] = latest
    const key = keyOf(uid, proxy)
    const before = this.#waiting.get(key)
    const earlier = before?.proxy === proxy ? before : undefined
    // The user's list may overtake a call that waits. Then the owner must say who has come since.
    const isNew = earlier?.watcher[3] === true || this.#queue.isFull
    const watcher: Watcher = isNew ? [uid, ua, visibility, true] : latest
    proxy.watch(watcher)
    this.#waiting.set(key, { proxy, watcher, since: since ?? earlier?.since })
    if (before === undefined) this.#enqueue(uid, key)
  }

  /** The user watches the topic no longer. */
  forget(proxy: ProxyTopic, uid: UserId): void {
    const key = keyOf(uid, proxy)
    if (this.#ownerless.get(proxy.partition)?.delete(key) === true) this.#waiting.delete(key)
  }

  /** The partition has an owner again. */
  ownerChanged(partition: GroupId): void {
    const ownerless = this.#ownerless.get(partition) ?? []
    this.#ownerless.delete(partition)
    for (const [key, uid] of ownerless) this.#enqueue(uid, key)
  }

  #enqueue(uid: UserId, key: string): void {
    this.#queue.add(uid, (done) => {
      const it = this.#waiting.get(key)
      this.#waiting.delete(key)
      // They went while the call waited. The owner never heard of them.
      if (it?.proxy.watchers.has(uid) !== true) return done()
      const { partition } = it.proxy
      if (this.#deps.calls.ownerOf(partition) !== 0)
        return this.#call(it.proxy, it.watcher, it.since, done)
      const ownerless = this.#ownerless.get(partition) ?? new Map<string, UserId>()
      this.#ownerless.set(partition, ownerless.set(key, uid))
      this.#waiting.set(key, it)
      done()
    })
  }

  #call(proxy: ProxyTopic, watcher: Watcher, since: number | undefined, done: EndTask): void {
    const [uid, , , isNew = false] = watcher
    const deps = this.#deps
    deps.calls.begin(proxy.partition, {
      make: (call) => {
        // An attempt that is repeated may come behind a later watch, and must not undo it.
        const [, ua, visibility = 'shown'] = proxy.watchers.get(uid) ?? watcher
        const term = deps.calls.termOf(proxy.partition)
        return [topicKinds.watch, call, proxy.name, uid, ua, visibility, isNew, term]
      },
      answered: (m) => {
        if (m[0] !== topicKinds.interested) return 'more'
        done()
        const [, , term, seq, modes, touched = 0, updated = 0] = m
        if (deps.isCurrent(proxy)) proxy.watched(term, seq, modes)
        this.#takeBackIfGone(proxy.name, uid)
        deps.known(uid, proxy.name, modes[0]?.[4])
        if (since === undefined) return 'done'
        // Apps may have fetched the row, or the card of the other user, before the owner knew that they listen.
        // A change by a wrong clock would be news at each login.
        const isChanged = updated > since && updated <= deps.clock.now() + limits.maxClockAheadMs
        if (isChanged && deps.isCurrent(proxy)) tellToFetch(proxy, uid)
        if (touched >= since) this.#tellLast(proxy, uid, seq, since)
        return 'done'
      },
      failed: (why) => {
        done()
        if (why === 'internal') deps.known(uid, proxy.name) // no news will come of it
        this.#takeBackIfGone(proxy.name, uid) // an owner counts a watcher also if it refuses, or answers too late
        deps.later(() => {
          // A later call has told the owner, but has not asked what the user has missed.
          const latest = proxy.watchers.get(uid)
          if (latest === watcher || (latest !== undefined && since !== undefined))
            this.watch(proxy, latest, since)
        }, why)
      },
    })
  }

  /** They may have gone while the owner was not known, or had not heard of them. Who has come back since may have a new proxy. */
  #takeBackIfGone(topic: TopicName, uid: UserId): void {
    if (!this.#deps.isWatching(uid, topic))
      this.#deps.tellOwner(topic, [topicKinds.unwatch, topic, uid])
  }

  /** The topic is new to the user. A message may have come before its owner knew that they listen. */
  #tellLast(proxy: ProxyTopic, uid: UserId, seq: number, since: number): void {
    this.#deps.calls.begin(proxy.partition, {
      make: (call) => [topicKinds.catchUp, call, proxy.name, seq, seq + 1, limits.historyPageBytes],
      answered: (m) => {
        if (m[0] !== topicKinds.page) return 'more'
        const [message] = m[2]
        if (message === undefined || !this.#deps.isCurrent(proxy)) return 'done'
        if (message[2] >= since) proxy.tellNews(uid, expandData(message))
        return 'done'
      },
      failed: (why) => {
        // Otherwise the topic has had no owner for long. Its row in the list says the same.
        if (why !== 'queue-full') return
        this.#deps.later(() => {
          // The stream has told of any later message.
          const isDue = proxy.watchers.has(uid) && proxy.cursor <= seq
          if (isDue && this.#deps.isCurrent(proxy)) this.#tellLast(proxy, uid, seq, since)
        }, why)
      },
    })
  }
}

function keyOf(uid: UserId, { name }: ProxyTopic): string {
  return `${uid} ${name}`
}
