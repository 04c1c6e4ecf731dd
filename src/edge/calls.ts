import { sometimes } from '../assert.ts'
import type { Repeat } from '../chat/verbs.ts'
import type { ErrorCode } from '../errors.ts'
import { metaGroup } from '../ids/group-id.ts'
import type { GroupId } from '../ids/group-id.ts'
import type { NodeIndex } from '../ids/node-index.ts'
import { limits, Shares } from '../limits.ts'
import type { Cancel, Clock, Counter, Gauge, Timers } from '../ports.ts'
import type { Term } from '../raft/entry.ts'
import type { RefusedMessage, TopicMessage } from '../wire/topic-messages.ts'
import { CallLinks } from './call-links.ts'
import type { CallLinksDeps } from './call-links.ts'
import { IdTable } from './id-table.ts'
import { LeftBehind } from './left-behind.ts'

/**
 * Calls of this node that have no answer yet. One user, and one partition without an owner, may have as many as are free. Above: a new
 * call fails at once as `queue-full`.
 */
export const maxCalls = 50_000
/** Calls that are held back are tried again after this time, ms. Deadlines are checked no more often than that. */
const sweepMs = 25
/** Users whose share of the calls keeps its place while they have none. */
const keptPayers = 4_096

/** `again`: it was no answer yet, and the call is sent once more, a little later. */
export type AnswerVerdict = 'done' | 'more' | 'again'

/** Who makes a call, and hears what becomes of it. `isDoubtful`: an earlier attempt may have been carried out. */
export interface OwnerCaller {
  /** Who changes what. Of two such calls the earlier one is never sent again behind the later one, but fails as `no-owner`. */
  readonly subject?: string | undefined
  /** Makes the message of one attempt. `call`: the number of the attempt. `term`: that of the owner to which it goes. */
  make(call: number, isDoubtful: boolean, term: Term): TopicMessage
  /** `isLast`: it answers the latest attempt. `deadline`: monotonic ms. */
  answered(m: TopicMessage, isLast: boolean, isDoubtful: boolean, deadline: number): AnswerVerdict
  failed(why: ErrorCode): void
}

export interface CallsDeps extends CallLinksDeps {
  readonly partitions: number
  /** The numbers of attempts are above it. */
  readonly floor?: number
}

interface Call {
  /** The number of the latest attempt. */
  id: number
  /** Numbers of earlier attempts whose answers count, too: at most one for each change of owner. */
  readonly earlier: number[]
  readonly lane: Lane
  /** Whose share of all calls is used. '': that of nobody. */
  readonly payer: string
  readonly caller: OwnerCaller
  readonly repeat: Repeat
  readonly deadline: number
  /** 0 while the call is held back. */
  sentTo: NodeIndex
  /**
   * The call has left this node at least once. After that a failure means that the outcome is
   * unknown.
   */
  everSent: boolean
  /** The latest attempt was refused, by its link or by the owner, so no more answers to it will come. */
  isRefused: boolean
  /** Nobody knows the outcome of an earlier attempt. */
  isDoubtful: boolean
  /** False once it has its answer, or has failed. */
  isOpen: boolean
}

/** Calls to the owner of one partition, in the order in which they were made. */
interface Lane {
  /** 0 if unknown. */
  owner: NodeIndex
  /** The owner to which the link broke. It may still be the owner when the link is back. */
  lost: NodeIndex
  term: Term
  /** Those that have ended stay until they are more than the open ones. */
  calls: Call[]
  open: number
}

/**
 * Calls from this node to the owners of partitions.
 *
 * A call waits while the owner of its partition is unknown. When the owner changes, all open calls
 * of the partition go to the new one in their old order, so requests of a session take effect in
 * the order in which it sent them. This is safe, because a publish carries its idempotency key, and
 * a call that must not be carried out twice is repeated only if it certainly was not carried out.
 *
 * Each attempt has a number of its own, because the answer to an earlier one may come late. For
 * calls that may be carried out twice only the answer to the latest attempt counts. Otherwise a
 * late answer to a `{sub}` could be accepted, and an earlier `{leave}`, which was repeated because
 * its answer was lost, would detach the session afterwards.
 */
export class Calls {
  readonly #lanes: Lane[]
  readonly #byId: IdTable<Call>
  readonly #shares = new Shares(keptPayers)
  readonly #behind = new LeftBehind<Call>()
  readonly #links: CallLinks
  readonly #clock: Clock
  readonly #timers: Timers
  /** The next look at all calls, monotonic ms. One that only waits for its answer wakes nobody before its deadline. */
  #sweepAt = Infinity
  #sweeping: Cancel | null = null
  #isClosed = false
  readonly #resent: Counter
  readonly #open: Gauge
  readonly #refusedFull: Counter
  #size = 0

