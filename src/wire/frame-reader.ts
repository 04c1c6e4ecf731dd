import { Unpackr } from 'msgpackr'
import { compactVersion, uncompact } from './compact-messages.ts'
import { FlatReader } from './flat-messages.ts'
import { MsgpackReader } from './msgpack-reader.ts'
import {
  array32,
  frameHeaderBytes,
  frameLimits,
  frameOverheadBytes,
  maskedLength,
  type Checksum,
  type FrameFault,
  type PeerMessage,
} from './peer-frames.ts'
import { peerKinds } from './peer-kinds.ts'
import { PieceJoiner } from './pieces.ts'
import { isPeerVersion } from './versions.ts'

export interface FrameReaderOptions {
  readonly checksum: Checksum
  readonly maxFrameBytes?: number
}

/**
 * Takes the messages of a frame, one by one. Return false to stop; the remaining bytes are then
 * dropped.
 */
export type TakeMessage = (message: PeerMessage) => boolean | void

/**
 * Reads messages from a stream whose chunks may be cut anywhere. Nothing of a chunk is needed after
 * `push`. Buffers inside a message may be views of a copy of its frame: if you keep one for long,
 * copy it, as raft-frames.ts does.
 */
export class FrameReader {
  /** You may raise it while reading, once the sender has proved who it is. */
  maxFrameBytes: number
  /** Set it until the sender has proved who it is. A frame with more than plain values is then malformed. */
  isOfStranger = false
  /**
   * Null until `joinPieces`. Until then a piece is a message like any other, and its receiver
   * refuses it.
   */
  #joiner: PieceJoiner | null = null
  readonly #checksum: Checksum
  #fault: FrameFault | null = null
  #stopped = false
  readonly #header = Buffer.alloc(frameHeaderBytes)
  #headerFill = 0
  /** The body of a frame that comes in several chunks. Null between frames. */
  #body: Buffer | null = null
  #bodyFill = 0

  constructor(options: FrameReaderOptions) {
    this.#checksum = options.checksum
    this.maxFrameBytes = options.maxFrameBytes ?? frameLimits.maxFrameBytes
  }

  /** From now on joins pieces to messages of at most `maxBytes`. */
  joinPieces(maxBytes: number): void {
    this.#joiner = new PieceJoiner(maxBytes)
  }

  /** True in the middle of a frame. If the stream ends here, the frame is lost. */
  get midFrame(): boolean {
    return this.#headerFill > 0 || this.#body !== null
  }

  /**
   * Hands each message that `chunk` completes to `take`, in order. A fault is final: from then on
   * nothing is read, and each later call returns the same fault.
   */
  push(chunk: Buffer, take: TakeMessage): FrameFault | null {
    let at = 0
    while (at < chunk.length && this.#fault === null && !this.#stopped) {
      at = this.#body === null ? this.#readHeader(chunk, at, take) : this.#fill(chunk, at, take)
    }
    return this.#fault
  }

  /** Drops what is buffered, and reads nothing more. */
  stop(): void {
    this.#stopped = true
    this.#body = null
  }

