import { sometimes } from '../assert.ts'
import { isNoSpace } from '../errors.ts'
import { whenFree } from './free-space.ts'
import type { FreeSpace } from './free-space.ts'
import { leftOutRows, readLife, restoreLife, writeLife } from './level-life.ts'
import { readManifest } from './level-manifest.ts'
import type { PlainLevel } from './plain-level.ts'

/**
 * Takes LevelDB over a full disk. After a write that found no space LevelDB takes nothing more until
 * it is opened anew, and the end of its write-ahead log may be torn. So this waits for space, opens
 * it anew, and repeats the write. Nothing is lost: whoever wrote it has had no answer, and what was
 * written before is whole. Reads go on while it waits.
 */
export class LastingLevel {
  readonly #db: PlainLevel
  readonly #space: FreeSpace
  #reopening: Promise<void> | null = null
  #openings = 0

  constructor(db: PlainLevel, space: FreeSpace) {
    this.#db = db
    this.#space = space
  }

  /** Rises when LevelDB is opened anew, which ends all views and iterators. */
  get openings(): number {
    return this.#openings
  }

  get isOpening(): boolean {
    return this.#reopening !== null
  }

  /** Only for writes that may be repeated. */
  async write<T>(write: () => Promise<T>): Promise<T> {
    for (;;) {
      if (this.#reopening !== null) await this.#reopening
      const before = this.#openings
      try {
        return await write()
      } catch (error) {
        if (this.#isPast(before)) continue
        if (!isNoSpace(error)) throw error
        this.#reopening ??= this.#reopen(error).finally(() => {
          this.#reopening = null
        })
      }
    }
  }

  async read<T>(read: () => Promise<T>): Promise<T> {
    for (;;) {
      const before = this.#openings
      try {
        return await read()
      } catch (error) {
        if (!this.#isPast(before)) throw error
        await this.#reopening
      }
    }
  }

  #isPast(opening: number): boolean {
    return this.#reopening !== null || opening !== this.#openings
  }

  async #reopen(cause: unknown): Promise<void> {
    if (!(await this.#space.freed())) throw cause
    this.#openings++
    await this.#db.close()
    await this.#openWhole().catch(async (error: unknown) => {
      await this.#db.close()
      throw error
    })
    sometimes(true, 'store: LevelDB was opened anew after the disk was full')
  }

  /** Rejects if the opening may have lost rows. However it ends then, the next start replays them from the log (P11). */
  async #openWhole(): Promise<void> {
    const dir = this.#db.location
    const life = await readLife(dir)
    const manifest = await readManifest(dir)
    await whenFree(this.#space, () => writeLife(dir, 'opening'))
    await whenFree(this.#space, () => this.#db.open({ createIfMissing: false }))
    const leftOut = await leftOutRows(dir, manifest)
    // Damaged records are what the full disk has left of writes that are repeated.
    if (leftOut?.isWholeWal === true) {
      throw new Error(`LevelDB has passed over its write-ahead log: ${leftOut.why}`)
    }
    await whenFree(this.#space, () => restoreLife(dir, life))
  }
}
