import { assert } from '../assert.ts'
import type { GroupId } from '../ids/group-id.ts'
import type { Clock, Counter, Gauge, Metrics } from '../ports.ts'
import type { Index, RaftId } from '../raft/entry.ts'
import type { PeerStatus } from '../raft/status.ts'
import { unwatchedSpace } from '../store/free-space.ts'
import type { Log } from '../store/log.ts'
import type { Group } from './group.ts'

/**
 * Shortest time between two syncs of the store for the sake of cutting logs, ms. Each sync writes a
 * table file.
 */
const minGapMs = 500
/** The same while nothing is applied, ms. A follower may still have caught up. */
const calmGapMs = 5_000
/**
 * A follower that is behind by more than this many times `compactEvery` gets a snapshot. The log
 * does not wait for it.
 */
const patience = 4
/** While a follower lags, no group is cut for the sake of so few segments: this node may come to lead the others that it lags in. */
const sparedSegments = 16

/** A follower that gets no further behind its snapshot for so long counts like any other, ms. */
const stalledMs = 30_000
/** With more bytes of entries in memory a group lets go of those that all members have, and that are applied here. */
const releaseAboveBytes = 8 * 1024

/** A follower that gets a snapshot, or has not caught up behind it yet. */
interface Refill {
  /** Of the snapshot. */
  readonly index: Index
  /** The fewest entries that it has been behind since the snapshot arrived. */
  lag: number
  /** How far it was at the last look. */
  holds: Index
  /** When it was last seen to get further, monotonic ms. */
  movedAt: number
}

/**
 * Cuts the log of a group when it has grown by `compactEvery` entries. It cuts what is applied, on
 * disk in the store, and not needed by a follower that is only a little behind. One sync of the
 * store serves all groups that are due (GROUP-5).
 */
export class Compaction {
  readonly #log: Log
  readonly #space: { readonly isFull: boolean }
  readonly #sync: () => Promise<void>
  readonly #clock: Clock
  readonly #every: number
  readonly #maxSegments: number
  /** Without snapshots the log waits for every follower. A gauge shows how long it gets. */
  readonly #canSnapshot: boolean
  readonly #onError: (error: unknown) => void
  readonly #cuts: Counter
  readonly #held: Gauge
  readonly #due = new Set<Group>()
  /** All open groups. */
  readonly #known = new Set<Group>()
  readonly #refills = new Map<Group, Map<RaftId, Refill>>()
  /** Something was applied since the last look. */
  #hasGrown = false
  #isSyncing = false
  #lastLook = Number.NEGATIVE_INFINITY

