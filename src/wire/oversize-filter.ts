import type { RequestIdentity, RequestIdReader } from './request-id.ts'

/** Where the bytes of a client go. */
export interface FilteredFrames {
  /** Passes bytes to the frame reader, cut anywhere. It has read them when this returns. */
  pass(bytes: Buffer): void
  /** Makes a reader that finds the id of a request that is dropped. */
  requestIdOf(isText: boolean): RequestIdReader
  /** A message above the bound has ended. */
  tooLarge(request: RequestIdentity): void
  /** A message is so large that the filter does not wait for its end. It passes nothing more. */
  endless(): void
}

export interface MessageBounds {
  /** Largest message, bytes, all its fragments together. Above: `tooLarge` when it has ended. */
  readonly maxBytes: number
  /** Above: `endless`, as soon as the length is known. */
  readonly maxSkippedBytes: number
}

/**
 * The frame reader must accept this much more than `maxBytes`, for the end of a character that was
 * cut.
 */
export const maxRestBytes = 3

const highBit = 0x80
const textOpcode = 1
const firstControlOpcode = 8
const maskBytes = 4
/** What a part of an unfinished message takes besides its bytes. */
const partBytes = 256

/**
 * Stands before the reader of a client's WebSocket frames (RFC 6455, 5.2) and takes out messages
 * above the bound. They cost no memory: the filter reads only the request's id from their bytes.
 * All other bytes pass unchanged, even wrong ones: the frame reader judges those.
 */
export class OversizeFilter {
  readonly #bounds: MessageBounds
  readonly #to: FilteredFrames
  /** The beginning of a frame whose header has not come completely, up to 13 bytes. */
  #held: Buffer | null = null
  /** Payload bytes of the current frame that are still to come. */
  #left = 0
  #kind: 'fragment' | 'last' | 'control' = 'control'
  /** The last fragment of a message is still to come. */
  #awaitsLast = false
  #isTakenOut = false
  /**
   * The current message: whether it is text, and the size of its payload so far, over all
   * fragments.
   */
  #isText = false
  #messageBytes = 0
  /** Not null while the current message is above the bound. */
  #oversized: RequestIdReader | null = null
  /** The last three payload bytes that were passed. A text may have been cut inside a character. */
  #tail = 0
  #mask = 0
  #maskAt = 0
  /** Memory that the frame reader needs for a message whose end has not come, bytes. */
  #kept = 0
  /** The current chunk is counted in that. The reader may keep all of it, however small the part that it needs. */
  #isChunkKept = false
  /** The filter is ending a message of which the frame reader has the beginning. */
  #isCutting = false
  #state: 'filtering' | 'passing' | 'over' = 'filtering'

  constructor(bounds: MessageBounds, to: FilteredFrames) {
    this.#bounds = bounds
    this.#to = to
  }

  /** The memory that the beginning of an unfinished message takes, bytes. */
  get keptBytes(): number {
    return this.#kept
  }

  /** True if all that came so far were complete messages and control frames. */
  get isBetweenMessages(): boolean {
    const isBetweenFrames = this.#left === 0 && this.#held === null
    return isBetweenFrames && !this.#awaitsLast && this.#state === 'filtering'
  }

