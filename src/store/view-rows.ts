import { keyAfter } from './keys.ts'
import { LevelRows } from './level-rows.ts'
import type { PlainLevel } from './plain-level.ts'
import { formatKey } from './store-format.ts'
import type { KeyRange, Pair } from './store.ts'

/** A page ends behind the row that brings it above so many bytes, or with so many rows. */
const pageBytes = 256 * 1024
const pageRows = 4_096
/** The first page after a seek is short, because the range may be. */
const firstPageRows = 256

/**
 * All rows of LevelDB as they are at one moment, for any number of readers and ranges. They share one iterator, because a later
 * one would see a later moment. A seek holds up the event loop, so the last page is kept: who reads on needs none.
 */
export class ViewRows {
  readonly #rows: LevelRows
  /** `#page` has all rows from this key up to its last one, and the iterator stands behind that. Null: nothing is known. */
  #from: Uint8Array | null = null
  /** Empty: there are no further rows. */
  #page: Pair[] = []
  #lastTurn: Promise<unknown> = Promise.resolve()

  constructor(db: PlainLevel) {
    ;[this.#rows] = LevelRows.open(db, [{ highWaterMarkBytes: pageBytes }])
  }

  /** The first rows of a range: up to `count`, and none behind the one that brings them above `maxBytes`. None: it has none. */
  first({ gte, lt }: KeyRange, count: number, maxBytes: number): Promise<Pair[]> {
    if (Buffer.compare(gte, lt) >= 0) return Promise.resolve([])
    return this.#inTurn(async () => {
      await this.#turnTo(gte)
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
      const [from, last] = [this.#from, this.#page.at(-1)]
      this.#from = null
      this.#rows.seek(formatKey)
      while ((await this.#rows.next(firstPageRows)).length > 0);
      if (last !== undefined) {
        this.#rows.seek(last[0])
        await this.#rows.next(1)
      }
      this.#from = from
    })
  }

  close(): Promise<void> {
    this.#from = null
    this.#page = []
    return this.#rows.close()
  }

  /** Afterwards the page has the first row from `key` on, if there is one. */
  async #turnTo(key: Uint8Array): Promise<void> {
    const isAhead = this.#from !== null && Buffer.compare(this.#from, key) <= 0
    const last = this.#page.at(-1)?.[0]
    if (isAhead && (last === undefined || Buffer.compare(key, last) <= 0)) return
    const isNext = isAhead && last !== undefined && Buffer.compare(key, keyAfter(last)) === 0
    this.#from = null
    if (!isNext) this.#rows.seek(key)
    this.#page = await this.#rows.next(isNext ? pageRows : firstPageRows)
    this.#from = key
  }

  #inTurn<T>(task: () => Promise<T>): Promise<T> {
    const result = this.#lastTurn.then(task, task)
    this.#lastTurn = result
    return result
  }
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
