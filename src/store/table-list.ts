import { createReadStream } from 'node:fs'
import { join } from 'node:path'
import { buffer } from 'node:stream/consumers'
import { editOf, manifestName, recordBlockBytes, recordsOf } from './level-manifest.ts'
import type { PlacedTable } from './level-manifest.ts'
import type { KeyRange } from './store.ts'

/**
 * The table files that an open LevelDB has in use, by their numbers. It follows the manifest as that grows. LevelDB can list them
 * itself, but holds up the process meanwhile: some 40 µs a table were measured, and 100 GB are 50,000 tables.
 */
export class TableList {
  readonly #dir: string
  readonly #tables = new Map<number, PlacedTable>()
  #manifest = ''
  /** So much of the manifest is in the list, bytes. */
  #known = 0

  constructor(dir: string) {
    this.#dir = dir
  }

  /** Reads what LevelDB has added to its manifest. One call at a time. */
  async update(): Promise<void> {
    const manifest = await manifestName(this.#dir)
    const known = manifest === this.#manifest ? this.#known : 0
    const start = known - (known % recordBlockBytes)
    const rest = await buffer(createReadStream(join(this.#dir, manifest), { start }))
    if (known === 0) this.#tables.clear()
    this.#manifest = manifest
    this.#known = known
    for (const [record, end] of recordsOf(rest, known - start)) {
      const { removed, added } = editOf(record)
      for (const table of removed) this.#tables.delete(table)
      for (const table of added) this.#tables.set(table.number, table)
      this.#known = start + end
    }
  }

  /** The size of the manifest at the last `update`. */
  get manifestBytes(): number {
    return this.#known
  }

  has(table: number): boolean {
    return this.#tables.has(table)
  }

  all(): number[] {
    return [...this.#tables.keys()]
  }

  placed(): PlacedTable[] {
    return [...this.#tables.values()]
  }

  /** Those that may hold rows of a range. */
  within(range: KeyRange): number[] {
    const [gte, lt] = [textOf(range.gte), textOf(range.lt)]
    const found: number[] = []
    for (const [table, { first, last }] of this.#tables) {
      if (first < lt && last >= gte) found.push(table)
    }
    return found
  }
}

function textOf(key: Uint8Array): string {
  return Buffer.from(key).toString('latin1')
}
