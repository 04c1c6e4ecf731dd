/**
 * A frame between two nodes:
 *
 *     u32 length | u32 length again, masked | u32 crc | u8 version | payload
 *
 * All numbers are big-endian. `length` counts version and payload; `crc` is the CRC-32 of the same
 * bytes. The length is there twice, so that a flipped bit in it shows at once. Otherwise a reader
 * would wait for bytes that never come and take the link for alive. The payload is a msgpack array
 * of messages, always with the five-byte header 0xdd and count. A message is an array that begins
 * with its kind (peer-kinds.ts).
 */
export type PeerMessage = readonly [kind: number, ...rest: unknown[]]

/**
 * CRC-32 as in zlib, unsigned. `before`: that of the bytes before these. The caller passes it in,
 * because the fast one is in `node:zlib`, which this room may not use.
 */
export type Checksum = (bytes: Uint8Array, before?: number) => number

export const frameLimits = {
  /**
   * Largest frame between nodes that know each other, in bytes behind the crc. Above: the sender
   * cuts the message into pieces, the receiver closes the connection.
   */
  maxFrameBytes: 8 * 1024 * 1024,
  /**
   * Largest message, bytes when encoded. Above: the sender drops it and reports it, the receiver
   * closes the connection.
   */
  maxMessageBytes: 32 * 1024 * 1024,
  /** Bytes of a message that one piece carries. */
  pieceBytes: 1024 * 1024,
  /** Largest frame before the peer has proved who it is, bytes. Above: the connection is closed. */
  maxHandshakeFrameBytes: 2 * 1024,
  /**
   * A frame that grows past this is closed, bytes, so that no frame makes the next one wait for
   * long.
   */
  targetFrameBytes: 128 * 1024,
} as const

/** Length, length again, crc. */
export const frameHeaderBytes = 12

/**
 * The second copy of the length. It is masked, so that neither zeroes nor a stream that is off by
 * some bytes look like a header.
 */
export function maskedLength(length: number): number {
  return (length ^ 0x5ac3_96f1) >>> 0
}

/** msgpack: an array whose length is in the next four bytes. */
export const array32 = 0xdd

/** The version byte and the header of the array. */
export const frameOverheadBytes = 6

/** Why a stream of frames cannot be read on. Each of them makes the connection worthless. */
export type FrameFault =
  | 'frame-length' // the two copies of the length differ
  | 'frame-too-large' // the length is above the bound, or too small for a frame
  | 'frame-checksum' // bytes changed on the way
  | 'frame-version' // a version that the two did not agree on
  | 'frame-malformed' // the bytes are intact, but they are no array of messages

/** Checks of values from outside. They take any value and never throw. */

/** True for a whole number from 0 to 2^53-1, as terms, indexes, ids and lengths are. */
export function isCount(value: unknown): value is number {
  return Number.isSafeInteger(value) && (value as number) >= 0
}

/** True if all of values[from..to) are such numbers. */
export function isCounts(values: readonly unknown[], from: number, to: number): boolean {
  for (let at = from; at < to; at++) if (!isCount(values[at])) return false
  return true
}

/** True for a text of 1 to `maxLength` UTF-16 units. */
export function isName(value: unknown, maxLength: number): value is string {
  return typeof value === 'string' && value.length >= 1 && value.length <= maxLength
}
