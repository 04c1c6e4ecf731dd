import { open } from 'node:fs/promises'
import type { FileHandle } from 'node:fs/promises'
import { crc32 } from '../checksum/crc.ts'
import { isDiskFailure } from '../errors.ts'
import {
  blockBytes,
  blockCount,
  contentSize,
  CopyDamaged,
  decodeFoot,
  footBytes,
} from './copy-format.ts'
import type { CopyFoot } from './copy-format.ts'

/** Reads under way while the caller uses what came before. With one alone, the caller waits for the disk's threads on a busy machine. */
const readsAhead = 2

export interface ReadOptions {
  /** Blocks are not verified here: whoever gets them does that. */
  readonly isRaw?: boolean
  /**
   * Each block may be used only until the next one is asked for, because its memory is used again. To take new
   * memory for every block costs as much as to read it from the kernel's cache.
   */
  readonly reusesMemory?: boolean
  /** Blocks that are read, verified and returned together. Few large reads cost less than many small ones. */
  readonly blocksAtOnce?: number
}

/**
 * Reads a complete copy, and verifies each block before it returns it. Several callers may read at
 * the same time.
 */
export class CopyReader {
  readonly foot: CopyFoot
  readonly #handle: FileHandle

  private constructor(handle: FileHandle, foot: CopyFoot) {
    this.#handle = handle
    this.foot = foot
  }

  /** Null if there is no such file. Rejects with CopyDamaged. */
  static async open(path: string): Promise<CopyReader | null> {
    let handle: FileHandle
    try {
      handle = await open(path, 'r')
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code === 'ENOENT') return null
      return asDamage(error)
    }
    try {
      const { size: fileBytes } = await handle.stat().catch(asDamage)
      const last = await readExactly(handle, Math.max(0, fileBytes - footBytes), footBytes)
      const size = contentSize(last, fileBytes)
      const foot = await readExactly(handle, size, 4 * blockCount(size) + footBytes)
      return new CopyReader(handle, decodeFoot(foot, size))
    } catch (error) {
      await handle.close()
      throw error
    }
  }

  /**
   * Content [from, to), in order. While some of it is used, the next blocks are read. Throws CopyDamaged, unless the
   * blocks are raw.
   */
  async *read(
    from: number,
    to: number,
    { isRaw = false, reusesMemory = false, blocksAtOnce = 1 }: ReadOptions = {},
  ): AsyncGenerator<Buffer> {
    if (from >= to) return
    const step = blocksAtOnce * blockBytes
    const end = Math.min(this.foot.size, blockCount(to) * blockBytes)
    let start = Math.floor(from / blockBytes) * blockBytes
    let next = start
    const ahead: Promise<Buffer>[] = []
    let used: Buffer | undefined
    for (; start < to; start += step) {
      for (; ahead.length <= readsAhead && next < to; next += step) {
        const read = this.#blocks(next, Math.min(end, next + step), isRaw, used)
        read.catch(() => undefined) // whoever awaits it gets the error
        ahead.push(read)
        used = undefined
      }
      const bytes = (await ahead.shift()) as Buffer
      yield bytes.subarray(Math.max(0, from - start), Math.min(bytes.length, to - start))
      if (reusesMemory) used = bytes
    }
  }

  close(): Promise<void> {
    return this.#handle.close()
  }

  /** Whole blocks [from, to). `memory`: of earlier ones, which nobody uses any more. */
  async #blocks(from: number, to: number, isRaw: boolean, memory?: Buffer): Promise<Buffer> {
    const bytes = await readExactly(this.#handle, from, to - from, memory)
    if (isRaw) return bytes
    for (let at = 0; at < bytes.length; at += blockBytes) {
      const block = (from + at) / blockBytes
      if (crc32(bytes.subarray(at, at + blockBytes)) !== this.foot.sums[block]) {
        throw new CopyDamaged(`block ${block} is damaged`)
      }
    }
    return bytes
  }
}

async function readExactly(
  handle: FileHandle,
  from: number,
  length: number,
  memory?: Buffer,
): Promise<Buffer> {
  const bytes = memory?.subarray(0, length) ?? Buffer.allocUnsafeSlow(length)
  let at = 0
  while (at < length) {
    const { bytesRead } = await handle.read(bytes, at, length - at, from + at).catch(asDamage)
    if (bytesRead === 0) throw new CopyDamaged('it is too short')
    at += bytesRead
  }
  return bytes
}

/** Most disks notice a bad sector themselves, and give no bytes at all. Other errors say nothing about the copy. */
function asDamage(cause: unknown): never {
  if (!isDiskFailure(cause)) throw cause
  throw new CopyDamaged('EIO: the disk has failed to read it', { cause })
}