  constructor(deps: {
    log: Log
    space?: { readonly isFull: boolean }
    sync: () => Promise<void>
    clock: Clock
    every: number
    /** As `maxSegmentsForFollowers`. */
    maxSegments: number
    canSnapshot: boolean
    onError: (error: unknown) => void
    metrics: Metrics
  }) {
    this.#log = deps.log
    this.#space = deps.space ?? unwatchedSpace
    this.#sync = deps.sync
    this.#clock = deps.clock
    this.#every = deps.every
    this.#maxSegments = deps.maxSegments
    this.#canSnapshot = deps.canSnapshot
    this.#onError = deps.onError
    this.#cuts = deps.metrics.counter('group_log_cuts_total', 'Times a log was cut')
    this.#held = deps.metrics.gauge(
      'group_log_held_entries',
      'Entries that a log keeps beyond its bound, for a follower that lags',
    )
  }

  /** `group` was opened. Even if it never applies anything, its entries may keep a segment. */
  add(group: Group): void {
    this.#known.add(group)
  }

  /** `group` has applied more entries. */
  consider(group: Group): void {
    this.#hasGrown = true
    if (heldBy(group) >= this.#every) this.#due.add(group)
    this.#release(group)
  }

  forget(group: Group): void {
    this.#known.delete(group)
    this.#due.delete(group)
    this.#refills.delete(group)
  }

  /** Called with every tick. */
  tick(): void {
    const gapMs = this.#hasGrown ? minGapMs : calmGapMs
    if (this.#isSyncing || this.#clock.monotonic() - this.#lastLook < gapMs) return
    this.#lastLook = this.#clock.monotonic()
    this.#hasGrown = false
    // Those that apply nothing may hold what was read at the start, or what a follower has needed.
    for (const group of this.#known) this.#release(group)
    const pinned = this.#press()
    if (this.#due.size === 0) return
    const cuts = [...this.#due].map((group) => ({
      group,
      upTo: this.#point(group, pinned.get(group.id)),
    }))
    this.#due.clear()
    if (cuts.every(({ group, upTo }) => upTo < group.log.firstIndex())) return
    this.#isSyncing = true
    this.#sync().then(
      () => {
        this.#isSyncing = false
        for (const { group, upTo } of cuts) this.#cut(group, upTo)
      },
      (error: unknown) => {
        this.#isSyncing = false
        this.#onError(error)
      },
    )
  }

  /** For a follower that does not answer nothing stays in memory: the disk has it. */
  #release(group: Group): void {
    const { bytes, hasReadBack } = group.log
    if (bytes <= releaseAboveBytes && !hasReadBack) return
    const { progress, applied } = group.status()
    let upTo = Math.min(group.appliedIndex, applied)
    for (const { state, match } of Object.values(progress)) {
      if (state === 'replicate') upTo = Math.min(upTo, match)
    }
    this.#log.release?.(group.id, upTo)
  }

  /**
   * One entry may be a thousand times larger than another, so counting them does not bound the
   * disk. Groups that have entries in the oldest segments are due as well. Returns for each of them
   * the last entry to cut.
   */
  #press(): ReadonlyMap<GroupId, Index> {
    const pinned = this.#log.pinned?.() ?? nothingPinned
    if (pinned.size === 0 || this.#isSpared(pinned)) return nothingPinned
    for (const group of this.#known) {
      const to = pinned.get(group.id)
      // If a follower still needs these entries, they would stay, and the sync would be wasted.
      if (to !== undefined && this.#point(group, to) >= group.log.firstIndex()) this.#due.add(group)
    }
    return pinned
  }

  #isSpared(pinned: ReadonlyMap<GroupId, Index>): boolean {
    if (this.#space.isFull || this.#log.stats().segments > sparedSegments) return false
    const isNeeded = (group: Group): boolean =>
      this.#neededFrom(group) < Math.min(pinned.get(group.id) ?? 0, group.status().applied)
    return [...this.#known].some(isNeeded)
  }

  /**
   * Where to cut. Half of the bound stays for followers that are a little behind, but nothing up to
   * `pinnedTo`.
   */
  #point(group: Group, pinnedTo: Index = 0): Index {
    const isLong = heldBy(group) >= this.#every
    const half = isLong ? group.appliedIndex - Math.floor(this.#every / 2) : 0
    const target = Math.max(half, Math.min(pinnedTo, group.appliedIndex))
    const isCrowded =
      pinnedTo > 0 && (this.#space.isFull || this.#log.stats().segments > this.#maxSegments)
    const needed = this.#neededFrom(group, isCrowded ? pinnedTo : 0)
    this.#held.set(Math.max(0, target - needed))
    return Math.min(target, needed)
  }

  #cut(group: Group, upTo: Index): void {
    if (upTo < group.log.firstIndex() || !group.isOpen) return
    const applied = group.machine.applied()
    assert(upTo <= applied, 'GROUP-5', { group: group.id, upTo, applied })
    this.#cuts.add()
    this.#log.compact(group.id, upTo)
  }

  /**
   * The first entry that a follower still needs, apart from those that will get a snapshot: they are
   * far behind, or have not reached `atLeast`.
   */
  #neededFrom(group: Group, atLeast: Index = 0): Index {
    const { progress, id, applied } = group.status()
    // The rows are ahead of Raft if the term of their snapshot ended while they were put in place.
    let needed = Math.min(group.appliedIndex, applied)
    for (const [key, peer] of Object.entries(progress)) {
      if (Number(key) === id) continue
      const refilled = this.#refilledTo(group, Number(key), peer, atLeast)
      // A follower that is probed may have all that is before `next`: the last leader that died, or one whose snapshot has just arrived.
      const holds = peer.state === 'probe' ? peer.next - 1 : peer.match
      const isCut = holds < group.log.marker.index
      const isFar =
        isCut || peer.match < atLeast || group.appliedIndex - holds > patience * this.#every
      if (isFar && refilled === null && this.#canSnapshot) continue
      needed = Math.min(needed, refilled ?? peer.match)
    }
    return needed
  }

  /**
   * How far a follower is that gets a snapshot, or catches up behind one. Null: it does neither.
   * What was written while the snapshot was on its way does not count against it. Otherwise it
   * would need the next one at once, and so on for ever. For the same reason it has not caught up
   * before it has reached `atLeast`, however few entries it lacks.
   */
  #refilledTo(group: Group, id: RaftId, peer: PeerStatus, atLeast: Index): Index | null {
    const { state, match, next } = peer
    let refills = this.#refills.get(group)
    if (state === 'snapshot') {
      if (refills === undefined) this.#refills.set(group, (refills = new Map()))
      const index = next - 1
      const movedAt = this.#clock.monotonic()
      refills.set(id, { index, lag: group.appliedIndex - index, holds: index, movedAt })
      return index
    }
    const refill = refills?.get(id)
    if (refill === undefined) return null
    // Between the end of the stream and the answer, only `next` says that the snapshot arrived.
    const holds = Math.max(match, Math.min(refill.index, next - 1))
    const lag = group.appliedIndex - holds
    refill.lag = Math.min(refill.lag, lag)
    const now = this.#clock.monotonic()
    if (holds > refill.holds) refill.movedAt = now
    refill.holds = holds
    // In a quiet group the lag of a follower that is down does not grow.
    const isStalled = now - refill.movedAt > stalledMs
    const isGivenUp = isStalled || holds < refill.index || lag > refill.lag + patience * this.#every
    const hasCaughtUp = match >= Math.max(refill.index, atLeast) && lag <= this.#every
    if (!isGivenUp && !hasCaughtUp) return holds
    refills?.delete(id)
    return null
  }
}

const nothingPinned: ReadonlyMap<GroupId, Index> = new Map()

/** Applied entries that the log of the group still has. */
function heldBy(group: Group): number {
  return group.appliedIndex - group.log.firstIndex() + 1
}