  constructor(deps: CallsDeps) {
    this.#byId = new IdTable(deps.floor)
    this.#lanes = Array.from({ length: deps.partitions + 1 }, () => ({
      owner: 0,
      lost: 0,
      term: 0,
      calls: [],
      open: 0,
    }))
    this.#links = new CallLinks(deps, (owner, refusal) => this.refused(owner, refusal))
    this.#clock = deps.clock
    this.#resent = deps.metrics.counter('calls_resent_total', 'Calls sent again to another owner')
    this.#open = deps.metrics.gauge('calls_open', 'Calls to owners without an answer yet')
    this.#refusedFull = deps.metrics.counter(
      'calls_queue_full_total',
      'Calls refused because too many were open',
    )
    this.#timers = deps.timers
  }

  close(): void {
    this.#isClosed = true
    this.#sweeping?.()
  }

  ownerOf(partition: GroupId): NodeIndex {
    return this.#lanes[partition]?.owner ?? 0
  }

  /** True if a call waits for a partition whose owner is unknown. */
  get lacksOwner(): boolean {
    return this.#lanes.some(({ owner, open }) => owner === 0 && open > 0)
  }

  get knowsAllOwners(): boolean {
    return this.#lanes.every(({ owner }, partition) => owner !== 0 || partition === metaGroup)
  }

  termOf(partition: GroupId): Term {
    return this.#lanes[partition]?.term ?? 0
  }

  /** `forMs`: the deadline. `payer`: the user who causes the call, if there is one. */
  begin(
    partition: GroupId,
    caller: OwnerCaller,
    forMs: number = limits.requestDeadlineMs,
    repeat: Repeat = 'again',
    payer = '',
  ): void {
    const lane = this.#lanes[partition]
    if (lane === undefined || !this.#admits(lane, payer)) {
      this.#refusedFull.add()
      return caller.failed('queue-full')
    }
    const deadline = this.#clock.monotonic() + forMs
    const call: Call = {
      id: 0,
      lane,
      payer,
      earlier: [],
      caller,
      repeat,
      deadline,
      sentTo: 0,
      everSent: false,
      isRefused: false,
      isDoubtful: false,
      isOpen: true,
    }
    this.#open.set(++this.#size)
    if (payer !== '') this.#shares.take(payer)
    this.#sweepBy(deadline)
    lane.calls.push(call)
    lane.open++
    call.id = this.#byId.add(call)
    if (lane.owner !== 0) this.#send(call, lane.owner)
  }

  /** Takes an answer. Late and repeated ones find no call and are dropped. */
  answer(id: number, message: TopicMessage): void {
    const call = this.#byId.get(id)
    if (call === undefined) return
    const verdict = call.caller.answered(message, id === call.id, call.isDoubtful, call.deadline)
    if (verdict === 'done') this.#remove(call)
    else if (verdict === 'again') this.#holdBack(call)
  }

  refused(from: NodeIndex, [, id, why, owner, term]: RefusedMessage): void {
    const call = this.#byId.get(id)
    if (call === undefined) return
    const { lane } = call
    if (id !== call.id) {
      // Another attempt is under way, and its answer will come.
      call.isDoubtful ||= why === 'term-changed' || why === 'internal'
      return
    }
    if (why !== 'not-owner' && why !== 'term-changed') {
      this.#remove(call)
      // This attempt changed nothing, but an earlier one may have been carried out.
      return call.caller.failed(why !== 'internal' && call.isDoubtful ? 'no-answer' : why)
    }
    call.isRefused = true
    if (why === 'term-changed') this.#doubt(call)
    if (call.sentTo === from) this.#holdBack(call)
    if (lane.owner === from && term >= lane.term && owner !== from) lane.owner = 0
    if (owner !== 0 && term > lane.term) this.#setOwner(lane, owner, term)
  }

  /**
   * `node` says that it owns the partition in `term`. Returns false if that is out of date. The
   * same term again counts as news: the node has started anew, or a link broke that this node has
   * not missed yet.
   */
  owns(partition: GroupId, node: NodeIndex, term: Term): boolean {
    const lane = this.#lanes[partition]
    if (lane === undefined || term < lane.term) return false
    this.#setOwner(lane, node, term)
    return true
  }

  /** The link to `node` broke. What was sent there is sent again when the owner is known. */
  down(node: NodeIndex): void {
    for (const lane of this.#lanes) {
      if (lane.owner === node) {
        lane.owner = 0
        lane.lost = node
      }
      for (const call of lane.calls) {
        if (!call.isOpen || call.sentTo !== node) continue
        this.#holdBack(call)
        this.#doubt(call)
      }
    }
  }

  /**
   * The link to `node` is back. It may still own what it owned, but it reports that only if it
   * noticed the break, too. Returns the partitions for which it is asked first again.
   */
  up(node: NodeIndex): GroupId[] {
    const again: GroupId[] = []
    for (const [partition, lane] of this.#lanes.entries()) {
      const isAgain = lane.owner === 0 && lane.lost === node
      // Calls that the link did not take go now, before a new one can overtake them.
      if (isAgain || lane.owner === node) this.#setOwner(lane, node, lane.term)
      if (isAgain) again.push(partition)
    }
    return again
  }

  /**
   * The link from `node` has come up, so all that it answered before is lost. Calls that wait for it
   * are sent again. One that may not be done twice waits on, because its answer may still come.
   */
  answersLost(node: NodeIndex): void {
    for (const call of this.#lanes.flatMap((lane) => lane.calls)) {
      if (!call.isOpen || call.sentTo !== node || call.repeat === 'once') continue
      this.#holdBack(call)
      this.#doubt(call)
    }
  }

  #setOwner(lane: Lane, owner: NodeIndex, term: Term): void {
    const sameTerm = lane.term === term && lane.owner === owner
    lane.owner = owner
    lane.lost = 0
    lane.term = term
    for (const call of lane.calls) {
      if (!call.isOpen || (sameTerm && call.sentTo === owner)) continue
      // The earlier attempt may have been carried out. Its answer either comes in the remaining
      // time or is lost.
      if (call.repeat !== 'once' || call.sentTo === 0) this.#send(call, owner)
      else if (call.caller.subject !== undefined) this.#behind.add(call.caller.subject, call)
    }
  }

  #send(call: Call, owner: NodeIndex): void {
    const { subject } = call.caller
    if (subject !== undefined && !this.#behind.mayGo(subject, call)) {
      this.#remove(call)
      return call.caller.failed('no-owner')
    }
    if (call.sentTo !== 0) call.isDoubtful = true
    if (call.everSent) this.#renumber(call)
    const message = call.caller.make(call.id, call.isDoubtful, call.lane.term)
    call.isRefused = !this.#links.send(owner, call.payer, call.id, message)
    if (call.isRefused) return this.#holdBack(call)
    if (call.everSent) this.#resent.add()
    sometimes(call.everSent, 'topic: a call was sent again to another owner')
    call.sentTo = owner
    call.everSent = true
  }

  #renumber(call: Call): void {
    if (call.repeat === 'keyed' && !call.isRefused) call.earlier.push(call.id)
    else this.#byId.delete(call.id)
    call.id = this.#byId.add(call)
  }

  /** No answer to the latest attempt can come any more. */
  #doubt(call: Call): void {
    call.isDoubtful = true
    if (call.repeat !== 'once') return
    sometimes(true, 'topic: what may not be done twice was lost with its owner')
    this.#remove(call)
    call.caller.failed('no-answer')
  }

  #admits(lane: Lane, payer: string): boolean {
    const free = maxCalls - this.#size
    if (lane.owner === 0 && lane.open > free) return false
    return payer === '' ? free > 0 : this.#shares.admits(payer, free)
  }

  #remove(call: Call): void {
    if (!call.isOpen) return
    call.isOpen = false
    this.#open.set(--this.#size)
    if (call.payer !== '') this.#shares.leave(call.payer)
    const { lane, caller } = call
    if (caller.subject !== undefined) this.#behind.forget(caller.subject, call)
    if (lane.calls.length > 2 * --lane.open) lane.calls = lane.calls.filter((it) => it.isOpen)
    this.#byId.delete(call.id)
    for (const id of call.earlier) this.#byId.delete(id)
  }

  #holdBack(call: Call): void {
    call.sentTo = 0
    this.#sweepSoon()
  }

  #sweepSoon(): void {
    this.#sweepBy(this.#clock.monotonic() + sweepMs)
  }

  #sweepBy(at: number): void {
    if (at >= this.#sweepAt || this.#isClosed) return
    this.#sweepAt = at
    this.#sweeping?.()
    this.#sweeping = this.#timers.after(at - this.#clock.monotonic(), () => this.#sweep())
  }

  /** Calls without an owner need only their deadline: they are sent when one is known. */
  #sweep(): void {
    const now = this.#clock.monotonic()
    let next = Infinity
    this.#sweepAt = Infinity
    for (const lane of this.#lanes) {
      for (const call of lane.calls) {
        if (!call.isOpen) continue
        if (call.deadline <= now) {
          this.#remove(call)
          call.caller.failed(call.everSent ? 'no-answer' : 'no-owner')
          continue
        }
        next = Math.min(next, call.deadline)
        if (call.sentTo === 0 && lane.owner !== 0) this.#send(call, lane.owner)
      }
    }
    this.#sweepBy(Math.max(next, now + sweepMs))
  }
}
