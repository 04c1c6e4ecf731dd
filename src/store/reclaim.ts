import type { GroupId } from '../ids/group-id.ts'
import type { Gauge, Metrics } from '../ports.ts'
import type { Entry, Index } from '../raft/entry.ts'
import { Unavailable } from '../raft/storage-view.ts'
import type { LogSlot } from './log-slot.ts'
import type { SegmentChain } from './segment-chain.ts'

/**
 * If one group has more than this in the oldest segment, bytes, or all have more that is committed, it is not written again.
 * Those entries will be cut soon, or followers still need them.
 */
const maxAgainBytes = 4 * 1024 * 1024

/**
 * Deletes the oldest segments when no group has an entry in them any more (STORE-4). Terms, votes
 * and members never keep a segment, because each new one begins with all of them. If there are too
 * many segments, the few entries that quiet groups have in the oldest one are written again at the
 * end.
 */
export class Reclaim {
  readonly #chain: SegmentChain
  readonly #slots: Map<GroupId, LogSlot>
  readonly #leaving: ReadonlySet<LogSlot>
  readonly #maxSegments: number
  readonly #segmentBytes: number
  readonly #load: (id: GroupId, lo: Index, hi: Index) => Promise<void>
  readonly #again: (slot: LogSlot, entries: readonly Entry[]) => void
  readonly #onFatal: (cause: unknown) => void
  readonly #segments: Gauge
  #busy: Promise<void> | null = null
  #asked = false
  #ended = false
  /** The segment whose entries are being written again. */
  #unpinning = 0

  constructor(deps: {
    chain: SegmentChain
    slots: Map<GroupId, LogSlot>
    leaving: ReadonlySet<LogSlot>
    maxSegments: number
    segmentBytes: number
    load: (id: GroupId, lo: Index, hi: Index) => Promise<void>
    again: (slot: LogSlot, entries: readonly Entry[]) => void
    onFatal: (cause: unknown) => void
    metrics: Metrics
  }) {
    this.#chain = deps.chain
    this.#slots = deps.slots
    this.#leaving = deps.leaving
    this.#maxSegments = deps.maxSegments
    this.#segmentBytes = deps.segmentBytes
    this.#load = deps.load
    this.#again = deps.again
    this.#onFatal = deps.onFatal
    this.#segments = deps.metrics.gauge('log_segments', 'Segments on disk')
  }

  /** There are too many segments, so each write is a reason to try again. */
  get isCrowded(): boolean {
    return this.#chain.length > this.#maxSegments
  }

  /** Something has happened that may have freed a segment. */
  consider(): void {
    if (this.#chain.length <= 1 || this.#ended) return
    this.#asked = true
    this.#busy ??= this.#run().then(
      () => {
        this.#busy = null
        if (this.#asked) this.consider()
      },
      (cause: unknown) => {
        this.#ended = true
        this.#busy = null
        this.#onFatal(cause)
      },
    )
  }

  /** Resolves when the segments that are free now are gone, and what was being written again is queued. */
  async settled(): Promise<void> {
    this.consider()
    await this.#busy
    if (this.#ended) throw new Error('the log has ended')
  }

  async end(): Promise<void> {
    this.#ended = true
    await this.#busy
  }

  async #run(): Promise<void> {
    while (this.#asked && !this.#ended) {
      this.#asked = false
      while (this.#chain.length > 1 && this.#isFree(this.#chain.oldest.number)) {
        await this.#chain.removeOldest()
      }
      this.#segments.set(this.#chain.length)
      const oldest = this.#chain.oldest.number
      if (this.isCrowded && this.#unpinning !== oldest) await this.#unpin(oldest)
    }
  }

  #isFree(segment: number): boolean {
    if (this.#chain.oldest.readers > 0) return false
    for (const { positions } of [...this.#slots.values(), ...this.#leaving]) {
      const oldest = positions.oldestSegment
      if (oldest !== null && oldest <= segment) return false
    }
    return true
  }

  /**
   * Either all groups that keep the segment are written again, or none: if one group stays,
   * writing the others would gain nothing.
   */
  async #unpin(segment: number): Promise<void> {
    const pinning: { slot: LogSlot; to: Index }[] = []
    // To write as much as is freed would go on for ever.
    const half = this.#segmentBytes / 2
    let room = Math.min(maxAgainBytes, half)
    let bytes = 0
    for (const slot of this.#slots.values()) {
      const pinned = slot.positions.pinned(segment, maxAgainBytes)
      if (pinned === null) continue
      // Its positions are out of date until that record is on disk. Each attempt would fail, and queue the other groups once more.
      if (slot.replacing.some((from) => from <= pinned.to)) return
      // What is not committed cannot be cut, for as long as its group has no majority.
      if (pinned.to <= slot.log.commit) room -= pinned.bytes
      if (room < 0 || pinned.bytes > maxAgainBytes) return
      bytes += pinned.bytes
      pinning.push({ slot, to: pinned.to })
    }
    // More is only worth it for the sake of the segments behind this one.
    if (bytes > half && this.#needsMoreThan(half * this.#chain.length)) return
    this.#unpinning = segment
    for (const { slot, to } of pinning) {
      const entries = await this.#collect(slot, to)
      if (entries !== null && this.#slots.get(slot.id) === slot && isCurrent(slot, entries)) {
        this.#again(slot, entries)
      } else this.#unpinning = 0 // try again if the segment is still kept
    }
  }

  /** True if the entries that all groups still have take more than `bytes`. */
  #needsMoreThan(bytes: number): boolean {
    let left = bytes
    for (const { positions } of this.#slots.values())
      left -= positions.pinned(this.#chain.current.number, left)?.bytes ?? 0
    return left < 0
  }

  /**
   * Reads the entries from the start of the log to `to`, in one piece. Recovery could not join
   * several pieces.
   */
  async #collect(slot: LogSlot, to: Index): Promise<readonly Entry[] | null> {
    const found: Entry[] = []
    for (let next = slot.log.firstIndex(); next <= to;) {
      if (this.#slots.get(slot.id) !== slot) return null // removed meanwhile: nothing can be loaded
      if (to > slot.log.lastIndex()) return null // overwritten meanwhile, which freed the segment
      try {
        const some = slot.log.entries(next, to + 1, maxAgainBytes)
        found.push(...some)
        next += some.length
      } catch (error) {
        if (!(error instanceof Unavailable)) throw error
        await this.#load(slot.id, next, to + 1)
        if (slot.log.firstIndex() > (found[0]?.index ?? next)) return null // cut meanwhile
      }
    }
    return found
  }
}

/**
 * True if none of the entries was overwritten while they were gathered. Writing an overwritten one
 * again would bring it back. Index and term identify an entry.
 */
function isCurrent({ log }: LogSlot, entries: readonly Entry[]): boolean {
  return entries.every(
    ({ index, term }) =>
      index < log.firstIndex() || (index <= log.lastIndex() && log.term(index) === term),
  )
}
