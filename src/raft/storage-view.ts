import type { ConfState, Entry, HardState, Index, Snapshot, Term } from './entry.ts'

/** The log no longer holds what was asked for. A snapshot covers it. */
export class Compacted extends Error {
  override readonly name = 'Compacted'
}

/** The log does not hold it yet, or would have to wait for it. Ask again later. */
export class Unavailable extends Error {
  override readonly name = 'Unavailable'
}

/**
 * What Raft may read of the log on disk, at once and without waiting. Entries that are only on disk
 * are `Unavailable` until the host has read them back and then ticks or steps.
 */
export interface StorageView {
  /** The members are those at `applied`, because Raft applies later changes again. */
  initialState(applied?: Index): { readonly hardState: HardState; readonly conf: ConfState }
  /**
   * The first index that the log still holds, or `lastIndex() + 1` if it is empty. The snapshot
   * ends at the index before it.
   */
  firstIndex(): Index
  lastIndex(): Index
  /**
   * The term at `index`, which is in firstIndex()-1 .. lastIndex(). Throws Compacted or
   * Unavailable.
   */
  term(index: Index): Term
  /**
   * The entries of [lo, hi): at least one, then as many as fit `maxBytes`. Throws Compacted or
   * Unavailable.
   */
  entries(lo: Index, hi: Index, maxBytes: number): readonly Entry[]
  /** The newest snapshot to send. Throws Unavailable if the host has to make one first. */
  snapshot(): Snapshot
}
