import type { Row } from './entity.ts'
import { keyKeptMs } from './idempotency-keys.ts'
import type { Write } from './outcome.ts'
import { RowReader, RowWriter, numberFromKey, numberKey } from './row-bytes.ts'
import { tables } from './tables.ts'

/** Messages in one row. A batch rewrites the last one. */
const pageKeys = 32
/** Messages of a topic whose keys are remembered, and as many scheduled ones. Above: the oldest are forgotten before their time. */
export const maxSentKeys = 65_536
/** The pages of scheduled messages have numbers above this. Owners up to 0.4.6 take all pages for one list. */
const scheduledPages = 2 ** 40
/** Approximate bytes in memory for one of them. */
const keyBytes = 150
const keyDigits = 16

/** What a program gives a call of the server's API, so that a repetition is recognised. */
export interface IdempotencyKey {
  /** 64 bits of a hash over the key and whose it is: 16 hexadecimal digits. */
  readonly key: string
  /** CRC-32 of the call. The same key with another call is refused. */
  readonly request: number
}

export interface MessageOfCall {
  /** Takes the place of `producer` and `n`. Missing: the message did not come by the server's API. */
  readonly idempotencyKey?: IdempotencyKey | undefined
  /** With a key: when it is to be sent, ms. Edges ask the topic to keep it until then (schedule.ts). Missing: now. */
  readonly sendAt?: number | undefined
}

interface Sent extends IdempotencyKey {
  readonly seq: number
}

interface Page {
  readonly number: number
  /** When the last of them was stored, ms. */
  at: number
  readonly sent: Sent[]
  dirty: boolean
}

/**
 * The idempotency keys of messages that came by the server's API, or were scheduled. They stand in the same entry as the message, so a
 * repeated call finds either both or none.
 */
export class SentKeys {
  /** The oldest is the first. */
  readonly #pages: Page[] = []
  /** The same for scheduled messages. Any member can make these, and must not push out the others. */
  readonly #scheduled: Page[] = []
  readonly #byKey = new Map<string, Sent>()
  #gone: number[] = []

  /** `rows`: ascending by key. */
  constructor(rows: readonly Row[]) {
    for (const { key, value } of rows) this.#restore(numberFromKey(key), value)
  }

  get weight(): number {
    return this.#byKey.size * keyBytes
  }

  /** The message that was stored under the key. Undefined: none, or it is forgotten. */
  find(key: string): Sent | undefined {
    return this.#byKey.get(key)
  }

  /** The caller knows that the key is new. `now`: ms. */
  add({ key, request }: IdempotencyKey, seq: number, now: number, wasScheduled = false): void {
    const pages = wasScheduled ? this.#scheduled : this.#pages
    let page = pages[pages.length - 1]
    if (page === undefined || page.sent.length === pageKeys) {
      const last = page?.number ?? (wasScheduled ? scheduledPages : 0)
      page = { number: last + 1, at: now, sent: [], dirty: false }
      pages.push(page)
      this.#forgetOld(pages, now)
    }
    const sent = { key, request, seq }
    page.sent.push(sent)
    page.at = now
    page.dirty = true
    this.#byKey.set(key, sent)
  }

  takeWrites(to: Write[]): void {
    const table = tables.sentKey
    for (const number of this.#gone) to.push({ table, key: numberKey(number), value: null })
    if (this.#gone.length > 0) this.#gone = []
    writeChanged(this.#pages, to)
    writeChanged(this.#scheduled, to)
  }

  #forgetOld(pages: Page[], now: number): void {
    const most = maxSentKeys / pageKeys
    for (;;) {
      const [oldest] = pages
      if (oldest === undefined) return
      if (pages.length <= most && oldest.at > now - keyKeptMs) return
      if (pages.length === 1) return // the one that was just begun
      pages.shift()
      this.#gone.push(oldest.number)
      for (const { key } of oldest.sent) this.#byKey.delete(key)
    }
  }

  #restore(number: number, value: Uint8Array): void {
    const row = new RowReader(value)
    const page: Page = { number, at: row.varint(), sent: [], dirty: false }
    let seq = 0
    while (!row.atEnd) {
      const key = digits(row.word()) + digits(row.word())
      const request = row.word()
      seq += row.varint()
      const sent = { key, request, seq }
      page.sent.push(sent)
      this.#byKey.set(key, sent)
    }
    const pages = number > scheduledPages ? this.#scheduled : this.#pages
    pages.push(page)
  }
}

function writeChanged(pages: readonly Page[], to: Write[]): void {
  for (let i = pages.length - 1; pages[i]?.dirty === true; i--) {
    const page = pages[i] as Page
    page.dirty = false
    to.push({ table: tables.sentKey, key: numberKey(page.number), value: encode(page) })
  }
}

function encode({ at, sent }: Page): Uint8Array {
  const row = new RowWriter(16 + 16 * sent.length).varint(at)
  let before = 0
  for (const { key, request, seq } of sent) {
    row.word(Number.parseInt(key.slice(0, 8), 16)).word(Number.parseInt(key.slice(8), 16))
    row.word(request).varint(seq - before)
    before = seq
  }
  return row.done()
}

function digits(word: number): string {
  return word.toString(16).padStart(keyDigits / 2, '0')
}
