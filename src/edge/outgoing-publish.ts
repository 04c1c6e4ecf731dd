import type { PubCommand, SessionId } from '../chat/command.ts'
import { errors } from '../errors.ts'
import type { ErrorCode } from '../errors.ts'
import type { GroupId } from '../ids/group-id.ts'
import { partitionOf } from '../ids/routing-key.ts'
import type { TopicName } from '../ids/topic-name.ts'
import type { UserId } from '../ids/user-id.ts'
import type { Clock, Counter, Metrics } from '../ports.ts'
import { withTerm } from '../wire/publish-fields.ts'
import { topicKinds } from '../wire/topic-messages.ts'
import type { Accepted, Publish, TopicMessage } from '../wire/topic-messages.ts'
import { addressee, payerOf, principalOf } from './addressee.ts'
import type { Attachment } from './attachment.ts'
import type { OwnerCaller, Calls, AnswerVerdict } from './calls.ts'
import type { Numbering, Numbers } from './numbering.ts'
import { maxHeldMs } from './publish-line.ts'
import type { LinedPublish, PublishLine } from './publish-line.ts'
import { acceptedMessage, errorMessage, replyMessage } from './render.ts'
import type { Subscriber, TopicRequest } from './topics.ts'
import { work } from './work-debts.ts'
import type { WorkDebts } from './work-debts.ts'

/** A publish as a trace knows it. */
export interface TracedPublish {
  /** When it arrived, ms. 0: nothing was traced then. */
  readonly at: number
  readonly topic: TopicName
  readonly sid: SessionId
  /** The number of the attempt that was accepted, or else of the latest. 0: there was none. */
  readonly call: number
}

/** Hears how each publish of this node ends. */
export interface SpanPort {
  /** `result`: the number of the message, or what its client is told instead. */
  ended(publish: TracedPublish, result: number | ErrorCode): void
}

/** Is read for each publish, because `flotilla trace` comes and goes. */
export interface SpanSlot {
  /** Null: nothing is traced. */
  readonly spans: SpanPort | null
}

/** The hook that decides about messages counts here, too. */
export function failedPublishes(metrics: Metrics): Counter {
  return metrics.counter(
    'publishes_failed_total',
    'Publishes of clients of this node that got a code of 500 or above, because of their owner or the hook. Some may be stored all the same',
  )
}

/** What all publishes of a node share. */
export interface OutgoingDeps {
  readonly partitions: number
  readonly calls: Calls
  readonly clock: Clock
  readonly debts: WorkDebts
  readonly numbering: Numbering
  readonly stored: Counter
  readonly failed: Counter
  readonly tracing: SpanSlot
}

/** One publish, from its arrival at the edge to its answer. Its line says when it goes, and `Calls` makes the attempts. */
export class OutgoingPublish implements LinedPublish, OwnerCaller {
  readonly #deps: OutgoingDeps
  readonly #from: Subscriber
  readonly #request: TopicRequest
  readonly #command: PubCommand
  readonly #attachment: Attachment | null
  readonly #done: () => void
  readonly #partition: GroupId
  /** Null if it can overtake nothing. */
  #line: PublishLine | null = null
  /** Null if the client numbers. */
  #numbers: Numbers | null = null
  /** Its key (P3). The session gives one only when it goes, so one that is refused in the line leaves no hole. */
  #keyProducer: string
  #n: number
  #isRenewed = false
  /** Monotonic ms. Null if it went through no window. */
  #sentAt: number | null = null
  /** These two are for its span. */
  readonly #cameAt: number
  #call = 0

  constructor(
    deps: OutgoingDeps,
    from: Subscriber,
    request: TopicRequest,
    command: PubCommand,
    attachment: Attachment | null,
    done: () => void,
  ) {
    this.#deps = deps
    this.#from = from
    this.#request = request
    this.#command = command
    this.#attachment = attachment
    this.#done = done
    this.#partition = partitionOf(request.topic, deps.partitions)
    this.#keyProducer = command.producer
    this.#n = command.n
    this.#cameAt = deps.tracing.spans === null ? 0 : deps.clock.now()
  }

  get uid(): UserId {
    return this.#from.uid
  }

  get producer(): string {
    return this.#command.producer
  }

  /** Takes its place behind the session's earlier publishes to the topic. */
  lineUp(): void {
    const numbers = this.#deps.numbering.of(this.#from, this.#request.topic)
    if (numbers === undefined) return this.refuse()
    if (this.producer === '') this.#numbers = numbers
    this.#line = numbers.line
    this.#line.add(this)
  }

  refuse(): void {
    this.#tellError('queue-full')
    this.#done()
  }

