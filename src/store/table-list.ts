import { createReadStream } from 'node:fs'
import { join } from 'node:path'
import { buffer } from 'node:stream/consumers'
import { editOf, manifestName, recordBlockBytes, recordsOf } from './level-manifest.ts'
import type { TableKeys } from './level-manifest.ts'
import type { KeyRange } from './store.ts'

/** Follows the manifest of an open LevelDB. */
export class ManifestTail {
  readonly #dir: string
  #manifest = ''
  /** So much of the manifest was taken, bytes. */
  #known = 0

  constructor(dir: string) {
    this.#dir = dir
  }

  /** The records that were not taken yet. `isWhole`: they are all of a manifest. One call at a time. */
  async next(): Promise<{ readonly isWhole: boolean; readonly records: Iterable<Buffer> }> {
    const manifest = await manifestName(this.#dir)
    const known = manifest === this.#manifest ? this.#known : 0
    const start = known - (known % recordBlockBytes)
    const rest = await buffer(createReadStream(join(this.#dir, manifest), { start }))
    this.#manifest = manifest
    this.#known = known
    return { isWhole: known === 0, records: this.#records(rest, start) }
  }

  *#records(rest: Buffer, start: number): Generator<Buffer> {
    for (const [record, end] of recordsOf(rest, this.#known - start)) {
      yield record
      this.#known = start + end
    }
  }
}

/**
 * The table files that an open LevelDB has in use, by their numbers. It follows the manifest as that grows. LevelDB can list them
 * itself, but holds up the process meanwhile: some 40 µs a table were measured, and 100 GB are 50,000 tables.
 */
export class TableList {
  readonly #tail: ManifestTail
  readonly #tables = new Map<number, TableKeys>()

  constructor(dir: string) {
    this.#tail = new ManifestTail(dir)
  }

  /** Reads what LevelDB has added to its manifest. One call at a time. */
  async update(): Promise<void> {
    const { isWhole, records } = await this.#tail.next()
    if (isWhole) this.#tables.clear()
    for (const record of records) {
      const { removed, added } = editOf(record)
      for (const table of removed) this.#tables.delete(table)
      for (const [table, keys] of added) this.#tables.set(table, keys)
    }
  }

  has(table: number): boolean {
    return this.#tables.has(table)
  }

  all(): number[] {
    return [...this.#tables.keys()]
  }

  /** Those that may hold rows of a range. */
  within(range: KeyRange): number[] {
    const [gte, lt] = [textOf(range.gte), textOf(range.lt)]
    const found: number[] = []
    for (const [table, [first, last]] of this.#tables) {
      if (first < lt && last >= gte) found.push(table)
    }
    return found
  }
}

function textOf(key: Uint8Array): string {
  return Buffer.from(key).toString('latin1')
}
