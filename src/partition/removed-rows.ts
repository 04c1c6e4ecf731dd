import { keyAfter, rangeOfBoth } from '../store/keys.ts'
import type { KeyRange, Store } from '../store/store.ts'

/** So much must be removed before its space is reclaimed, and again before the next time, bytes. */
const bytesPerAsking = 16 * 1024 * 1024
/** What a removed message took on the disk at least, roughly, bytes. */
const rowBytes = 256
/** The store is asked what so many messages in a row took. Fewer are not worth the question. */
const leastMeasured = 16
/** Such spans that wait for that. Above: their messages count as small ones. */
const maxSpans = 1_024

/** Messages of a topic that follow each other. */
interface Span {
  readonly first: Uint8Array
  last: Uint8Array
  count: number
}

/**
 * Adds up what the messages took whose rows were removed from a partition on this node, and remembers the range of their
 * keys, until it pays to rewrite that range.
 */
export class RemovedRows {
  readonly #store: Pick<Store, 'reclaim' | 'sizeOf'>
  #bytes = 0
  #askAt = bytesPerAsking
  #range: KeyRange | null = null
  readonly #unmeasured: Span[] = []
  #isBusy = false

  constructor(store: Pick<Store, 'reclaim' | 'sizeOf'>) {
    this.#store = store
  }

  /** The store has removed these messages. Gives their space back if it is time. */
  async add(keys: readonly Uint8Array[]): Promise<void> {
    for (const span of spansOf(keys)) {
      this.#count(rangeOf(span), span.count * rowBytes)
      if (span.count >= leastMeasured && this.#unmeasured.length < maxSpans)
        this.#unmeasured.push(span)
    }
    if (this.#isBusy) return
    this.#isBusy = true
    try {
      while (this.#unmeasured.length > 0 || this.#bytes >= this.#askAt) {
        const span = this.#unmeasured.pop()
        await (span === undefined ? this.#ask() : this.#measure(span))
      }
    } finally {
      this.#isBusy = false
    }
  }

  /** One message may be a thousand times larger than another, and a removal does not say. */
  async #measure(span: Span): Promise<void> {
    const size = (await this.#store.sizeOf?.(rangeOf(span))) ?? 0
    this.#count(rangeOf(span), Math.max(0, size - span.count * rowBytes))
  }

  /** What is removed meanwhile counts for the next time. */
  async #ask(): Promise<void> {
    const [range, bytes] = [this.#range as KeyRange, this.#bytes]
    this.#range = null
    this.#bytes = 0
    const isDone = (await this.#store.reclaim?.(range, bytes)) ?? true
    if (!isDone) this.#count(range, bytes)
    this.#askAt = bytesPerAsking + (isDone ? 0 : bytes)
  }

  #count(range: KeyRange, bytes: number): void {
    this.#range = rangeOfBoth(range, this.#range ?? range)
    this.#bytes += bytes
  }
}

function rangeOf({ first, last }: Span): KeyRange {
  return { gte: Uint8Array.from(first), lt: keyAfter(last) }
}

function spansOf(keys: readonly Uint8Array[]): Span[] {
  const spans: Span[] = []
  for (const key of keys) {
    const span = spans.at(-1)
    if (span !== undefined && follows(key, span.last)) {
      span.last = key
      span.count++
    } else spans.push({ first: key, last: key, count: 1 })
  }
  return spans
}

/** True if `key`, read as a number, is one more than `before`. The keys of all messages are equally long. */
function follows(key: Uint8Array, before: Uint8Array): boolean {
  let carry = 1
  for (let at = key.length - 1; at >= 0; at--) {
    const sum = (before[at] as number) + carry
    if (key[at] !== (sum & 0xff)) return false
    carry = sum >> 8
  }
  return true
}
