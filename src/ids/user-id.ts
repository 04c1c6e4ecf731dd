import { assert } from '../assert.ts'
import { canonicalEnd, isBase64url, swapBytes, wordAt, wordsToText } from './base64url.ts'

/**
 * A user, spelled as the whole cluster does: `usr` and 11 characters of base64url, which stand for
 * the 8 bytes of an unsigned 64-bit number, little-endian, never zero. Two equal texts are the same
 * user.
 */
export type UserId = string & { readonly __brand: 'UserId' }

export const userIdLength = 14
const prefix = 'usr'

/**
 * Reads a user id that a client sent. Its last character has two spare bits, so there are four
 * spellings of each id; the result is always the canonical one. Null if the length, the prefix or a
 * character is wrong, or if the number is zero.
 */
export function parseUserId(text: string): UserId | null {
  if (text.length !== userIdLength || !text.startsWith(prefix)) return null
  return canonicalTail(text) as UserId | null
}

/** The id as 8 bytes, big-endian: sorted bytes are sorted numbers. */
export function userIdBytes(user: UserId): Uint8Array {
  const bytes = new Uint8Array(8)
  writeWord(bytes, 0, highHalf(user, 3))
  writeWord(bytes, 4, lowHalf(user, 3))
  return bytes
}

/** Reads an id from 8 bytes, big-endian. Zero breaks IDS-1. */
export function userIdFromBytes(bytes: Uint8Array): UserId {
  assert(bytes.length === 8, 'IDS-2', { length: bytes.length })
  return userIdFromHalves(readWord(bytes, 0), readWord(bytes, 4))
}

/** Compares the numbers of two ids. The two users in the name of a p2p topic are in this order. */
export function compareUserIds(a: UserId, b: UserId): number {
  return highHalf(a, 3) - highHalf(b, 3) || lowHalf(a, 3) - lowHalf(b, 3)
}

/** Makes an id from the two unsigned 32-bit halves of its number. Zero breaks IDS-1. */
export function userIdFromHalves(high: number, low: number): UserId {
  assert(high !== 0 || low !== 0, 'IDS-1', { high, low })
  return idText(prefix, high, low) as UserId
}

/** Makes an id from its unsigned 64-bit number. Zero breaks IDS-1. */
export function userIdFromBigInt(value: bigint): UserId {
  assert(value >= 0n && value < 1n << 64n, 'IDS-3', { value })
  return userIdFromHalves(Number(value >> 32n), Number(value & 0xffff_ffffn))
}

export function userIdToBigInt(user: UserId): bigint {
  return (BigInt(highHalf(user, 3)) << 32n) | BigInt(lowHalf(user, 3))
}

/** `kind`, and the 11 characters of an id: the 8 bytes of its number, little-endian, in base64url. */
export function idText(kind: string, high: number, low: number): string {
  return wordsToText(kind, [swapBytes(low), swapBytes(high)])
}

/**
 * `text` has three letters and an 11-character id. Returns it with the id in canonical spelling, or
 * null if the id has a wrong character or is zero. Groups and channels spell their ids the same
 * way.
 */
export function canonicalTail(text: string): string | null {
  if (text.length !== userIdLength || !isBase64url(text, 3, userIdLength)) return null
  if (highHalf(text, 3) === 0 && lowHalf(text, 3) === 0) return null
  return canonicalEnd(text, 2)
}

/** The upper 32 bits of the id whose 11 characters begin at `at`. */
export function highHalf(text: string, at: number): number {
  return swapBytes(wordAt(text, at, 32))
}

/** The lower 32 bits of the id whose 11 characters begin at `at`. */
export function lowHalf(text: string, at: number): number {
  return swapBytes(wordAt(text, at, 0))
}

/** Writes an unsigned 32-bit word, big-endian. */
export function writeWord(bytes: Uint8Array, at: number, word: number): void {
  bytes[at] = word >>> 24
  bytes[at + 1] = word >>> 16
  bytes[at + 2] = word >>> 8
  bytes[at + 3] = word
}

/** Reads an unsigned 32-bit word, big-endian. The caller knows that the four bytes are there. */
export function readWord(bytes: Uint8Array, at: number): number {
  const high = (bytes[at]! << 8) | bytes[at + 1]!
  const low = (bytes[at + 2]! << 8) | bytes[at + 3]!
  return high * 65536 + low
}
