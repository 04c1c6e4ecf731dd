import { J, R } from '../chat/access-mode.ts'
import { sometimes } from '../assert.ts'
import type { Json, SessionId } from '../chat/command.ts'
import type { DataEvent } from '../chat/event.ts'
import { clientTopicName } from '../ids/topic-name.ts'
import type { TopicName } from '../ids/topic-name.ts'
import { limits } from '../limits.ts'
import type { Clock, Counter, Gauge, Metrics, Timers } from '../ports.ts'
import type { Attachment } from './attachment.ts'
import type { IsDeleted } from './heard-deletions.ts'
import type { ProxyTopic } from './proxy-topic.ts'
import { dataMessage, deletedMessage, modeMessage } from './render.ts'

/**
 * The messages of [low, high) that this reader may see, and the ranges that are deleted for them.
 */
export interface PulledPage {
  /** In any order. */
  readonly messages: readonly DataEvent[]
  /** Half-open, ascending. */
  readonly hidden: readonly (readonly [number, number])[]
  /** By message. The news of them may have come before the message. */
  readonly reactions?: ReadonlyMap<number, Json>
}

/**
 * Why there is no page. `denied`: the session may not read there now. `too-large`: ask for fewer
 * messages. `no-answer`: ask for the same page again.
 */
export type Unpulled = 'denied' | 'too-large' | 'no-answer'

/** The messages of [low, high), unless they have more than `maxBytes`. One message is never too large. */
export interface WantedPage {
  readonly low: number
  readonly high: number
  readonly maxBytes: number
}

export interface PullsDeps {
  readonly clock: Clock
  /** False while this node knows no owner of the topic. */
  hasOwner(topic: ProxyTopic): boolean
  /** Asks the owner, as this session. */
  page(
    topic: ProxyTopic,
    attachment: Attachment,
    wanted: WantedPage,
    took: (page: PulledPage | Unpulled) => void,
  ): void
}

/**
 * Pages for which this node waits at the same time, over all sessions. Above: sessions wait for
 * their turn.
 */
const maxPages = 64
/** Messages in a session's first page, while their size is unknown. */
const firstPage = 16
/** A page is meant to have at least so many bytes; the first no more. One that has `tooLargeTimes` as many as it was meant to is refused. */
const leastPageBytes = 8 * 1024
const tooLargeTimes = 4
/**
 * After a page that took longer the next is smaller, ms. On a narrow link the messages of everybody wait behind the pages, and one
 * that misses its deadline has filled the line for nothing.
 */
const slowPageMs = 800
/** Longest pause before a page that did not come, or had no owner, is tried again, ms. */
const retryMs = 100

/** Stands for messages that a reader without a cursor has lost the right to see. */
const unreadable: PulledPage = { messages: [], hidden: [] }

/** One topic that a session reads at its own pace. */
interface Pull {
  readonly topic: ProxyTopic
  readonly attachment: Attachment
  readonly visit: number
  /** How many numbers to ask for next. More than a page only while pages are empty. */
  size: number
  /** What the next page is meant to have. */
  bytes: number
}

/**
 * The topics of one session, in turns. Only one page is under way at a time, which bounds the
 * memory.
 */
interface Line {
  readonly pulls: Map<TopicName, Pull>
  isAsking: boolean
}

/**
 * Sessions that read more slowly than their topics grow, and sessions that return with a cursor.
 * Nothing is pushed to them. They get what they miss from the owner, page by page, as fast as they
 * take it. A session that has caught up gets messages pushed again from the same turn on, so it
 * misses nothing, and gets nothing twice or out of order (P4, P10).
 */
export class Pulls {
  readonly #deps: PullsDeps
  readonly #timers: Timers
  readonly #lines = new Map<SessionId, Line>()
  /** Sessions that wait until fewer pages are under way. */
  readonly #waiting = new Set<SessionId>()
  /** Sessions that try again after a pause. They share one timer: all may have lost the same owner. */
  readonly #resting = new Set<SessionId>()
  #asking = 0
  #isLettingIn = false
  readonly #sessions: Gauge
  readonly #begun: Counter
  readonly #ended: Counter
  readonly #bytes: Counter

