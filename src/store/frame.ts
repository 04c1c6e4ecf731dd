import { crc32 } from 'node:zlib'
import { recordHeadBytes } from './record.ts'
import type { Incarnation } from './segment.ts'

/**
 * A frame is what one write holds: a head, records, and a seal. The head says where the frame is, and how
 * much of the segment was on disk when it was written. That tells a torn tail from damage. If there
 * are broken bytes at p, and behind them a whole frame that was written when p was already on disk,
 * then the bytes at p had been acknowledged.
 */
export interface FrameHead {
  /** Counts the frames of a log over all segments, without a gap. */
  readonly sequence: number
  /** Bytes of records behind the head. */
  readonly bodyBytes: number
  /** Where the frame begins in its segment. */
  readonly offset: number
  /** Bytes of this segment that were on disk when the frame was written. */
  readonly durable: number
  readonly segment: number
  readonly incarnation: Incarnation
}

/*
 * Layout of a head: magic:u32 crc32:u32 segment:u32 bodyBytes:u32 sequence:f64 offset:u32
 * durable:u32 incarnation(8). The crc is over everything behind it. Records have checksums of their
 * own.
 */
export const frameHeadBytes = 40
export const frameMagic = Buffer.from('FRM\x01', 'latin1')
/** Up to 0.3.0 frames did not end with a sector. They began at multiples of this. */
export const frameAlign = 8

export function align(offset: number): number {
  return Math.ceil(offset / frameAlign) * frameAlign
}

/** A seal stands where versions up to 0.3.37 skip to the next multiple of {@link frameAlign}, so they read such frames, too. */
export const sealBytes = 4

/**
 * The seal of the frame at `at`, whose records reach to `end`: their checksums and that of the head, folded into one
 * (FxHash). In a file that is used again, a torn frame may go on with whole records of an old one. Only the seal tells (STORE-3).
 */
export function sealOf(view: DataView, at: number, end: number): number {
  let seal = view.getInt32(at + 4, true)
  for (let record = at + frameHeadBytes; record + recordHeadBytes <= end;) {
    seal = Math.imul(((seal << 5) | (seal >>> 27)) ^ view.getInt32(record + 4, true), 0x9e37_79b9)
    record += Math.max(recordHeadBytes, view.getUint32(record, true)) // a torn one may say any size
  }
  return seal
}

export function writeFrameHead(head: FrameHead, to: Buffer, at: number): void {
  to.set(frameMagic, at)
  to.writeUInt32LE(head.segment, at + 8)
  to.writeUInt32LE(head.bodyBytes, at + 12)
  to.writeDoubleLE(head.sequence, at + 16)
  to.writeUInt32LE(head.offset, at + 24)
  to.writeUInt32LE(head.durable, at + 28)
  to.set(head.incarnation, at + 32)
  to.writeUInt32LE(crc32(to.subarray(at + 8, at + frameHeadBytes)), at + 4)
}

/**
 * Reads the head of a frame at `at` of the segment `bytes`. Null if there is none that belongs
 * there.
 */
export function readFrameHead(
  bytes: Buffer,
  at: number,
  segment: number,
  incarnation: Incarnation,
): FrameHead | null {
  if (at + frameHeadBytes > bytes.length) return null
  if (!bytes.subarray(at, at + 4).equals(frameMagic)) return null
  if (crc32(bytes.subarray(at + 8, at + frameHeadBytes)) !== bytes.readUInt32LE(at + 4)) return null
  const head: FrameHead = {
    segment: bytes.readUInt32LE(at + 8),
    bodyBytes: bytes.readUInt32LE(at + 12),
    sequence: bytes.readDoubleLE(at + 16),
    offset: bytes.readUInt32LE(at + 24),
    durable: bytes.readUInt32LE(at + 28),
    incarnation,
  }
  if (!bytes.subarray(at + 32, at + frameHeadBytes).equals(incarnation)) return null
  return head.segment === segment && head.offset === at ? head : null
}
