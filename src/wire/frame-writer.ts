import { Packr } from 'msgpackr'
import { assert } from '../assert.ts'
import {
  array32,
  frameHeaderBytes,
  frameLimits,
  frameOverheadBytes,
  maskedLength,
  type Checksum,
  type PeerMessage,
} from './peer-frames.ts'
import { compact, compactStream, compactVersion } from './compact-messages.ts'
import { flatBytes, lengthenFlat, listBytes, writeFlat } from './flat-messages.ts'
import { joinCrc32 } from './join-crc32.ts'
import { piecesOf } from './pieces.ts'
import { follows, further, isJoinable, runVersion } from './publish-runs.ts'
import { topicKinds } from './topic-messages.ts'
import type { Events, Publish } from './topic-messages.ts'
import { minPeerVersion } from './versions.ts'

export interface FrameWriterOptions {
  readonly checksum: Checksum
  readonly maxFrameBytes?: number
  readonly maxMessageBytes?: number
  readonly targetFrameBytes?: number
}

const prefixBytes = frameHeaderBytes + frameOverheadBytes

/**
 * Packs messages into frames. A message is encoded when you add it, so you may change it
 * afterwards, and its size counts at once. The frames that `take` returns stay as they are until
 * you call `recycle`.
 */
export class FrameWriter {
  /**
   * The version of the frames to come. A stream begins with the oldest version, which every peer
   * can read. Raise it after the handshake has agreed on one.
   */
  version = minPeerVersion
  readonly #checksum: Checksum
  readonly #maxFrameBytes: number
  readonly #maxMessageBytes: number
  readonly #targetFrameBytes: number
  /** Frames are cut from the front of a slab. The rest is used for the next frames. */
  #slab: Buffer = Buffer.alloc(0)
  #view: DataView = new DataView(new ArrayBuffer(0))
  /** Where the open frame begins in the slab. */
  #start = 0
  /** Where the next message goes. */
  #end = 0
  /** Messages in the open frame. 0: no frame is open, and #start equals #end. */
  #count = 0
  /** The last message of the open frame, if further publishes may join it. `at`: where it begins. */
  #run: { readonly first: Publish; readonly at: number; count: number } | null = null
  #closed: Buffer[] = []
  #closedBytes = 0

