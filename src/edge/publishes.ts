import type { PubCommand, SessionId } from '../chat/command.ts'
import type { EntityRequest, EntityResponse } from '../chat/ask.ts'
import { replies } from '../chat/replies.ts'
import type { CtrlPart } from '../chat/replies.ts'
import type { NewScheduled } from '../chat/scheduled.ts'
import { errors } from '../errors.ts'
import type { ErrorCode } from '../errors.ts'
import type { GroupId } from '../ids/group-id.ts'
import { partitionOf } from '../ids/routing-key.ts'
import { kindOf } from '../ids/topic-name.ts'
import type { TopicName } from '../ids/topic-name.ts'
import type { UserId } from '../ids/user-id.ts'
import { limits } from '../limits.ts'
import type { Clock, Counter, Metrics } from '../ports.ts'
import { withTerm } from '../wire/publish-fields.ts'
import { topicKinds } from '../wire/topic-messages.ts'
import type { Publish } from '../wire/topic-messages.ts'
import { addressee, payerOf, principalOf } from './addressee.ts'
import type { Attachment } from './attachment.ts'
import type { Calls } from './calls.ts'
import { EndedProducers } from './ended-producers.ts'
import { Numbering } from './numbering.ts'
import type { Numbers } from './numbering.ts'
import { HeldCount, maxHeldMs, PublishWindow } from './publish-window.ts'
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
  readonly #held: HeldCount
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
    const ended = new EndedProducers(deps)
    this.#numbering = new Numbering(deps.clock, (producer) => ended.add(producer))
    this.#stored = deps.metrics.counter(
      'publishes_stored_total',
      'Publishes of clients of this node that were stored',
    )
    this.#held = new HeldCount(
      deps.metrics.gauge(
        'publishes_held',
        'Publishes that wait here because their owner had too much to do, or for those of another producer',
      ),
    )
  }

  /** `place`: where the session is attached to the topic; true if it need not be. Only `sys` takes publishes without it. */
  publish(
    from: Subscriber,
    request: TopicRequest,
    command: PubCommand,
    place: Attachment | boolean,
    done: () => void,
  ): void {
    if (place === false && kindOf(request.topic) !== 'sys') {
      from.deliver(replyMessage(addressee(from, request), replies.attachFirst, this.#clock.now()))
      return done()
    }
    if (command.sendAt !== undefined)
      return this.#later(from, request, command, command.sendAt, done)
    // Each call of a program is a session of its own, with one publish.
    const isCall = from.isProgram === true && command.producer !== ''
    const own = isCall ? null : this.#numbering.of(from, request.topic)
    if (own === undefined) return this.#refuse(from, request, done)
    const attachment = typeof place === 'object' ? place : null
    if (own === null || own.turns.begin(from.uid, command.producer))
      this.#go(from, request, command, attachment, own, 0, done)
    else this.#awaitTurn(from, request, command, attachment, own, done)
  }

  /**
   * Calls `then` when the session's publishes to the topic have left, because its next request must not overtake them.
   * `until`: the deadline of a request that has waited, monotonic ms.
   */
  behind(
    from: Subscriber,
    topic: TopicName,
    done: () => void,
    then: (until?: number) => void,
  ): void {
    const own = this.#numbering.allOf(from.sid)?.get(topic)
    if (own === undefined) return then()
    const until = own.turns.hasWaiting
      ? this.#clock.monotonic() + limits.requestDeadlineMs
      : undefined
    own.turns.behind(() => {
      own.window?.goOn(true)
      if (until !== undefined && from.hasEnded) done()
      else then(until)
    })
  }

  /** This and the next two are methods of their own, so that other publishes do not pay for their closures. */
  #later(
    from: Subscriber,
    request: TopicRequest,
    command: PubCommand,
    at: number,
    done: () => void,
  ): void {
    this.behind(
      from,
      request.topic,
      done,
      (until) => void this.#schedule(from, request, command, at, until).then(done),
    )
  }

  #awaitTurn(
    from: Subscriber,
    request: TopicRequest,
    command: PubCommand,
    attachment: Attachment | null,
    own: Numbers,
    done: () => void,
  ): void {
    this.#held.add(1)
    own.turns.wait({
      uid: from.uid,
      producer: command.producer,
      go: (waitedMs) => {
        this.#held.add(-1)
        this.#go(from, request, command, attachment, own, waitedMs, done)
      },
      refuse: () => {
        this.#held.add(-1)
        this.#refuse(from, request, done)
      },
    })
  }

  #hold(
    from: Subscriber,
    request: TopicRequest,
    command: PubCommand,
    attachment: Attachment | null,
    own: Numbers,
    waitedMs: number,
    done: () => void,
  ): void {
    const send = (forMs: number) => this.#send(from, request, command, attachment, own, forMs, done)
    const refuse = (): void => {
      this.#refuse(from, request, done)
      own.turns.end(false)
    }
    own.window?.add({ send, refuse }, waitedMs)
  }

  /** It is the turn of its producer. */
  #go(
    from: Subscriber,
    request: TopicRequest,
    command: PubCommand,
    attachment: Attachment | null,
    own: Numbers | null,
    waitedMs: number,
    done: () => void,
  ): void {
    if (own?.window?.isNeedless === true) own.window = null
    if (own === null || own.window === null || command.producer !== '')
      this.#send(from, request, command, attachment, own, limits.requestDeadlineMs - waitedMs, done)
    else this.#hold(from, request, command, attachment, own, waitedMs, done)
  }

  #refuse(from: Subscriber, request: TopicRequest, done: () => void): void {
    from.deliver(errorMessage(addressee(from, request), 'queue-full', this.#clock.now()))
    done()
  }

  #send(
    from: Subscriber,
    request: TopicRequest,
    command: PubCommand,
    attachment: Attachment | null,
    own: Numbers | null,
    forMs: number,
    done: () => void,
  ): void {
    const numbers = command.producer === '' ? own : null // null: the client numbers
    const to = addressee(from, request)
    const first = numbers === null ? command.producer : numbers.producer
    let producer = first
    const n = numbers === null ? command.n : numbers.begin()
    const sentAt = numbers?.window ? this.#clock.monotonic() : null
    const partition = partitionOf(request.topic, this.#count)
    const failed = (why: ErrorCode): void => {
      const isUnknown = !errors[why].definite
      numbers?.giveUp(n, isUnknown)
      // A push of goim names no sender, so its client would take the echo for a message of somebody else.
      if (isUnknown && from.isTranslated !== true) attachment?.unanswered()
      from.deliver(errorMessage(to, why, this.#clock.now()))
      if (numbers !== null) this.#afterFailure(numbers, why, partition)
      own?.turns.end(isUnknown)
      done()
    }
    this.#calls.call(
      partition,
      (call) => this.#message(call, partition, from, request, command, producer, n, numbers),
      forMs,
      (m, isLast, isDoubtful, deadline) => {
        if (m[0] === topicKinds.accepted) {
          this.#stored.add()
          attachment?.accepted(m[2])
          this.#debts.charge(payerOf(from), (m[4] ?? 0) * work.delivery)
          // After a doubtful attempt nobody knows which one stored it.
          const repeated = m[5] === true && !isDoubtful
          if (request.id !== undefined) from.deliver(acceptedMessage(to, m[2], m[3], repeated))
        } else if (m[0] === topicKinds.answer) {
          // A publish that was refused once may succeed at the next attempt, because rights can come back.
          const reply = m[3][0]
          if (!isLast || reply?.kind !== 'ctrl') return 'more'
          // An earlier publish was refused, or went to an owner that is gone. So repeat this one, unless it would wait too long again.
          if (reply.error === 'out-of-order' && numbers !== null) {
            const isLate = deadline - this.#clock.monotonic() < maxHeldMs
            if (!isLate || isDoubtful || numbers.window === null) return 'again'
            failed('queue-full')
            return 'done'
          }
          // No attempt has stored it, so it may go under a new producer; once, because that may be refused as well.
          if (reply.error === 'key-retired' && numbers && !isDoubtful && producer === first) {
            producer = this.#numbering.renew(numbers, first)
            return 'again'
          }
          from.deliver(replyMessage(to, reply, m[2]))
        }
        numbers?.end(n, isDoubtful)
        numbers?.window?.answered(sentAt)
        own?.turns.end(isDoubtful && m[0] !== topicKinds.accepted)
        done()
        return 'done'
      },
      failed,
      'keyed',
      payerOf(from),
    )
  }

  #message(
    call: number,
    partition: GroupId,
    from: Subscriber,
    { topic }: TopicRequest,
    command: PubCommand,
    producer: string,
    n: number,
    numbers: Numbers | null,
  ): Publish {
    return [
      topicKinds.publish,
      call,
      topic,
      from.uid,
      from.level,
      from.sid,
      producer,
      n,
      command.hash,
      command.head,
      command.content,
      command.noecho,
      numbers?.isFirst(n) ?? null,
      command.files ?? null,
      withTerm(principalOf(from), this.#calls.termOf(partition)),
      command.requestHash ?? null,
      command.idempotencyKey ?? null,
      command.writtenAt ?? null,
    ]
  }

  /** Without other publishes under way there is no hole to fear. And an owner that is missing has not too much to do. */
  #afterFailure(numbers: Numbers, why: ErrorCode, partition: GroupId): void {
    const isOverload = why === 'queue-full' || why === 'no-answer'
    if (isOverload && this.#calls.ownerOf(partition) !== 0) {
      if (numbers.underWay > 0)
        numbers.window ??= new PublishWindow(numbers, this.#held, this.#clock)
      numbers.window?.shrink()
    }
    numbers.window?.goOn()
  }

  /** Asks the topic to keep a message until its time. Owners that cannot do that answer null. */
  async #schedule(
    from: Subscriber,
    request: TopicRequest,
    { head, content, files, idempotencyKey }: PubCommand,
    at: number,
    until: number | undefined,
  ): Promise<void> {
    const { uid } = from
    const what = { uid, at, head, content, files, idempotencyKey } as NewScheduled & { uid: UserId }
    const ask = { kind: 'schedule', ...what } as const
    const answer = await this.#order(request.topic, ask, until, payerOf(from))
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
