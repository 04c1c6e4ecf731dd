import { keyAfter } from './keys.ts'
import { LevelRows } from './level-rows.ts'
import { RowCursor } from './message-blocks.ts'
import type { PlainLevel } from './plain-level.ts'
import { ViewLost } from './store.ts'
import type { KeyRange, Pair, RangeQuery, StoreSnapshot } from './store.ts'

/** Bytes that an iterator fetches at once. */
const readAheadBytes = 256 * 1024
/** Pairs in one chunk of a snapshot. The bytes are bounded, too. */
const maxPairsPerChunk = 4_096

type Db = PlainLevel
type View = ReturnType<Db['snapshot']>

/** Reads a range in `snapshot`, about `chunkBytes` at a time. Close the iterator. */
function cursorOn(db: Db, snapshot: View, query: RangeQuery, chunkBytes: number) {
  const { gte, lt, reverse = false } = query
  const iterator = new LevelRows(db, { gte, lt, reverse, snapshot, highWaterMarkBytes: chunkBytes })
  const next = (count: number) => iterator.next(count)
  const getMany = (keys: Uint8Array[]) => db.getMany(keys, { snapshot })
  return { iterator, cursor: new RowCursor({ next, getMany }, query) }
}

export async function readRange(db: Db, query: RangeQuery): Promise<Pair[]> {
  const { limit = Infinity, maxBytes = Infinity } = query
  const snapshot = db.snapshot()
  const { iterator, cursor } = cursorOn(db, snapshot, query, Math.min(readAheadBytes, maxBytes))
  const found: Pair[] = []
  let bytes = 0
  const isDone = (): boolean => found.length >= limit || bytes >= maxBytes
  try {
    while (!isDone()) {
      const pairs = await cursor.next(Math.min(limit - found.length, maxPairsPerChunk))
      if (pairs === null) break
      for (const pair of pairs) {
        if (isDone()) break
        found.push(pair)
        bytes += pair[1].length
      }
    }
    if (isDone()) await iterator.confirm()
  } finally {
    await iterator.close()
    await snapshot.close()
  }
  return found
}

export interface LevelSnapshotDeps {
  /** LevelDB has been closed since, to be opened anew. */
  readonly isLost: () => boolean
  readonly unreadable: (cause: unknown) => never
  /** Rejects if a file that holds rows of the range is damaged. */
  readonly verify: (range: KeyRange) => Promise<void>
}

/** Its rows go to other nodes and into backups, where damage would get a right checksum. So their files are verified first. */
export class LevelSnapshot implements StoreSnapshot {
  readonly #db: Db
  readonly #view: View
  readonly #isLost: () => boolean
  readonly #unreadable: (cause: unknown) => never
  readonly #verify: LevelSnapshotDeps['verify']
  #closing: Promise<void> | null = null

  constructor(db: Db, { isLost, unreadable, verify }: LevelSnapshotDeps) {
    this.#db = db
    this.#verify = verify
    this.#isLost = isLost
    this.#unreadable = (cause) => {
      if (isLost()) throw new ViewLost({ cause })
      // Whoever closes a view does not wait for its readers. Their reads fail, and the files are whole.
      if (this.#closing !== null) throw cause
      return unreadable(cause)
    }
    this.#view = db.snapshot()
  }

  async iterate(
    { gte, lt }: KeyRange,
    chunkBytes: number,
    chunk: (pairs: readonly Pair[]) => Promise<boolean>,
  ): Promise<void> {
    if (this.#isLost()) throw new ViewLost()
    if (this.#closing !== null) throw new Error('the view is closed')
    const { iterator, cursor } = cursorOn(this.#db, this.#view, { gte, lt }, chunkBytes)
    let from = gte
    try {
      for (;;) {
        // Ends by number of pairs, or in LevelDB's binding when enough bytes have gathered.
        const pairs = await cursor.next(maxPairsPerChunk).catch(this.#unreadable)
        if (pairs === null) return await this.#verify({ gte: from, lt })
        const last = pairs.at(-1)?.[0]
        if (last === undefined) continue
        await this.#verify({ gte: from, lt: keyAfter(last) })
        from = last
        if (!(await chunk(pairs))) break
      }
      await iterator.confirm().catch(this.#unreadable)
    } finally {
      await iterator.close()
    }
  }

  close(): Promise<void> {
    this.#closing ??= this.#view.close()
    return this.#closing
  }
}
