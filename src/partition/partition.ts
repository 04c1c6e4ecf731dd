import { sometimes } from '../assert.ts'
import type { EntityRequest } from '../chat/ask.ts'
import type { Actor, Command, PubCommand } from '../chat/command.ts'
import type { Entity, EntityResult } from '../chat/entity.ts'
import type { Outcome, OutboxMessage } from '../chat/outcome.ts'
import type { GroupId } from '../ids/group-id.ts'
import { limits } from '../limits.ts'
import type { Cancel, Clock } from '../ports.ts'
import type { Entry, Index, RaftId, Term } from '../raft/entry.ts'
import { OpenBatch, proposeBatch, refuseAll, releaseOf, takeRows, ReleaseQueue } from './batch.ts'
import { deliveriesOf, type Deliveries } from './deliveries.ts'
import { encodeEffects } from './effect.ts'
import { EntityCache, runWaiting, type Slot } from './entity-cache.ts'
import type { PartitionMemory } from './entity-memory.ts'
import { NewerFormat, type OwnerError } from '../errors.ts'
import { commandEvaluation, requestEvaluation, RuleEnv, runEvaluation } from './evaluation.ts'
import type { Evaluation, Receipt, RunOutcome, Sink } from './evaluation.ts'
import { IncomingFacts } from './facts.ts'
import { Inbox } from './inbox.ts'
import { partitionMeters, type PartitionMeters } from './meters.ts'
import { EntityOpener } from './open-entity.ts'
import { Outbox } from './outbox.ts'
import type { PartitionDeps, PartitionGroup } from './partition-deps.ts'
import { PartitionRows } from './partition-rows.ts'
import { Unreadable } from './stand-in.ts'
import { readMail } from './stored-mail.ts'
import { Sweeper } from './sweeper.ts'

/** After a refused proposal the owner waits so long, ms. Most likely it is handing over, and each beginning makes all edges report again. */
const beginAgainMs = 100

/**
 * A slice of all topics, as a replicated state machine.
 *
 * The owner is the leader of the partition's Raft group. It evaluates commands against entities in memory, collects the
 * changes of one turn in one entry, and proposes it in the term of the evaluation. Only when the entry has committed does it
 * release answers and events, in the order of evaluation. When its term ends it drops all state in memory. Every replica
 * writes the committed effects to its store, together with the applied index. Invariants: docs/internals/partition.md.
 */
export class Partition {
  readonly id: GroupId
  readonly opensAhead: boolean
  readonly rows: PartitionRows
  readonly #deps: PartitionDeps
  readonly #group: PartitionGroup
  readonly #clock: Clock
  readonly #meters: PartitionMeters
  #term: Term = 0
  #owned = false
  #cancelBegin: Cancel | null = null
  readonly #memory: PartitionMemory
  #entities: EntityCache
  #outbox: Outbox | null = null
  #inbox = new Inbox()
  #deliveries: Deliveries | null = null
  #open: OpenBatch | null = null
  readonly #queue: ReleaseQueue
  /** The last entry proposed in this term. The store must have applied it before rows are read. */
  #lastIndex: Index = 0
  readonly #env: RuleEnv
  readonly #sweeper: Sweeper
  readonly #facts: IncomingFacts
  readonly #opener: EntityOpener