  constructor(deps: PullsDeps, timers: Timers, metrics: Metrics) {
    this.#deps = deps
    this.#timers = timers
    this.#sessions = metrics.gauge('pull_sessions', 'Sessions with topics that are pulled')
    this.#begun = metrics.counter('pulls_begun_total', 'Turns of a topic from push to pull')
    this.#ended = metrics.counter('pulls_ended_total', 'Turns of a topic from pull back to push')
    this.#bytes = metrics.counter('pull_bytes_total', 'Bytes of messages fetched for pulls')
  }

  get size(): number {
    return this.#lines.size
  }

  /** From now on the session pulls, beginning at its place. */
  begin(topic: ProxyTopic, attachment: Attachment): void {
    const { sid } = attachment.subscriber
    attachment.isBehind = true
    this.#begun.add()
    let line = this.#lines.get(sid)
    if (line === undefined) {
      this.#lines.set(sid, (line = { pulls: new Map(), isAsking: false }))
      this.#sessions.set(this.#lines.size)
    }
    const { visit } = attachment
    line.pulls.set(topic.name, { topic, attachment, visit, size: firstPage, bytes: leastPageBytes })
    this.#next(sid)
  }

  /** The session can take more. */
  eased(sid: SessionId): void {
    this.#next(sid)
  }

  forget(sid: SessionId): void {
    if (this.#lines.delete(sid)) this.#sessions.set(this.#lines.size)
    this.#waiting.delete(sid)
  }

  #next(sid: SessionId): void {
    const line = this.#lines.get(sid)
    if (line === undefined || line.isAsking) return
    for (const pull of line.pulls.values()) {
      const { topic, attachment } = pull
      if (!isCurrent(pull)) line.pulls.delete(topic.name)
      else if (attachment.since >= topic.reached) this.#caughtUp(line, pull)
      else if (attachment.subscriber.isSlow) return // the session reports when it can take more
      else if (!this.#deps.hasOwner(topic)) this.#rest(sid) // its page would only hold up others
      else if (this.#asking >= maxPages) return void this.#waiting.add(sid)
      else return this.#ask(sid, line, pull)
    }
    if (line.pulls.size === 0) this.forget(sid)
  }

  #rest(sid: SessionId): void {
    if (this.#resting.size === 0) this.#timers.after(retryMs, () => this.#wake())
    this.#resting.add(sid)
  }

  #wake(): void {
    const sids = [...this.#resting]
    this.#resting.clear()
    for (const sid of sids) this.#next(sid)
  }

  #ask(sid: SessionId, line: Line, pull: Pull): void {
    const { topic, attachment } = pull
    const low = attachment.since + 1
    const high = Math.min(low + pull.size, topic.reached + 1)
    line.isAsking = true
    this.#asking++
    const isDeleted = attachment.deletedFromNow(topic.name)
    const { clock } = this.#deps
    const began = clock.monotonic()
    const wanted = { low, high, maxBytes: tooLargeTimes * pull.bytes }
    this.#deps.page(topic, attachment, wanted, (answer) => {
      const page = typeof answer === 'string' ? answer : withoutDeleted(answer, isDeleted)
      fitToLine(pull, page, clock.monotonic() - began)
      this.#asking--
      line.isAsking = false
      if (this.#lines.get(sid) === line) this.#took(sid, line, pull, high, page)
      this.#letIn()
    })
  }

