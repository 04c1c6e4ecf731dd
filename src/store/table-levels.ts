import { keyTrailerBytes } from './level-manifest.ts'
import { ManifestTail } from './table-list.ts'
import { Varints } from './varints.ts'

/** A table file, and where LevelDB has it. */
export interface PlacedTable {
  readonly number: number
  readonly level: number
  readonly bytes: number
  readonly first: Buffer
  readonly last: Buffer
}

const [orderTag, pointerTag, removedTag, addedTag] = [1, 5, 6, 7]

/** As `TableList`, with the levels and sizes that only a purge needs. */
export class TableLevels {
  readonly #tail: ManifestTail
  readonly #tables = new Map<number, PlacedTable>()

  constructor(dir: string) {
    this.#tail = new ManifestTail(dir)
  }

  /** The tables that are in use now, by their numbers. The next call changes the result. */
  async read(): Promise<ReadonlyMap<number, PlacedTable>> {
    const { isWhole, records } = await this.#tail.next()
    if (isWhole) this.#tables.clear()
    for (const record of records) this.#take(record)
    return this.#tables
  }

  /** Each part of a record is a tag and a number, and for some tags more. Removed tables stand before added ones. */
  #take(record: Buffer): void {
    const reader = new Varints(record)
    const take = (bytes: number): Buffer => record.subarray(reader.at, (reader.at += bytes))
    const key = (): Buffer => take(reader.next()).subarray(0, -keyTrailerBytes)
    while (reader.at < record.length) {
      const [tag, value] = [reader.next(), reader.next()]
      if (tag === orderTag) take(value)
      else if (tag === pointerTag) key()
      else if (tag === removedTag) this.#tables.delete(reader.next())
      else if (tag === addedTag) {
        const [number, bytes] = [reader.next(), reader.next()]
        this.#tables.set(number, { number, level: value, bytes, first: key(), last: key() })
      }
    }
  }
}
