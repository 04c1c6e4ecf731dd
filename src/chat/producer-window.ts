import { assert } from '../assert.ts'
import { RowReader, RowWriter } from './row-bytes.ts'

/** Publishes in one page of a window. Page numbers are on disk: never change this. */
export const pageEntries = 32
/** Pages that are kept: the current one, and enough for the 256 publishes before it. */
export const pagesKept = 9

/**
 * The publishes n0, n0+1 and so on of one producer, with the seq of each and the hash of its body.
 */
class Page {
  readonly number: number
  readonly n0: number
  /** Seq and hash take turns. It begins with room for one publish: an empty list would grow to 17 places at once. */
  readonly entries: number[]

  /** `seq` and `hash` are those of publish `n0`. */
  constructor(number: number, n0: number, seq: number, hash: number) {
    this.number = number
    this.n0 = n0
    this.entries = [seq, hash]
  }

  /** The number of its last publish. */
  get last(): number {
    return this.n0 + this.entries.length / 2 - 1
  }

  /** Undefined if the page has no publish `n`. */
  seqOf(n: number): number | undefined {
    return n < this.n0 ? undefined : this.entries[2 * (n - this.n0)]
  }

  hashOf(n: number): number {
    return this.entries[2 * (n - this.n0) + 1] ?? 0
  }

  push(seq: number, hash: number): void {
    this.entries.push(seq, hash)
  }
}

/** What is known about publish n of a producer. */
export type Verdict =
  | { readonly kind: 'next' }
  | { readonly kind: 'known'; readonly seq: number; readonly hash: number }
  /** It lies before the window, or before the first known publish. */
  | { readonly kind: 'forgotten' }
  | { readonly kind: 'gap' }

const next: Verdict = { kind: 'next' }
const forgotten: Verdict = { kind: 'forgotten' }
const gap: Verdict = { kind: 'gap' }

/**
 * The last publishes of one producer in one topic (P3), at least 256 of them. Each page has a row
 * of its own, so a publish rewrites at most 32 entries, however large the window is.
 */
export class ProducerWindow {
  /** Ascending. Replaced with each new page, so that it has no spare room. */
  pages: readonly Page[] = []
  last = 0
  /** So many pages at the end have changed since they were taken. */
  #changed = 0

  /** The seq of the last publish. It orders producers by their last use. */
  get lastSeq(): number {
    const page = this.pages[this.pages.length - 1]
    return page?.seqOf(page.last) ?? 0
  }

  /** Approximate bytes in memory, with those of its producer. */
  get weight(): number {
    return 400 + 28 * (this.last + 1 - (this.pages[0]?.n0 ?? 1))
  }

  /** Its rows are among the first so many slots. */
  get slots(): number {
    return Math.min(pageSlots, Math.floor(this.last / pageEntries) + 1)
  }

  look(n: number): Verdict {
    if (this.pages.length === 0 || n === this.last + 1) return next
    if (n > this.last) return gap
    const number = Math.floor(n / pageEntries)
    for (let i = this.pages.length - 1; i >= 0; i--) {
      const page = this.pages[i]
      if (page === undefined || page.number > number) continue
      const seq = page.number === number ? page.seqOf(n) : undefined
      if (seq === undefined) return forgotten
      if (seq === page.seqOf(n - 1)) return forgotten // skipped
      return { kind: 'known', seq, hash: page.hashOf(n) }
    }
    return forgotten
  }

  /**
   * Records publish `n`. Skipped numbers before it were refused; they get the seq of the publish
   * before them.
   */
  add(n: number, seq: number, hash: number): void {
    assert(this.pages.length === 0 || n > this.last, 'CHAT-7', { last: this.last, n })
    assert(seq > this.lastSeq, 'CHAT-7', { lastSeq: this.lastSeq, seq })
    const number = Math.floor(n / pageEntries)
    const page = this.pages[this.pages.length - 1]
    if (page?.number === number) {
      while (page.last + 1 < n) page.push(this.lastSeq, 0)
      page.push(seq, hash)
      this.#changed ||= 1
    } else {
      this.pages = kept(this.pages.concat(new Page(number, n, seq, hash)))
      this.#changed++
    }
    this.last = n
  }

  /** The pages whose rows must be written. */
  takeChanged(): Page[] {
    const from = Math.max(0, this.pages.length - this.#changed)
    this.#changed = 0
    return this.pages.slice(from)
  }

  /** Takes a page that was read from its row. Pages come in any order. */
  restore(value: Uint8Array): void {
    const row = new RowReader(value)
    const [number, n0] = [row.varint(), row.varint()]
    let seq = row.varint()
    const page = new Page(number, n0, seq, row.word())
    while (!row.atEnd) {
      seq += row.varint()
      page.push(seq, row.word())
    }
    this.pages = kept(this.pages.concat(page).sort((a, b) => a.number - b.number))
    this.last = (this.pages[this.pages.length - 1] ?? page).last
  }

  encode(page: Page): Uint8Array {
    const { number, n0, last } = page
    const row = new RowWriter(24 + 8 * (last - n0)).varint(number).varint(n0)
    let before = 0
    for (let n = n0; n <= last; n++) {
      const seq = page.seqOf(n) ?? 0
      row.varint(seq - before).word(page.hashOf(n))
      before = seq
    }
    return row.done()
  }
}

/** Drops what falls out of the window. Its row is overwritten later. Numbers may jump. */
function kept(pages: readonly Page[]): readonly Page[] {
  const newest = pages[pages.length - 1]?.number ?? 0
  const first = pages.findIndex(({ number }) => number > newest - pagesKept)
  return first === 0 ? pages : pages.slice(first)
}

/**
 * The number of rows of a window. They are reused in turn: page n overwrites the row of page n -
 * pageSlots.
 */
export const pageSlots = pagesKept + 1

export function pageSlot(number: number): number {
  return number % pageSlots
}
