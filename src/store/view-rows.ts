import { keyAfter } from './keys.ts'
import { LevelRows } from './level-rows.ts'
import type { PlainLevel } from './plain-level.ts'
import { formatKey } from './store-format.ts'
import type { KeyRange, Pair } from './store.ts'

/** A page ends behind the row that brings it above so many bytes, or with so many rows. */
const pageBytes = 256 * 1024
const pageRows = 4_096
/** The first page of a group is short, because the group may be. */
const firstPageRows = 256
/** The ends of so many pages are remembered in each group. A new reader who begins further back reads the group from its start. */
const maxMarks = 64
/** Each key begins with its group. */
const groupBytes = 2

/**
 * All rows of LevelDB as they are at one moment, for any number of readers and ranges. They share one iterator, because a later
 * one would see a later moment.
 *
 * A seek holds up the event loop until it finds a row: 0.4 s for a million removed ones. So it goes only where a row is: to the
 * last one of the reader or of an earlier page, or to the start of a group, where its applied index stands. From there rows are read in the
 * background. That suits readers who begin near the start of a group, and go on about where they have stopped.
 */
export class ViewRows {
  readonly #rows: LevelRows
  /** `#page` has all rows from this key up to its last one. Null: nothing is known. */
  #from: Uint8Array | null = null
  /** Empty: there are no further rows. */
  #page: Pair[] = []
  /** The key of the last row that the iterator has given, if it still stands there. */
  #standsAt: Uint8Array | undefined
  /** The last keys of pages, by their groups. The newest come last. */
  readonly #marks = new Map<string, Uint8Array[]>()
  #lastTurn: Promise<unknown> = Promise.resolve()

  constructor(db: PlainLevel) {
    ;[this.#rows] = LevelRows.open(db, [{ highWaterMarkBytes: pageBytes }])
  }

  /**
   * The first rows of a range: up to `count`, and none behind the one that brings them above `maxBytes`. None: it has none.
   * `last`: the key of the row that this reader was given last. It goes on behind that.
   */
  rowsOf(
    range: KeyRange,
    last: Uint8Array | undefined,
    count: number,
    maxBytes: number,
  ): Promise<Pair[]> {
    const { gte, lt } = last === undefined ? range : { gte: keyAfter(last), lt: range.lt }
    if (Buffer.compare(gte, lt) >= 0) return Promise.resolve([])
    return this.#inTurn(async () => {
      await this.#turnTo(gte, last)
      const found: Pair[] = []
      let bytes = 0
      for (let at = firstFrom(this.#page, gte); found.length < count && bytes <= maxBytes; at++) {
        const row = this.#page[at]
        if (row === undefined || Buffer.compare(row[0], lt) >= 0) break
        found.push(row)
        bytes += row[0].length + row[1].length
      }
      return found
    })
  }

  /** Rejects if rows were left out until now. LevelDB tells that at its last row, and remembers it over seeks. */
  confirm(): Promise<void> {
    return this.#inTurn(async () => {
      this.#standsAt = undefined
      this.#rows.seek(formatKey)
      while ((await this.#rows.next(firstPageRows)).length > 0);
    })
  }

  close(): Promise<void> {
    this.#from = null
    this.#page = []
    return this.#rows.close()
  }

  /** Afterwards the page has the first row from `key` on, if there is one. */
  async #turnTo(key: Uint8Array, rowBefore: Uint8Array | undefined): Promise<void> {
    while (!this.#isOnPage(key)) {
      const mark = rowBefore ?? this.#markBefore(key)
      rowBefore = undefined
      const start = mark ?? key.subarray(0, groupBytes)
      const isNext = start === this.#standsAt
      this.#standsAt = undefined
      if (!isNext) this.#rows.seek(start)
      if (!isNext && mark !== undefined) await this.#rows.next(1)
      this.#page = await this.#rows.next(mark === undefined ? firstPageRows : pageRows)
      this.#from = mark === undefined ? start : keyAfter(mark)
      this.#standsAt = this.#page.at(-1)?.[0]
      if (this.#standsAt !== undefined) this.#mark(this.#standsAt)
    }
  }

  #isOnPage(key: Uint8Array): boolean {
    if (this.#from === null || Buffer.compare(key, this.#from) < 0) return false
    const last = this.#page.at(-1)
    return last === undefined || Buffer.compare(key, last[0]) <= 0
  }

  /** The nearest one in its group. */
  #markBefore(key: Uint8Array): Uint8Array | undefined {
    const before = this.#marks.get(groupOf(key))?.filter((it) => Buffer.compare(it, key) < 0)
    return before?.sort((a, b) => Buffer.compare(a, b)).at(-1)
  }

  #mark(key: Uint8Array): void {
    const earlier = this.#marks.get(groupOf(key)) ?? []
    this.#marks.set(groupOf(key), [...earlier.slice(1 - maxMarks), key])
  }

  #inTurn<T>(task: () => Promise<T>): Promise<T> {
    const result = this.#lastTurn.then(task, task)
    this.#lastTurn = result
    return result
  }
}

function groupOf(key: Uint8Array): string {
  return key.subarray(0, groupBytes).join()
}

/** The place of the first row whose key is not below `key`. */
function firstFrom(rows: readonly Pair[], key: Uint8Array): number {
  let [low, high] = [0, rows.length]
  while (low < high) {
    const middle = (low + high) >>> 1
    if (Buffer.compare((rows[middle] as Pair)[0], key) < 0) low = middle + 1
    else high = middle
  }
  return low
}
