import type { UserId } from '../ids/user-id.ts'
import { SmallMap } from '../small-map.ts'
import type { Row } from './entity.ts'
import { messageFacts } from './message-row.ts'
import { numberFromKey } from './row-bytes.ts'

/** How long a publish that comes again under the same id is taken for the same message, ms. */
export const repeatMs = 60_000
/** Publishes of a topic that are remembered at least, if they are not too old; at most twice as many. */
const remembered = 512
/** A new owner reads the messages of that time back to remember them, so many at most. */
export const rereadMessages = 480

interface Publish {
  readonly uid: UserId | ''
  /** Signed: V8 keeps such numbers without an object. */
  readonly requestHash: number
  readonly seq: number
  readonly at: number
}

/**
 * Recognises a message that a client sends again because it got no answer, perhaps over another
 * connection. Such clients know no idempotency keys; the id of the request and the message itself must
 * be the same. `requestHash`: CRC-32 of that id, `hash`: of head and content.
 *
 * Two maps take turns, so that nothing is ever deleted one by one. Their keys mix both hashes. If two
 * messages share a key, the later one is remembered.
 */
export class Repeats {
  #recent = new SmallMap<number, Publish>()
  #older: SmallMap<number, Publish> | null = null
  /** When the recent map began. */
  #since = 0

  /** `rows`: the latest messages, in any order. */
  static open(rows: readonly Row[]): Repeats {
    const repeats = new Repeats()
    const messages = rows.map(({ key, value }) => [numberFromKey(key), value] as const)
    for (const [seq, value] of messages.sort(([a], [b]) => a - b)) {
      const { from, ts, n, hash } = messageFacts(value)
      if (n > 0) repeats.add(from, n, hash, seq, ts)
    }
    return repeats
  }

  get size(): number {
    return this.#recent.size + (this.#older?.size ?? 0)
  }

  /** The seq that the message has already; undefined if it is new. */
  find(uid: UserId, requestHash: number, hash: number, now: number): number | undefined {
    const key = requestHash ^ hash
    const found = this.#recent.get(key) ?? this.#older?.get(key)
    if (found === undefined || found.at + repeatMs <= now) return undefined
    const isSame = found.uid === uid && found.requestHash === (requestHash | 0)
    return isSame ? found.seq : undefined
  }

  add(uid: UserId | '', requestHash: number, hash: number, seq: number, at: number): void {
    if (this.#recent.size >= remembered || at >= this.#since + repeatMs) {
      if (this.size > 0) {
        this.#older = this.#recent
        this.#recent = new SmallMap()
      }
      this.#since = at
    }
    this.#recent.set(requestHash ^ hash, { uid, requestHash: requestHash | 0, seq, at })
  }
}
