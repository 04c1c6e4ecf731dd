import type { GroupId } from '../ids/group-id.ts'
import type { Entry, Index } from '../raft/entry.ts'
import { LogBroken } from './log.ts'
import type { LogSlot } from './log-slot.ts'
import type { Located, Position } from './position-index.ts'
import { readRecord, viewOf } from './record.ts'
import type { LogRecord } from './record.ts'
import type { Segment } from './segment.ts'
import type { SegmentChain } from './segment-chain.ts'

/** Records read back for a group at once, bytes. The last one may pass them. The rest is read when it is asked for again. */
const maxReadBackBytes = 1024 * 1024

/** Records that lie within so many bytes are read together: each read waits for the disk. */
const maxSpanBytes = 256 * 1024
/** But not if more than this lies between two of them, bytes. A frame has 4 KiB at least. */
const maxGapBytes = 32 * 1024

/** A record to read. Its entries [from, to] go to `found`. */
interface Wanted extends Located {
  readonly group: GroupId
  readonly found: Entry[]
}

/** One way through a segment, for all who have asked before it begins. */
interface Pass {
  readonly segment: Segment
  readonly wanted: Wanted[]
  readonly callers: { resolve(): void; reject(error: unknown): void }[]
}

/**
 * Reads entries that have left memory. A node that comes back lacks those of all groups, and they lie between each other.
 * So groups share a pass through a segment, where each by itself would read what all have written. One pass runs at a time,
 * which leaves the threads to the writes. The oldest segment is first, so that groups that are behind join the others.
 */
export class ReadBack {
  readonly #chain: SegmentChain
  /** By the numbers of their segments. Each group waits for one, and one more while a segment is being freed. */
  readonly #waiting = new Map<number, Pass>()
  #isRunning = false

  constructor(chain: SegmentChain) {
    this.#chain = chain
  }

  /** Reads entries from `lo` on and below `hi`, as far as the bound and their segment go. Rejects if the disk returns something else. */
  async entries({ id, positions }: LogSlot, lo: Index, hi: Index): Promise<readonly Entry[]> {
    const found: Entry[] = []
    let pass: Pass | undefined
    let total = 0
    for (const held of positions.locate(lo, hi)) {
      const { segment, offset, bytes } = held
      pass ??= this.#passThrough(segment)
      if (segment !== pass.segment.number || total > maxReadBackBytes) break
      const [from, to] = [Math.max(held.from, lo), Math.min(held.to, hi - 1)]
      pass.wanted.push({ segment, offset, bytes, from, to, group: id, found })
      total += bytes
    }
    if (pass === undefined) return found
    const { callers } = pass
    await new Promise<void>((resolve, reject) => callers.push({ resolve, reject }))
    // What was written again lies behind later entries.
    return found.sort((a, b) => a.index - b.index)
  }

  /** The segment stays until the pass has ended. */
  #passThrough(number: number): Pass {
    let pass = this.#waiting.get(number)
    if (pass !== undefined) return pass
    const segment = this.#chain.find(number)
    if (segment === undefined) throw new LogBroken(`segment ${number} is gone`)
    segment.readers++
    this.#waiting.set(number, (pass = { segment, wanted: [], callers: [] }))
    // When all groups of this turn have asked.
    if (!this.#isRunning) queueMicrotask(() => void this.#run())
    this.#isRunning = true
    return pass
  }

  async #run(): Promise<void> {
    while (this.#waiting.size > 0) {
      const oldest = Math.min(...this.#waiting.keys())
      const { segment, wanted, callers } = this.#waiting.get(oldest) as Pass
      this.#waiting.delete(oldest)
      try {
        await readAll(
          segment,
          wanted.sort((a, b) => a.offset - b.offset),
        )
        for (const caller of callers) caller.resolve()
      } catch (error) {
        for (const caller of callers) caller.reject(error)
      }
      segment.readers--
    }
    this.#isRunning = false
  }
}

/** `wanted`: in the order in which they lie there. */
async function readAll({ file }: Segment, wanted: readonly Wanted[]): Promise<void> {
  for (let first = 0; first < wanted.length;) {
    const span = spanFrom(wanted, first)
    const { offset } = span[0] as Wanted
    const view = viewOf(await file.read(offset, endOf(span.at(-1) as Wanted) - offset))
    for (const it of span) {
      const record = readRecord(view, it.offset - offset, view.byteLength)?.record
      if (record === undefined || !isWanted(record, it)) {
        throw new LogBroken(`checksum mismatch in segment ${it.segment} at ${it.offset}`)
      }
      for (const entry of record.entries) {
        if (entry.index >= it.from && entry.index <= it.to)
          it.found.push({ ...entry, data: Buffer.from(entry.data) })
      }
    }
    first += span.length
  }
}

/** A disk that has lost a write may return a whole record of the segment that had the file before. */
function isWanted({ group, entries }: LogRecord, wanted: Wanted): boolean {
  const first = entries[0]?.index ?? Infinity
  return group === wanted.group && first <= wanted.from && wanted.to < first + entries.length
}

/** The record at `first`, and those that follow it closely. */
function spanFrom(wanted: readonly Wanted[], first: number): readonly Wanted[] {
  const { offset } = wanted[first] as Wanted
  let end = first + 1
  for (; end < wanted.length; end++) {
    const next = wanted[end] as Wanted
    const gap = next.offset - endOf(wanted[end - 1] as Wanted)
    if (gap > maxGapBytes || endOf(next) - offset > maxSpanBytes) break
  }
  return wanted.slice(first, end)
}

function endOf({ offset, bytes }: Position): number {
  return offset + bytes
}
