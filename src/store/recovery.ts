import { sometimes } from '../assert.ts'
import { refuseNewer } from '../errors.ts'
import type { GroupId } from '../ids/group-id.ts'
import type { Disk } from './disk.ts'
import {
  align,
  frameAlign,
  frameHeadBytes,
  frameMagic,
  readFrameHead,
  sealBytes,
  sealOf,
} from './frame.ts'
import type { Mark } from './high-water.ts'
import { LogDamaged } from './log.ts'
import type { LogSlot, MemoryBound } from './log-slot.ts'
import type { LogRecord } from './record.ts'
import { readRecord, viewOf } from './record.ts'
import { Replay } from './replay.ts'
import type { Incarnation, SegmentHead } from './segment.ts'
import {
  logVersion,
  readSegmentHead,
  segmentHeadBytes,
  segmentName,
  segmentNumber,
  segmentVersion,
} from './segment.ts'

export interface Recovered {
  readonly slots: Map<GroupId, LogSlot>
  /** Numbers of the segments that are there, without a gap. */
  readonly segments: readonly number[]
  /** Where the last of them ends. 0 if there is none. */
  readonly end: number
  readonly nextSequence: number
  /**
   * True if the log ends before a position that it had reached on disk, or before an entry that a
   * group has seen committed, or if its last file was cut.
   */
  readonly isShort: boolean
}

interface Scan {
  readonly bytes: Buffer
  /** Of `bytes`. */
  readonly view: DataView
  readonly head: SegmentHead
  readonly hasSeals: boolean
  readonly incarnation: Incarnation
}

/**
 * Reads a log as a crash left it. A torn tail is cut off: nobody was ever told that those bytes
 * were written. Anything else that does not fit is damage, and the node stops.
 */
export async function recover(
  disk: Disk,
  incarnation: Incarnation,
  mark: Mark,
  bound: MemoryBound,
): Promise<Recovered> {
  const segments = await findSegments(disk)
  const replay = new Replay(bound)
  const first = segments[0]
  let sequence = 0
  let end = 0
  let isCut = false
  let head = first === undefined ? null : await readHead(disk, first, incarnation)
  if (head !== null) sequence = head.firstSequence
  for (let i = 0; head !== null; i++) {
    const number = segments[i + 1]
    const next: SegmentHead | null =
      number === undefined ? null : await readHead(disk, number, incarnation)
    const previousEnd = next?.previousEnd ?? null
    // What is behind the end is zeroes or old frames, mostly many. In the last one the end is found by reading.
    const bytes = await disk.read(segmentName(head.number), previousEnd ?? undefined)
    // An older version may have gone on behind a frame whose write was torn just before its seal.
    const hasSeals = head.isSealed && next?.isSealed !== false
    const scan = { bytes, view: viewOf(bytes), head, incarnation, hasSeals }
    const read = readFrames(scan, replay, sequence, previousEnd)
    replay.leaveSegment()
    sequence = read.sequence
    end = read.end
    // Of an earlier one, all that counts is there: otherwise it was damage.
    isCut = next === null && bytes.length < head.size
    if (next !== null && next.firstSequence !== sequence) {
      const says = `it starts at frame ${next.firstSequence}, the one before ends at ${sequence}`
      throw new LogDamaged('corrupt-middle', `${segmentName(next.number)}: ${says}`)
    }
    head = next
  }
  const { slots, lost } = replay.finish()
  const last = segments[segments.length - 1] ?? 0
  const isBehindMark = mark.segment > last || (mark.segment === last && mark.offset > end)
  const isShort = lost || isBehindMark || isCut
  sometimes(isBehindMark, 'store: the log ended before its high-water mark')
  return { slots, segments, end, nextSequence: sequence, isShort }
}

