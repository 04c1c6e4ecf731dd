import { R } from '../chat/access-mode.ts'
import type { SeqRange } from '../chat/command.ts'
import type { GroupId } from '../ids/group-id.ts'
import type { UserId } from '../ids/user-id.ts'
import { FairQueue, limits } from '../limits.ts'
import type { EndTask } from '../limits.ts'
import type { Metrics } from '../ports.ts'
import type { MemberModes } from '../wire/topic-messages.ts'
import type { Calls } from './calls.ts'
import type { ProxyTopic } from './proxy-topic.ts'
import { readAs } from './reads.ts'

/** Questions for lost deletions that a node has under way. Above: they wait, and partitions take turns. */
const maxQuestions = 16

export interface LostDeletionsDeps {
  readonly calls: Calls
  readonly metrics: Metrics
  /** Runs a task after a short pause. */
  later(task: () => void): void
}

/** The delete transactions from `since` to `last`, of which some sessions of the user may not have heard. */
interface Lost {
  readonly proxy: ProxyTopic
  readonly uid: UserId
  readonly since: number
  readonly last: number
}

/** The answer to `{get del}`. */
type Listed = { readonly clear: number; readonly delseq: readonly SeqRange[] }

/**
 * Tells attached sessions of deletions whose news were lost with a link or an owner. Stock apps would never learn of them: they
 * ask only for what is behind the last deletion that they have heard of.
 */
export class LostDeletions {
  readonly #deps: LostDeletionsDeps
  readonly #queue: FairQueue<GroupId>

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

  #add(lost: Lost): void {
    this.#queue.add(lost.proxy.partition, (done) => this.#ask(lost, done))
  }

  #ask(lost: Lost, done: EndTask): void {
    const { proxy, uid, since, last } = lost
    const attachment = proxy.sessions.ofUser(uid).find(({ live }) => live)
    if (attachment === undefined) return done()
    const { subscriber, asChan } = attachment
    const reader = { topic: proxy.name, partition: proxy.partition, asChan, subscriber }
    const query = { what: ['del'], del: { since } } as const
    readAs(this.#deps.calls, reader, query, limits.historyPageBytes, (answer) => {
      done()
      if (answer === null) return this.#deps.later(() => this.#add(lost))
      const [part] = answer.parts
      if (part?.kind !== 'meta') return // there are none, or the user may not read any more
      const { clear, delseq } = part.value as unknown as Listed
      // It waits behind a catch-up, which also brings what is deleted only for this user.
      const whom = { to: 'attached', onlyUser: uid, needs: R, anyOf: 0 } as const
      proxy.receive({ kind: 'pres', what: 'del', clear, delseq, ...whom })
      if (clear >= since && clear < last) this.#add({ ...lost, since: clear + 1 }) // the list was cut
    })
  }
}
