import type { Row } from './entity.ts'
import type { Write } from './outcome.ts'
import { fromJsonRow, jsonRow, numberFromKey, numberKey } from './row-bytes.ts'
import { isIn } from './seq-ranges.ts'
import type { Span } from './seq-ranges.ts'

/** What is known about so many messages is in one row. */
export const pageMessages = 64

/** One message of a page, by its distance from the first, and what is known about it. */
type Entry<V> = readonly [offset: number, value: V]

interface Taken<V> {
  readonly taken: readonly V[]
  readonly isAll: boolean
}

/**
 * What is known about some messages of a topic besides their text. The pages stay encoded in memory: a
 * busy topic has a hundred thousand of them, and few are ever read.
 */
export class MessagePages<V> {
  readonly #table: number
  /** By page number, ascending, because only the newest message can add a page. Null: most topics need none. */
  #pages: Map<number, Uint8Array> | null = null
  #dirty: Set<number> | null = null
  #bytes = 0

  constructor(table: number, rows: readonly Row[]) {
    this.#table = table
    this.read(rows)
  }

  /** Takes stored rows that follow those before. */
  read(rows: readonly Row[]): void {
    for (const { key, value } of rows) this.#put(numberFromKey(key), value)
  }

  /** Approximate bytes in memory. */
  get weight(): number {
    return this.#bytes + (this.#pages?.size ?? 0) * 150
  }

  get isEmpty(): boolean {
    return (this.#pages?.size ?? 0) === 0
  }

  /** `seq` must be the newest message. */
  add(seq: number, value: V): void {
    const page = Math.floor(seq / pageMessages)
    this.#write(page, [...this.#entries(page), [seq % pageMessages, value]])
  }

  /** Everything that is known about the messages in `spans`, in their order. */
  *in(spans: readonly Span[]): Iterable<readonly [seq: number, value: V]> {
    for (const page of this.#pagesIn(spans)) {
      for (const [offset, value] of this.#entries(page)) {
        const seq = page * pageMessages + offset
        if (isIn(spans, seq)) yield [seq, value]
      }
    }
  }

  /**
   * Forgets the messages in `spans`, page by page, until `isEnough`. `isAll` says whether none are left.
   */
  take(spans: readonly Span[], isEnough: (taken: readonly V[]) => boolean = () => false): Taken<V> {
    const taken: V[] = []
    for (const page of this.#pagesIn(spans)) {
      if (isEnough(taken)) return { taken, isAll: false }
      const entries = this.#entries(page)
      const kept = entries.filter(([offset]) => !isIn(spans, page * pageMessages + offset))
      if (kept.length === entries.length) continue
      for (const entry of entries) if (!kept.includes(entry)) taken.push(entry[1])
      this.#write(page, kept)
    }
    return { taken, isAll: true }
  }

  takeWrites(writes: Write[]): void {
    if (this.#dirty === null) return
    for (const page of this.#dirty) {
      const value = this.#pages?.get(page) ?? null
      writes.push({ table: this.#table, key: numberKey(page), value })
    }
    this.#dirty = null
  }

  /** The pages that overlap with `spans`. Both are ascending. */
  #pagesIn(spans: readonly Span[]): number[] {
    const found: number[] = []
    if (this.#pages === null || spans.length === 0) return found
    let at = 0
    for (const page of this.#pages.keys()) {
      const low = page * pageMessages
      while (at < spans.length && spans[at]![1] <= low) at++
      if (at === spans.length) break
      if (spans[at]![0] < low + pageMessages) found.push(page)
    }
    return found
  }

  #entries(page: number): readonly Entry<V>[] {
    const row = this.#pages?.get(page)
    return row === undefined ? [] : (fromJsonRow(row) as Entry<V>[])
  }

  #write(page: number, entries: readonly Entry<V>[]): void {
    this.#bytes -= this.#pages?.get(page)?.length ?? 0
    this.#dirty ??= new Set()
    this.#dirty.add(page)
    if (entries.length === 0) this.#pages?.delete(page)
    else this.#put(page, jsonRow(entries))
  }

  #put(page: number, row: Uint8Array): void {
    this.#pages ??= new Map()
    this.#pages.set(page, row)
    this.#bytes += row.length
  }
}
