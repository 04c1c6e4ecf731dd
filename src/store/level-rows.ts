import type { IteratorOptions } from 'level'
import type { PlainLevel } from './plain-level.ts'
import type { Pair } from './store.ts'

type Options = IteratorOptions<Uint8Array, Uint8Array>

interface LevelIterator {
  nextv(count: number): Promise<Pair[]>
  seek(key: Uint8Array): void
  close(): Promise<void>
}

/** `level` would refuse to read with a snapshot that is closed. It asks these two methods. */
const alwaysOpen = { ref() {}, unref() {} }

/**
 * An iterator of LevelDB. It sees the rows of the moment in which it was opened, and keeps their files until it is closed.
 *
 * LevelDB passes over a table file that it cannot open, for example while the process has no descriptor left, and goes on with
 * the rows behind it. Its binding asks for that error only when the iterator ends. So rows count only after a read to the end, or
 * after `confirm`.
 */
export class LevelRows {
  /** No AbortSignal, because `level` would refuse to read once that is aborted. The binding only listens for the event. */
  readonly #signal = new EventTarget()
  readonly #iterator: LevelIterator
  #wasRead = false

  private constructor(db: PlainLevel, options: Options) {
    this.#iterator = db.iterator({ ...options, signal: this.#signal as AbortSignal })
  }

  /**
   * Opens one iterator for each of `all`, and they see the same moment. No snapshot of LevelDB is left open, as its binding
   * would do: merges beside a snapshot bring removed rows back (decision 0030). An iterator needs it only while it is opened.
   */
  static open<const All extends readonly Options[]>(
    db: PlainLevel,
    all: All,
  ): { -readonly [At in keyof All]: LevelRows } {
    const snapshot = Object.assign(db.snapshot(), alwaysOpen)
    try {
      return all.map((options) => new LevelRows(db, { ...options, snapshot })) as never
    } finally {
      void snapshot.close() // at once, because nobody reads it
      dropNativePart(snapshot)
    }
  }

  /** Up to `count` rows; none at the end. */
  next(count: number): Promise<Pair[]> {
    this.#wasRead = true
    return this.#iterator.nextv(count)
  }

  /** Goes on at `key`. The event loop waits while LevelDB reads a block of each level, and steps over removed rows from there on. */
  seek(key: Uint8Array): void {
    this.#iterator.seek(key)
  }

  /** Ends the iterator where it is. Rejects if it has left out rows. */
  async confirm(): Promise<void> {
    if (!this.#wasRead) return // it would look for its first row now, over all removed ones
    this.#signal.dispatchEvent(new Event('abort'))
    try {
      await this.#iterator.nextv(1)
    } catch (error) {
      if ((error as { code?: string }).code !== 'LEVEL_ABORTED') throw error
    }
  }

  async close(): Promise<void> {
    await this.#iterator.close()
    dropNativePart(this.#iterator)
  }
}

/**
 * The binding frees a closed iterator, with the last rows that it has read, only when V8 collects its native part. If that has
 * become old with its object, it waits for a collection of all garbage, and holds that up (decision 0035).
 * The field is private: test/closed-reads.test.ts watches it.
 */
function dropNativePart(closed: object): void {
  for (const field of Object.getOwnPropertySymbols(closed))
    if (field.description === 'context') Reflect.set(closed, field, null)
}