  constructor(options: FrameWriterOptions) {
    this.#checksum = options.checksum
    this.#maxFrameBytes = options.maxFrameBytes ?? frameLimits.maxFrameBytes
    this.#maxMessageBytes = options.maxMessageBytes ?? frameLimits.maxMessageBytes
    this.#targetFrameBytes = Math.min(
      this.#maxFrameBytes,
      options.targetFrameBytes ?? frameLimits.targetFrameBytes,
    )
  }

  /** How many bytes `take` would return now. */
  get bytes(): number {
    return this.#closedBytes + (this.#end - this.#start)
  }

  /**
   * Adds a message, in pieces if it is larger than a frame may be. Returns false, and adds nothing,
   * if it is larger than any message may be.
   */
  add(message: PeerMessage): boolean {
    const publish = this.version >= runVersion && isJoinable(message) ? message : null
    if (publish !== null && this.#join(publish)) return true
    this.#run = null
    const isCompact = this.version >= compactVersion
    const flat = isCompact ? compact(message) : message
    const most = flatBytes(flat)
    if (most + frameOverheadBytes <= this.#targetFrameBytes) {
      this.#makeRoom(most)
      if (publish !== null) this.#run = { first: publish, at: this.#end, count: 1 }
      this.#end = writeFlat(flat, this.#slab, this.#view, this.#end)
      this.#count++
      return true
    }
    const isStream = message[0] === topicKinds.events
    const packed = isStream ? packedOnce(message as Events, isCompact) : packr.pack(message)
    if (packed.length + frameOverheadBytes <= this.#maxFrameBytes) this.#put(packed)
    else if (packed.length > this.#maxMessageBytes) return false
    else for (const piece of piecesOf(packed, this.#maxFrameBytes)) this.#put(packr.pack(piece))
    return true
  }

  /** False: it does not follow the last message, or the frame has no room for it. */
  #join(publish: Publish): boolean {
    const run = this.#run
    if (run === null || !follows(run.first, run.count, publish)) return false
    const values = further(publish)
    const most = this.#end + listBytes(values)
    if (most > this.#slab.length || most - this.#start > this.#targetFrameBytes) return false
    const { publishRun } = topicKinds
    this.#end = lengthenFlat(publishRun, values, this.#slab, this.#view, run.at, this.#end)
    run.count++
    return true
  }

  /**
   * Adds the message [kind, bytes] as a frame of its own. The bytes are not copied: never change them
   * afterwards. They must fit into a frame. `sum`: their checksum, if you know it.
   */
  addBytes(kind: number, bytes: Buffer, sum: number = this.#checksum(bytes)): void {
    this.#closeFrame()
    const head = Buffer.allocUnsafe(prefixBytes + bytesHeadBytes)
    head[prefixBytes] = pairOf
    head[prefixBytes + 1] = kind // below 128 a number is its own encoding
    head[prefixBytes + 2] = bytes32
    head.writeUInt32BE(bytes.length, prefixBytes + 3)
    this.#seal(head, 1, { length: bytes.length, sum })
    this.#closed.push(head, bytes)
    this.#closedBytes += head.length + bytes.length
  }

  #put(packed: Buffer): void {
    this.#makeRoom(packed.length)
    this.#slab.set(packed, this.#end)
    this.#end += packed.length
    this.#count++
  }

  /** Returns everything that was added since the last call: frames in order, some in two parts. */
  take(): readonly Buffer[] {
    this.#closeFrame()
    const frames = this.#closed
    this.#closed = []
    this.#closedBytes = 0
    return frames
  }

  /** Says that nobody needs any frame that was taken, so that the next ones may use the same memory. */
  recycle(): void {
    if (this.bytes > 0 || this.#slab.length > slabBytes) return
    this.#start = 0
    this.#end = 0
  }

  #makeRoom(size: number): void {
    const grown = this.#end - this.#start - frameHeaderBytes + size
    if (this.#count > 0 && grown > this.#targetFrameBytes) this.#closeFrame()
    const needed = size + (this.#count === 0 ? prefixBytes : 0)
    if (this.#slab.length - this.#end < needed) {
      this.#closeFrame()
      this.#slab = Buffer.allocUnsafeSlow(Math.max(slabBytes, size + prefixBytes))
      this.#view = new DataView(this.#slab.buffer)
      this.#start = 0
      this.#end = 0
    }
    if (this.#count === 0) this.#end = this.#start + prefixBytes
  }

  #closeFrame(): void {
    if (this.#count === 0) return
    const frame = this.#slab.subarray(this.#start, this.#end)
    this.#seal(frame, this.#count)
    this.#closed.push(frame)
    this.#closedBytes += frame.length
    this.#start = this.#end
    this.#count = 0
    this.#run = null
  }

  /** Writes what stands before the messages of a frame. `rest`: the end of the frame, of which only this is needed. */
  #seal(frame: Buffer, count: number, rest = { length: 0, sum: 0 }): void {
    const length = frame.length - frameHeaderBytes + rest.length
    assert(length <= this.#maxFrameBytes, 'WIRE-1', { length, max: this.#maxFrameBytes })
    frame[frameHeaderBytes] = this.version
    frame[frameHeaderBytes + 1] = array32
    frame.writeUInt32BE(count, frameHeaderBytes + 2)
    frame.writeUInt32BE(length, 0)
    frame.writeUInt32BE(maskedLength(length), 4)
    const sum = this.#checksum(frame.subarray(frameHeaderBytes))
    frame.writeUInt32BE(joinCrc32(sum, rest.sum, rest.length), 8)
  }
}

/** Memory is allocated in pieces of this size. An idle link keeps one. */
const slabBytes = 64 * 1024

/** msgpack: an array of two; bytes whose length is in the next four. */
const pairOf = 0x92
const bytes32 = 0xc6
/** An array of two, a small number, bytes and their length. */
const bytesHeadBytes = 7

/**
 * Without records, so that each frame can be read by itself. An object of a client may have the key `toJSON`, and more keys
 * than 16 bits count.
 */
const packr = new Packr({ useRecords: false, useToJSON: false, variableMapSize: true })

/**
 * The stream of a topic that was packed last. It goes to one node after the other, and nobody changes
 * it meanwhile.
 */
let latest: {
  readonly stream: Events
  readonly isCompact: boolean
  readonly packed: Buffer
} | null = null

function packedOnce(stream: Events, isCompact: boolean): Buffer {
  if (latest?.stream !== stream || latest.isCompact !== isCompact) {
    latest = { stream, isCompact, packed: packr.pack(isCompact ? compactStream(stream) : stream) }
  }
  return latest.packed
}