  send(forMs: number): void {
    if (this.#numbers !== null) {
      this.#keyProducer = this.#numbers.producer
      this.#n = this.#numbers.begin()
    }
    if (this.#line?.window) this.#sentAt = this.#deps.clock.monotonic()
    this.#deps.calls.begin(this.#partition, this, forMs, 'keyed', payerOf(this.#from))
  }

  make(call: number): Publish {
    const from = this.#from
    const command = this.#command
    this.#call = call
    return [
      topicKinds.publish,
      call,
      this.#request.topic,
      from.uid,
      from.level,
      from.sid,
      this.#keyProducer,
      this.#n,
      command.hash,
      command.head,
      command.content,
      command.noecho,
      this.#numbers?.isFirst(this.#n) ?? null,
      command.files ?? null,
      withTerm(principalOf(from), this.#deps.calls.termOf(this.#partition)),
      command.requestHash ?? null,
      command.idempotencyKey ?? null,
      command.writtenAt ?? null,
    ]
  }

  answered(m: TopicMessage, isLast: boolean, isDoubtful: boolean, deadline: number): AnswerVerdict {
    if (m[0] === topicKinds.accepted) this.#accepted(m, isDoubtful)
    else if (m[0] === topicKinds.answer) {
      // A publish that was refused once may succeed at the next attempt, because rights can come back.
      const reply = m[3][0]
      if (!isLast || reply?.kind !== 'ctrl') return 'more'
      if (reply.error === 'out-of-order' && this.#numbers !== null)
        return this.#outOfOrder(isDoubtful, deadline)
      if (reply.error === 'key-retired' && !isDoubtful && this.#renew()) return 'again'
      this.#from.deliver(replyMessage(addressee(this.#from, this.#request), reply, m[2]))
      if (reply.error !== undefined) this.#noteError(reply.error)
    }
    this.#numbers?.end(this.#n, isDoubtful)
    if (this.#sentAt !== null) this.#line?.window?.answered(this.#sentAt)
    this.#end(isDoubtful && m[0] !== topicKinds.accepted)
    return 'done'
  }

  failed(why: ErrorCode): void {
    const isUnknown = !errors[why].definite
    this.#numbers?.giveUp(this.#n, isUnknown)
    // A push of goim names no sender, so its client would take the echo for a message of somebody else.
    if (isUnknown && this.#from.isTranslated !== true) this.#attachment?.unanswered()
    this.#tellError(why)
    // An owner that is missing has not too much to do.
    const hasOwner = this.#deps.calls.ownerOf(this.#partition) !== 0
    if (hasOwner && (why === 'queue-full' || why === 'no-answer')) this.#line?.overloaded()
    this.#end(isUnknown)
  }

  #accepted(m: Accepted, isDoubtful: boolean): void {
    const { 1: call, 2: seq, 3: ts, 4: listeners, 5: isRepeat } = m
    this.#trace(call, seq)
    this.#deps.stored.add()
    this.#attachment?.accepted(seq)
    this.#deps.debts.charge(payerOf(this.#from), (listeners ?? 0) * work.delivery)
    if (this.#request.id === undefined) return
    // After a doubtful attempt nobody knows which one stored it.
    const repeated = isRepeat === true && !isDoubtful
    this.#from.deliver(acceptedMessage(addressee(this.#from, this.#request), seq, ts, repeated))
  }

  /** An earlier publish was refused, or went to an owner that is gone. So this one goes again, unless it would wait too long again. */
  #outOfOrder(isDoubtful: boolean, deadline: number): AnswerVerdict {
    const isLate = deadline - this.#deps.clock.monotonic() < maxHeldMs
    if (!isLate || isDoubtful || !this.#line?.window) return 'again'
    this.failed('queue-full')
    return 'done'
  }

  /** What no attempt has stored may go under a new producer of the session; once, because that may be refused as well. */
  #renew(): boolean {
    if (this.#numbers === null || this.#isRenewed) return false
    this.#keyProducer = this.#deps.numbering.renew(this.#numbers, this.#keyProducer)
    this.#isRenewed = true
    return true
  }

  #tellError(why: ErrorCode): void {
    const to = addressee(this.#from, this.#request)
    this.#from.deliver(errorMessage(to, why, this.#deps.clock.now()))
    this.#noteError(why)
  }

  #noteError(why: ErrorCode): void {
    if (errors[why].ctrl >= 500) this.#deps.failed.add()
    this.#trace(this.#call, why)
  }

  #trace(call: number, result: number | ErrorCode): void {
    this.#deps.tracing.spans?.ended(
      { at: this.#cameAt, topic: this.#request.topic, sid: this.#from.sid, call },
      result,
    )
  }

  #end(isUnknown: boolean): void {
    this.#line?.ended(isUnknown)
    this.#done()
  }
}
