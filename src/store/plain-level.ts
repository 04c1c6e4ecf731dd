import { readdir } from 'node:fs/promises'
import { Level } from 'level'
import type { Op } from './store.ts'

export const viewsOnly = { keyEncoding: 'view', valueEncoding: 'view' } as const
/** Keys behind all others, because no group has this number. */
const lastKey = Uint8Array.of(0xff, 0xff, 0xff, 0xff)
const lastKeyButOne = Uint8Array.of(0xff, 0xff, 0xff, 0xfe)
/** A store is busy if it gets so many bytes of values from one flush to the next. */
export const busyBytes = 8 * 1024 * 1024

/** A batch in the memory of LevelDB. */
interface NativeBatch {
  _put(key: Uint8Array, value: Uint8Array): void
  _del(key: Uint8Array): void
  _write(options: { readonly sync: boolean }): Promise<void>
  _clear(): void
  /** Until then the database holds on to it. */
  close(): Promise<void>
}

/**
 * A batch keeps its memory when it is cleared. One that held more than this is not used again, bytes. That must be rare: only V8's
 * collector frees a batch, and it does not know how large one is.
 */
const keptBatchBytes = 16 * 1024 * 1024

/** An iterator, snapshot or batch, which must be closed before its database. */
type Resource = Parameters<Level['attachResource']>[0]

/** Methods of LevelDB itself. `level` has types only for what browsers have, too. */
interface Underneath {
  _chainedBatch(): NativeBatch
  compactRange(start: Uint8Array, end: Uint8Array): Promise<void>
  approximateSize(start: Uint8Array, end: Uint8Array): Promise<number>
}

/**
 * `level` with bytes for keys and values, and two calls that go around its checks and encodings.
 */
export class PlainLevel extends Level<Uint8Array, Uint8Array> {
  /** For the next write. Null: a write is under way, or the last one failed. */
  #batch: NativeBatch | null = null
  /** Of the values since the last flush. */
  #writtenBytes = 0
  /** Resolves when all flushes and compactions so far have ended. */
  #turns: Promise<unknown> = Promise.resolve()
  /** The flush that waits for its turn. Later calls share it. */
  #nextFlush: Promise<void> | null = null
  /**
   * The last synced write. If it fails, this stays rejected until the database is closed. LevelDB itself takes further writes behind a
   * record that it could not append, and drops them when it is opened next (its pull request 578). So such a write must fail, too.
   */
  #synced: Promise<void> = Promise.resolve()
  /** Those that are open, in no order. */
  readonly #resources: Resource[] = []
  /** Stands for all of them in the `Set` of `level`. */
  readonly #allResources = {
    close: async () => void (await Promise.all([...this.#resources].map((it) => it.close()))),
  } as Resource

  /**
   * `level` would keep each in a `Set`. One that is always added to and deleted from makes all that it ever held old in V8's heap:
   * 1.5 kB for each read (decision 0035).
   */
  override attachResource(resource: Resource): void {
    this.#resources.push(resource)
    super.attachResource(this.#allResources) // a `close` has taken it out
  }

  override detachResource(resource: Resource): void {
    const at = this.#resources.lastIndexOf(resource)
    if (at < 0) return
    const last = this.#resources.pop() as Resource
    if (last !== resource) this.#resources[at] = last
  }

  /**
   * Writes a batch whose keys and values are bytes already. abstract-level would copy, check and
   * encode each of them, which was measured to take as long again as LevelDB itself. The methods
   * with `_` are those that it calls then, and its documentation gives them to implementations. An
   * array of operations takes LevelDB's binding twice as long as one batch that is used again. It
   * rejects if the database is not open, as the checks would.
   */
  async batchAsIs(ops: readonly Op[]): Promise<void> {
    if (this.status !== 'open') throw new Error('the database is not open')
    const batch = this.#batch ?? (this as unknown as Underneath)._chainedBatch()
    this.#batch = null
    let bytes = 0
    for (const { key, value } of ops) {
      if (value === null) batch._del(key)
      else {
        batch._put(key, value)
        bytes += value.length
      }
    }
    this.#writtenBytes += bytes
    await batch._write({ sync: false })
    await this.#synced
    if (bytes > keptBatchBytes) return batch.close()
    batch._clear()
    this.#batch = batch
  }

  /**
   * Writes the memtable to a table file, which LevelDB syncs together with its manifest. A synced write would not be enough: it
   * syncs only the newest write-ahead log, and an older one may still be unsynced. A compaction reports no error, so a write
   * afterwards asks for the one that LevelDB has kept.
   *
   * If that write removes `lastKey`, the next table reaches it, and the next flush merges it with the young tables. So removed
   * texts leave a quiet store, where LevelDB would merge nothing for long. A busy one is merged often enough without that.
   *
   * A compaction that queues behind a write may count as done with it, and make no table. Then the synced write has to do, and it
   * may have gone to a new write-ahead log. Every compaction waits until the older one is a table, so a second one is enough.
   */
  flush(): Promise<void> {
    return (this.#nextFlush ??= this.#inTurn(() => this.#flush()))
  }

  async #flush(): Promise<void> {
    this.#nextFlush = null
    const key = this.#writtenBytes < busyBytes ? lastKey : lastKeyButOne
    this.#writtenBytes = 0
    await this.#compactAndSync(key)
    if (await this.#mayHaveOlderWal()) await this.#compactAndSync(key)
  }

  async #compactAndSync(key: Uint8Array): Promise<void> {
    await (this as unknown as Underneath).compactRange(lastKey, lastKey)
    const write = () => this.batch([{ type: 'del', key }], { ...viewsOnly, sync: true })
    await (this.#synced = this.#synced.then(write))
  }

  #mayHaveOlderWal(): Promise<boolean> {
    return readdir(this.location).then(
      (names) => names.filter((name) => name.endsWith('.log')).length > 1,
      () => true, // as for lack of descriptors, which must not end the node here
    )
  }

  compact(start: Uint8Array, end: Uint8Array): Promise<void> {
    return this.#inTurn(() => (this as unknown as Underneath).compactRange(start, end))
  }

  /** LevelDB looks for files that nobody needs only when it has made a table. */
  deleteUnused(): Promise<void> {
    return this.compact(lastKey, lastKey)
  }

  /**
   * One flush or compaction at a time. LevelDB 1.20 ends the process if it cannot write a memtable, or sync, while it compacts a range
   * that it was asked for, as on a full disk. Its makers cured that in 2024 (commit eb31d19).
   */
  #inTurn(task: () => Promise<void>): Promise<void> {
    const done = this.#turns.then(task)
    this.#turns = Promise.allSettled([done])
    return done
  }

  override async close(): Promise<void> {
    await super.close()
    this.#synced = Promise.resolve()
  }

  /** Bytes that [start, end) takes in table files. */
  sizeOf(start: Uint8Array, end: Uint8Array): Promise<number> {
    return (this as unknown as Underneath).approximateSize(start, end)
  }
}
