import type { SessionId } from '../chat/command.ts'
import { notNow } from '../chat/replies.ts'
import { kindOf } from '../ids/topic-name.ts'
import type { TopicName } from '../ids/topic-name.ts'
import type { UserId } from '../ids/user-id.ts'
import { countUse, MemoryShare, SeldomLines } from '../limits.ts'
import type { Counter, Logger } from '../ports.ts'
import { isRoot } from './addressee.ts'
import type { HeapRoom } from './heap-room.ts'
import type { Subscriber } from './topics.ts'
import { uncountedTopics, watchBytes } from './watch-costs.ts'
import type { WatchCostsDeps } from './watch-costs.ts'

/** Not final: room comes back when a lost connection of the user is found dead, or when others leave. */
export const tooManyAttached = notNow(
  'your sessions are attached to more topics than this node has memory for; {leave} some or close sessions, or ask its operator for a larger heap',
)

export const noHeapRoom = notNow(
  'the memory of the server is nearly full; {leave} some topics, try again later, or ask its operator for a larger heap',
)

/** So many attachments of each session do not count: `me` and a room. All visitors of a page may share one user. */
export const ownTopics = 2

interface Attaching {
  readonly from: Subscriber
  readonly topics: Set<TopicName>
  /** Null: root. */
  readonly payer: UserId | null
}

/**
 * The topics to which each session is attached, or soon will be. All sessions of a user count together, and what they
 * have beyond `uncountedTopics` shares a bound of memory (P10). An attachment has the price of a watch: both need a proxy.
 */
export class AttachedTopics {
  readonly #sessions = new Map<SessionId, Attaching>()
  readonly #counts = new Map<UserId, number>()
  readonly #memory: MemoryShare
  readonly #refused: Counter
  readonly #logger: Logger
  readonly #lines: SeldomLines
  readonly #heapRoom: HeapRoom | undefined

  constructor({
    clock,
    logger,
    metrics,
    longAnswerBytes = Infinity,
    heapRoom,
  }: Omit<WatchCostsDeps, 'debts'>) {
    this.#logger = logger
    this.#heapRoom = heapRoom
    heapRoom?.whenFull((mayKeep) => this.#closeAbove(mayKeep))
    this.#lines = new SeldomLines(clock)
    this.#memory = new MemoryShare(
      2 * longAnswerBytes,
      metrics.gauge('attached_bytes', 'Memory for users who are attached to very many topics'),
    )
    this.#refused = metrics.counter(
      'attached_refusals_total',
      'Requests to attach that got 503, because their user is attached to very many topics',
    )
  }

  of(sid: SessionId): TopicName[] {
    return [...(this.#sessions.get(sid)?.topics ?? [])]
  }

  /** False: a heap is too full. The own topics of a session fit until it is full to the brim. */
  fitsHeap(from: Subscriber, topic: TopicName): boolean {
    const topics = this.#sessions.get(from.sid)?.topics
    if (isRoot(from) || topics?.has(topic) === true) return true
    if (this.#heapRoom?.admitsAny() === false) return false
    if ((topics?.size ?? 0) < ownTopics || kindOf(topic) === 'me') return true
    return this.#heapRoom?.admits(1 + (this.#counts.get(from.uid) ?? 0)) ?? true
  }

  /** False: there is no room. A session always finds some on `me`, so the user's other devices still get news. */
  add(from: Subscriber, topic: TopicName): boolean {
    const session = this.#sessions.get(from.sid) ?? {
      from,
      topics: new Set(),
      payer: isRoot(from) ? null : from.uid,
    }
    if (session.topics.has(topic)) return true
    if (session.payer !== null && session.topics.size >= ownTopics) {
      if (kindOf(topic) !== 'me' && !this.#admits(session.payer)) return false
      this.#count(session.payer, 1)
    }
    session.topics.add(topic)
    this.#sessions.set(from.sid, session)
    return true
  }

  delete(sid: SessionId, topic: TopicName): void {
    const session = this.#sessions.get(sid)
    if (session?.topics.delete(topic) !== true) return
    if (session.payer !== null && session.topics.size >= ownTopics) this.#count(session.payer, -1)
    if (session.topics.size === 0) this.#sessions.delete(sid)
  }

  /** Sessions that have only their own topics stay. */
  #closeAbove(mayKeep: number): number {
    const users = new Set<UserId | null>()
    for (const [uid, count] of this.#counts) if (count > mayKeep) users.add(uid)
    if (users.size === 0) return 0
    for (const { from, payer, topics } of this.#sessions.values())
      if (users.has(payer) && topics.size > ownTopics) from.tooSlow?.()
    return users.size
  }

  /** A user may have as much as stays free. */
  #admits(uid: UserId): boolean {
    const bytes = this.#bytesOf(uid, 1)
    if (bytes === 0 || this.#memory.allows(watchBytes, bytes)) return true
    this.#refused.add()
    if (this.#lines.isDue('refused')) {
      const attached = this.#counts.get(uid)
      this.#logger.warn({ uid, attached }, 'the heap has no room for a user to attach to more')
    }
    return false
  }

  #count(uid: UserId, more: 1 | -1): void {
    const bytes = this.#bytesOf(uid, more) - this.#bytesOf(uid, 0)
    if (bytes !== 0) this.#memory.add(bytes)
    countUse(this.#counts, uid, more)
  }

  /** What the user would take of the share with so many more attachments. */
  #bytesOf(uid: UserId, more: number): number {
    return Math.max(0, (this.#counts.get(uid) ?? 0) + more - uncountedTopics) * watchBytes
  }
}