  #took(sid: SessionId, line: Line, pull: Pull, high: number, page: PulledPage | Unpulled): void {
    // Other topics come first, because they waited meanwhile. This one may fail for long.
    if (line.pulls.get(pull.topic.name) === pull) {
      line.pulls.delete(pull.topic.name)
      line.pulls.set(pull.topic.name, pull)
    }
    // The user has lost the right at the owner, and the stream will say so at the right place. Only
    // then may the denied messages be skipped. Otherwise the reader would see later messages
    // without earlier ones.
    const isEarly = page === 'denied' && pull.topic.rights.has(pull.attachment.uid, J | R)
    if (page === 'no-answer' || isEarly) return this.#rest(sid)
    if (page === 'too-large') {
      pull.size = Math.max(1, Math.floor(pull.size / 2))
      return this.#next(sid)
    }
    if (isCurrent(pull)) this.#pass(pull, high, page === 'denied' ? unreadable : page)
    this.#next(sid)
  }

  /** Sends as much as the session takes. The rest is fetched again when it can take more. */
  #pass(pull: Pull, high: number, { messages, hidden, reactions }: PulledPage): void {
    const { attachment, topic } = pull
    const { subscriber, asChan, uid } = attachment
    const name = clientTopicName(topic.name, uid, asChan)
    if (attachment.resumes && hidden.length > 0) {
      const deleted = clip(hidden, attachment.since + 1, high)
      if (deleted.length > 0)
        subscriber.deliver(deletedMessage(name, deleted, this.#deps.clock.now()))
    }
    let bytes = 0
    for (const event of messages.toSorted((a, b) => a.seq - b.seq)) {
      if (event.seq <= attachment.since) continue
      if (subscriber.isSlow) {
        sometimes(true, 'topic: a reader became slow within a page')
        return
      }
      bytes += bytesOf(event)
      if (!attachment.takes(event)) continue
      subscriber.deliver(dataMessage(name, event, asChan, reactions?.get(event.seq)))
    }
    const passed = high - 1 - attachment.since
    attachment.since = Math.max(attachment.since, high - 1)
    this.#bytes.add(bytes)
    // Millions may be gone in a row: by retention, or by the leap of a restore. Or the reader may see none.
    if (messages.length === 0) return void (pull.size = Math.max(1, 2 * passed))
    const each = bytes / Math.max(messages.length, 1)
    const fits = Math.floor(pull.bytes / Math.max(each, 1))
    pull.size = Math.max(1, Math.min(fits, 2 * pull.size, limits.maxHistoryPage))
  }

  /** Later messages are pushed. */
  #caughtUp(line: Line, { topic, attachment }: Pull): void {
    line.pulls.delete(topic.name)
    attachment.isBehind = false
    this.#ended.add()
    sometimes(true, 'topic: a session that was pulled is pushed to again')
    const { subscriber, uid, asChan, since } = attachment
    if (!subscriber.knowsNotices) return
    subscriber.deliver(modeMessage(clientTopicName(topic.name, uid, asChan), 'push', since))
  }

  /** Fewer pages are under way, so the session that has waited longest goes on. */
  #letIn(): void {
    if (this.#isLettingIn) return // a page has failed at once, and the loop goes on with the next
    this.#isLettingIn = true
    for (const sid of this.#waiting) {
      if (this.#asking >= maxPages) break
      this.#waiting.delete(sid)
      this.#next(sid)
    }
    this.#isLettingIn = false
  }
}

/** True if the session is still at the topic, has not left and returned since, and is not paused. */
function isCurrent({ topic, attachment, visit }: Pull): boolean {
  const { subscriber, isBehind, isPaused } = attachment
  if (!isBehind || isPaused) return false
  return attachment.visit === visit && topic.sessions.get(subscriber.sid) === attachment
}

/** A page has come after `ms`, or has failed then. */
function fitToLine(pull: Pull, page: PulledPage | Unpulled, ms: number): void {
  if (typeof page === 'string') {
    if (page !== 'no-answer' || ms <= slowPageMs) return
    pull.size = 1
    pull.bytes = leastPageBytes
    return
  }
  const bytes = page.messages.reduce((sum, event) => sum + bytesOf(event), 0)
  // The owner also counts messages that are hidden from this reader, and an empty page may have had many.
  const fitting = bytes === 0 ? 2 * pull.bytes : Math.floor((bytes * slowPageMs) / Math.max(ms, 1))
  pull.bytes = Math.max(leastPageBytes, Math.min(limits.historyPageBytes, fitting))
}

function bytesOf({ content, head }: DataEvent): number {
  return content.length + (head?.length ?? 0)
}

function withoutDeleted(page: PulledPage, isDeleted: IsDeleted): PulledPage {
  return { ...page, messages: page.messages.filter(({ seq }) => !isDeleted(seq)) }
}

function clip(
  spans: readonly (readonly [number, number])[],
  low: number,
  high: number,
): [number, number][] {
  return spans
    .map(([from, to]): [number, number] => [Math.max(from, low), Math.min(to, high)])
    .filter(([from, to]) => from < to)
}