async function findSegments(disk: Disk): Promise<number[]> {
  const names = await disk.list()
  // The file for the next segment, and spare ones. Nothing in them counts.
  for (const name of names) if (name.endsWith('.seg.new')) await disk.remove(name)
  const numbers = names.map(segmentNumber).filter((number) => number !== null)
  numbers.sort((a, b) => a - b)
  for (let i = 1; i < numbers.length; i++) {
    const [before = 0, number = 0] = [numbers[i - 1], numbers[i]]
    if (number !== before + 1) {
      throw new LogDamaged('missing-segment', `${segmentName(before + 1)} is not there`)
    }
  }
  return numbers
}

async function readHead(
  disk: Disk,
  number: number,
  incarnation: Incarnation,
): Promise<SegmentHead> {
  const name = segmentName(number)
  const bytes = await disk.read(name, segmentHeadBytes)
  const head = readSegmentHead(bytes)
  if (head === 'version') {
    refuseNewer(`the log (${name})`, segmentVersion(bytes), logVersion)
    throw new LogDamaged('version', `${name} is of another version`)
  }
  // A segment gets its name after its head is on disk, so a broken head is no torn write.
  if (head === 'bad' || head.number !== number) {
    throw new LogDamaged('bad-segment-header', name)
  }
  if (!head.incarnation.equals(incarnation)) {
    throw new LogDamaged('foreign-segment', `${name} belongs to another log`)
  }
  return head
}

/** `previousEnd`: where this segment ends according to the next one. Null: it is the last. */
function readFrames(
  scan: Scan,
  replay: Replay,
  sequence: number,
  previousEnd: number | null,
): { sequence: number; end: number } {
  let at = segmentHeadBytes
  for (;;) {
    if (previousEnd !== null && at >= previousEnd) break
    const frame = readFrame(scan, at, sequence)
    if (frame === null) {
      refuseDamage(scan, at, previousEnd)
      break
    }
    for (const { record, offset, bytes } of frame.records) {
      replay.take(record, { segment: scan.head.number, offset, bytes })
    }
    replay.forget()
    sequence++
    at = frame.end
  }
  return { sequence, end: at }
}

interface FoundRecord {
  readonly record: LogRecord
  readonly offset: number
  readonly bytes: number
}

/** Reads a frame with head and all records. Null if it is not whole. */
function readFrame(
  { bytes, view, head, incarnation, hasSeals }: Scan,
  at: number,
  sequence: number,
): { records: FoundRecord[]; end: number } | null {
  const frame = readFrameHead(bytes, at, head.number, incarnation)
  if (frame === null || frame.sequence !== sequence) return null
  const end = at + frameHeadBytes + frame.bodyBytes
  // First the seal: what a user has once written may look like a record, and it must not be decoded.
  if (hasSeals && !isSealRight(view, at, end)) return null
  const records: FoundRecord[] = []
  let offset = at + frameHeadBytes
  while (offset < end) {
    const found = readRecord(view, offset, Math.min(end, bytes.length))
    if (found === null) return null
    records.push({ record: found.record, offset, bytes: found.bytes })
    offset += found.bytes
  }
  return { records, end: align(end) }
}

function isSealRight(view: DataView, at: number, end: number): boolean {
  return end + sealBytes <= view.byteLength && view.getInt32(end, true) === sealOf(view, at, end)
}

/**
 * Looks at what is behind the last whole frame, which ends at `at`. Throws if no crash can have
 * left it.
 */
function refuseDamage(
  { bytes, head, incarnation }: Scan,
  at: number,
  previousEnd: number | null,
): void {
  const name = segmentName(head.number)
  if (previousEnd !== null) {
    throw new LogDamaged('corrupt-middle', `${name} at ${at}, and it goes on to ${previousEnd}`)
  }
  for (let from = at; ;) {
    const found = bytes.indexOf(frameMagic, from)
    if (found < 0) break
    const later =
      found % frameAlign === 0 ? readFrameHead(bytes, found, head.number, incarnation) : null
    if (later !== null && later.durable > at) {
      throw new LogDamaged(
        'corrupt-middle',
        `${name} at ${at}: a frame at ${found} was written later`,
      )
    }
    from = found + 1
  }
  sometimes(
    readFrameHead(bytes, at, head.number, incarnation) !== null,
    'store: a torn tail was cut',
  )
}
