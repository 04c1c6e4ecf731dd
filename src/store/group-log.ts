import { assert } from '../assert.ts'
import type { ConfState, Entry, HardState, Index, Snapshot, Term } from '../raft/entry.ts'
import { emptyConfState, emptyHardState } from '../raft/entry.ts'
import type { StorageView } from '../raft/storage-view.ts'
import { Compacted, Unavailable } from '../raft/storage-view.ts'
import { confsFrom, withConf } from './conf-history.ts'
import type { ConfAt, Step } from './log.ts'
import { TermRuns } from './term-runs.ts'
import { isUpToDate, laterOf } from './up-to-date.ts'

/** The last entry before a log begins, and its term. (0, 0): the log begins with entry 1. */
export interface Marker {
  readonly index: Index
  readonly term: Term
}

/** Everything about a group's log except the entries. */
export interface GroupState {
  readonly hardState: HardState
  readonly marker: Marker
  /**
   * What the group owes since it was removed from this node (see GroupLog.owed), even if it has
   * paid by now. Null: nothing.
   */
  readonly owed: Marker | null
  /** The members at the marker or before it, then each later change that was applied. */
  readonly confs: readonly ConfAt[]
}

/** What is kept of a group that is removed. */
export interface Memory {
  readonly hardState: HardState | null
  readonly owed: Marker | null
}

/** Counted for each entry besides its payload, bytes. Raft counts the same. */
const entryOverheadBytes = 16

export function storedEntryBytes(entry: Entry): number {
  return entry.data.length + entryOverheadBytes
}

const noEntries: readonly Entry[] = []

/**
 * The log of one group, as Raft reads it. It knows the terms and members of the whole log, and the
 * entries that memory still holds. Only the log that owns it changes it.
 */
export class GroupLog implements StorageView {
  #hardState: HardState = emptyHardState
  #marker: Marker = { index: 0, term: 0 }
  #owed: Marker | null = null
  #confs: readonly ConfAt[] = []
  #runs = new TermRuns(0, 0)
  #last: Index = 0
  /** The entries in memory: the end of the log, from `#heldFrom` on. */
  #held: Entry[] = []
  #heldFrom: Index = 1
  #heldBytes = 0
  /** Older entries that were read back from disk for a follower that lags. They have no gap. */
  #back: readonly Entry[] = noEntries
  #missing: { readonly lo: Index; readonly hi: Index } | null = null
  #snapshot: Snapshot | null = null
  #snapshotWanted = false

  // --- what Raft asks (StorageView) ---

