import { crc32 } from 'node:zlib'
import type { DiskFile } from './disk.ts'

/**
 * Random bytes that a log gets when it is made. By them its files know that they belong together.
 */
export type Incarnation = Buffer
export const incarnationBytes = 8

/** Version of the format on disk. Other versions are refused. */
export const logVersion = 1

/** What the head of a segment says. */
export interface SegmentHead {
  readonly number: number
  /**
   * Where the segment before it ends. Anything behind that was never acknowledged. 0: there is none
   * before it.
   */
  readonly previousEnd: number
  /** Sequence of its first frame. */
  readonly firstSequence: number
  readonly incarnation: Incarnation
  /** The file had at least so many bytes on disk when it got its name. A shorter one was cut. 0: an older version made it. */
  readonly size: number
  /** Each of its frames ends with a seal (frame.ts). False: a version up to 0.3.37 made it. */
  readonly isSealed: boolean
}

/** A segment that is open. */
export interface Segment {
  readonly number: number
  readonly file: DiskFile
  /** How many reads are under way. The segment is not deleted before they end. */
  readers: number
}

/*
 * Layout of a head: magic(8) crc32:u32 version:u32 number:u32 previousEnd:u32 firstSequence:f64
 * incarnation(8) size:u32 isSealed:u8, then zeroes up to 64 bytes. The crc is over everything behind it.
 */
export const segmentHeadBytes = 64
const magic = Buffer.from('FLOTLOG\n', 'latin1')

export function segmentName(number: number): string {
  return `${String(number).padStart(16, '0')}.seg`
}

/** The number in the name of a segment. Null: this is no segment. */
export function segmentNumber(name: string): number | null {
  return /^\d{16}\.seg$/.test(name) ? Number.parseInt(name, 10) : null
}

export function writeSegmentHead(head: SegmentHead): Buffer {
  const bytes = Buffer.alloc(segmentHeadBytes)
  magic.copy(bytes, 0)
  bytes.writeUInt32LE(logVersion, 12)
  bytes.writeUInt32LE(head.number, 16)
  bytes.writeUInt32LE(head.previousEnd, 20)
  bytes.writeDoubleLE(head.firstSequence, 24)
  head.incarnation.copy(bytes, 32)
  bytes.writeUInt32LE(head.size, 40)
  bytes[44] = Number(head.isSealed)
  bytes.writeUInt32LE(crc32(bytes.subarray(12)), 8)
  return bytes
}

/**
 * The version in a head. Magic, crc and version stay at their places for ever, so that every
 * version can read this.
 */
export function segmentVersion(head: Buffer): number {
  return head.readUInt32LE(12)
}

/** `version`: another version wrote it. `bad`: the head is not whole. */
export function readSegmentHead(bytes: Buffer): SegmentHead | 'bad' | 'version' {
  if (bytes.length < segmentHeadBytes || !bytes.subarray(0, 8).equals(magic)) return 'bad'
  if (crc32(bytes.subarray(12, segmentHeadBytes)) !== bytes.readUInt32LE(8)) return 'bad'
  if (segmentVersion(bytes) !== logVersion) return 'version'
  return {
    number: bytes.readUInt32LE(16),
    previousEnd: bytes.readUInt32LE(20),
    firstSequence: bytes.readDoubleLE(24),
    incarnation: Buffer.from(bytes.subarray(32, 32 + incarnationBytes)),
    size: bytes.readUInt32LE(40),
    isSealed: bytes[44] === 1,
  }
}
