import type { Logger, Timers } from '../ports.ts'
import type { PurgeRun } from './purge-run.ts'

/**
 * Sets one key, or removes it if `value` is null. Do not change keys or values after you passed
 * them on.
 */
export interface Op {
  readonly key: Uint8Array
  readonly value: Uint8Array | null
}

/**
 * Messages of one topic that follow each other; `key` is that of the first. You promise that no other values have ever
 * been written under these numbers in this way. The store may then keep them together (message-blocks.ts).
 */
export interface NewMessageRows {
  readonly key: Uint8Array
  readonly values: readonly Uint8Array[]
}

/** A write that nobody waits for. It has no ops until its batch begins: thousands that wait would keep V8 busy. */
export interface LaterWrite {
  /** Called once. */
  take(): readonly (Op | NewMessageRows)[]
}

/**
 * Keys k with gte <= k < lt, compared byte by byte. A prefix comes before the keys that begin with
 * it.
 */
export interface KeyRange {
  readonly gte: Uint8Array
  readonly lt: Uint8Array
}

export interface RangeQuery extends KeyRange {
  /** From the end to the start. */
  readonly reverse?: boolean
  /** At most this many pairs. */
  readonly limit?: number
  /** The read ends behind the pair whose value brings the sum of values above this. */
  readonly maxBytes?: number
}

export type Pair = [key: Uint8Array, value: Uint8Array]

/**
 * The applied state of a node: sorted keys and values. Writes take effect in the order of the
 * calls, each call as a whole. They are not on disk before `sync`. What a crash takes is applied
 * again from the Raft log.
 *
 * After the first error of a write the store is unusable (STORE-6): that call and every later one
 * is rejected with {@link StoreBroken}, and `onFatal` is called once. A write that failed may have
 * happened all the same.
 */
export interface Store {
  /**
   * True if unsynced writes may be lost from the middle (measured, see docs/internals/store.md):
   * the last run did not end cleanly and the machine has been started again since, or LevelDB found
   * its write-ahead log damaged. Then the applied index of a group proves nothing, and every group
   * applies its log again from the start. It stays true until `trust` is called, over restarts too.
   */
  readonly doubtful: boolean
  /** How its rows lie on the disk (store-format.ts). Missing: it has no files. */
  readonly format?: number
  /**
   * Call this when the applied index of every group has been set back to the start of its log. On
   * disk when it resolves.
   */
  trust(): Promise<void>

  get(key: Uint8Array): Promise<Uint8Array | undefined>
  /** The same for many keys in one read. None of them may be that of a message. */
  getMany(keys: Uint8Array[]): Promise<(Uint8Array | undefined)[]>
  range(query: RangeQuery): Promise<Pair[]>
  /** Resolves when a read would see it. */
  write(ops: readonly Op[]): Promise<void>
  /**
   * The same, but it may wait a moment for others, because many small writes cost more than a large one. Every other
   * write takes along what was called before it. `bytes`: about its size. A store without this method lets none wait.
   */
  writeLater?(later: LaterWrite, bytes: number): Promise<void>
  /** Books `bytes` more for such a write, if it still waits. False: its batch has begun or is full, or something else came behind it. */
  growLater?(later: LaterWrite, bytes: number): boolean
  /** Somebody waits for a write that may wait: begins it now. */
  hurry?(): void
  /** Of writes that have not begun. Missing: none ever wait. */
  readonly waitingBytes?: number
  /**
   * Removes a range, in order with the writes into it. Other writes and `sync` do not wait for it. A crash may leave a part
   * of it. It takes all messages of a topic, or none.
   */
  deleteRange(range: KeyRange): Promise<void>
  /** About what `range` takes on the disk, with removed rows whose space was not given back yet, bytes. */
  sizeOf?(range: KeyRange): Promise<number>
  /**
   * About `removedBytes` were removed from `range`: gives them back to the disk, if it is worth
   * while. No read changes. It waits for other ranges, and for the views that are open now. Returns false if
   * it was not done; ask again when more was removed.
   * A store without this method gives space back at once.
   */
  reclaim?(range: KeyRange, removedBytes: number): Promise<boolean>
  /**
   * All rows of `range` were removed: gives their space back in the background. Until then a read that
   * comes to the range takes as long as if they were there.
   */
  emptied?(range: KeyRange): void
  /**
   * When this resolves, no file has a value that was removed or replaced before the call. No read changes. It rewrites all
   * files, and waits for the views that are open now. One call at a time. A store without this method has no files.
   */
  purge?(run: PurgeRun): Promise<void>
  /**
   * Verifies all files in the background from now on. Damage ends the node like any other, and the next start sets the files aside.
   * While the node is not `isRefillable`, it only tells of damage. A store without this method has no files.
   */
  scrub?(timers: Timers, logger: Logger, isRefillable?: () => boolean): void
  /** The first damage with which the node has gone on, in any run: file, block and time. */
  readonly damage?: string | undefined
  /**
   * Rows of `range` make no sense: the scrub verifies their files now. If damage ends the node, this is rejected with
   * {@link StoreBroken}. Without a scrub nothing is verified.
   */
  verify?(range: KeyRange): Promise<void>
  /** Resolves when all writes that were called before it would survive a loss of power. */
  sync(): Promise<void>
  /**
   * What the store holds now, after the writes that have finished. Later writes do not change it.
   * Throws ViewLost while there can be none.
   */
  snapshot(): StoreSnapshot
  /** Finishes the writes under way, and syncs. Rejects if it finds damage then. You may call it twice. */
  close(): Promise<void>
}

export interface StoreSnapshot {
  /**
   * Hands over the pairs of `range` in the order of keys, in chunks of about `chunkBytes`. The next
   * chunk is read when the promise of `chunk` has resolved. Return false to end early. Only when this
   * resolves is it certain that the chunks lack nothing. A store with a scrub verifies the files of each chunk first.
   */
  iterate(
    range: KeyRange,
    chunkBytes: number,
    chunk: (pairs: readonly Pair[]) => Promise<boolean>,
  ): Promise<void>
  /** You must call this, or the store keeps old data for ever. You may call it twice. Reads under way may fail. */
  close(): Promise<void>
}

/** LevelDB is opened anew, because the disk was full, and that ends all views. Take another one. */
export class ViewLost extends Error {
  override readonly name = 'ViewLost'

  constructor(options?: ErrorOptions) {
    super('the store was opened anew after its disk had been full. Try again', options)
  }
}

/** The store has failed before and takes nothing more. The node is about to stop. */
export class StoreBroken extends Error {
  override readonly name = 'StoreBroken'
}
