import type { Entry, Index } from '../raft/entry.ts'
import { storedEntryBytes } from './group-log.ts'
import { LogBroken } from './log.ts'
import type { LogSlot } from './log-slot.ts'
import type { Located, Position } from './position-index.ts'
import { readRecord } from './record.ts'
import type { Segment } from './segment.ts'
import type { SegmentChain } from './segment-chain.ts'

/**
 * Entries read back for a group at once, bytes. A single record may be larger. The rest is read
 * when it is asked for again.
 */
const maxReadBackBytes = 1024 * 1024
/** Records that lie within so many bytes are read together: each read waits for the disk. */
const maxSpanBytes = 256 * 1024
/** But not if more than this lies between two of them, bytes: each group would read those of all others. A frame has 4 KiB at least. */
const maxGapBytes = 32 * 1024

/** A part of a segment that was read. */
interface Span {
  readonly segment: number
  readonly offset: number
  readonly bytes: Buffer
}

/**
 * Reads entries from `lo` on and below `hi`, as far as the bound allows. Throws if the disk returns
 * something else.
 */
export async function readEntries(
  chain: SegmentChain,
  slot: LogSlot,
  lo: Index,
  hi: Index,
): Promise<readonly Entry[]> {
  const located = Array.from(slot.positions.locate(lo, hi))
  if (located.length === 0) return []
  // Segments are deleted in their order, so the oldest keeps all. It need not be the first that is read.
  const oldest = located.reduce((least, { segment }) => Math.min(least, segment), Infinity)
  const kept = segmentOf(chain, oldest)
  kept.readers++
  try {
    return await readLocated(chain, slot, located, { lo, hi })
  } finally {
    kept.readers--
  }
}

async function readLocated(
  chain: SegmentChain,
  slot: LogSlot,
  located: readonly Located[],
  { lo, hi }: { lo: Index; hi: Index },
): Promise<readonly Entry[]> {
  const found: Entry[] = []
  let bytes = 0
  let span: Span = { segment: 0, offset: 0, bytes: Buffer.alloc(0) }
  for (const [i, at] of located.entries()) {
    if (!covers(span, at)) {
      const read = await segmentOf(chain, at.segment).file.read(at.offset, spanBytes(located, i))
      span = { segment: at.segment, offset: at.offset, bytes: read }
    }
    const raw = span.bytes.subarray(at.offset - span.offset, at.offset - span.offset + at.bytes)
    const record = readRecord(raw, 0, raw.length)?.record
    if (record === undefined || record.group !== slot.id) {
      throw new LogBroken(`checksum mismatch in segment ${at.segment} at ${at.offset}`)
    }
    for (const entry of record.entries) {
      if (entry.index < Math.max(at.from, lo) || entry.index > Math.min(at.to, hi - 1)) continue
      found.push(entry)
      bytes += storedEntryBytes(entry)
    }
    if (bytes > maxReadBackBytes) break
  }
  return found
}

function segmentOf(chain: SegmentChain, number: number): Segment {
  const segment = chain.find(number)
  if (segment === undefined) throw new LogBroken(`segment ${number} is gone`)
  return segment
}

function covers({ segment, offset, bytes }: Span, at: Position): boolean {
  if (segment !== at.segment) return false
  return at.offset >= offset && at.offset + at.bytes <= offset + bytes.length
}

/** How much to read for the record at `first`, and those that follow it closely. */
function spanBytes(positions: readonly Position[], first: number): number {
  const { segment, offset, bytes } = positions[first] as Position
  let length = bytes
  for (let i = first + 1; i < positions.length; i++) {
    const next = positions[i] as Position
    const end = next.offset + next.bytes - offset
    if (next.segment !== segment || end <= length || end > maxSpanBytes) break
    if (next.offset - offset - length > maxGapBytes) break
    length = end
  }
  return length
}
