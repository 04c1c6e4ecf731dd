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
 * Decodes a payload, and puts `prefix` before each key. The values are views of `data`. Throws as
 * {@link knowEffects} does, or breaks PARTITION-2.
 */
export function decodeEffects(data: Uint8Array, prefix: Uint8Array): Effect[] {
  const effects: Effect[] = []
  const effect = new EffectReader(data)
  while (effect.next()) effects.push({ key: effect.key(prefix), value: effect.value() })
  return effects
}

/** Goes through the effects of a payload, and makes only those parts that are asked for. Throws as {@link decodeEffects} does. */
export class EffectReader {
  readonly data: Uint8Array
  /** Where the key of the current effect begins in `data`. */
  keyAt = 0
  keyBytes = 0
  isRemoval = false
  readonly #view: DataView
  readonly #buffer: ArrayBufferLike
  readonly #offset: number
  #end = 1

  constructor(data: Uint8Array) {
    knowEffects(data)
    this.data = data
    this.#buffer = data.buffer
    this.#offset = data.byteOffset
    this.#view = new DataView(this.#buffer, this.#offset, data.length)
  }

  /** Goes to the next effect. False: there is none. */
  next(): boolean {
    const at = this.#end
    const { length } = this.data
    if (at === length) return false
    if (at + headBytes > length) assert(false, 'PARTITION-2', { at, length })
    const valueBytes = this.#view.getUint32(at + 2)
    this.keyAt = at + headBytes
    this.keyBytes = this.#view.getUint16(at)
    this.isRemoval = valueBytes === removed
    this.#end = this.keyAt + this.keyBytes + (this.isRemoval ? 0 : valueBytes)
    if (this.#end > length) assert(false, 'PARTITION-2', { at: this.#end, length })
    return true
  }

  /** A copy of the key, behind `prefix`. Keys are short, so a loop copies them faster than a call does. */
  key(prefix: Uint8Array): Uint8Array {
    const { data, keyAt, keyBytes } = this
    const key = Buffer.allocUnsafe(prefix.length + keyBytes)
    for (let i = 0; i < prefix.length; i++) key[i] = prefix[i] as number
    for (let i = 0; i < keyBytes; i++) key[prefix.length + i] = data[keyAt + i] as number
    return key
  }

  /** True if the key begins with the same `bytes`, four or more, as the key at `otherAt` in this payload. */
  beginsAs(otherAt: number, bytes: number): boolean {
    const { keyAt } = this
    const view = this.#view
    const last = bytes - 4
    for (let i = 0; i < last; i += 4)
      if (view.getInt32(keyAt + i) !== view.getInt32(otherAt + i)) return false
    return view.getInt32(keyAt + last) === view.getInt32(otherAt + last)
  }

  /** 30 bits, which V8 keeps without an object. */
  keyHash(): number {
    const end = this.keyAt + this.keyBytes
    let hash = 0
    let at = this.keyAt
    for (; at + 4 <= end; at += 4) hash = mixed(hash, this.#view.getInt32(at))
    for (; at < end; at++) hash = mixed(hash, this.#view.getUint8(at))
    return hash >>> 2
  }

  /** The number in the last eight bytes of the key. */
  get lastNumber(): number {
    const end = this.keyAt + this.keyBytes
    return this.#view.getUint32(end - 8) * 2 ** 32 + this.#view.getUint32(end - 4)
  }

  value(): Uint8Array | null {
    const at = this.keyAt + this.keyBytes
    return this.isRemoval ? null : new Uint8Array(this.#buffer, this.#offset + at, this.#end - at)
  }
}

/** One step of FxHash. */
function mixed(hash: number, word: number): number {
  return Math.imul(((hash << 5) | (hash >>> 27)) ^ word, 0x9e37_79b9)
}
