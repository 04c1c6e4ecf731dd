import type { PeerMessage } from './peer-frames.ts'
import { peerKinds } from './peer-kinds.ts'
import { maxShortBytes, shortText } from './short-texts.ts'
import { topicKinds } from './topic-messages.ts'

/**
 * The messages that each publish or note causes between nodes are *flat*: lists of numbers, texts, bytes and lists. They are written
 * right into their frame and read from there, without the buffer and the view that msgpackr makes for each. The bytes are
 * ordinary msgpack, so each side may use either.
 */
const flatKinds: boolean[] = []
for (const kind of [
  peerKinds.raft,
  peerKinds.heartbeats,
  peerKinds.heartbeatResponses,
  peerKinds.compactNote,
  peerKinds.compactEvents,
  topicKinds.publish,
  topicKinds.publishRun,
  topicKinds.accepted,
  topicKinds.acceptedRun,
  topicKinds.answer,
  topicKinds.passed,
]) {
  flatKinds[kind] = true
}

/** First bytes of values (msgpack.org, "Formats"). */
const fixText = 0xa0
const nil = 0xc0
const no = 0xc2
const yes = 0xc3
const bytes32 = 0xc6
const float64 = 0xcb
const uint32 = 0xce
const text32 = 0xdb
const array16 = 0xdc

/** A first byte, and a number of 32 bits. */
const headBytes = 5
/** Lists within lists, the message included. */
const maxDepth = 2

/** The most bytes that {@link writeFlat} takes for the message. Infinity: it is not flat. */
export function flatBytes(message: PeerMessage): number {
  return flatKinds[message[0]] === true ? listBytes(message, maxDepth) : Infinity
}

/** The same for any list, or for what {@link lengthenFlat} adds. */
export function listBytes(list: readonly unknown[], depth = maxDepth): number {
  if (depth === 0 || list.length > 0xffff) return Infinity
  let bytes = 3 + 9 * list.length
  for (const value of list) {
    if (typeof value === 'number' || typeof value === 'boolean' || value === null) continue
    if (typeof value === 'string') bytes += 3 * value.length
    else if (Array.isArray(value)) bytes += listBytes(value, depth - 1)
    else if (value instanceof Uint8Array) bytes += value.length
    else return Infinity
  }
  return bytes
}

/** Writes a flat list at `at`, where there is room for it, and returns its end. `view`: of `to`. */
export function writeFlat(
  list: readonly unknown[],
  to: Buffer,
  view: DataView,
  at: number,
): number {
  to[at] = array16
  view.setUint16(at + 1, list.length)
  return writeValues(list, to, view, at + 3)
}

/** Adds values to the message in [from, end), and gives it another kind. There must be room behind it. Returns its new end. */
export function lengthenFlat(
  kind: number,
  values: readonly unknown[],
  to: Buffer,
  view: DataView,
  from: number,
  end: number,
): number {
  view.setUint16(from + 1, view.getUint16(from + 1) + values.length)
  to[from + 3] = kind
  return writeValues(values, to, view, end)
}

function writeValues(list: readonly unknown[], to: Buffer, view: DataView, at: number): number {
  for (const value of list) {
    if (typeof value === 'number') at = writeNumber(value, view, at)
    else if (typeof value === 'string') at = writeText(value, to, view, at)
    else if (typeof value === 'boolean') to[at++] = value ? yes : no
    else if (value === null) to[at++] = nil
    else if (Array.isArray(value)) at = writeFlat(value, to, view, at)
    else {
      const bytes = value as Uint8Array
      to.set(bytes, writeHead(bytes32, bytes.length, view, at))
      at += headBytes + bytes.length
    }
  }
  return at
}

function writeNumber(value: number, view: DataView, at: number): number {
  if (value >>> 0 !== value) {
    view.setUint8(at, float64)
    view.setFloat64(at + 1, value)
    return at + 9
  }
  if (value >= 0x80) return writeHead(uint32, value, view, at)
  view.setUint8(at, value)
  return at + 1
}

function writeText(text: string, to: Buffer, view: DataView, at: number): number {
  const { length } = text
  if (length <= maxShortBytes) {
    let i = 0
    for (; i < length && text.charCodeAt(i) < 0x80; i++) to[at + 1 + i] = text.charCodeAt(i)
    to[at] = fixText + length
    if (i === length) return at + 1 + length
  }
  const written = to.write(text, at + headBytes)
  return writeHead(text32, written, view, at) + written
}

function writeHead(first: number, value: number, view: DataView, at: number): number {
  view.setUint8(at, first)
  view.setUint32(at + 1, value)
  return at + headBytes
}

/** Reads flat messages that follow each other, as {@link writeFlat} writes them. They keep nothing of the frame. */
export class FlatReader {
  /** Where the next message begins. */
  at: number
  readonly #bytes: Buffer

  constructor(bytes: Buffer, at: number) {
    this.#bytes = bytes
    this.at = at
  }

  /** Null: what comes next is something else, or is broken. Nothing was read then. */
  next(): PeerMessage | null {
    const { at } = this
    const isFlat = this.#bytes[at] === array16 && flatKinds[this.#bytes[at + 3] ?? 0] === true
    const message = isFlat ? this.#value(maxDepth) : undefined
    if (message !== undefined && (message as unknown[]).length > 0) return message as PeerMessage
    this.at = at
    return null
  }

  /** Undefined: it cannot be read here. */
  #value(depth: number): unknown {
    const bytes = this.#bytes
    const first = bytes[this.at++]
    if (first === undefined) return undefined
    if (first < 0x80) return first
    if (first >= fixText && first < nil) {
      return this.#skips(first - fixText)
        ? shortText(bytes, this.at - (first - fixText), this.at)
        : undefined
    }
    switch (first) {
      case nil:
        return null
      case no:
        return false
      case yes:
        return true
      case uint32:
        return this.#uint32()
      case float64:
        return this.#skips(8) ? bytes.readDoubleBE(this.at - 8) : undefined
      case array16:
        return depth > 0 && this.#skips(2) ? this.#list(depth) : undefined
      case text32:
      case bytes32: {
        const length = this.#uint32()
        if (length === undefined || !this.#skips(length)) return undefined
        const from = this.at - length
        return first === text32
          ? bytes.toString('utf8', from, this.at)
          : Buffer.from(bytes.subarray(from, this.at))
      }
      default:
        return undefined
    }
  }

  #list(depth: number): unknown[] | undefined {
    const length = this.#bytes.readUInt16BE(this.at - 2)
    const list: unknown[] = []
    for (let i = 0; i < length; i++) {
      const value = this.#value(depth - 1)
      if (value === undefined) return undefined
      list.push(value)
    }
    return list
  }

  #uint32(): number | undefined {
    return this.#skips(4) ? this.#bytes.readUInt32BE(this.at - 4) : undefined
  }

  /** Goes on by so many bytes. False: there are not so many. */
  #skips(count: number): boolean {
    this.at += count
    return this.at <= this.#bytes.length
  }
}
