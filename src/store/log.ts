import type { GroupId } from '../ids/group-id.ts'
import type { ConfState, Entry, HardState, Index, SnapshotMeta, Term } from '../raft/entry.ts'
import type { Disk } from './disk.ts'
import type { GroupLog } from './group-log.ts'

/** The members of a group from `index` on. A change takes effect when it is applied. */
export interface ConfAt {
  readonly index: Index
  readonly conf: ConfState
}

/**
 * What one step of a group has to store. It is one record, so it is on disk as a whole or not at
 * all.
 */
export interface Step {
  readonly hardState: HardState | null
  /** First cuts off everything from entries[0].index on. */
  readonly entries: readonly Entry[]
  /** Replaces the log, before `entries` are added. */
  readonly snapshot: SnapshotMeta | null
  readonly conf: ConfAt | null
}

/** Has each of these groups cut up to its entry, or to its end if that is earlier. */
export type CutGroups = (last: ReadonlyMap<GroupId, Index>) => Promise<void>

export interface LogStats {
  readonly segments: number
  readonly segmentBytes: number
  /** Bytes of the entries in memory. */
  readonly memoryBytes: number
  readonly lastSequence: number
  /** So many frames are on disk, of all starts together. It falls only if the log loses its end. */
  readonly syncedFrames: number
  /** No group has stored a term above this one. */
  readonly ceiling: Term
}

/**
 * The Raft logs of all groups of a node. Reads come from memory and see every append at once, on
 * disk or not. For what depends on the disk, wait for `done`.
 */
export interface Log {
  /**
   * True if acknowledged records are missing from the end and the other nodes have not refilled all
   * groups yet. It stays true over restarts until `refilled` is called.
   */
  readonly lostTail: boolean
  /**
   * This node may have forgotten what it promised in terms up to here. A group that has committed
   * nothing of a later term must not vote (P11). It only rises. 0: nothing was ever lost.
   */
  readonly fence: Term
  /**
   * All groups are refilled. On disk when it resolves. The fence stays, for groups that have not
   * been opened yet.
   */
  refilled(): Promise<void>
  /**
   * Others have shown that acknowledged records are missing. The log opens with `lostTail` from now on, and with a fence
   * of `term` at least. On disk when it resolves.
   */
  noteLoss(term: Term): Promise<void>
  /**
   * From now on each high-water mark is also written to `disk`, the folder of the store, where `trustedCopy` finds it. Call it
   * once, and only if the log is no older than that store. A log without files has no such method.
   */
  copyMark?(disk: Disk): Promise<void>
  /** The log of a group. An empty one is made if the group is new. */
  group(id: GroupId): GroupLog
  /** The groups that have a log to start from. */
  groups(): readonly GroupId[]
  /**
   * Stores a step. `done` runs after the step is on disk, in the order of the appends of all
   * groups, and never inside this call. With `sync` false the step is written together with a later
   * one, and `done` waits only for the synced steps before it.
   */
  append(group: GroupId, step: Step, sync: boolean, done: () => void): void
  /**
   * Drops entries up to `upTo`, which the state machine has on disk. This needs no sync of its own.
   */
  compact(group: GroupId, upTo: Index): void
  /**
   * Nobody is expected to read entries up to `upTo` again, so they may leave memory. A log that is all in memory has no
   * such method.
   */
  release?(group: GroupId, upTo: Index): void
  /**
   * If there are many segments: the groups that have entries in the oldest ones, each with the last
   * of these. Those segments can go once these groups are cut up to there. A log without segments
   * returns nothing.
   */
  pinned?(): ReadonlyMap<GroupId, Index>
  /**
   * When this resolves, no file has a byte of the entries that were appended before the call. It calls `cut` twice, seldom more
   * often. Appends go on meanwhile. One call at a time. A log without files has no such method.
   */
  purge?(cut: CutGroups): Promise<void>
  /**
   * Forgets entries and members of a group. Its term and vote stay, and how far its log had reached
   * (`GroupLog.owed`). The group may come back to this node, which must then neither vote a second
   * time in a term nor deny what it has acknowledged. `done` runs when that is on disk.
   */
  removeGroup(group: GroupId, done: () => void): void
  /**
   * Reads entries of [lo, hi) back from disk, at least one. `group(id).entries` has them for a
   * while.
   */
  load(group: GroupId, lo: Index, hi: Index): Promise<void>
  /** Writes everything to disk. You may call it twice. */
  close(): Promise<void>
  stats(): LogStats
}

/** Why a log cannot be opened. Trying again repairs none of these. */
export type LogDamage =
  | 'locked'
  | 'version'
  | 'foreign-segment'
  | 'missing-segment'
  | 'bad-segment-header'
  | 'bad-high-water'
  | 'corrupt-middle'
  | 'gap'

/**
 * The folder is in use, belongs to something else, or is damaged in a way that no crash can cause.
 */
export class LogDamaged extends Error {
  override readonly name = 'LogDamaged'
  readonly damage: LogDamage

  constructor(damage: LogDamage, message: string, options?: ErrorOptions) {
    super(`log cannot be opened (${damage}): ${message}`, options)
    this.damage = damage
  }
}

/**
 * The first write, sync or rename that failed. Nobody knows what became of the writes that were
 * under way.
 */
export class LogBroken extends Error {
  override readonly name = 'LogBroken'
}
