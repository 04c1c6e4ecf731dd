import { J, parseMode, R } from '../chat/access-mode.ts'
import type { Command, PubCommand, SessionId } from '../chat/command.ts'
import type { EntityRequest, EntityResponse } from '../chat/ask.ts'
import { replies } from '../chat/replies.ts'
import type { CtrlPart } from '../chat/replies.ts'
import type { NewScheduled } from '../chat/scheduled.ts'
import type { ErrorCode } from '../errors.ts'
import { kindOf } from '../ids/topic-name.ts'
import type { UserId } from '../ids/user-id.ts'
import { limits } from '../limits.ts'
import type { Clock, Metrics } from '../ports.ts'
import { addressee, loginBehind, payerOf } from './addressee.ts'
import type { Attachment } from './attachment.ts'
import type { Calls } from './calls.ts'
import { changedMember } from './crossed-rights.ts'
import { EndedProducers } from './ended-producers.ts'
import { Numbering } from './numbering.ts'
import { failedPublishes, OutgoingPublish } from './outgoing-publish.ts'
import type { OutgoingDeps, SpanSlot } from './outgoing-publish.ts'
import { maxHeldMs } from './publish-line.ts'
import type { PublishLine } from './publish-line.ts'
import { errorMessage, replyMessage } from './render.ts'
import { Unanswered } from './topics.ts'
import type { EndCommand, Subscriber, TopicRequest } from './topics.ts'
import type { WorkDebts } from './work-debts.ts'

/** As `Hub.order`. `payer`: who is charged for it. */
type OrderEntity = (
  entity: string,
  ask: EntityRequest,
  until?: number,
  payer?: string,
) => Promise<EntityResponse | Unanswered>

/** Takes the publishes of sessions, and keeps them in order with their other requests. */
export class Publishes {
  readonly #deps: OutgoingDeps
  readonly #order: OrderEntity

  constructor(deps: {
    order: OrderEntity
    partitions: number
    calls: Calls
    clock: Clock
    metrics: Metrics
    debts: WorkDebts
    tracing?: SpanSlot
  }) {
    const { partitions, calls, clock, metrics, debts, tracing = { spans: null } } = deps
    const ended = new EndedProducers(deps)
    const stored = metrics.counter(
      'publishes_stored_total',
      'Publishes of clients of this node that were stored',
    )
    const gauge = metrics.gauge(
      'publishes_held',
      'Publishes that wait here because their owner had too much to do, for those of another producer, or for a ban',
    )
    let held = 0
    const count = (more: number): void => gauge.set((held += more))
    const numbering = new Numbering(clock, count, (producer) => ended.add(producer))
    const failed = failedPublishes(metrics)
    this.#deps = { partitions, calls, clock, debts, numbering, stored, failed, tracing }
    this.#order = deps.order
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
      const now = this.#deps.clock.now()
      from.deliver(replyMessage(addressee(from, request), replies.attachFirst, now))
      return done()
    }
    if (command.sendAt !== undefined)
      return this.#later(from, request, command, command.sendAt, done)
    const attachment = typeof place === 'object' ? place : null
    const publish = new OutgoingPublish(this.#deps, from, request, command, attachment, done)
    // Each call of a program is a session of its own, with one publish.
    if (from.isProgram === true && command.producer !== '') publish.send(limits.requestDeadlineMs)
    else publish.lineUp()
  }

  /** Refuses a publish that the cluster cannot take now, before any attempt. */
  fail(from: Subscriber, request: TopicRequest, why: ErrorCode): void {
    const at = this.#deps.clock.now()
    from.deliver(errorMessage(addressee(from, request), why, at))
    this.#deps.failed.add()
    this.#deps.tracing.spans?.ended({ at, topic: request.topic, sid: from.sid, call: 0 }, why)
  }

  /**
   * Calls `then` when the session's publishes to the topic have left, because its next request must not overtake them, unless it
   * is a note. What tells the members something waits for the session's bans first.
   * `until`: the deadline of a request that has waited, monotonic ms.
   */
  behind(
    from: Subscriber,
    request: TopicRequest,
    done: () => void,
    then: (until?: number) => void,
    until?: number,
  ): void {
    const { topic, command } = request
    const line = this.#deps.numbering.lineOf(from.sid, topic)
    if (line?.hasBans === true && tellsMembers(command))
      return this.#behindBans(line, from, request, done, then)
    if (line?.hasWaiting !== true || command.kind === 'note') return then(until)
    until ??= this.#deps.clock.monotonic() + limits.requestDeadlineMs
    // Bans and publishes by turns take a round trip for each pair. Later ones wait in the session, or their time would run out here.
    const goOn = isBan(command, from.uid) ? from.begin?.(true, false) : undefined
    line.behind(() => {
      if (from.hasEnded) done()
      else then(until)
      goOn?.()
    })
  }

  /** The request is a barrier meanwhile, so nothing overtakes it. It is refused when a publish would be. */
  #behindBans(
    line: PublishLine,
    from: Subscriber,
    request: TopicRequest,
    done: () => void,
    then: (until?: number) => void,
  ): void {
    const { clock } = this.#deps
    const since = clock.monotonic()
    const goOn = from.begin?.(true, false)
    line.behindBans((isSafe) => {
      if (isSafe && !from.hasEnded && clock.monotonic() - since <= maxHeldMs) {
        this.behind(from, request, done, then, since + limits.requestDeadlineMs)
      } else {
        if (request.command.kind !== 'note')
          from.deliver(errorMessage(addressee(from, request), 'queue-full', clock.now()))
        done()
      }
      goOn?.()
    })
  }

  /** If the request is a ban, what the session tells the topic later waits for it. Call the result in place of `done`. */
  ahead(from: Subscriber, { topic, command }: TopicRequest, done: () => void): EndCommand {
    if (!isBan(command, from.uid)) return done
    const ended = this.#deps.numbering.of(from, topic)?.line.ban()
    return (failure) => {
      ended?.(failure !== undefined)
      done()
    }
  }

  /** A method of its own, so that other publishes do not pay for its closure. */
  #later(
    from: Subscriber,
    request: TopicRequest,
    command: PubCommand,
    at: number,
    done: () => void,
  ): void {
    this.behind(
      from,
      request,
      done,
      (until) => void this.#schedule(from, request, command, at, until).then(done),
    )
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
    const ask = { kind: 'schedule', ...what, sentBy: loginBehind(from.principal) } as const
    const answer = await this.#order(request.topic, ask, until, payerOf(from))
    const to = addressee(from, request)
    const now = this.#deps.clock.now()
    if (answer instanceof Unanswered) from.deliver(errorMessage(to, answer.why, now))
    else from.deliver(replyMessage(to, (answer as CtrlPart | null) ?? replies.notImplemented, now))
  }

  /** The session is gone, so it is no producer any more. */
  forget(sid: SessionId): void {
    this.#deps.numbering.forget(sid)
  }
}

/** True if it says something that only members may read. A public description is for all who know the topic's name. */
function tellsMembers(command: Command): boolean {
  if (command.kind === 'note') return command.payload !== undefined
  if (command.kind !== 'set') return command.kind === 'pub'
  return (command.aux ?? command.react) !== undefined
}

/** True if somebody else is to get no more messages: they are banned or removed, or lose the right to read. */
export function isBan(command: Command, uid: UserId): boolean {
  if ((changedMember(command, uid) ?? uid) === uid) return false
  if (command.kind !== 'set') return true
  const mode = parseMode(command.sub?.mode ?? '') ?? J | R
  return (mode & (J | R)) !== (J | R)
}
