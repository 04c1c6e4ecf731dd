import { MemoryStore } from '../../src/store/memory-store.ts'
import type { Op, Pair, RangeQuery } from '../../src/store/store.ts'

const first = new Uint8Array(0)
const last = Uint8Array.of(0xff, 0xff)

/**
 * Counts the removed rows over which LevelDB would step before it has merged them away. A read that has not reached its limit goes on
 * until it meets a row, also beyond its range.
 */
export class AgedStore extends MemoryStore {
  steps = 0
  readonly #removed = new Map<string, Uint8Array>()

  override write(ops: readonly Op[]): Promise<void> {
    for (const { key, value } of ops) {
      const text = Buffer.from(key).toString('hex')
      if (value === null) this.#removed.set(text, key)
      else this.#removed.delete(text)
    }
    return super.write(ops)
  }

  override async range(query: RangeQuery): Promise<Pair[]> {
    const { gte, lt, limit, reverse = false } = query
    const [found, [before], [behind]] = await Promise.all([
      super.range(query),
      super.range({ gte: first, lt: gte, limit: 1, reverse: true }),
      super.range({ gte: lt, lt: last, limit: 1 }),
    ])
    const end = found.length === limit ? found.at(-1)?.[0] : undefined
    const low = reverse ? (end ?? before?.[0] ?? first) : gte
    // Also a read backwards begins with the first row behind its range.
    const high = (reverse ? undefined : end) ?? behind?.[0] ?? last
    for (const key of this.#removed.values()) {
      if (Buffer.compare(key, low) >= 0 && Buffer.compare(key, high) < 0) this.steps++
    }
    return found
  }
}
