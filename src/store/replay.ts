import { assert } from '../assert.ts'
import type { GroupId } from '../ids/group-id.ts'
import type { Entry, Index } from '../raft/entry.ts'
import { storedEntryBytes } from './group-log.ts'
import type { GroupLog, Marker } from './group-log.ts'
import { LogDamaged } from './log.ts'
import type { LogSlot, MemoryBound } from './log-slot.ts'
import { boundMemory, newSlot } from './log-slot.ts'
import type { Position } from './position-index.ts'
import type { LogRecord } from './record.ts'

/** Entries that stay in memory, bytes. Older ones are nearly always applied, and the process would keep the memory that they took. */
const maxHeldBytes = 4 * 1024 * 1024

interface Replaying {
  /** The end of the log. */
  slot: LogSlot
  /**
   * Parts of the log below a gap, the lowest first. What was in the gap is in a segment that is gone, because it was
   * overwritten or written again later. If it was overwritten, the log goes on behind such a part.
   */
  below: readonly LogSlot[]
  /**
   * Where the log begins, as far as the records so far say. The entries may begin later, until an
   * `again` or `compact` follows.
   */
  marker: Marker
}

/**
 * Rebuilds the groups from the records in their order. The oldest segments may be gone, so the
 * entries of a group may begin with a gap. A later record must explain it: it writes the entries
 * again, or cuts the log behind the gap. What no record explains is damage (STORE-3).
 */
export class Replay {
  readonly #groups = new Map<GroupId, Replaying>()
  readonly #bound: MemoryBound
  /** Bytes of entries in memory, or more: what is cut or overwritten is not taken off. */
  #heldBytes = 0

  constructor(bound: MemoryBound) {
    this.#bound = { ...bound, maxBytes: Math.min(bound.maxBytes, maxHeldBytes) }
  }

  take(record: LogRecord, at: Position): void {
    if (record.kind === 'removed') {
      const slot = newSlot(record.group, record)
      this.#groups.set(record.group, { slot, below: [], marker: { index: 0, term: 0 } })
      return
    }
    let group = this.#groups.get(record.group)
    if (group === undefined) {
      group = { slot: newSlot(record.group), below: [], marker: { index: 0, term: 0 } }
      this.#groups.set(record.group, group)
    }
    apply(group, record, at)
    for (const entry of record.entries) this.#heldBytes += storedEntryBytes(entry)
  }

