import type { Entry, Index, RaftId, Term } from '../raft/entry.ts'

/**
 * What a group drives. Partitions and meta implement it. Its state is rows in the store of the
 * node, and the index that they stand for. Each key is the number of its group and at least one byte
 * more. Only its group calls it, and never while the machine itself is calling the group, except
 * that `committed` may call `applied`.
 */
export interface StateMachine {
  /**
   * Its rows are newer than its applied index when it is opened. Then it gets no entry until the group is refilled: a log
   * that has lost its end would leave old rows among the new ones, and these may be the last copy.
   */
  readonly opensAhead?: boolean
  /**
   * Takes committed entries, in order, each once, without a gap. The machine writes their effect
   * together with the applied index, and calls `group.applied(index)` when its store holds them.
   * Changes of members are handled by the group. They come along so that the indexes have no gap.
   */
  committed(entries: readonly Entry[]): void
  /** This node leads `term`, and everything of earlier terms is committed and applied here. */
  lead(term: Term): void
  /**
   * This node does not lead, or no longer does. Drop everything that is not committed; nobody knows
   * what becomes of outstanding proposals. Also called at the start, and when the leader or the
   * term changes.
   */
  follow(term: Term, lead: RaftId): void
  /** The index that the rows in the store stand for. */
  applied(): Index
  /**
   * A snapshot is about to replace all rows of the group, and everything that was handed over is
   * applied. Resolve when the machine will write nothing of its own until `restored`.
   */
  restoring?(): Promise<void>
  /**
   * A snapshot has replaced all rows of the group. Read them again; then `applied` says what they
   * stand for.
   */
  restored(): Promise<void>
}
