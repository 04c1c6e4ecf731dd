import type { EntityRequest } from '../chat/ask.ts'
import type { ChatLimits, Entity, EntityResult } from '../chat/entity.ts'
import { sweepOf } from '../chat/retention.ts'
import type { TimeMark, Vague } from '../chat/retention.ts'
import { tables } from '../chat/tables.ts'
import { murmur3 } from '../ids/routing-key.ts'
import type { FairQueue } from '../limits.ts'
import type { Cancel, Clock, Logger, Timers } from '../ports.ts'
import type { Index } from '../raft/entry.ts'
import { DueTopics, leftAloneMs } from './due-topics.ts'
import type { DueTopicsDeps } from './due-topics.ts'
import type { Sink } from './evaluation.ts'
import { lookUpMarks } from './look-up.ts'
import type { PartitionDeps } from './partition-deps.ts'
import type { PartitionRows } from './partition-rows.ts'
import { amongConversations, conversationRange, entityKey } from './rows.ts'
import { SweepPlan } from './sweep-plan.ts'

/**
 * Time between two looks, ms. Each look sweeps at most one topic, and of that at most maxSwept rows of trimmed messages
 * (chat/topic-state.ts) and maxErased of deleted ones (chat/erasing.ts).
 */
const lookEveryMs = 500
/** Idle topics that one look examines, with two short reads each. */
const topicsPerLook = 4
/** Topics that are known to have many rows left. Above: the others are planned. */
const maxKnown = 1_024
/** After so many sweeps a look examines others: one topic may take hours, and theirs must go in their time. */
const sweepsInRow = 4
/** But only while fewer topics than this are being swept. They take turns, so each further one slows all of them. */
const maxSharing = 32

/** A walk through all topics: from `begin` to the last one, and then from the first one to `begin`. */
interface Round {
  readonly begin: Uint8Array
  /** Where it continues. */
  after: Uint8Array
  isPastLast: boolean
}

function roundFrom(begin: Uint8Array): Round {
  return { begin, after: begin, isPastLast: false }
}

/**
 * Removes hidden messages that do not go with the topic's own batches: the rest of a large deletion,
 * rows that a lower limit has left over, and messages of idle topics. A new owner goes round all topics with messages, at a
 * bounded rate, and from then on looks at each when its time has come ({@link SweepPlan}).
 * Its timer also has scheduled messages sent ({@link DueTopics}).
 */
export class Sweeper {
  readonly #due: DueTopics
  readonly #rows: PartitionRows
  readonly #loads: FairQueue<string>
  readonly #clock: Clock
  readonly #timers: Timers
  readonly #limits: ChatLimits
  readonly #ask: (name: string, ask: EntityRequest, sink: Sink<EntityResult>) => void
  readonly #broken: (error: unknown) => void
  readonly #listener: DueTopicsDeps['listener']
  readonly #logger: Logger
  readonly #known = new Set<string>()
  /** Marks for the next sweep of topics that a look has found due, so for about `maxSharing` at most. */
  readonly #marks = new Map<string, readonly TimeMark[]>()
  /** Of those, the ones that have got their marks, and are looked at again: more may be missing. */
  readonly #lacking = new Set<string>()
  /** Topics whose sweep has failed, and until when each is left alone, monotonic ms. It outlasts the term. */
  readonly #failed = new Map<string, number>()
  #plan = new SweepPlan()
  #round: Round | null = null
  /** The rows hold all that was noticed when the store has applied this entry. */
  #lastIndex: Index = 0
  #ticking: Cancel | null = null
  #isBusy = false
  /** Since topics were last examined. */
  #sweeps = 0

  constructor(deps: DueTopicsDeps & Pick<PartitionDeps, 'timers' | 'limits' | 'logger'>) {
    this.#due = new DueTopics(deps)
    this.#rows = deps.rows
    this.#loads = deps.memory.loads
    this.#clock = deps.clock
    this.#timers = deps.timers
    this.#limits = deps.limits
    this.#ask = deps.ask
    this.#broken = deps.broken
    this.#listener = deps.listener
    this.#logger = deps.logger
  }

  /** This node owns the partition now. Nothing happens before this call or after `stop`. */
  start(): void {
    // Each owner begins somewhere else, because none may stay for a whole round.
    this.#round = roundFrom(amongConversations(murmur3(String(this.#clock.now()), 0)))
    this.#due.start()
    this.#tick()
  }

  stop(): void {
    this.#ticking?.()
    this.#ticking = null
    this.#known.clear()
    this.#marks.clear()
    this.#lacking.clear()
    this.#plan = new SweepPlan()
    this.#round = null
    this.#lastIndex = 0
    this.#isBusy = false
    this.#due.stop()
  }