  /** Called after each frame, so that a log larger than memory can be opened. */
  forget(): void {
    const { maxBytes } = this.#bound
    if (this.#heldBytes <= maxBytes) return
    const floorBytes = Math.min(this.#bound.floorBytes, maxBytes / 2 / this.#groups.size)
    let held = 0
    for (const { log } of this.#slots()) held += log.bytes
    this.#heldBytes = boundMemory(this.#slots(), held, { maxBytes, floorBytes })
  }

  /** Called after each segment, so that the few entries that stay do not keep all its bytes. */
  leaveSegment(): void {
    for (const { log } of this.#slots()) log.copyHeld()
  }

  /** `lost`: a group knows entries as committed that it does not have. */
  finish(): { slots: Map<GroupId, LogSlot>; lost: boolean } {
    const slots = new Map<GroupId, LogSlot>()
    let lost = false
    for (const [id, { slot, marker }] of this.#groups) {
      const { log, positions } = slot
      const found = log.firstIndex() - 1
      if (found > marker.index) {
        throw new LogDamaged(
          'gap',
          `group ${id} has entries ${marker.index + 1} to ${found} nowhere`,
        )
      }
      if (marker.index > log.lastIndex()) log.reset(marker)
      else log.settle(marker)
      positions.dropTo(marker.index)
      const { commit } = log.state.hardState
      if (commit > log.lastIndex()) {
        lost = true
        log.setCommit(log.lastIndex())
      }
      const state = { first: log.firstIndex(), last: log.lastIndex(), marker, commit }
      assert(log.firstIndex() === marker.index + 1, 'STORE-3', state)
      assert(log.state.hardState.commit <= log.lastIndex(), 'STORE-3', state)
      slots.set(id, slot)
    }
    return { slots, lost }
  }

  *#slots(): Generator<LogSlot> {
    for (const { slot, below } of this.#groups.values()) {
      yield slot
      yield* below
    }
  }
}

function apply(group: Replaying, record: LogRecord, at: Position): void {
  const { log, positions } = group.slot
  const { hardState, marker, confs, entries } = record
  switch (record.kind) {
    case 'state':
      group.marker = marker ?? group.marker
      log.restore({
        hardState: hardState ?? log.state.hardState,
        marker: group.marker,
        owed: record.owed,
        confs,
      })
      positions.dropTo(group.marker.index)
      cutBelow(group)
      return
    case 'compact':
      group.marker = marker ?? group.marker
      if (group.marker.index > log.lastIndex()) log.reset(group.marker)
      else log.compact(group.marker.index)
      positions.dropTo(group.marker.index)
      cutBelow(group)
      return
    case 'again':
      takeAgain(group, entries, at)
      return
    case 'step':
      if (marker !== null) {
        group.marker = marker
        log.reset(marker)
        positions.clear()
        group.below = []
      }
      if (entries.length > 0) append(group, entries, at)
      takeState(group.slot.log, record)
      return
    case 'removed':
      return
  }
}

function takeState(log: GroupLog, { hardState, marker, confs }: LogRecord): void {
  log.step({ hardState, entries: [], snapshot: null, conf: null })
  if (marker !== null) log.restore({ ...log.state, confs })
  else for (const conf of confs) log.step({ hardState: null, entries: [], snapshot: null, conf })
}

function append(group: Replaying, entries: readonly Entry[], at: Position): void {
  const first = (entries[0] as Entry).index
  const { log } = group.slot
  const isBehindGap = first > log.lastIndex() + 1
  if (isBehindGap || first < log.firstIndex()) {
    // The entries before it were in a segment that is gone, or are below the gap that this fills.
    const known = isBehindGap && !isEmpty(log) ? [...group.below, group.slot] : group.below
    const joined = known.findLast(
      (it) => first >= it.log.firstIndex() && first <= it.log.lastIndex() + 1,
    )
    group.below = known.filter((it) => it !== joined && it.log.lastIndex() < first)
    goOn(group, joined ?? newSlot(group.slot.id), first)
  }
  const { slot } = group
  slot.log.step({ hardState: null, entries, snapshot: null, conf: null })
  slot.positions.add(first, lastOf(entries), at)
}

/** The end of the log is in `slot` now, which has no entries or goes up to `first` at least. */
function goOn(group: Replaying, slot: LogSlot, first: Index): void {
  const { state } = group.slot.log
  const marker = isEmpty(slot.log) ? { index: first - 1, term: 0 } : slot.log.marker
  slot.log.restore({ ...state, marker })
  group.slot = slot
}

/**
 * The record says what the entries are at this point, from the beginning of the log. Some may be known from where they
 * were written first. Others were in segments that are gone.
 */
function takeAgain(group: Replaying, entries: readonly Entry[], at: Position): void {
  const first = (entries[0] as Entry).index
  const last = lastOf(entries)
  if (last <= group.marker.index) return // the log was cut meanwhile
  const { slot } = group
  group.below = group.below.filter(({ log }) => log.lastIndex() > last)
  const lowest = group.below[0] ?? slot
  if (lowest.log.firstIndex() <= last + 1 && lowest.log.lastIndex() > last) {
    lowest.log.prepend(entries)
    lowest.positions.relocate(first, last, at)
    return
  }
  const found = newSlot(slot.id)
  found.log.reset({ index: first - 1, term: 0 })
  found.log.step({ hardState: null, entries, snapshot: null, conf: null })
  found.positions.add(first, last, at)
  if (slot.log.lastIndex() > last) group.below = [found, ...group.below]
  else {
    found.log.restore({ ...slot.log.state, marker: found.log.marker })
    group.slot = found
  }
}

/** The log was cut up to the marker. */
function cutBelow(group: Replaying): void {
  const { index } = group.marker
  group.below = group.below.filter(({ log }) => log.lastIndex() > index)
  for (const { log, positions } of group.below) {
    log.compact(index)
    positions.dropTo(index)
  }
}

function isEmpty(log: GroupLog): boolean {
  return log.lastIndex() < log.firstIndex()
}

function lastOf(entries: readonly Entry[]): Index {
  return (entries[entries.length - 1] as Entry).index
}