  initialState(applied = Infinity): { readonly hardState: HardState; readonly conf: ConfState } {
    const known = this.#confs.findLast((at, i) => i === 0 || at.index <= applied)
    return { hardState: this.#hardState, conf: known?.conf ?? emptyConfState }
  }

  firstIndex(): Index {
    return this.#marker.index + 1
  }

  lastIndex(): Index {
    return this.#last
  }

  term(index: Index): Term {
    if (index < this.#marker.index) throw new Compacted()
    if (index > this.#last) throw new Unavailable()
    return this.#runs.at(index)
  }

  entries(lo: Index, hi: Index, maxBytes: number): readonly Entry[] {
    if (lo <= this.#marker.index) throw new Compacted()
    assert(lo < hi && hi <= this.#last + 1, 'STORE-2', { lo, hi, last: this.#last })
    if (lo >= this.#heldFrom) return take(this.#held, lo - this.#heldFrom, hi - lo, maxBytes)
    const from = this.#back[0]?.index ?? 0
    const back = this.#back.length
    if (from > 0 && lo >= from && lo < from + back)
      return take(this.#back, lo - from, hi - lo, maxBytes)
    this.#missing = { lo, hi: Math.min(hi, this.#heldFrom) }
    throw new Unavailable()
  }

  snapshot(): Snapshot {
    if (this.#snapshot === null || this.#snapshot.meta.index < this.snapshotFrom) {
      this.#snapshotWanted = true
      throw new Unavailable()
    }
    return this.#snapshot
  }

  // --- what the group's host asks ---

  /** True if there is no log to start from, because the group was never here or was removed. */
  get isNew(): boolean {
    return this.#marker.index === 0 && this.#last === 0 && this.#confs.length === 0
  }

  /** True if the log begins where that of every new group does, so that nothing was cut. */
  get isFromStart(): boolean {
    return this.#marker.index === 1 && this.#marker.term === 1
  }

  /** True if nothing was ever stored for this group, not even a term. */
  get isUnknown(): boolean {
    return this.isNew && this.#hardState.term === 0 && this.#owed === null
  }

  /** The last entry that is committed as far as the records of this log prove it. */
  get proven(): Marker {
    const index = Math.max(this.#hardState.commit, this.#marker.index)
    return { index, term: this.term(index) }
  }

  /**
   * A group that was removed from this node owes the last entry that its log had then. It has paid
   * when it knows a committed entry that is at least as up to date. Null: it owes nothing. What it
   * has paid stays paid, because committed entries stay.
   */
  get owed(): Marker | null {
    return this.#owed === null || isUpToDate(this.proven, this.#owed) ? null : this.#owed
  }

  /**
   * Snapshots of an earlier state must not be offered: the entries behind them are gone, or the
   * members have changed since.
   */
  get snapshotFrom(): Index {
    return Math.max(this.#marker.index, this.conf?.index ?? 0)
  }

  get marker(): Marker {
    return this.#marker
  }

  /** The last entry that this log knows to be committed. */
  get commit(): Index {
    return this.#hardState.commit
  }

  /** The newest members that are known. */
  get conf(): ConfAt | null {
    return this.#confs[this.#confs.length - 1] ?? null
  }

  /** The members at `index`, which must not be below the marker. */
  confAt(index: Index): ConfState {
    let found = emptyConfState
    for (const at of this.#confs) if (at.index <= index) found = at.conf
    return found
  }

  /** True if Raft has looked for entries or for a snapshot that are not here. */
  get isAsked(): boolean {
    return this.#missing !== null || this.#snapshotWanted
  }

  /** The entries that a read did not find in memory. Each range is returned once. */
  takeMissing(): { readonly lo: Index; readonly hi: Index } | null {
    const missing = this.#missing
    this.#missing = null
    return missing
  }

  /** True, once, if Raft has looked for a snapshot and found none. */
  takeSnapshotWanted(): boolean {
    const wanted = this.#snapshotWanted
    this.#snapshotWanted = false
    return wanted
  }

  /** Sets the snapshot that Raft may send. Null: none. */
  offerSnapshot(snapshot: Snapshot | null): void {
    this.#snapshot = snapshot
  }

  // --- what the log that owns this one does ---

  get state(): GroupState {
    const [hardState, marker] = [this.#hardState, this.#marker]
    return { hardState, marker, owed: this.#owed, confs: this.#confs }
  }

  /** Bytes of the entries in memory. */
  get bytes(): number {
    return this.#heldBytes
  }

  get hasReadBack(): boolean {
    return this.#back.length > 0
  }

  get heldFrom(): Index {
    return this.#heldFrom
  }

  /** Takes a step. Its entries must follow those that are here. */
  step({ hardState, entries, snapshot, conf }: Step): void {
    if (snapshot !== null) {
      this.reset(snapshot)
      this.#confs = [{ index: snapshot.index, conf: snapshot.conf }]
    }
    if (entries.length > 0) this.#append(entries)
    if (hardState !== null) this.#hardState = hardState
    if (conf !== null) this.#confs = withConf(this.#confs, conf)
  }

  /** Makes the log empty. It begins behind `marker`. */
  reset(marker: Marker): void {
    this.#marker = { index: marker.index, term: marker.term }
    this.#last = marker.index
    this.#runs = new TermRuns(marker.index, marker.term)
    this.#hold([], marker.index + 1)
    this.#back = noEntries
  }

  /**
   * What to keep if the group is removed now: it then owes its last entry, or what it owed before
   * if that was more.
   */
  get memory(): Memory {
    const { term, vote } = this.#hardState
    const last = { index: this.#last, term: this.#runs.at(this.#last) }
    const owed = this.#last === 0 ? this.#owed : laterOf(this.#owed, last)
    return { hardState: term === 0 ? null : { term, vote, commit: 0 }, owed }
  }

  /** A new, empty log takes over what was kept of the group when it was removed. */
  remember({ hardState, owed }: Memory): void {
    if (hardState !== null) this.#hardState = hardState
    this.#owed = owed
  }

  /** Drops entries up to `upTo`, or all of them. */
  compact(upTo: Index): void {
    if (upTo <= this.#marker.index) return
    assert(upTo <= this.#last, 'STORE-2', { upTo, last: this.#last })
    this.#marker = { index: upTo, term: this.#runs.at(upTo) }
    this.#runs.cutBelow(upTo)
    if (upTo >= this.#heldFrom) this.evict(upTo)
    this.forgetReadBack(upTo)
    this.#confs = confsFrom(this.#confs, upTo)
  }

  /** Drops entries up to `upTo` from memory. They stay on disk. */
  evict(upTo: Index): void {
    const count = Math.min(upTo + 1 - this.#heldFrom, this.#held.length)
    if (count <= 0) return
    for (let i = 0; i < count; i++) this.#heldBytes -= storedEntryBytes(this.#held[i] as Entry)
    this.#held.splice(0, count)
    this.#heldFrom += count
  }

  /** Up to which index entries must leave memory to free `bytes`; at most `limit`. */
  evictionPoint(bytes: number, limit: Index): Index {
    let won = 0
    let index = this.#heldFrom - 1
    for (const entry of this.#held) {
      if (won >= bytes || entry.index > limit) break
      won += storedEntryBytes(entry)
      index = entry.index
    }
    return index
  }

  /** Leaves out those that were overwritten while they were read. */
  readBack(entries: readonly Entry[]): void {
    const end = entries.findIndex(
      (it) => it.index > this.#last || this.#runs.at(it.index) !== it.term,
    )
    this.#back = end < 0 ? entries : entries.slice(0, end)
  }

  /** Drops what was read back, if it ends by `upTo`. */
  forgetReadBack(upTo: Index): void {
    if ((this.#back.at(-1)?.index ?? 0) <= upTo) this.#back = noEntries
  }

  /** Recovery: takes over term, vote and members as they were at this point of the log. */
  restore(state: GroupState): void {
    this.#hardState = state.hardState
    this.#confs = state.confs
    this.#owed = state.owed
    if (state.marker.index > this.#last) this.reset(state.marker)
    else this.compact(state.marker.index)
  }

  /** Recovery: adds older entries, which must join those that are here. */
  prepend(entries: readonly Entry[]): void {
    const older = entries.filter((entry) => entry.index <= this.#marker.index)
    const [first] = older
    if (first === undefined) return
    if (this.#heldFrom === this.#marker.index + 1) {
      this.#hold([...older, ...this.#held], first.index)
    }
    this.#marker = { index: first.index - 1, term: 0 }
    this.#runs = this.#runs.behind(this.#marker, older)
  }

  /** Recovery: the log begins behind `marker`. So far it was known to begin there or later. */
  settle(marker: Marker): void {
    this.compact(marker.index)
    assert(this.#marker.index === marker.index, 'STORE-2', { marker, found: this.#marker })
    this.#marker = marker
    this.#runs = this.#runs.behind(marker, [])
  }

  /** Recovery: the entries in memory get bytes of their own. */
  copyHeld(): void {
    this.#held = this.#held.map((entry) => ({ ...entry, data: Buffer.from(entry.data) }))
  }

  setCommit(commit: Index): void {
    this.#hardState = { ...this.#hardState, commit }
  }

  clone(): GroupLog {
    const copy = new GroupLog()
    copy.#hardState = this.#hardState
    copy.#marker = this.#marker
    copy.#owed = this.#owed
    copy.#confs = this.#confs
    copy.#runs = this.#runs.clone()
    copy.#last = this.#last
    copy.#held = this.#held.slice()
    copy.#heldFrom = this.#heldFrom
    copy.#heldBytes = this.#heldBytes
    return copy
  }

  #append(entries: readonly Entry[]): void {
    const first = (entries[0] as Entry).index
    assert(first > this.#marker.index, 'STORE-2', { first, marker: this.#marker.index })
    assert(first <= this.#last + 1, 'STORE-2', { first, last: this.#last })
    if (first <= this.#last) this.#truncate(first)
    for (const entry of entries) {
      assert(entry.index === this.#last + 1, 'STORE-2', { index: entry.index, last: this.#last })
      this.#runs.push(entry.index, entry.term)
      this.#held.push(entry)
      this.#heldBytes += storedEntryBytes(entry)
      this.#last = entry.index
    }
  }

  #truncate(from: Index): void {
    this.#runs.cutFrom(from)
    this.#last = from - 1
    // An entry that was read back is committed. Recovery may still cut entries that are no longer
    // in memory.
    if (from < this.#heldFrom) this.#hold([], from)
    else this.#hold(this.#held.slice(0, from - this.#heldFrom), this.#heldFrom)
    this.#back = noEntries
  }

  #hold(entries: Entry[], from: Index): void {
    this.#held = entries
    this.#heldFrom = from
    this.#heldBytes = 0
    for (const entry of entries) this.#heldBytes += storedEntryBytes(entry)
  }
}

/** Takes entries of `list` from `at` on: at least one, then as many as fit, at most `count`. */
function take(
  list: readonly Entry[],
  at: number,
  count: number,
  maxBytes: number,
): readonly Entry[] {
  const limit = Math.min(at + count, list.length)
  let bytes = 0
  let end = at
  while (end < limit) {
    bytes += storedEntryBytes(list[end] as Entry)
    if (bytes > maxBytes && end > at) break
    end++
  }
  return list.slice(at, end)
}
