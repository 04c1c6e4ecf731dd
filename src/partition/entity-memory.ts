import { sometimes } from '../assert.ts'
import { FairQueue, limits, MemoryShare, TimeSlice } from '../limits.ts'
import { noQueues } from '../ports.ts'
import type { Clock, Counter, Gauge, Metrics, Queues, Timers } from '../ports.ts'
import { BatchTimer } from './batch-timer.ts'
import type { Slot } from './entity-cache.ts'

/** What the partitions of one node share. */
export interface PartitionMemory {
  readonly entities: EntityMemory
  /** Entries that are proposed and not committed. Above: requests fail as `queue-full`. */
  readonly uncommitted: MemoryShare
  /** Entities whose rows are read, by the kind of request that needs them, and what partitions read for themselves. */
  readonly loads: FairQueue<string>
  readonly readTime: ReadTime
  /** For evaluations and releases. */
  readonly slice: TimeSlice
  readonly batches: BatchTimer
  readonly queues: Queues
  /** So many more facts wait in the outboxes; below 0: fewer. */
  readonly countFacts: (more: number) => void
}

/**
 * Entities whose rows are read at the same time. A partition that reads as a new owner, or for its upkeep, counts as one. Above: they
 * wait, and kinds of requests take turns. The log needs the same threads, and a leader whose writes stand behind thousands of reads
 * loses its term.
 */
export const maxLoads = 128

/** How long a request may wait for its turn and for its rows together, ms. It needs the rest of its deadline for the commit and the ways. */
const maxWaitAndReadMs = limits.requestDeadlineMs - 750
/** However slow the disk is, a request may wait so long for its turn, ms. */
const leastWaitMs = 500
/** The weight of one read in the mean. A single large entity changes it little. */
const readWeight = 1 / 32

/** How long the store of a node takes to read an entity. */
export class ReadTime {
  #meanMs = 0

  /** Whoever has waited longer for a turn would be answered too late, ms. While more come than are read, each waits about that long. */
  get maxWaitMs(): number {
    return Math.min(limits.maxWaitAtOwnerMs, Math.max(leastWaitMs, maxWaitAndReadMs - this.#meanMs))
  }

  add(ms: number): void {
    this.#meanMs += (ms - this.#meanMs) * readWeight
  }
}

export interface PartitionMemoryBounds {
  readonly entityBytes: number
  readonly uncommittedBytes: number
}

export function partitionMemory(
  bounds: PartitionMemoryBounds,
  metrics: Metrics,
  deps: { readonly clock: Clock; readonly timers: Timers; readonly queues?: Queues },
): PartitionMemory {
  const gauge = metrics.gauge(
    'partition_uncommitted_bytes',
    'Entries of this node that are proposed and not committed',
  )
  const waiting = metrics.gauge(
    'partition_loads_waiting',
    'Requests and partitions that wait until their rows may be read',
  )
  const outboxes = metrics.gauge(
    'partition_outbox_messages',
    'Facts on their way to other partitions',
  )
  let facts = 0
  return {
    countFacts: (more) => outboxes.set((facts += more)),
    loads: new FairQueue(maxLoads, waiting),
    readTime: new ReadTime(),
    slice: new TimeSlice(deps),
    batches: new BatchTimer(deps.timers),
    queues: deps.queues ?? noQueues,
    entities: new EntityMemory(bounds.entityBytes, metrics),
    uncommitted: new MemoryShare(bounds.uncommittedBytes, gauge),
  }
}

/** When there is too much in memory, entities are dropped until this share of the bound is left. */
const keptShare = 0.95
/** A heavier entity takes so long to read that it is only dropped to make room, bytes. */
const heavyBytes = 1024 * 1024

/**
 * The memory for entities of one node. Its partitions hold very different numbers of them, so they
 * share one bound, and whatever has been here for longest goes first, in whichever partition. What was used
 * meanwhile goes to the end of the line instead (second chance).
 */
export class EntityMemory {
  readonly #maxBytes: number
  /** Of all partitions; the one that came last is the last. */
  readonly #slots = new Set<Slot>()
  readonly #gauge: Gauge
  readonly #evicted: Counter
  #bytes = 0

  /** `maxBytes`: by the entities' own estimates. */
  constructor(maxBytes: number, metrics: Metrics) {
    this.#maxBytes = maxBytes
    this.#gauge = metrics.gauge(
      'partition_entity_bytes',
      'Memory of the entities of this node, by their own estimates',
    )
    this.#evicted = metrics.counter(
      'partition_entities_evicted_total',
      'Entities dropped from memory to make room for others',
    )
  }

  get bytes(): number {
    return this.#bytes
  }

  enter(slot: Slot): void {
    this.#slots.add(slot)
  }

  /** The slot has grown or shrunk by `bytes`. */
  add(bytes: number): void {
    this.#bytes += bytes
    this.#gauge.set(this.#bytes)
  }

  remove(slot: Slot): void {
    if (this.#slots.delete(slot)) this.add(-slot.weight)
  }

  /** Drops what was not needed since the last call, although there is room for it. */
  dropUnused(): void {
    for (const slot of this.#slots) {
      if (!slot.isRecent && slot.weight < heavyBytes) slot.cache.drop(slot)
      slot.isRecent = false
    }
  }

  /** Drops idle entities if there is too much in memory. `share`: of the bound; less of it while the heap is full. */
  settle(share = 1): void {
    const maxBytes = this.#maxBytes * share
    if (this.#bytes <= maxBytes) return
    for (const slot of this.#slots) {
      if (slot.isUsed) {
        slot.isUsed = false
        this.#slots.delete(slot)
        this.#slots.add(slot)
        continue
      }
      if (!slot.cache.drop(slot)) continue
      this.#evicted.add()
      sometimes(true, 'partition: an entity was dropped from memory')
      if (this.#bytes <= maxBytes * keptShare) return
    }
  }
}
