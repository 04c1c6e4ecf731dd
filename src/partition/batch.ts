import type { EntityResult } from '../chat/entity.ts'
import type { Outcome } from '../chat/outcome.ts'
import { numberFromKey } from '../chat/row-bytes.ts'
import { tables } from '../chat/tables.ts'
import { effectBytes } from './effect.ts'
import type { Effect } from './effect.ts'
import { keyOf, type Slot } from './entity-cache.ts'
import type { PartitionMemory } from './entity-memory.ts'
import type { OwnerError } from '../errors.ts'
import type { Evaluation, Receipt, Sink } from './evaluation.ts'
import type { PartitionDeps, PartitionGroup } from './partition-deps.ts'
import { dueRow, rowKey, stopRow } from './rows.ts'
import { assert } from '../assert.ts'
import { limits } from '../limits.ts'
import type { MemoryShare, TimeSlice } from '../limits.ts'
import type { Clock, Histogram, Queues, QueueWatch } from '../ports.ts'
import type { Entry, Index, Term } from '../raft/entry.ts'

/** One evaluation that waits for its release. */
export interface Release {
  readonly sink: Sink<Outcome | EntityResult>
  readonly result: Outcome | EntityResult
  receipts: readonly Receipt[]
}

/** Pairs a result with the sink that waits for it. */
export function releaseOf<T extends Outcome | EntityResult>(sink: Sink<T>, result: T): Release {
  return { sink: sink as unknown as Sink<Outcome | EntityResult>, result, receipts: [] }
}

/** The evaluations of one turn, or the notes of several, which become one entry. */
export class OpenBatch {
  /** The entries before it. */
  readonly before: ReleaseQueue
  /** Set by BatchTimer. */
  closes: 'after-turn' | 'after-lull' | 'after-commit' | null = null
  /** False while all in it `mayBeStale`. */
  needsLead = false
  readonly releases: Release[] = []
  /** Entities that may have changed. */
  readonly slots: Slot[] = []
  /**
   * The rows of this entry so far, in order: outbox, inbox, and those already taken from entities.
   */
  readonly effects: Effect[] = []
  /** Bytes of the rows that entities will add when the batch closes. */
  #expected = 0
  #counted = 0
  #bytes = 0
  readonly #close: (batch: OpenBatch) => void

  constructor(before: ReleaseQueue, close: (batch: OpenBatch) => void) {
    this.before = before
    this.#close = close
  }

  /** Does nothing if it is closed already. */
  close(): void {
    this.#close(this)
  }

  /** The size of the entry, as far as it is known. */
  get bytes(): number {
    for (; this.#counted < this.effects.length; this.#counted++) {
      this.#bytes += effectBytes(this.effects[this.#counted] as Effect)
    }
    return this.#bytes + this.#expected
  }

  touch(slot: Slot): void {
    if (slot.touched) return
    slot.touched = true
    this.slots.push(slot)
  }

  expect(bytes: number): void {
    this.#expected += bytes
  }
}

/** The removal of each such message writes the row `stop`. So nobody need remember whether a topic has it, and small ones have none. */
const stopEvery = 1_024

/**
 * Appends the changed rows of an entity to `to`. Returns how many messages were removed among them.
 */
export function takeRows(slot: Slot, to: Effect[]): number {
  const writes = slot.entity?.takeWrites()
  if (writes === undefined || writes.length === 0) return 0
  const entity = keyOf(slot)
  let removed = 0
  for (const { table, key, value } of writes) {
    to.push({ key: rowKey(entity, table, key), value })
    if (table === tables.scheduled) to.push(dueRow(entity, key, value !== null))
    if (value !== null || table !== tables.messages) continue
    removed++
    if (numberFromKey(key) % stopEvery === 0) to.push(stopRow(entity))
  }
  return removed
}

/**
 * Until a batch closes, a part of its size is an estimate. If that was so wrong that no link could carry the entry, it is
 * refused here: the partition would commit nothing until it has another leader.
 */
export function proposeBatch(
  { id, group, logger }: PartitionDeps,
  data: Uint8Array,
  term: Term,
): ReturnType<PartitionGroup['propose']> {
  if (data.length <= limits.maxBatchBytes + limits.maxEntryBytes) return group.propose(data, term)
  logger.error({ partition: id, bytes: data.length }, 'a batch is larger than an entry')
  return { error: 'too-large' }
}

export function refuseAll(releases: readonly Release[], why: OwnerError): void {
  for (const { sink } of releases) sink.refused(why)
}

/**
 * A closed batch. An `entry` is done when it has committed, a `read` when the leadership was
 * confirmed after it.
 */
interface Pending {
  readonly kind: 'entry' | 'read'
  readonly index: Index
  readonly term: Term
  readonly bytes: number
  /** When it was proposed, monotonic ms. */
  readonly since: number
  readonly releases: readonly Release[]
  done: boolean
}