  /** A topic was opened, or has written its rows. `index`: the last entry that was proposed. */
  noticed(
    name: string,
    topic: Pick<Entity, 'needsSweep' | 'sweepAt' | 'dueAt'>,
    index: Index,
  ): void {
    this.#due.noticed(topic.dueAt?.() ?? Infinity, index)
    this.#lastIndex = index
    if (topic.needsSweep?.() !== true)
      this.#plan.set(name, topic.sweepAt?.(this.#limits) ?? Infinity)
    else if (this.#known.size < maxKnown) this.#known.add(name)
    else this.#plan.set(name, 0)
    if (this.#hasWork) this.#tick()
  }

  get #hasWork(): boolean {
    return (
      this.#due.isWaiting || this.#known.size > 0 || !this.#plan.isEmpty || this.#round !== null
    )
  }

  #tick(): void {
    this.#ticking ??= this.#timers.every(lookEveryMs, () => {
      this.#due.look()
      if (!this.#isBusy) this.#look()
    })
  }

  #look(): void {
    const [name] = this.#known
    const isTurnOfOthers = this.#sweeps >= sweepsInRow && this.#known.size < maxSharing
    if ((name === undefined || isTurnOfOthers) && this.#beginsToExamine()) return
    if (name !== undefined) {
      this.#known.delete(name) // `noticed` brings it back while rows are left
      this.#sweeps++
      this.#sweep(name)
    } else if (!this.#hasWork) this.stop()
  }

  /** False: it is the time of no topic, and there is no round. */
  #beginsToExamine(): boolean {
    for (const lacking of this.#lacking) this.#plan.set(lacking, 0)
    this.#lacking.clear()
    if (this.#clock.isInDoubt === true) return false // what seems due would not go
    const now = this.#clock.now()
    if (this.#round === null && this.#plan.takeRound(now))
      this.#round = roundFrom(conversationRange.gte)
    // Busy topics may be due all the time, and must not keep a round from the idle ones.
    const planned = this.#plan.takeDue(now, topicsPerLook / (this.#round === null ? 1 : 2))
    if (planned.length === 0 && this.#round === null) return false
    this.#sweeps = 0
    this.#isBusy = true
    this.#examine(planned).catch(this.#broken)
    return true
  }

  #sweep(name: string): void {
    const marks = this.#marks.get(name)
    this.#marks.delete(name)
    if (this.#clock.monotonic() < (this.#failed.get(name) ?? -Infinity)) return
    this.#failed.delete(name)
    const ticking = this.#ticking
    this.#isBusy = true
    const done = (isLeft: boolean): void => {
      if (this.#ticking !== ticking) return // the term has ended; the next owner makes its own round
      this.#isBusy = false
      if (isLeft) this.#known.add(name)
      if (marks === undefined) return
      if (isLeft) this.#marks.set(name, marks)
      else this.#lacking.add(name)
    }
    this.#ask(name, marks === undefined ? { kind: 'sweep' } : { kind: 'sweep', marks }, {
      released: ({ events }) => {
        this.#listener.happened(name, events)
        done(false)
      },
      refused: (why) => {
        if (why === 'internal') this.#failed.set(name, this.#clock.monotonic() + leftAloneMs)
        done(true)
      },
    })
  }

  /** Reads when these topics need a sweep, and the next ones of the round. */
  async #examine(planned: readonly string[]): Promise<void> {
    const [ticking, round] = [this.#ticking, this.#round]
    await new Promise<void>((resolve) => this.#rows.whenApplied(this.#lastIndex, resolve))
    const times = new Map<string, number>()
    const isRoundOver = await this.#loads.run('upkeep', async () => {
      if (this.#ticking !== ticking) return false
      for (const name of planned) times.set(name, await this.#timeOf(name))
      return round !== null && this.#goOn(round, times)
    })
    if (this.#ticking !== ticking) return // the term ended meanwhile
    this.#isBusy = false
    if (isRoundOver) this.#round = null
    const now = this.#clock.now()
    for (const [name, at] of times) {
      if (at <= now) this.#known.add(name)
      // A sweep that changes something is noticed, with the next time. Any other must not be the last one.
      this.#plan.setAtLatest(name, at <= now ? now + leftAloneMs : at)
    }
  }

  /** Adds the next topics of the round to `times`. True: there are no more. */
  async #goOn(round: Round, times: Map<string, number>): Promise<boolean> {
    while (times.size < topicsPerLook) {
      const found = await this.#rows.nextConversation(round.after)
      if (found === null && !round.isPastLast) {
        round.isPastLast = true
        round.after = conversationRange.gte
        continue
      }
      if (found === null) return true
      if (round.isPastLast && Buffer.compare(found.after, round.begin) > 0) return true
      round.after = found.after
      times.set(found.name, await this.#timeOf(found.name))
    }
    return false
  }

  async #timeOf(name: string): Promise<number> {
    const entity = entityKey(name)
    const { head, times, isErasing } = await this.#rows.sweepRows(entity)
    const { at, isGone, vague } = this.#judge(name, head, times)
    if (vague.length > 0 && (await this.#findsMarks(name, vague))) return 0
    if (isErasing) return 0
    if (!isGone || !name.startsWith('grp')) return at
    const members = await this.#rows.read(entity, tables.member, tables.member + 1, { limit: 1 })
    return members.length > 0 ? 0 : at
  }

  /** True if the next sweep has marks to bring to the topic. A message that cannot be read must not end the round. */
  async #findsMarks(name: string, vague: readonly Vague[]): Promise<boolean> {
    const limit = { keepS: this.#limits.keepMessagesS, now: this.#clock.now() }
    const marks = await lookUpMarks(this.#rows, entityKey(name), vague, limit).catch(
      (error: unknown) => {
        const says =
          'the times of old messages cannot be read: they may stay for another keep-messages-s, unless you delete them'
        this.#logger.warn({ topic: name, error: String(error) }, says)
        return []
      },
    )
    if (marks.length > 0) this.#marks.set(name, marks)
    return marks.length > 0
  }

  /** Rows that cannot be parsed count as due: the partition deals with them when it opens the topic, and the round goes on. */
  #judge(
    name: string,
    head: Uint8Array,
    times: Uint8Array | undefined,
  ): ReturnType<typeof sweepOf> {
    try {
      return sweepOf(name, head, times, this.#limits)
    } catch {
      return { at: 0, isGone: false, vague: [] }
    }
  }
}