  constructor(deps: PartitionDeps) {
    this.id = deps.id
    this.opensAhead = deps.isAhead === true
    this.#deps = deps
    this.#group = deps.group
    this.#clock = deps.clock
    this.#env = new RuleEnv(deps.limits, deps.listener)
    this.#meters = partitionMeters(deps.metrics)
    this.rows = new PartitionRows(deps.id, deps.store, deps.applied, (index) => {
      this.#group.applied(index)
      this.#memory.entities.settle()
    })
    this.#opener = new EntityOpener(deps, this.rows, this.#meters)
    this.#memory = deps.memory
    this.#queue = new ReleaseQueue(deps.memory, deps.clock, this.#meters.commits)
    this.#entities = this.#newCache()
    this.#facts = new IncomingFacts(deps.id, deps.logger, (it) => this.#evaluate(it))
    this.#sweeper = new Sweeper({
      ...deps,
      rows: this.rows,
      ask: (name, ask, sink) => this.ask(name, ask, sink),
      broken: this.#broken,
    })
  }

  get isOwner(): boolean {
    return this.#owned
  }

  get term(): Term {
    return this.#term
  }

  applied(): Index {
    return this.rows.applied
  }

  /** Evaluates a client's command. Reads are released in order, too, when they are confirmed. */
  command(name: string, actor: Actor, command: Command, sink: Sink<Outcome>): void {
    this.#evaluate(commandEvaluation(name, actor, command, sink, this.#clock))
  }

  /** The same for publishes that follow each other. They are released together. */
  publishRun(name: string, actor: Actor, run: readonly PubCommand[], sink: Sink<RunOutcome>): void {
    this.#evaluate(runEvaluation(name, actor, run, sink))
  }

  /** Evaluates a request that comes from the cluster itself. */
  ask(name: string, ask: EntityRequest, sink: Sink<EntityResult>): void {
    this.#evaluate(requestEvaluation(name, ask, sink))
  }

  /** Takes another partition's messages. `done`: the last committed counter; null: send again. */
  receiveOutbox(
    source: GroupId,
    messages: readonly OutboxMessage[],
    done: (upTo: number | null) => void,
    committed: (entity: string, committed: EntityResult) => void,
  ): void {
    if (this.#owned) this.#facts.take(this.#inbox, source, messages, done, committed)
    else done(null)
  }

  whenDelivered(receipt: Receipt, then: () => void): void {
    this.#outbox?.whenDelivered(receipt, then)
  }

  /** Null if this node is not the owner, or the partition keeps no deliveries. */
  get deliveries(): Deliveries | null {
    return this.#deliveries
  }

  // --- called by the group (StateMachine) ---

  committed(entries: readonly Entry[]): void {
    let done = false
    let isAwaited = false // a new leader waits for the empty entry of its term, and others for changes of members
    const payloads: Uint8Array[] = []
    for (const entry of entries) {
      if (entry.kind === 'normal' && entry.data.length > 0) payloads.push(entry.data)
      else isAwaited = true
      done = this.#queue.committed(entry) || done
    }
    if (entries.length > 0) this.rows.write(payloads, entries.at(-1)!.index, isAwaited)
    if (done) this.#release()
    if (done && this.#open?.closes === 'after-commit') this.#batch()
  }

  lead(term: Term): void {
    this.#reset('term-changed')
    this.#term = term
    this.#lastIndex = 0
    this.#begin()
  }

  follow(term: Term, _lead: RaftId): void {
    this.#term = term
    sometimes(this.#queue.size > 0, 'partition: lost its term with proposals pending')
    this.#reset('term-changed')
  }

  /** A snapshot has replaced the rows. Nothing is in memory, because this node is not the owner. */
  restored(): Promise<void> {
    this.#reset('term-changed')
    return this.rows.reread()
  }

  // --- evaluation ---

  /** `since`: when it began to wait in a line, monotonic ms. */
  #evaluate<T extends Outcome | EntityResult>(it: Evaluation<T>, since?: number): void {
    if (!this.#owned) return it.sink.refused('not-owner')
    const now = this.#clock.monotonic()
    const isEarly = it.row?.undeletes === true && this.#outbox?.hasDeletionOf(it.name) === true
    if (isEarly || this.#queue.isFullFor(it) || now - (since ?? now) > limits.maxWaitAtOwnerMs) {
      this.#meters.full.add()
      return it.sink.refused('queue-full')
    }
    const { loads, slice } = this.#memory
    const slot = this.#entities.touch(it.name)
    const askedAt = it.row?.neverLate === true ? Infinity : now
    if (slot.entity === null && it.glances === true) this.#glance(it, slot, now)
    else if (slot.entity === null) {
      slot.askedAt = Math.max(slot.askedAt, askedAt)
      slot.waiting.push((lateSince) => this.#evaluate(it, lateSince))
      loads.add(it.kind, (done) => this.#load(slot, done))
    } else if ((slice.isOver || slot.waiting.length > 0) && it.row?.urgent !== true) {
      const isFirst = slot.waiting.push(() => this.#evaluate(it, since ?? askedAt)) === 1
      if (isFirst) slice.later(() => runWaiting(slot, this.#release))
    } else {
      this.#runRule(it, slot, slot.entity)
      slice.spent(now)
    }
  }

  #runRule<T extends Outcome | EntityResult>(it: Evaluation<T>, slot: Slot, entity: Entity): void {
    const { name, sink, changes } = it
    this.#meters.evaluations.add()
    const batch = this.#batch(it.mayWait)
    batch.needsLead ||= it.mayBeStale !== true
    const before = batch.bytes
    let result: T
    try {
      result = it.rule(entity, this.#env.at(name, this.#clock, this.#outbox?.isLong))
      if (changes === null) this.#meters.swept.add(takeRows(slot, batch.effects))
    } catch (error) {
      if (error instanceof Unreadable) return sink.refused('internal')
      this.#deps.logger.error({ partition: this.id, entity: name, error }, 'a rule failed')
      this.#meters.broken.add()
      sink.refused('internal')
      return this.#again()
    }
    const made = releaseOf(sink, result)
    batch.releases.push(made)
    if (changes !== 'nothing') batch.touch(slot)
    if (result.outbox.length > 0) {
      made.receipts = this.#outbox?.add(result.outbox, batch.effects) ?? []
    }
    this.#deliveries?.add(name, result, batch.effects, this.#env.now)
    if (typeof changes === 'number') batch.expect(changes)
    if (batch.bytes - before > limits.maxEntryBytes) {
      batch.releases.pop()
      return this.#refuseTooLarge(it)
    }
    it.also?.(batch.effects)
    if (batch.bytes > limits.maxBatchBytes) batch.close()
  }

  /** No entry may be so large: Raft would send it for ever, and nothing behind it. */
  #refuseTooLarge<T extends Outcome | EntityResult>({ name, sink, tooLarge }: Evaluation<T>): void {
    const about = { partition: this.id, entity: name }
    this.#deps.logger.error(about, 'a change is larger than an entry')
    if (tooLarge === null) sink.refused('internal')
    else sink.released(tooLarge, [], 0)
    this.#again()
  }

  /**
   * Drops what was not proposed yet, and reads it again: a rule threw, so that its entity may be wrong, or changes cannot
   * be kept. Only the command that caused it fails. Otherwise one client could stop every node in turn.
   */
  #again(): void {
    this.#reset('term-changed')
    this.#begin()
  }

  /** The open batch. It closes at the end of this turn, unless all that has joined it `mayWait`. */
  #batch(mayWait = false): OpenBatch {
    const batch = (this.#open ??= new OpenBatch(this.#queue, this.#close))
    this.#memory.batches.plan(batch, mayWait)
    return batch
  }

  readonly #close = (batch: OpenBatch): void => {
    if (this.#open !== batch) return
    this.#open = null
    if (!this.#owned) return refuseAll(batch.releases, 'not-owner')
    const { effects } = batch
    this.#outbox?.takeArrived(effects)
    this.#deliveries?.takeRows(effects)
    for (const slot of batch.slots) {
      slot.touched = false
      this.#meters.swept.add(takeRows(slot, effects))
      this.#entities.reweigh(slot)
    }
    if (effects.length === 0) return this.#confirm(batch)
    const data = encodeEffects(effects)
    const proposed = proposeBatch(this.#deps, data, this.#term)
    if ('error' in proposed) {
      // Entities in memory are ahead of the log now. Nothing of this batch was sent anywhere.
      sometimes(true, 'partition: a proposal was refused after evaluation')
      refuseAll(batch.releases, 'not-owner')
      this.#reset('term-changed')
      this.#cancelBegin = this.#deps.timers.after(beginAgainMs, () => this.#begin())
      return
    }
    this.#lastIndex = proposed.index
    this.#deliveries?.proposed(proposed.index, effects)
    for (const slot of batch.slots) {
      slot.lastIndex = proposed.index
      this.#sweeper.noticed(slot.name, slot.entity ?? {}, proposed.index)
    }
    this.#meters.batch.observe(batch.releases.length)
    this.#queue.entry(proposed, data.length, batch.releases)
  }

  /** The batch wrote nothing. Release it in its order, when the leadership is confirmed. */
  #confirm(batch: OpenBatch): void {
    if (batch.releases.length === 0) return
    const decided = this.#queue.read(this.#lastIndex, this.#term, batch.releases)
    if (!batch.needsLead) {
      decided(true)
      return this.#release()
    }
    const confirmed = this.rows.hasten() // the answer comes when the index is applied
    this.#group.readIndex((index) => {
      confirmed()
      decided(index !== null)
      this.#release()
    })
  }

  readonly #release = (): void => {
    const released = this.#queue.release((it) => this.#outbox?.committed(it), this.#release)
    if (released) this.#deps.listener.released(this)
  }

  // --- entities ---

  #newCache(): EntityCache {
    return new EntityCache(this.#memory.entities, () => this.rows.applied)
  }

  /** The store has all its rows: it was not dropped before that, and no term begins before that. */
  #load(slot: Slot, done: () => void): void {
    if (!this.#entities.beginsRead(slot, this.#opener.oldestInTime)) return done()
    const isWanted = (): boolean => slot.cache === this.#entities
    this.#opener.open(slot, done, isWanted).then((entity) => {
      if (entity === null || !isWanted()) return // dropped meanwhile; its waiting tasks were called
      slot.entity = entity
      this.#env.opened(entity, this.#clock)
      slot.cache.reweigh(slot)
      this.#meters.opened.add()
      this.#sweeper.noticed(slot.name, entity, this.#lastIndex)
      runWaiting(slot)
      this.#memory.entities.settle()
    }, this.#broken)
  }

  /** Answers from the first row. Where that fails, the entity is opened after all. */
  #glance<T extends Outcome | EntityResult>(it: Evaluation<T>, slot: Slot, since: number): void {
    this.#opener.glance(slot, it.kind).then((entity) => {
      if (slot.cache.endsGlance(slot) && entity !== null) this.#runRule(it, slot, entity)
      else this.#evaluate({ ...it, glances: false }, since)
    }, this.#broken)
  }

  // --- a term, from its beginning to its end ---

  /** Reads the outbox and inbox that earlier owners left, then takes commands. */
  #begin(): void {
    const outbox = new Outbox({
      ...this.#deps,
      waiting: this.#memory.countFacts,
      batchDue: () => this.#batch(),
    })
    this.#outbox = outbox
    const deliveries = deliveriesOf(this.#deps, {
      rows: this.rows,
      meters: this.#meters,
      batchDue: () => void (this.#owned && this.#batch()),
      broken: this.#broken,
    })
    const read = async (): Promise<boolean> => {
      if (this.#outbox !== outbox) return false // the term ended meanwhile
      const mail = readMail(this.#deps, this.rows, outbox, this.#inbox)
      return (await Promise.all([mail, deliveries?.begin()]))[0]
    }
    this.rows.whenApplied(this.#lastIndex, () => {
      this.#memory.loads.run('new-owner', read).then((isReady) => {
        if (this.#outbox !== outbox || !isReady) return deliveries?.close()
        this.#deliveries = deliveries
        this.#owned = true
        this.#sweeper.start()
        this.#deps.listener.owned(this, this.#term)
        outbox.sendAll()
      }, this.#broken)
    })
  }

  /** Drops every entity, and refuses everything that was evaluated and not released. */
  #reset(why: OwnerError): void {
    const wasOwned = this.#owned
    this.#owned = false
    this.#cancelBegin?.()
    this.#sweeper.stop()
    const [open, entities] = [this.#open, this.#entities]
    this.#open = null
    this.#entities = this.#newCache()
    this.#inbox = new Inbox()
    this.#outbox?.close()
    this.#outbox = null
    this.#deliveries?.close()
    this.#deliveries = null
    this.#queue.drop(why)
    if (open !== null) refuseAll(open.releases, 'not-owner')
    for (const task of entities.close()) task() // each finds that this node is not the owner any more
    if (wasOwned) this.#deps.listener.lost(this)
  }

  readonly #broken = (error: unknown): void => {
    if (error instanceof NewerFormat) throw error // it ends the node; otherwise the store has done that
    this.#deps.logger.error({ partition: this.id, error: String(error) }, 'rows cannot be read')
  }
}
