import { R } from '../chat/access-mode.ts'
import type { SeqRange } from '../chat/command.ts'
import type { GroupId } from '../ids/group-id.ts'
import type { UserId } from '../ids/user-id.ts'
import { FairQueue } from '../limits.ts'
import type { EndTask } from '../limits.ts'
import type { Metrics, Timers } from '../ports.ts'
import type { MemberModes } from '../wire/topic-messages.ts'
import type { UnlistedDeletion } from './backlog.ts'
import type { Calls } from './calls.ts'
import type { ProxyTopic } from './proxy-topic.ts'
import { readAs, usualPage } from './reads.ts'

/** Questions for lost deletions that a node has under way. Above: they wait, one for each user and topic, and partitions take turns. */
const maxQuestions = 16
/** Pause before a question that has failed is asked again, ms. */
const askAgainMs = 1_000

export interface LostDeletionsDeps {
  readonly calls: Calls
  readonly metrics: Metrics
  readonly timers: Timers
}

/** The delete transactions from `since` to `last`, of which some sessions of the user may not have heard. */
interface Lost {
  readonly proxy: ProxyTopic
  readonly uid: UserId
  since: number
  last: number
}

/** The answer to `{get del}`. */
type Listed = { readonly clear: number; readonly delseq: readonly SeqRange[] }

/**
 * Tells attached sessions of deletions whose news were lost with a link or an owner, or had no room to wait. Stock apps would never learn of
 * them: they ask only for what is behind the last deletion that they have heard of.
 */
export class LostDeletions {
  readonly #deps: LostDeletionsDeps
  readonly #queue: FairQueue<GroupId>
  /** What waits or is being asked for. What is lost meanwhile joins it. */
  readonly #lost = new Map<ProxyTopic, Map<UserId, Lost>>()

  constructor(deps: LostDeletionsDeps) {
    this.#deps = deps
    const waiting = deps.metrics.gauge(
      'lost_deletions_waiting',
      'Users who will hear later of deletions in a topic that this node has missed',
    )
    this.#queue = new FairQueue(maxQuestions, waiting)
  }

  /** The owner has answered a report. To be called before the events that wait are passed on: later deletions would hide the gap. */
  compare(proxy: ProxyTopic, modes: readonly MemberModes[]): void {
    for (const [uid, want, given, , , last = 0] of modes) {
      if (last === 0) continue
      let heard = last
      for (const attachment of proxy.sessions.ofUser(uid)) {
        if (!attachment.live) continue
        heard = Math.min(heard, attachment.clear ?? last)
        attachment.heardOf(last)
      }
      if (heard < last && (want & given & R) !== 0)
        this.#add({ proxy, uid, since: heard + 1, last })
    }
  }

  fetch(proxy: ProxyTopic, { since, last, onlyUser }: UnlistedDeletion): void {
    for (const uid of onlyUser === undefined ? proxy.sessions.users() : [onlyUser])
      this.#add({ proxy, uid, since, last })
  }

  #add(lost: Lost): void {
    const ofTopic = this.#lost.get(lost.proxy) ?? new Map<UserId, Lost>()
    const earlier = ofTopic.get(lost.uid)
    if (earlier === undefined) {
      this.#lost.set(lost.proxy, ofTopic.set(lost.uid, lost))
      return this.#enqueue(lost)
    }
    earlier.since = Math.min(earlier.since, lost.since)
    earlier.last = Math.max(earlier.last, lost.last)
  }

  #remove({ proxy, uid }: Lost): void {
    const ofTopic = this.#lost.get(proxy)
    ofTopic?.delete(uid)
    if (ofTopic?.size === 0) this.#lost.delete(proxy)
  }

  #enqueue(lost: Lost): void {
    this.#queue.add(lost.proxy.partition, (done) => this.#ask(lost, done))
  }

  #askLater(lost: Lost): void {
    this.#deps.timers.after(askAgainMs, () => this.#enqueue(lost))
  }

  #ask(lost: Lost, done: EndTask): void {
    const { proxy, uid, since, last } = lost
    const attachments = proxy.sessions.ofUser(uid)
    const attachment = attachments.find(({ live }) => live)
    if (attachment === undefined) {
      // The answer to a session that enters may be older than the deletion.
      if (attachments.length > 0) this.#askLater(lost)
      else this.#remove(lost)
      return done()
    }
    const { subscriber, asChan } = attachment
    const reader = { topic: proxy.name, partition: proxy.partition, asChan, subscriber }
    const query = { what: ['del'], del: { since } } as const
    readAs(this.#deps.calls, reader, query, usualPage, (answer) => {
      done()
      if (answer === null) return this.#askLater(lost)
      const [part] = answer.parts
      // Otherwise there are none, or the user may not read any more.
      const clear = part?.kind === 'meta' ? tell(lost, since, part.value as unknown as Listed) : 0
      // A list may be cut, and more may have been lost meanwhile.
      if (lost.since === since) lost.since = clear >= since ? clear + 1 : last + 1
      if (lost.since <= lost.last) this.#enqueue(lost)
      else this.#remove(lost)
    })
  }
}

/** Returns the last transaction of the list. The news wait behind a catch-up, which also brings what is deleted only for this user. */
function tell({ proxy, uid }: Lost, since: number, { clear, delseq }: Listed): number {
  const whom = { to: 'attached', onlyUser: uid, needs: R, anyOf: 0 } as const
  proxy.receive({ kind: 'pres', what: 'del', since, clear, delseq, ...whom })
  return clear
}
