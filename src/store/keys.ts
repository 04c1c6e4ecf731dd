import { assert } from '../assert.ts'
import type { GroupId } from '../ids/group-id.ts'
import type { KeyRange } from './store.ts'

/**
 * Builds keys from big-endian numbers of fixed width: sorted bytes are sorted numbers. Each key is
 * written into one buffer, because its length is known beforehand.
 */
export class KeyWriter {
  readonly #bytes: Buffer
  #at = 0

  constructor(size: number) {
    this.#bytes = Buffer.allocUnsafe(size)
  }

  u8(value: number): this {
    this.#at = this.#bytes.writeUInt8(value, this.#at)
    return this
  }

  u16(value: number): this {
    this.#at = this.#bytes.writeUInt16BE(value, this.#at)
    return this
  }

  u32(value: number): this {
    this.#at = this.#bytes.writeUInt32BE(value, this.#at)
    return this
  }

  /** Adds a whole number below 2^53, in eight bytes. */
  u64(value: number): this {
    assert(Number.isSafeInteger(value) && value >= 0, 'STORE-7', { value })
    this.u32(Math.floor(value / 2 ** 32))
    return this.u32(value % 2 ** 32)
  }

  bytes(value: Uint8Array): this {
    this.#bytes.set(value, this.#at)
    this.#at += value.length
    return this
  }

  /** Returns the key. All bytes must have been written. */
  key(): Buffer {
    assert(this.#at === this.#bytes.length, 'STORE-7', { at: this.#at, size: this.#bytes.length })
    return this.#bytes
  }
}

/** Reads the number that {@link KeyWriter.u64} wrote at `at`. */
export function readU64(key: Uint8Array, at: number): number {
  const view = new DataView(key.buffer, key.byteOffset, key.byteLength)
  return view.getUint32(at) * 2 ** 32 + view.getUint32(at + 4)
}

/** All keys of a group, and no others. */
export function groupRange(group: GroupId): KeyRange {
  assert(Number.isInteger(group) && group >= 0 && group < 0xffff, 'STORE-7', { group })
  return {
    gte: Uint8Array.of(group >>> 8, group & 0xff),
    lt: Uint8Array.of((group + 1) >>> 8, (group + 1) & 0xff),
  }
}

/** All keys that begin with `prefix`. A prefix of 0xff bytes alone has no end and is refused. */
export function prefixRange(prefix: Uint8Array): KeyRange {
  let end = prefix.length
  while (end > 0 && prefix[end - 1] === 0xff) end--
  assert(end > 0, 'STORE-7', { prefix: [...prefix] })
  // `slice` of a Buffer would be a view of the prefix, so this makes a copy.
  const lt = Uint8Array.from(prefix.subarray(0, end))
  lt[end - 1] = (lt[end - 1] as number) + 1
  return { gte: prefix, lt }
}

/** The first key that can stand behind `key`. */
export function keyAfter(key: Uint8Array): Uint8Array {
  const next = new Uint8Array(key.length + 1)
  next.set(key)
  return next
}

/** The smallest range that holds both. */
export function rangeOfBoth(a: KeyRange, b: KeyRange): KeyRange {
  return {
    gte: Buffer.compare(a.gte, b.gte) < 0 ? a.gte : b.gte,
    lt: Buffer.compare(a.lt, b.lt) > 0 ? a.lt : b.lt,
  }
}
