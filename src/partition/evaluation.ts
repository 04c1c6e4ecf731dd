import type { EntityRequest } from '../chat/ask.ts'
import type { Entity, EntityResult, Env, ChatLimits } from '../chat/entity.ts'
import { type EntityRequestRow, rowOfRequest } from '../chat/entity-requests.ts'
import { isTypingOrReceipt, rowOf } from '../chat/verbs.ts'
import type { Actor, Command, PubCommand } from '../chat/command.ts'
import { isTyping, mayChangeCall } from '../chat/note-command.ts'
import type { TopicEvent } from '../chat/event.ts'
import type { OutboxItem, Outcome } from '../chat/outcome.ts'
import { replies } from '../chat/replies.ts'
import type { OwnerError } from '../errors.ts'
import type { GroupId } from '../ids/group-id.ts'
import { limits } from '../limits.ts'
import type { Clock } from '../ports.ts'
import type { Effect } from './effect.ts'

/** A message in the outbox that this evaluation has caused; see Partition.whenDelivered. */
export interface Receipt {
  readonly target: GroupId
  readonly counter: number
}

/**
 * Hears how one evaluation ended. Exactly one of the two methods is called, once. `released` comes
 * after the commit (for reads: after the leadership was confirmed), in the order of evaluation
 * within the partition. `after`: read rows for it only when the store has applied this index.
 */
export interface Sink<T extends Outcome | EntityResult> {
  released(result: T, receipts: readonly Receipt[], after: number): void
  refused(why: OwnerError): void
}

/** Something that an entity is to evaluate. */
export interface Evaluation<T extends Outcome | EntityResult> {
  /** The name of the entity. */
  readonly name: string
  /** Of the command or request. */
  readonly kind: string
  readonly sink: Sink<T>
  /**
   * How many bytes of rows it changes, if these are few: then the rows are taken once, when the
   * batch closes. Null: it may change anything, so its rows are taken and measured at once.
   * `nothing`: it only reads.
   */
  readonly changes: number | null | 'nothing'
  /** Nobody waits for it, so its batch may stay open for others (batch-timer.ts). */
  readonly mayWait?: boolean
  /** It changes nothing, and its answer may be out of date. So the lead is not confirmed for it. */
  readonly mayBeStale?: boolean
  /** As in its `row`. False if that was tried. */
  readonly glances?: boolean
  /** Of a request of the cluster: what overload does to it. */
  readonly row?: EntityRequestRow
  /** The answer if the rows are larger than an entry may be. Null: the error `internal`. */
  readonly tooLarge: T | null
  rule(entity: Entity, env: Env): T
  /** Called last. It may evaluate others, and so close the batch: nothing may be added to that afterwards. */
  also?(effects: Effect[]): void
}

export const tooLargeOutcome: Outcome = { parts: [replies.tooLarge], events: [], outbox: [] }

/** An evaluation that takes longer is charged by its time, ms. */
const longMs = 2
/** No more than this is charged, ms. In a longer one the process stood still, and the user is not to blame. */
const maxChargedMs = 1_000

/** Evaluates a command, and notes how long that took if it was long. Its user pays for it, but not for time in which the process had no core. */
export function timed(clock: Clock, evaluate: () => Outcome): Outcome {
  const began = clock.monotonic()
  const cpuBefore = clock.cpuTime?.() ?? 0
  const outcome = evaluate()
  const passedMs = clock.monotonic() - began
  if (passedMs < longMs) return outcome
  const tookMs = Math.min(passedMs, (clock.cpuTime?.() ?? Infinity) - cpuBefore, maxChargedMs)
  return tookMs < longMs ? outcome : { ...outcome, tookMs }
}

/** What a partition does for the command of a client. */
export function commandEvaluation(
  name: string,
  actor: Actor,
  command: Command,
  sink: Sink<Outcome>,
  clock: Clock,
): Evaluation<Outcome> {
  return {
    name,
    kind: command.kind,
    sink,
    changes: changesOf(command),
    mayWait: isTypingOrReceipt(command),
    mayBeStale: command.kind === 'note' && isTyping(command.what),
    tooLarge: tooLargeOutcome,
    rule: (entity, env) => timed(clock, () => entity.evaluate(actor, command, env)),
  }
}

