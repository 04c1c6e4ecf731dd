import { sometimes } from '../assert.ts'
import type { TopicName } from '../ids/topic-name.ts'
import type { DataEvent, TopicEvent } from '../chat/event.ts'
import type { Timers } from '../ports.ts'
import { isDeletion } from './backlog.ts'
import { largeBytes } from './large-events.ts'
import { deletedFromNow } from './heard-deletions.ts'
import type { IsDeleted } from './heard-deletions.ts'
import { HeldNews } from './held-news.ts'
import type { KnownReader } from './member-rights.ts'
import type { OwnNews } from './own-news.ts'
import type { Reader } from './render.ts'
import type { Subscriber } from './topics.ts'

/**
 * Events that wait for a session whose `{sub}` has no answer yet. Above: the oldest messages are
 * dropped here and come from history.
 */
export const maxHeldEvents = 4_096
/** The large ones among them, bytes. Above: further large messages come from history, and large notes are dropped. */
export const maxHeldBytes = 4 * 1024 * 1024

/**
 * True if a held deletion may be of a message behind `since` that was not held. The session must then fetch its own pages: those of the
 * proxy have what a user has deleted for themselves, and apps would keep a message that came behind its deletion.
 */
export function deletesMissed(held: readonly TopicEvent[], since: number): boolean {
  let next = since + 1
  for (const event of held) if (event.kind === 'data' && event.seq === next) next++
  const deleted = held.filter(isDeletion).flatMap(({ delseq = [] }) => delseq)
  return deleted.some(({ low, hi = low + 1 }) => hi > next)
}

/** A session at a topic of this node. It begins when the session's `{sub}` goes to the owner. */
export class Attachment implements Reader, KnownReader {
  readonly subscriber: Subscriber
  /**
   * True for readers of a channel: because they used the `chn` name, or because the owner says so.
   */
  asChan: boolean
  /** The topic is a channel, whether the user reads or writes there. */
  isInChannel = false
  mayRead = false
  rightsChanges = -1
  /** The session has everything up to this message, or gets it as history. */
  since = 0
  /** The last message of which the session was told on `me` although it was here, or on its way. */
  announced = 0
  /**
   * True while nothing is pushed to the session: the messages above `since` are fetched at its own
   * pace.
   */
  isBehind = false
  /**
   * The client gave a cursor. It is told which messages it will not see because they were deleted.
   */
  resumes = false
  /** It gave a cursor, and may not read now. It is behind and gets no pages, so its place stays. */
  isPaused = false
  /** The session was told of the delete transactions up to this one, or came after them. Null: its owner did not say. */
  clear: number | null = null
  /** The session's own messages between these two come back to it in spite of `noecho`. */
  #echoesAfter = 0
  #echoesBefore = 0
  /** Null until the session asks for a change: in this topic, or on `me` in any. */
  ownNews: OwnNews | null = null
  /**
   * Counts how often the session has entered the topic. An answer to a request of an earlier stay
   * is ignored.
   */
  visit = 0
  /**
   * Events that waited at the proxy when the session entered. They are older than this stay, so an
   * eviction among them is not about it.
   */
  past: readonly TopicEvent[] = []
  /**
   * On `me`: by topic, the invitation to a call that the session was sent without what came before it. One for
   * each chat between two people.
   */
  invited: Map<TopicName, number> | undefined
  /** Events between the session's request and the answer; null once it is live. */
  #held: TopicEvent[] | null = []
  #heldBytes = 0
  /** News for `me` that wait until the session is live. `before`: the held event that came next. */
  #notices: { readonly tell: () => void; before?: TopicEvent }[] = []
  /** Null until an answer makes news wait. */
  #news: HeldNews | null = null
  /** The value of ProxyTopic.announcements when the session last asked to enter. */
  announcements = 0
  /** How many `{sub}` requests of the session have no answer yet. */
  asked = 0

  constructor(subscriber: Subscriber, asChan: boolean) {
    this.subscriber = subscriber
    this.asChan = asChan
  }

  get uid(): Reader['uid'] {
    return this.subscriber.uid
  }

  get level(): Reader['level'] {
    return this.subscriber.level
  }

  get live(): boolean {
    return this.#held === null
  }

  /** The session is detached. A later `{sub}` may be on its way, and must get no news of this stay. */
  leave(): void {
    this.#news?.tellAll()
    this.#held ??= []
    this.past = []
    this.isBehind = false
    this.visit++
  }

