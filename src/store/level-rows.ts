import type { IteratorOptions } from 'level'
import type { PlainLevel } from './plain-level.ts'
import type { Pair } from './store.ts'

/**
 * An iterator of LevelDB. LevelDB passes over a table file that it cannot open, for example while the process has no
 * descriptor left, and goes on with the rows behind it. Its binding asks for that error only when the iterator ends. So rows
 * count only after a read to the end, or after `confirm`.
 */
export class LevelRows {
  /** No AbortSignal, because `level` would refuse to read once that is aborted. The binding only listens for the event. */
  readonly #signal = new EventTarget()
  readonly #iterator: { nextv(count: number): Promise<Pair[]>; close(): Promise<void> }

  constructor(db: PlainLevel, options: IteratorOptions<Uint8Array, Uint8Array>) {
    this.#iterator = db.iterator({ ...options, signal: this.#signal as AbortSignal })
  }

  /** Up to `count` rows; none at the end. */
  next(count: number): Promise<Pair[]> {
    return this.#iterator.nextv(count)
  }

  /** Ends the iterator where it is. Rejects if it has left out rows. */
  async confirm(): Promise<void> {
    this.#signal.dispatchEvent(new Event('abort'))
    try {
      await this.#iterator.nextv(1)
    } catch (error) {
      if ((error as { code?: string }).code !== 'LEVEL_ABORTED') throw error
    }
  }

  close(): Promise<void> {
    return this.#iterator.close()
  }
}
