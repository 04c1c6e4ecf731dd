import type { EntityRequest } from '../chat/ask.ts'
import type { NodeIndex } from '../ids/node-index.ts'
import type { Clock, Counter, Metrics } from '../ports.ts'
import type { Post, TopicMessage } from '../wire/topic-messages.ts'

/** A link in which more waits is crowded, bytes. Then each reader has only a share. */
export const crowdedBytes = 8 * 1024 * 1024
/** What one reader may add to a crowded link within `shareMs`, bytes. The answer that passes it is the last. */
const shareBytes = 1024 * 1024
const shareMs = 1_000
/** While more waits, nobody may read, bytes. The other half of the link's queue is for Raft, streams and publishes. */
export const fullBytes = 32 * 1024 * 1024

const largeReads: ReadonlySet<EntityRequest['kind']> = new Set([
  'account',
  'card',
  'found-row',
  'list',
  'row',
  'scheduled',
  'search-text',
  'tag-find',
  'topic',
] as const)

/**
 * Whose share the answer takes: that of the user who is named. Otherwise what is read has a share of its own, because anybody
 * may ask for a user's card. Null if it is always sent, because the request may change something, or its answer is small.
 */
export function shareOf(entity: string, ask: EntityRequest): string | null {
  if (!largeReads.has(ask.kind)) return null
  return 'uid' in ask ? ask.uid : `${ask.kind} ${entity}`
}

export interface LargeAnswersDeps {
  readonly post: Post
  /** Bytes that were posted to the node and have not left yet. */
  waitingBytes(node: NodeIndex): number
  readonly clock: Clock
  readonly metrics: Metrics
}

/**
 * Sends the answers to reads while their link has room. A request of 100 bytes can have an answer of 500 KB. A link that
 * overflows is reset, and that costs all users elections and requests (P10).
 */
export class LargeAnswers {
  readonly #deps: LargeAnswersDeps
  readonly #refused: Counter
  /** What was added to crowded links since `#since`, bytes, by node and reader. */
  readonly #added = new Map<string, number>()
  /** Monotonic ms. */
  #since = -Infinity

  constructor(deps: LargeAnswersDeps) {
    this.#deps = deps
    this.#refused = deps.metrics.counter(
      'reads_refused_total',
      'Reads refused because too much waited in the link to the node that asked',
    )
  }

  /** False: the answer was not sent, and the caller must refuse the read. */
  send(to: NodeIndex, reader: string, answer: TopicMessage): boolean {
    const deps = this.#deps
    const waiting = deps.waitingBytes(to)
    if (waiting <= crowdedBytes) {
      deps.post(to, answer)
      return true
    }
    const now = deps.clock.monotonic()
    if (now - this.#since >= shareMs) {
      this.#added.clear()
      this.#since = now
    }
    const key = `${to} ${reader}`
    const added = this.#added.get(key) ?? 0
    if (added >= shareBytes || waiting > fullBytes) {
      this.#refused.add()
      return false
    }
    deps.post(to, answer)
    this.#added.set(key, added + deps.waitingBytes(to) - waiting)
    return true
  }
}
