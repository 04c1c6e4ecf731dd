import { sometimes } from '../assert.ts'
import type { PubCommand, SessionId } from '../chat/command.ts'
import type { EntityRequest, EntityResponse } from '../chat/ask.ts'
import { replies } from '../chat/replies.ts'
import type { CtrlPart } from '../chat/replies.ts'
import type { NewScheduled } from '../chat/scheduled.ts'
import { producerIdAt, producerIdTime } from '../ids/producer-id.ts'
import { partitionOf } from '../ids/routing-key.ts'
import { kindOf } from '../ids/topic-name.ts'
import type { TopicName } from '../ids/topic-name.ts'
import type { UserId } from '../ids/user-id.ts'
import { limits } from '../limits.ts'
import type { Clock, Counter, Metrics } from '../ports.ts'
import { topicKinds } from '../wire/topic-messages.ts'
import { addressee, payerOf, principalOf } from './addressee.ts'
import type { Calls } from './calls.ts'
import { acceptedMessage, errorMessage, replyMessage } from './render.ts'
import { Unanswered } from './topics.ts'
import type { Subscriber, TopicRequest } from './topics.ts'
import { work } from './work-debts.ts'
import type { WorkDebts } from './work-debts.ts'

/** As `Hub.order`. `payer`: who is charged for it. */
type OrderEntity = (
  entity: string,
  ask: EntityRequest,
  until?: number,
  payer?: string,
) => Promise<EntityResponse | Unanswered>

/** Sends the publishes of sessions to the owners of their topics, and tells what became of them. */
export class Publishes {
  readonly #count: number
  readonly #calls: Calls
  readonly #clock: Clock
  readonly #numbering: Numbering
  readonly #stored: Counter
  readonly #debts: WorkDebts
  readonly #order: OrderEntity