/** What it does for a request of the cluster itself. */
export function requestEvaluation(
  name: string,
  ask: EntityRequest,
  sink: Sink<EntityResult>,
): Evaluation<EntityResult> {
  const mayBeStale = 'mayBeStale' in ask && ask.mayBeStale === true
  const rule = (entity: Entity, env: Env): EntityResult => entity.ask(ask, env)
  const row = rowOfRequest(ask)
  const glances = row.glances === true
  const changes = mayBeStale || glances ? 'nothing' : null
  return { name, kind: ask.kind, sink, changes, mayBeStale, glances, row, tooLarge: null, rule }
}

/** Of a run of publishes: the outcome of each, and the events and outbox messages of all. */
export interface RunOutcome extends Outcome {
  readonly each: readonly Outcome[]
}

/** What it does for publishes of one session that follow each other. They are short and have no heads, so they are neither timed nor too large. */
export function runEvaluation(
  name: string,
  actor: Actor,
  commands: readonly PubCommand[],
  sink: Sink<RunOutcome>,
): Evaluation<RunOutcome> {
  let changes = 256
  for (const { content } of commands) changes += 3 * content.length + 64
  const rule = (entity: Entity, env: Env): RunOutcome => {
    const each: Outcome[] = []
    const events: TopicEvent[] = []
    const outbox: OutboxItem[] = []
    for (const command of commands) {
      const outcome = entity.evaluate(actor, command, env)
      each.push(outcome)
      for (const event of outcome.events) events.push(event)
      for (const message of outcome.outbox) outbox.push(message)
    }
    return { parts: [], events, outbox, each }
  }
  return { name, kind: 'pub', sink, changes, tooLarge: null, rule }
}

/** A publish adds its message and some small rows. A note changes a mark, unless it stores the invitation to a call again. */
function changesOf(command: Command): Evaluation<Outcome>['changes'] {
  if (rowOf(command).writes === null) return 'nothing'
  if (command.kind === 'note' && mayChangeCall(command)) return null
  if (command.kind === 'note') return isTyping(command.what) ? 'nothing' : 128
  if (command.kind !== 'pub') return null
  return Buffer.byteLength(command.content) + (command.head?.length ?? 0) * 3 + 256
}

/** Who is online, as the owner room knows it. Rules ask through Env. */
export interface OnlineUsers {
  online(entity: string, uid: string): boolean
  active(entity: string): boolean
  sessions(entity: string): number
  isHere(entity: string, uid: string): boolean
}

/** All evaluations of a partition share one object. `at` prepares it for the next one. */
export class RuleEnv implements Env {
  readonly limits: ChatLimits
  readonly #presence: OnlineUsers
  #name = ''
  /** When the clock will have caught up with the times that were given, ms. */
  #caughtUpAt = 0
  now = 0
  writingTime = 0
  isTimeInDoubt = false
  isOutboxLong = false

  constructor(chatLimits: ChatLimits, presence: OnlineUsers) {
    this.limits = chatLimits
    this.#presence = presence
  }

  /** An earlier owner may have changed the entity by a clock that is ahead. */
  opened(entity: Entity, clock: Clock): void {
    this.#goOnFrom(entity.changedAt?.() ?? 0, clock.now())
  }

  at(name: string, clock: Clock, isOutboxLong = false): this {
    const own = clock.now()
    if (this.#caughtUpAt - own > 2 * limits.maxClockAheadMs) this.#caughtUpAt = 0 // the clock was corrected
    if (this.#timeAt(own) < this.now) this.#goOnFrom(this.now, own) // it has gone back
    this.now = this.#timeAt(own)
    this.isTimeInDoubt = clock.isInDoubt === true
    this.isOutboxLong = isOutboxLong
    this.#name = name
    this.writingTime = this.isTimeInDoubt ? Math.max(this.now, clock.knownTime ?? 0) : this.now
    return this
  }

  /**
   * Rules and apps take the later time for the later change. So the time goes on from one that is ahead of the clock, at half speed.
   * One that is far ahead was wrong, and does not count.
   */
  #goOnFrom(time: number, own: number): void {
    const aheadMs = time - own
    if (aheadMs > 0 && aheadMs < limits.maxClockAheadMs)
      this.#caughtUpAt = Math.max(this.#caughtUpAt, own + 2 * (aheadMs + 1))
  }

  #timeAt(own: number): number {
    return own < this.#caughtUpAt ? Math.floor((own + this.#caughtUpAt) / 2) : own
  }

  online(uid: string): boolean {
    return this.#presence.online(this.#name, uid)
  }

  active(): boolean {
    return this.#presence.active(this.#name)
  }

  isHere(uid: string): boolean {
    return this.#presence.isHere(this.#name, uid)
  }

  sessions(): number {
    return this.#presence.sessions(this.#name)
  }
}