  #readHeader(chunk: Buffer, at: number, take: TakeMessage): number {
    let length: number
    let again: number
    let crc: number
    let next: number
    if (this.#headerFill === 0 && chunk.length - at >= frameHeaderBytes) {
      length = chunk.readUInt32BE(at)
      again = chunk.readUInt32BE(at + 4)
      crc = chunk.readUInt32BE(at + 8)
      next = at + frameHeaderBytes
    } else {
      next = Math.min(chunk.length, at + frameHeaderBytes - this.#headerFill)
      chunk.copy(this.#header, this.#headerFill, at, next)
      this.#headerFill += next - at
      if (this.#headerFill < frameHeaderBytes) return next
      length = this.#header.readUInt32BE(0)
      again = this.#header.readUInt32BE(4)
      crc = this.#header.readUInt32BE(8)
    }
    if (again !== maskedLength(length)) {
      this.#fault = 'frame-length'
      return next
    }
    if (length > this.maxFrameBytes || length < frameOverheadBytes) {
      this.#fault = 'frame-too-large'
      return next
    }
    const end = next + length
    if (end <= chunk.length) {
      this.#headerFill = 0
      this.#decode(chunk.subarray(next, end), crc, take, true)
      return end
    }
    this.#header.writeUInt32BE(crc, 8)
    this.#headerFill = frameHeaderBytes
    this.#body = Buffer.allocUnsafeSlow(length)
    this.#bodyFill = 0
    return next
  }

  #fill(chunk: Buffer, at: number, take: TakeMessage): number {
    const body = this.#body as Buffer
    const next = Math.min(chunk.length, at + body.length - this.#bodyFill)
    chunk.copy(body, this.#bodyFill, at, next)
    this.#bodyFill += next - at
    if (this.#bodyFill === body.length) {
      this.#body = null
      this.#headerFill = 0
      this.#decode(body, this.#header.readUInt32BE(8), take, false)
    }
    return next
  }

  #decode(body: Buffer, crc: number, take: TakeMessage, isLent: boolean): void {
    if (this.#checksum(body) !== crc) {
      this.#fault = 'frame-checksum'
      return
    }
    const version = body[0] as number
    if (!isPeerVersion(version)) {
      this.#fault = 'frame-version'
      return
    }
    const messages = this.isOfStranger && !isPlain(body) ? null : unpack(body, isLent)
    if (messages === null) {
      this.#fault = 'frame-malformed'
      return
    }
    for (const message of messages) {
      if (this.#stopped || this.#fault !== null) return
      const whole = this.#joiner === null ? message : this.#joined(this.#joiner, message)
      if (whole === null) continue
      if (take(version < compactVersion ? whole : uncompact(whole)) === false) this.stop()
    }
  }

  /** Null if the message is not complete yet, or if `#fault` says what is wrong. */
  #joined(joiner: PieceJoiner, message: PeerMessage): PeerMessage | null {
    if (message[0] !== peerKinds.piece) {
      if (joiner.isOpen) this.#fault = 'frame-malformed'
      return joiner.isOpen ? null : message
    }
    const packed = joiner.take(message)
    if (packed === null) return null
    const value = typeof packed === 'string' ? null : valueOf(packed)
    if (isMessage(value)) return value
    this.#fault = packed === 'too-large' ? 'frame-too-large' : 'frame-malformed'
    return null
  }
}

/** How deep the lists of a stranger may be nested. A handshake needs 3. */
const maxStrangerDepth = 8

/** True if the body holds only what a client may send, too. Only members are trusted with all that msgpackr reads. */
function isPlain(body: Buffer): boolean {
  const reader = new MsgpackReader(body.subarray(1), maxStrangerDepth)
  reader.readWhole()
  return reader.fault === null && reader.unfit === null
}

const unpackr = new Unpackr({ useRecords: false, int64AsType: 'number' })

/** The messages in the body of a frame. Null if it is no list of messages. `isLent`: the body is a part of the caller's chunk. */
function unpack(body: Buffer, isLent: boolean): readonly PeerMessage[] | null {
  const reader = new FlatReader(body, frameOverheadBytes)
  const flat: PeerMessage[] = []
  if (body[1] === array32) {
    for (let next = reader.next(); next !== null; next = reader.next()) flat.push(next)
  }
  const unread = body.subarray(flat.length === 0 ? 1 : reader.at)
  const packed = isLent && unread.length > 0 ? Buffer.from(unread) : unread // msgpackr makes views of it
  if (flat.length === 0) return messagesOf(valueOf(packed))
  const rest = packed.length === 0 ? [] : messagesOf(valuesOf(packed))
  if (rest === null || flat.length + rest.length !== body.readUInt32BE(2)) return null
  return rest.length === 0 ? flat : flat.concat(rest)
}

function messagesOf(value: unknown): readonly PeerMessage[] | null {
  return Array.isArray(value) && value.every(isMessage) ? value : null
}

/** The same as `valueOf`, for values that follow each other. */
function valuesOf(packed: Buffer): unknown {
  try {
    return unpackr.unpackMultiple(packed)
  } catch {
    return null
  }
}

/** Null if it is not valid msgpack. */
function valueOf(packed: Buffer): unknown {
  try {
    return unpackr.unpack(packed)
  } catch {
    return null
  }
}

function isMessage(value: unknown): value is PeerMessage {
  return Array.isArray(value) && typeof value[0] === 'number'
}
