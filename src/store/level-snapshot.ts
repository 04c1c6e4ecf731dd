import { keyAfter } from './keys.ts'
import { LevelRows } from './level-rows.ts'
import { rawRanges, RowCursor, type RawRows } from './message-blocks.ts'
import type { PlainLevel } from './plain-level.ts'
import { ViewLost } from './store.ts'
import type { KeyRange, Pair, RangeQuery, StoreSnapshot } from './store.ts'
import { ViewRows } from './view-rows.ts'

/** Bytes that an iterator fetches at once. */
const readAheadBytes = 256 * 1024
/** Pairs in one chunk of a snapshot. The bytes are bounded, too. */
const maxPairsPerChunk = 4_096

export async function readRange(db: PlainLevel, query: RangeQuery): Promise<Pair[]> {
  const { limit = Infinity, maxBytes = Infinity, reverse = false } = query
  const highWaterMarkBytes = Math.min(readAheadBytes, maxBytes)
  // A read unpacks a block of each level, and its neighbours are often read next. By default an iterator keeps none in the cache.
  const options = { reverse, highWaterMarkBytes, fillCache: true }
  const iterators = LevelRows.open(
    db,
    rawRanges(query).map(({ gte, lt }) => ({ gte, lt, ...options })),
  )
  const cursor = new RowCursor(iterators, query)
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
    if (isDone()) for (const iterator of iterators) await iterator.confirm()
  } finally {
    for (const iterator of iterators) await iterator.close()
  }
  return found
}

export interface LevelSnapshotDeps {
  /** LevelDB has been closed since, to be opened anew. */
  readonly isLost: () => boolean
  readonly unreadable: (cause: unknown) => never
  /** Rejects if a file that holds rows of the range is damaged. */
  readonly verify: (range: KeyRange) => Promise<void>
  /** Calls `closeView` when it is time. */
  readonly release: (closeView: () => Promise<void>) => Promise<void>
}

/** Its rows go to other nodes and into backups, where damage would get a right checksum. So their files are verified first. */
export class LevelSnapshot implements StoreSnapshot {
  readonly #view: ViewRows
  readonly #isLost: () => boolean
  readonly #unreadable: (cause: unknown) => never
  readonly #verify: LevelSnapshotDeps['verify']
  readonly #release: LevelSnapshotDeps['release']
  #closing: Promise<void> | null = null

  constructor(db: PlainLevel, { isLost, unreadable, verify, release }: LevelSnapshotDeps) {
    this.#verify = verify
    this.#release = release
    this.#isLost = isLost
    this.#unreadable = (cause) => {
      if (isLost()) throw new ViewLost({ cause })
      // Whoever closes a view does not wait for its readers. Their reads fail, and the files are whole.
      if (this.#closing !== null) throw cause
      return unreadable(cause)
    }
    this.#view = new ViewRows(db)
  }

  async iterate(
    { gte, lt }: KeyRange,
    chunkBytes: number,
    chunk: (pairs: readonly Pair[]) => Promise<boolean>,
  ): Promise<void> {
    if (this.#isLost()) throw new ViewLost()
    const raw = rawRanges({ gte, lt }).map((range) => this.#readerOf(range, chunkBytes))
    const cursor = new RowCursor(raw, { gte, lt })
    for (let from = gte; ;) {
      if (this.#closing !== null) throw new Error('the view is closed')
      const pairs = await cursor.next(maxPairsPerChunk).catch(this.#unreadable)
      const last = pairs?.at(-1)?.[0]
      if (pairs === null) {
        await this.#verify({ gte: from, lt })
        break
      }
      if (last === undefined) continue
      await this.#verify({ gte: from, lt: keyAfter(last) })
      from = last
      if (!(await chunk(pairs))) break
    }
    await this.#view.confirm().catch(this.#unreadable)
  }

  #readerOf(range: KeyRange, chunkBytes: number): RawRows {
    let last: Uint8Array | undefined
    return {
      next: async (count) => {
        const rows = await this.#view.rowsOf(range, last, count, chunkBytes)
        last = rows.at(-1)?.[0] ?? last
        return rows
      },
    }
  }

  close(): Promise<void> {
    this.#closing ??= this.#release(() => this.#view.close())
    return this.#closing
  }
}