/**
 * The batches of one term in the order of their evaluation. Only a batch at the head that is done
 * is released, so answers and events keep the order in which they were decided.
 */
export class ReleaseQueue {
  readonly #share: MemoryShare
  readonly #slice: TimeSlice
  readonly #clock: Clock
  readonly #commits: Histogram
  readonly #queues: Queues
  #watch: QueueWatch
  #pending: Pending[] = []
  #bytes = 0
  #uncommitted = 0

  /** `commits`: how long it takes until a proposal has committed, s. */
  constructor({ uncommitted, slice, queues }: PartitionMemory, clock: Clock, commits: Histogram) {
    this.#share = uncommitted
    this.#slice = slice
    this.#clock = clock
    this.#commits = commits
    this.#queues = queues
    this.#watch = queues.watch('commits')
  }

  /** True if this may not be proposed until some of the rest has committed. */
  isFullFor({ row }: Pick<Evaluation<Outcome>, 'row'>): boolean {
    if (row?.tiny === true) return false
    return this.#bytes > limits.maxUncommittedBytes || this.#share.isFull
  }

  get size(): number {
    return this.#pending.length
  }

  /** How many evaluations wait for the commit of their entry. */
  get uncommitted(): number {
    return this.#uncommitted
  }

  entry(proposed: { index: Index; term: Term }, bytes: number, releases: readonly Release[]): void {
    const { index, term } = proposed
    this.#add(bytes)
    this.#uncommitted += releases.length
    const since = this.#clock.monotonic()
    this.#pending.push({ kind: 'entry', index, term, bytes, since, releases, done: false })
  }

  /**
   * `after`: the index that the store must have applied first. Call the result with true if the
   * leadership was confirmed, otherwise with false.
   */
  read(after: Index, term: Term, releases: readonly Release[]): (confirmed: boolean) => void {
    const entry = { index: after, term, bytes: 0, since: 0 }
    const pending: Pending = { kind: 'read', ...entry, releases, done: false }
    this.#pending.push(pending)
    return (confirmed) => {
      const at = this.#pending.indexOf(pending)
      if (pending.done || at < 0) return
      if (confirmed) pending.done = true
      else {
        this.#pending.splice(at, 1)
        refuseAll(releases, 'term-changed')
      }
    }
  }

  /**
   * Marks the batch of a committed entry as done, and every read that was evaluated before it.
   * Returns true if there was one.
   */
  committed(entry: Entry): boolean {
    const at = this.#pending.findIndex((p) => p.kind === 'entry' && p.index === entry.index)
    const found = this.#pending[at]
    if (found === undefined) return false
    assert(found.term === entry.term, 'PARTITION-4', { pending: found.term, entry: entry.term })
    this.#uncommitted -= found.releases.length
    const now = this.#clock.monotonic()
    this.#commits.observe((now - found.since) / 1_000)
    this.#watch.ended(found.since, now, this.#share.bytes) // all partitions share the disks
    for (let i = 0; i <= at; i++) {
      const earlier = this.#pending[i]
      // A commit in this term proves that this node was the leader until now.
      if (earlier !== undefined && (i === at || earlier.kind === 'read')) earlier.done = true
    }
    return true
  }

  /**
   * Releases what is due. `receiptsOf` gets the receipts of each release before its sink is called.
   * Returns true if anything was released. If the time slice ends before all is, `goOn` is called in a later one.
   */
  release(receiptsOf: (receipts: readonly Receipt[]) => void, goOn: () => void): boolean {
    let released = false
    while (this.#pending[0]?.done === true) {
      if (this.#slice.isOver) {
        this.#slice.later(goOn)
        break
      }
      this.#releaseHead(receiptsOf)
      released = true
    }
    return released
  }

  #releaseHead(receiptsOf: (receipts: readonly Receipt[]) => void): void {
    const pending = this.#pending
    const head = pending.shift()!
    const { releases, index } = head
    this.#add(-head.bytes)
    let now = this.#clock.monotonic()
    for (const { receipts } of releases) if (receipts.length > 0) receiptsOf(receipts)
    for (let at = 0; at < releases.length; at++) {
      // A sink may have had the queue dropped. Then the rest must not stand among later batches.
      if (this.#slice.isOver && pending === this.#pending) {
        pending.unshift({ ...head, bytes: 0, releases: releases.slice(at) })
        return
      }
      const { sink, result, receipts } = releases[at]!
      sink.released(result, receipts, index)
      now = this.#slice.spent(now)
    }
  }

  /** The term is over: refuses everything that is left. */
  drop(why: OwnerError): void {
    const pending = this.#pending
    this.#pending = []
    this.#uncommitted = 0
    this.#watch = this.#queues.watch('commits')
    this.#add(-this.#bytes)
    for (const { releases } of pending) refuseAll(releases, why)
  }

  #add(bytes: number): void {
    this.#bytes += bytes
    this.#share.add(bytes)
  }
}
