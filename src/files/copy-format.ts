import { crc32 } from '../checksum/crc.ts'
import { joinCrc32 } from '../wire/join-crc32.ts'

/**
 * A copy on disk: the content, a checksum (CRC-32) for each block of it, and a foot. Numbers are
 * big-endian. It is on disk: never change it.
 *
 *   content · crc:u32 … · magic:u32 version:u32 size:u64 sha256:32 crc:u32
 *
 * The last checksum covers all others and the foot before it.
 */
export const blockBytes = 256 * 1024
export const footBytes = 52
const magic = 0x464c4350 // FLCP
const version = 1

/** What the foot of a copy says. */
export interface CopyFoot {
  readonly size: number
  /** SHA-256 of the content, hexadecimal. */
  readonly hash: string
  /** One checksum for each block. */
  readonly sums: Uint32Array
}

/** These bytes are no complete copy, or have changed since they were written. */
export class CopyDamaged extends Error {
  override readonly name = 'CopyDamaged'
}

/** One number for the content of a copy, made of what is known of its blocks: cheap where a hash is dear. */
export function checkOf({ size, sums }: CopyFoot): number {
  return crc32(Buffer.from(sums.buffer, sums.byteOffset, sums.byteLength), size >>> 0)
}

export function encodeFoot({ size, hash, sums }: CopyFoot): Buffer {
  const bytes = Buffer.alloc(4 * sums.length + footBytes)
  sums.forEach((sum, i) => bytes.writeUInt32BE(sum, 4 * i))
  const foot = bytes.subarray(4 * sums.length)
  foot.writeUInt32BE(magic, 0)
  foot.writeUInt32BE(version, 4)
  foot.writeBigUInt64BE(BigInt(size), 8)
  foot.write(hash, 16, 'hex')
  foot.writeUInt32BE(crc32(bytes.subarray(0, -4)), footBytes - 4)
  return bytes
}

export function blockCount(size: number): number {
  return Math.ceil(size / blockBytes)
}

/**
 * The size of the content of a copy that has `fileBytes`. `foot`: its last bytes. Throws {@link
 * CopyDamaged}.
 */
export function contentSize(foot: Buffer, fileBytes: number): number {
  const isOurs = foot.length === footBytes && foot.readUInt32BE(0) === magic
  if (!isOurs || foot.readUInt32BE(4) !== version) throw new CopyDamaged('it has no foot')
  const size = Number(foot.readBigUInt64BE(8))
  const whole = size + 4 * blockCount(size) + footBytes
  if (whole !== fileBytes) throw new CopyDamaged(`${fileBytes} bytes instead of ${whole}`)
  return size
}

/** Reads what {@link encodeFoot} wrote. Throws {@link CopyDamaged}. */
export function decodeFoot(bytes: Buffer, size: number): CopyFoot {
  if (crc32(bytes.subarray(0, -4)) !== bytes.readUInt32BE(bytes.length - 4)) {
    throw new CopyDamaged('its checksums are damaged')
  }
  const sums = Uint32Array.from({ length: blockCount(size) }, (_, i) => bytes.readUInt32BE(4 * i))
  const at = bytes.length - footBytes + 16
  return { size, hash: bytes.toString('hex', at, at + 32), sums }
}

/** Computes the checksums of blocks from content that comes in pieces of any size. */
export class BlockSums {
  readonly #sums: number[] = []
  #open = 0
  #openBytes = 0

  /** Returns the checksum of the chunk itself. */
  add(chunk: Uint8Array): number {
    let sum = 0
    for (let at = 0; at < chunk.length;) {
      const end = Math.min(chunk.length, at + blockBytes - this.#openBytes)
      const part = crc32(chunk.subarray(at, end))
      sum = joinCrc32(sum, part, end - at)
      this.#open = joinCrc32(this.#open, part, end - at)
      this.#openBytes += end - at
      at = end
      if (this.#openBytes === blockBytes) this.#close()
    }
    return sum
  }

  done(): Uint32Array {
    if (this.#openBytes > 0) this.#close()
    return Uint32Array.from(this.#sums)
  }

  #close(): void {
    this.#sums.push(this.#open)
    this.#open = 0
    this.#openBytes = 0
  }
}