  /** Takes the next bytes of the client. */
  take(chunk: Buffer): void {
    const bytes = this.#held === null ? chunk : Buffer.concat([this.#held, chunk])
    this.#held = null
    this.#isChunkKept = false
    /** Everything before this was passed or taken out. */
    let from = 0
    let at = 0
    while (at < bytes.length && this.#state === 'filtering') {
      if (this.#left === 0) {
        const payload = at + headerBytes(bytes, at)
        if (payload > bytes.length) {
          this.#held = Buffer.from(bytes.subarray(at))
          return this.#pass(bytes, from, at)
        }
        const hasBegun = this.#begin(bytes, at, payload)
        if (this.#isTakenOut) {
          this.#pass(bytes, from, at)
          this.#takeOut(hasBegun)
          from = payload
        }
        at = payload
      }
      const end = Math.min(at + this.#left, bytes.length)
      if (this.#isTakenOut) from = end
      this.#payload(bytes, at, end)
      at = end
    }
    this.#pass(bytes, from, bytes.length)
  }

  /** True if `payload` is only the beginning of a message that was taken out. */
  takesBack(payload: Buffer): boolean {
    if (this.#isCutting) this.#oversized?.take(payload)
    return this.#isCutting
  }

  /** Reads the header of a frame. Returns true if the frame continues a message. */
  #begin(bytes: Buffer, at: number, payload: number): boolean {
    const first = bytes[at] as number
    const opcode = first & 0x0f
    this.#kind =
      opcode >= firstControlOpcode ? 'control' : (first & highBit) === 0 ? 'fragment' : 'last'
    this.#isTakenOut = false
    if (((bytes[at + 1] as number) & highBit) === 0) {
      this.#state = 'passing'
      return false
    }
    this.#left = payloadBytes(bytes, at)
    this.#mask = bytes.readUInt32BE(payload - maskBytes)
    this.#maskAt = 0
    if (this.#kind === 'control') return false
    this.#awaitsLast = this.#kind === 'fragment'
    if (opcode !== 0) {
      this.#isText = opcode === textOpcode
      this.#messageBytes = 0
      this.#oversized = null
      this.#tail = 0
    }
    this.#messageBytes += this.#left
    this.#isTakenOut = this.#oversized !== null || this.#messageBytes > this.#bounds.maxBytes
    return opcode === 0
  }

  /**
   * `hasBegun`: the message began in an earlier frame, which the frame reader has, unless the
   * message was above the bound already.
   */
  #takeOut(hasBegun: boolean): void {
    if (this.#messageBytes > this.#bounds.maxSkippedBytes) {
      this.#state = 'over'
      return this.#to.endless()
    }
    if (this.#oversized !== null) return
    this.#oversized = this.#to.requestIdOf(this.#isText)
    this.#kept = 0
    this.#isChunkKept = false
    if (!hasBegun) return
    const rest = this.#isText ? restOfCharacter(this.#tail) : []
    this.#isCutting = true
    // A last fragment, masked with zeros.
    this.#to.pass(Buffer.from([highBit, highBit | rest.length, 0, 0, 0, 0, ...rest]))
    this.#isCutting = false
  }

  #payload(bytes: Buffer, at: number, end: number): void {
    this.#left -= end - at
    if (!this.#isTakenOut) {
      if (this.#kind !== 'control') {
        const isWhole = this.#left === 0 && this.#kind === 'last'
        this.#kept = isWhole ? 0 : this.#kept + (this.#isChunkKept ? 0 : bytes.length) + partBytes
        this.#isChunkKept = !isWhole
      }
      if (this.#isText && this.#kind === 'fragment') this.#remember(bytes, at, end)
      return
    }
    const request = this.#oversized
    if (request === null) return // it is endless
    if (!request.isDone) request.take(this.#unmasked(bytes, at, end))
    if (this.#left > 0 || this.#kind !== 'last') return
    this.#oversized = null
    this.#to.tooLarge(request.found)
  }

  #remember(bytes: Buffer, at: number, end: number): void {
    const from = Math.max(at, end - 3)
    this.#maskAt += from - at
    for (const byte of this.#unmasked(bytes, from, end)) this.#tail = (this.#tail << 8) | byte
  }

  #unmasked(bytes: Buffer, at: number, end: number): Buffer {
    const plain = Buffer.allocUnsafe(end - at)
    for (let i = 0; i < plain.length; i++) {
      const key = this.#mask >>> (24 - 8 * ((this.#maskAt + i) % maskBytes))
      plain[i] = (bytes[at + i] as number) ^ key
    }
    this.#maskAt = (this.#maskAt + plain.length) % maskBytes
    return plain
  }

  #pass(bytes: Buffer, from: number, end: number): void {
    if (this.#state === 'over' || from === end) return
    this.#to.pass(from === 0 && end === bytes.length ? bytes : bytes.subarray(from, end))
  }
}

/**
 * Length of a masked frame's header. While the header is incomplete this is more than there are
 * bytes.
 */
function headerBytes(bytes: Buffer, at: number): number {
  const short = (bytes[at + 1] ?? 0) & 0x7f
  const length = short === 126 ? 2 : short === 127 ? 8 : 0
  const isMasked = at + 1 >= bytes.length || ((bytes[at + 1] as number) & highBit) !== 0
  return 2 + length + (isMasked ? maskBytes : 0)
}

function payloadBytes(bytes: Buffer, at: number): number {
  const short = (bytes[at + 1] as number) & 0x7f
  if (short < 126) return short
  if (short === 126) return bytes.readUInt16BE(at + 2)
  return bytes.readUInt32BE(at + 2) * 2 ** 32 + bytes.readUInt32BE(at + 6)
}

/**
 * The bytes that complete a character in which a UTF-8 text was cut. `tail`: the last three bytes
 * of the text.
 */
function restOfCharacter(tail: number): number[] {
  const [third = 0, second = 0, last = 0] = [tail >> 16, tail >> 8, tail].map((it) => it & 0xff)
  // After some bytes the first of them has a narrower range.
  if (last >= 0xf0) return [last === 0xf0 ? 0x90 : 0x80, 0x80, 0x80]
  if (last >= 0xe0) return [last === 0xe0 ? 0xa0 : 0x80, 0x80]
  if (last >= 0xc0) return [0x80]
  if (last < 0x80) return []
  if (second >= 0xf0) return [0x80, 0x80]
  return second >= 0xe0 || third >= 0xf0 ? [0x80] : []
}
