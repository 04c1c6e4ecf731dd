import { assert } from '../assert.ts'
import { refuseNewer } from '../errors.ts'

/**
 * One change to the rows of a partition. `key` begins inside the partition. Null removes the row.
 */
export interface Effect {
  readonly key: Uint8Array
  readonly value: Uint8Array | null
}

/**
 * The payload of one Raft entry: a format byte, then for each effect `u16 key length · u32 value
 * length (0xffffffff: remove) · key · value`, big-endian. The owner encodes it once, and followers
 * apply it as it is. The format number also covers the layout of the rows inside: followers do not
 * look into them, and must not store what they cannot read.
 */
const format = 1
const removed = 0xffffffff

/** The lengths of key and value stand in front of both. */
const headBytes = 6

/** Bytes that an effect takes in an entry. */
export function effectBytes({ key, value }: Effect): number {
  return headBytes + key.length + (value?.length ?? 0)
}

export function encodeEffects(effects: readonly Effect[]): Buffer {
  let size = 1
  for (const effect of effects) size += effectBytes(effect)
  const bytes = Buffer.allocUnsafe(size)
  bytes[0] = format
  let at = 1
  for (const { key, value } of effects) {
    bytes.writeUInt16BE(key.length, at)
    bytes.writeUInt32BE(value === null ? removed : value.length, at + 2)
    at += headBytes
    bytes.set(key, at)
    at += key.length
    if (value !== null) {
      bytes.set(value, at)
      at += value.length
    }
  }
  return bytes
}

/**
 * An unknown format stops the node: an older program must not skip what it does not know. Throws
 * NewerFormat, or breaks PARTITION-1.
 */
export function knowEffects(data: Uint8Array): void {
  if (data[0] === format) return
  refuseNewer('an entry of the log', data[0], format)
  assert(false, 'PARTITION-1', { format: data[0] })
}

/**
 * Decodes a payload, puts `prefix` before each key, and adds the effects to `to`. The values are views of `data`. Throws as
 * {@link knowEffects} does, or breaks PARTITION-2.
 */
export function decodeEffects(data: Uint8Array, prefix: Uint8Array, to: Effect[] = []): Effect[] {
  knowEffects(data)
  const { buffer, byteOffset, length } = data
  const view = new DataView(buffer, byteOffset, length)
  let keyBytes = 0
  let at = 1
  while (at + headBytes <= length) {
    const [keyLength, valueLength] = [view.getUint16(at), view.getUint32(at + 2)]
    keyBytes += prefix.length + keyLength
    at += headBytes + keyLength + (valueLength === removed ? 0 : valueLength)
  }
  assert(at === length, 'PARTITION-2', { at, length })
  // All keys share one buffer. They are short, so a loop copies them faster than a call does.
  const keys = Buffer.allocUnsafe(keyBytes)
  const [keyBuffer, keysAt] = [keys.buffer, keys.byteOffset]
  let filled = 0
  for (at = 1; at < length;) {
    const [keyLength, valueLength] = [view.getUint16(at), view.getUint32(at + 2)]
    const key = new Uint8Array(keyBuffer, keysAt + filled, prefix.length + keyLength)
    at += headBytes
    for (let i = 0; i < prefix.length; i++) keys[filled++] = prefix[i] as number
    for (let i = 0; i < keyLength; i++) keys[filled++] = data[at++] as number
    if (valueLength === removed) to.push({ key, value: null })
    else {
      to.push({ key, value: new Uint8Array(buffer, byteOffset + at, valueLength) })
      at += valueLength
    }
  }
  return to
}