  constructor(deps: {
    order: OrderEntity
    partitions: number
    calls: Calls
    clock: Clock
    metrics: Metrics
    debts: WorkDebts
  }) {
    this.#debts = deps.debts
    this.#order = deps.order
    this.#count = deps.partitions
    this.#calls = deps.calls
    this.#clock = deps.clock
    this.#numbering = new Numbering(deps.clock)
    this.#stored = deps.metrics.counter(
      'publishes_stored_total',
      'Publishes of clients of this node that were stored',
    )
  }

  /** `attached`: the session is attached to the topic. Only `sys` takes publishes without it. */
  publish(
    from: Subscriber,
    request: TopicRequest,
    command: PubCommand,
    attached: boolean,
    done: () => void,
  ): void {
    const to = addressee(from, request)
    if (!attached && kindOf(request.topic) !== 'sys') {
      from.deliver(replyMessage(to, replies.attachFirst, this.#clock.now()))
      return done()
    }
    const { sendAt } = command
    if (sendAt !== undefined) return void this.#schedule(from, request, command, sendAt).then(done)
    const isNumbered = command.producer !== ''
    const numbers = isNumbered ? null : this.#numbering.of(from.sid, request.topic)
    if (numbers === undefined) {
      from.deliver(errorMessage(to, 'queue-full', this.#clock.now()))
      return done()
    }
    const producer = numbers === null ? command.producer : numbers.producer
    const n = numbers === null ? command.n : numbers.begin()
    this.#calls.call(
      partitionOf(request.topic, this.#count),
      (call) => [
        topicKinds.publish,
        call,
        request.topic,
        from.uid,
        from.level,
        from.sid,
        producer,
        n,
        command.hash,
        command.head,
        command.content,
        command.noecho,
        numbers === null ? null : numbers.isFirst(n),
        command.files ?? null,
        principalOf(from),
        command.requestHash ?? null,
        command.idempotencyKey ?? null,
        command.writtenAt ?? null,
      ],
      limits.requestDeadlineMs,
      (m, isLast, isDoubtful) => {
        if (m[0] === topicKinds.accepted) {
          this.#stored.add()
          this.#debts.charge(payerOf(from), (m[4] ?? 0) * work.delivery)
          // After a doubtful attempt nobody knows which one stored it.
          const repeated = m[5] === true && !isDoubtful
          if (request.id !== undefined) from.deliver(acceptedMessage(to, m[2], m[3], repeated))
        } else if (m[0] === topicKinds.answer) {
          // A publish that was refused once may succeed at the next attempt, because rights can
          // come back.
          if (!isLast) return 'more'
          const reply = m[3][0]
          if (reply?.kind !== 'ctrl') return 'more'
          // An earlier publish went to an owner that is gone. It reaches the new owner first, so
          // repeat this one.
          if (reply.error === 'out-of-order' && !isNumbered) return 'again'
          from.deliver(replyMessage(to, reply, m[2]))
        }
        numbers?.end(n)
        done()
        return 'done'
      },
      (why) => {
        numbers?.giveUp(n)
        from.deliver(errorMessage(to, why, this.#clock.now()))
        done()
      },
      'keyed',
      payerOf(from),
    )
  }

  /** Asks the topic to keep a message until its time. Owners that cannot do that answer null. */
  async #schedule(
    from: Subscriber,
    request: TopicRequest,
    { head, content, files, idempotencyKey }: PubCommand,
    at: number,
  ): Promise<void> {
    const { uid } = from
    const what = { uid, at, head, content, files, idempotencyKey } as NewScheduled & { uid: UserId }
    const ask = { kind: 'schedule', ...what } as const
    const answer = await this.#order(request.topic, ask, undefined, payerOf(from))
    const to = addressee(from, request)
    const now = this.#clock.now()
    if (answer instanceof Unanswered) from.deliver(errorMessage(to, answer.why, now))
    else from.deliver(replyMessage(to, (answer as CtrlPart | null) ?? replies.notImplemented, now))
  }

  /** The session is gone, so it is no producer any more. */
  forget(sid: SessionId): void {
    this.#numbering.forget(sid)
  }
}

/** Topics of which the edge keeps a session's numbers. Above: it forgets those unused for longest. */
const maxTopics = 4_096
/** Topics that stay when others are forgotten. */
const keptTopics = maxTopics / 2
/** A publish without an answer may still be stored for this long, ms. Links and calls end long before. */
const doubtMs = 60_000

interface Publisher {
  /** The producer for topics without numbers. */
  producer: string
  readonly topics: Map<TopicName, Numbers>
  /** Counts its publishes. */
  uses: number
}

/**
 * Numbers the publishes of clients that send no idempotency key. The session is then the producer
 * (P3). It counts for each topic as long as it lives, even if it leaves the topic and returns.
 *
 * When the edge has forgotten the numbers of a topic, it must not count from 1 again under the same
 * producer: the owner would take the next message for a repeated one. So whenever numbers are forgotten,
 * the session gets a new producer id for all topics without numbers.
 */
export class Numbering {
  readonly #clock: Clock
  readonly #sessions = new Map<SessionId, Publisher>()
  /** Each new id gets a time of its own, so that no two sessions of this node share one. */
  #lastMs = 0

  constructor(clock: Clock) {
    this.#clock = clock
  }

  /** Undefined if publishes to too many topics are under way. */
  of(sid: SessionId, topic: TopicName): Numbers | undefined {
    let publisher = this.#sessions.get(sid)
    if (publisher === undefined) {
      this.#sessions.set(sid, (publisher = { producer: sid, topics: new Map(), uses: 0 }))
    }
    const { topics } = publisher
    let numbers = topics.get(topic)
    if (numbers === undefined) {
      if (topics.size >= maxTopics && !this.#forgetSome(publisher)) return undefined
      topics.set(topic, (numbers = new Numbers(publisher.producer, this.#clock)))
    }
    numbers.lastUse = ++publisher.uses
    return numbers
  }

  forget(sid: SessionId): void {
    this.#sessions.delete(sid)
  }

  /** Forgets topics without publishes under way. Returns false if there are none. */
  #forgetSome(publisher: Publisher): boolean {
    const { topics } = publisher
    const settled = [...topics].filter(([, numbers]) => numbers.isSettled)
    settled.sort(([, a], [, b]) => a.lastUse - b.lastUse)
    for (const [topic] of settled.slice(0, topics.size - keptTopics)) topics.delete(topic)
    if (topics.size >= maxTopics) return false
    sometimes(true, 'edge: a session that published to many topics became another producer')
    const before = producerIdTime(publisher.producer) ?? 0
    this.#lastMs = Math.max(this.#clock.now(), this.#lastMs + 1, before + 1)
    publisher.producer = producerIdAt(publisher.producer, this.#lastMs)
    return true
  }
}

/**
 * The numbers of one session's publishes to one topic. A publish that failed leaves a hole. The
 * owner may skip it when it hears that no lower number is under way.
 */
export class Numbers {
  readonly producer: string
  /** Higher for the topic in which the session has published later. */
  lastUse = 0
  readonly #clock: Clock
  /** Those without an answer, ascending. Answers mostly come in this order. */
  readonly #open: number[] = []
  #last = 0
  /** The last publish that got no answer, and when it was given up. Null: none may still be stored. */
  #doubtful: { readonly n: number; readonly at: number } | null = null

  constructor(producer: string, clock: Clock) {
    this.producer = producer
    this.#clock = clock
  }

  /** True if no publish is under way that may still be stored. */
  get isSettled(): boolean {
    if (this.#open.length > 0) return false
    return this.#doubtful === null || this.#clock.monotonic() >= this.#doubtful.at + doubtMs
  }

  begin(): number {
    this.#open.push(++this.#last)
    return this.#last
  }

  /** The owner has answered. From now on it refuses earlier numbers that it has not stored. */
  end(n: number): void {
    this.#close(n)
    if (this.#doubtful !== null && n > this.#doubtful.n) this.#doubtful = null
  }

  /** No answer came. */
  giveUp(n: number): void {
    this.#close(n)
    this.#doubtful = { n: Math.max(n, this.#doubtful?.n ?? 0), at: this.#clock.monotonic() }
  }

  isFirst(n: number): boolean {
    return this.#open[0] === n
  }

  #close(n: number): void {
    const at = this.#open.indexOf(n)
    if (at === 0) this.#open.shift()
    else if (at > 0) this.#open.splice(at, 1)
  }
}