  /** Deletions that were held until the session is live do not count: one before them may be lost. */
  heardOf(clear: number): void {
    if (this.live) this.clear = Math.max(this.clear ?? 0, clear)
  }

  /** A page is asked for. The result says which of its messages must not be sent any more. */
  deletedFromNow(topic: TopicName): IsDeleted {
    return deletedFromNow(this.subscriber, topic)
  }

  /** Keeps an event for later. Returns false if the session is live and must get the event now. */
  hold(event: TopicEvent): boolean {
    if (this.#held === null) return false
    const bytes = isDeletion(event) ? 0 : largeBytes(event)
    if (bytes > 0 && this.#heldBytes >= maxHeldBytes) return true
    this.#heldBytes += bytes
    this.#held.push(event)
    const latest = this.#notices.at(-1)
    if (latest !== undefined) latest.before ??= event
    if (this.#held.length <= maxHeldEvents) return true
    // Nothing would tell of a deletion again, so these go last.
    const oldest = this.#held.findIndex((other) => !isDeletion(other))
    this.#held.splice(Math.max(0, oldest), 1)
    return true
  }

  /** News waits for an answer that says how things were. Call the result when that is written. */
  holdNews(timers: Timers): () => void {
    this.#news ??= new HeldNews()
    return this.#news.begin(timers)
  }

  /** As {@link HeldNews.prolong}. */
  prolongHold(): (() => void) | undefined {
    return this.#news?.prolong()
  }

  /** True while an answer is under way that may be older than what the session learns now. */
  get awaitsAnswer(): boolean {
    return this.#news?.isHolding === true
  }

  /** Calls `tell` when the session is live. `isUndoable`: and when it has the answers that are older. */
  notice(tell: () => void, isUndoable: boolean): void {
    if (this.live) return isUndoable && this.#news !== null ? this.#news.add(tell) : tell()
    this.#notices.push({ tell: () => this.notice(tell, isUndoable) })
    if (this.#notices.length > maxHeldEvents) this.#notices.shift()
  }

  /** The watches that brought them have ended. Nothing would correct them, and they would come behind a newer list. */
  dropNotices(): void {
    this.#notices = []
  }

  /**
   * Gives the held events of a session that has become live, and tells the notices between them as they came. Behind a `gone`, an
   * older notice would bring its topic back into the list of an app.
   */
  *amongNotices(held: readonly TopicEvent[]): Generator<TopicEvent> {
    const notices = this.#notices.splice(0)
    for (const event of held) {
      const count = notices.findIndex(({ before }) => before === event) + 1
      for (const { tell } of notices.splice(0, count)) tell()
      yield event
    }
    for (const { tell } of notices) tell()
  }

  /**
   * The owner has let the session in. Returns the events that waited and are newer than `since`.
   */
  enter(since: number): readonly TopicEvent[] {
    const held = this.#held ?? []
    this.#held = null
    this.#heldBytes = 0
    this.since = since
    this.isBehind = false
    this.isPaused = false
    this.visit++
    return held.filter((event) => event.kind !== 'data' || event.seq > since)
  }

  /** A live session has asked again, when the topic was at `seq`. True: it has less than it was sent, and goes back to `resume`. */
  rewinds(resume: number, seq: number): boolean {
    if (resume >= Math.min(seq, this.since)) return false
    sometimes(true, 'topic: a session that is attached came with a cursor behind its place')
    this.since = resume
    this.visit++
    return true
  }

  /** True if the session is live, gets what is pushed, and this is its next message. */
  follows(event: DataEvent): boolean {
    return this.#held === null && !this.isBehind && event.seq === this.since + 1
  }

  /** There are messages up to `seq`, which nobody on this node may read. */
  pass(seq: number): void {
    if (this.#held === null && !this.isBehind) this.since = seq
  }

  /** Nobody knows what has become of a publish of the session. If it is still stored, only the stream can say so. */
  unanswered(): void {
    this.#echoesBefore = Infinity
  }

  /** The session was told the number of its publish. Those before it are stored by now, or will never be. */
  accepted(seq: number): void {
    if (this.#echoesBefore === Infinity) this.#echoesBefore = seq
    else if (this.#echoesBefore <= this.since) this.#echoesAfter = seq // no echo is due any more
  }

  /** Returns true if the session does not have the message yet, and counts it as delivered. */
  takes(event: DataEvent): boolean {
    if (event.seq <= this.since) return false
    this.since = event.seq
    if (event.skipSid !== this.subscriber.sid) return true
    return this.#echoesAfter < event.seq && event.seq < this.#echoesBefore
  }
}
