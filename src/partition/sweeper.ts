import type { EntityRequest } from '../chat/ask.ts'
import type { ChatLimits, Entity, EntityResult } from '../chat/entity.ts'
import { sweepOf } from '../chat/retention.ts'
import { tables } from '../chat/tables.ts'
import { selfKeys } from '../chat/topic-rows.ts'
import type { Cancel, Clock, Timers } from '../ports.ts'
import type { Index } from '../raft/entry.ts'
import { DueTopics, leftAloneMs } from './due-topics.ts'
import type { DueTopicsDeps } from './due-topics.ts'
import type { Sink } from './evaluation.ts'
import type { FoundConversation, PartitionRows } from './partition-rows.ts'

/**
 * Time between two looks, ms. Each look sweeps at most one topic, and of that at most maxSwept rows of trimmed messages
 * (chat/topic-state.ts) and maxErased of deleted ones (chat/erasing.ts).
 */
const lookEveryMs = 500
/** Idle topics that one look examines, with four short reads each. */
const topicsPerLook = 4
/** Topics that are known to have many rows left. Above: the round finds the others. */
const maxKnown = 1_024

const sweep: EntityRequest = { kind: 'sweep' }

/**
 * Removes hidden messages that do not go with the topic's own batches: the rest of a large deletion,
 * rows that a lower limit has left over, and messages of idle topics. While this node owns the
 * partition, it goes round all its topics with messages, at a bounded rate. If nothing limits what is kept,
 * one round is enough. Its timer also has scheduled messages sent ({@link DueTopics}).
 */
export class Sweeper {
  readonly #due: DueTopics
  readonly #rows: PartitionRows
  readonly #clock: Clock
  readonly #timers: Timers
  readonly #limits: ChatLimits
  readonly #ask: (name: string, ask: EntityRequest, sink: Sink<EntityResult>) => void
  readonly #broken: (error: unknown) => void
  readonly #known = new Set<string>()
  /** Topics whose sweep has failed, and until when each is left alone, monotonic ms. It outlasts the term. */
  readonly #failed = new Map<string, number>()
  /** Where the round continues; null: at the first topic. */
  #next: Uint8Array | null = null
  /** There may be topics whose members have limited how long messages are kept, or that need a sweep and are not known. */
  #mayFindMore = false
  /** There has been one during this round. */
  #needsAnother = false
  #ticking: Cancel | null = null
  #isBusy = false

  constructor(deps: DueTopicsDeps & { readonly timers: Timers; readonly limits: ChatLimits }) {
    this.#due = new DueTopics(deps)
    this.#rows = deps.rows
    this.#clock = deps.clock
    this.#timers = deps.timers
    this.#limits = deps.limits
    this.#ask = deps.ask
    this.#broken = deps.broken
  }

  /** This node owns the partition now. Nothing happens before this call or after `stop`. */
  start(): void {
    this.#next = null
    this.#mayFindMore = true
    this.#due.start()
    this.#tick()
  }

  stop(): void {
    this.#ticking?.()
    this.#ticking = null
    this.#known.clear()
    this.#isBusy = false
    this.#due.stop()
  }

  /** A topic was opened, or has written its rows. `index`: the last entry that was proposed. */
  noticed(
    name: string,
    topic: Pick<Entity, 'needsSweep' | 'isLimited' | 'dueAt'>,
    index: Index,
  ): void {
    this.#due.noticed(topic.dueAt?.() ?? Infinity, index)
    if (this.#due.isWaiting) this.#tick()
    if (topic.isLimited?.() === true) {
      this.#mayFindMore = this.#needsAnother = true
      this.#tick()
    }
    if (topic.needsSweep?.() !== true) return
    if (this.#known.size < maxKnown) this.#known.add(name)
    else this.#mayFindMore = this.#needsAnother = true
    this.#tick()
  }

  get #goesRound(): boolean {
    const { keepMessages, keepMessagesS } = this.#limits
    return keepMessages > 0 || keepMessagesS > 0 || this.#mayFindMore
  }

  #tick(): void {
    this.#ticking ??= this.#timers.every(lookEveryMs, () => {
      this.#due.look()
      if (!this.#isBusy) this.#look()
    })
  }

  #look(): void {
    const [name] = this.#known
    if (name !== undefined) {
      this.#known.delete(name) // `noticed` brings it back while rows are left
      return this.#sweep(name)
    }
    if (!this.#goesRound) return this.#due.isWaiting ? undefined : this.stop()
    const ticking = this.#ticking
    this.#isBusy = true
    this.#findDue().then(
      (due) => {
        if (this.#ticking !== ticking) return // the term ended meanwhile
        this.#isBusy = false
        for (const one of due) this.#known.add(one)
      },
      (error: unknown) => this.#broken(error),
    )
  }

  #sweep(name: string): void {
    if (this.#clock.monotonic() < (this.#failed.get(name) ?? -Infinity)) return
    this.#failed.delete(name)
    const ticking = this.#ticking
    this.#isBusy = true
    const done = (isLeft: boolean): void => {
      if (this.#ticking !== ticking) return // the term has ended; the next owner makes its own round
      this.#isBusy = false
      if (isLeft) this.#known.add(name)
    }
    this.#ask(name, sweep, {
      released: () => done(false),
      refused: (why) => {
        if (why === 'internal') this.#failed.set(name, this.#clock.monotonic() + leftAloneMs)
        done(true)
      },
    })
  }

  async #findDue(): Promise<string[]> {
    const due: string[] = []
    for (let i = 0; i < topicsPerLook; i++) {
      const found = await this.#rows.nextConversation(this.#next)
      this.#next = found?.after ?? null
      if (found === null) {
        this.#mayFindMore = this.#needsAnother
        this.#needsAnother = false
        break
      }
      const times = await this.#rows.ownRow(found.entity, selfKeys.times)
      const erasing = await this.#rows.ownRow(found.entity, selfKeys.erasing)
      const { isDue, isLimited, isGone } = this.#judge(found.head, times)
      const hasHiddenMembers = isGone && (await this.#isGroupWithMembers(found))
      if (isDue || erasing !== undefined || hasHiddenMembers) due.push(found.name)
      this.#needsAnother ||= isLimited
    }
    return due
  }

  async #isGroupWithMembers({ name, entity }: FoundConversation): Promise<boolean> {
    if (!name.startsWith('grp')) return false
    const rows = await this.#rows.read(entity, tables.member, tables.member + 1, { limit: 1 })
    return rows.length > 0
  }

  /** Rows that cannot be parsed count as due: the partition deals with them when it opens the topic, and the round goes on. */
  #judge(head: Uint8Array, times: Uint8Array | undefined): ReturnType<typeof sweepOf> {
    try {
      return sweepOf(head, times, this.#clock.now(), this.#limits)
    } catch {
      return { isDue: true, isLimited: false, isGone: false }
    }
  }
}
