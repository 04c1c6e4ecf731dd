import type { Cancel, Counter, Gauge, Metrics, Timers } from '../ports.ts'
import type { Disk, DiskFile } from './disk.ts'
import type { FreeSpace } from './free-space.ts'

/** So many files wait to be used again. Above: a segment that is no longer needed is deleted. */
export const maxSpares = 4
/** A file that the log has not taken within this time is deleted, ms. A quiet log gains nothing by it, and would keep its old texts. */
export const maxSpareMs = 10_000

/** The file for a segment that has not begun. Recovery deletes what has such a name. */
export interface NextFile {
  readonly name: string
  readonly file: DiskFile
  /** True: it holds the frames of an earlier segment. False: zeroes. */
  readonly isUsed: boolean
}

export interface SpareSegmentsDeps {
  readonly disk: Disk
  readonly space: FreeSpace
  readonly timers: Timers
  readonly metrics: Metrics
  /** A file cannot be deleted. */
  readonly onFatal: (cause: unknown) => void
}

/** The files of segments that are no longer needed. A busy log writes over them, because a new file must first be filled with zeroes. */
export class SpareSegments {
  readonly #deps: SpareSegmentsDeps
  readonly #count: Gauge
  readonly #taken: Counter
  /** The oldest first. */
  readonly #spares = new Map<NextFile, Cancel>()
  #deleting: Promise<void> = Promise.resolve()

  constructor(deps: SpareSegmentsDeps) {
    this.#deps = deps
    this.#count = deps.metrics.gauge(
      'log_spare_segments',
      'Files of old segments that wait to be used again',
    )
    this.#taken = deps.metrics.counter(
      'log_segments_reused_total',
      'Files of old segments that were taken for new ones',
    )
  }

  get hasRoom(): boolean {
    return this.#spares.size < maxSpares && !this.#deps.space.isFull
  }

  /** The file must have lost the name of its segment for good: recovery would read what is written to it. */
  add(name: string, file: DiskFile): void {
    const spare = { name, file, isUsed: true }
    const cancel = this.#deps.timers.after(maxSpareMs, () => this.#delete(spare))
    this.#count.set(this.#spares.set(spare, cancel).size)
  }

  take(): NextFile | null {
    const [spare] = this.#spares.keys()
    if (spare === undefined) return null
    this.#forget(spare)
    this.#taken.add()
    spare.file.rewind?.()
    return spare
  }

  /** Deletes them all. */
  close(): Promise<void> {
    for (const spare of this.#spares.keys()) this.#delete(spare)
    return this.#deleting
  }

  #delete(spare: NextFile): void {
    this.#forget(spare)
    this.#deleting = this.#deleting
      .then(() => spare.file.close())
      .then(() => this.#deps.disk.remove(spare.name))
      .catch(this.#deps.onFatal)
  }

  #forget(spare: NextFile): void {
    this.#spares.get(spare)?.()
    this.#spares.delete(spare)
    this.#count.set(this.#spares.size)
  }
}
