import { randomFill } from 'node:crypto'
import { constants } from 'node:fs'
import { open, rm, stat, statfs, truncate } from 'node:fs/promises'
import { join } from 'node:path'
import { promisify } from 'node:util'
import type { Logger } from '../ports.ts'
import { alignedBytes, directBlockBytes } from './direct-file.ts'
import { loadFallocate } from './fallocate.ts'
import type { Fallocate } from './fallocate.ts'

export interface Free {
  /** That this process may still write. */
  readonly bytes: number
  /** Each file needs one. Some file systems need none, and always say that 0 are free. */
  readonly inodes: { readonly free: number; readonly all: number }
}

/** The file system of the data folder, as far as its free space is concerned. */
export interface Volume {
  free(): Promise<Free>
  /** Size of the reserve, bytes. */
  reserved(): Promise<number>
  /**
   * Brings the reserve to this size, or closer to it: it grows by one step, which is small where its bytes must be written.
   * Its space is taken, so that no other program can have it.
   */
  reserve(bytes: number): Promise<void>
}

/** So much is written at a time, bytes: others need the disk, too. */
const pieceBytes = 1024 * 1024
/** So much is added at a time without writing it, bytes: nothing can stop that call, and a file system in memory fills each page. */
const stepBytes = 64 * pieceBytes
/** The unit of `blocks` in stat(2). */
const statBlockBytes = 512
/** In another thread, so that nobody waits for them. */
const random = promisify(randomFill)

/** The reserve is a file that holds nothing. */
export class NodeVolume implements Volume {
  readonly #dir: string
  readonly #path: string
  /** One buffer for all pieces, because V8 hardly ever collects what lies outside of its heap. Weak: it goes when there are no more. */
  #piece: WeakRef<Buffer> | undefined
  /** Nobody reads the reserve, so it is written past the cache of the kernel, where that can be done. */
  #mayBeDirect = process.platform === 'linux'
  readonly #logger: Logger
  readonly #loadFallocate: () => Promise<Fallocate>
  #fallocate: Promise<Fallocate | void> | undefined
  #hasComplained = false

  constructor(dir: string, logger: Logger, load = loadFallocate) {
    this.#dir = dir
    this.#logger = logger
    this.#loadFallocate = load
    this.#path = join(dir, 'reserve')
  }

  async free(): Promise<Free> {
    const { bavail, bsize, ffree, files } = await statfs(this.#dir)
    return { bytes: bavail * bsize, inodes: { free: ffree, all: files } }
  }

  async reserved(): Promise<number> {
    try {
      return (await stat(this.#path)).size
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code === 'ENOENT') return 0
      throw error
    }
  }

  async reserve(bytes: number): Promise<void> {
    if (bytes === 0) return rm(this.#path, { force: true })
    const size = await this.reserved()
    if (size >= bytes) return truncate(this.#path, bytes)
    // One piece is always written: a disk may have space, and still refuse writes.
    const written = Math.min(size + pieceBytes, bytes)
    await this.#write(size, written)
    if (written < bytes) await this.#allocate(written, Math.min(size + stepBytes, bytes))
  }

  /** Takes the space without writing it, if the file system can. Otherwise the reserve stays as it is. */
  async #allocate(size: number, bytes: number): Promise<void> {
    this.#fallocate ??= this.#loadFallocate().catch((error: unknown) =>
      this.#complain(String(error)),
    )
    const fallocate = await this.#fallocate
    if (fallocate === undefined) return
    await using file = await open(this.#path, 'r+')
    const isDone = await fallocate(file.fd, size, bytes - size)
    // Some file systems say yes, and take no space.
    if (isDone && (await file.stat()).blocks * statBlockBytes >= bytes) return
    await file.truncate(size)
    this.#complain(isDone ? 'it has taken no space' : 'the file system lacks it, or has no space')
  }

  #complain(error: string): void {
    if (this.#hasComplained) return
    this.#hasComplained = true
    this.#logger.info(
      { error },
      'the disk reserve is written little by little: fallocate has failed',
    )
  }

  async #write(size: number, bytes: number): Promise<void> {
    if (this.#mayBeDirect && size % directBlockBytes === 0 && bytes % directBlockBytes === 0) {
      try {
        return await this.#append(bytes - size, constants.O_DIRECT)
      } catch (error) {
        if ((error as NodeJS.ErrnoException).code !== 'EINVAL') throw error
        this.#mayBeDirect = false // this file system takes no such files, or no such blocks
      }
    }
    await this.#append(bytes - size, 0)
  }

  async #append(bytes: number, flags: number): Promise<void> {
    const { O_WRONLY, O_CREAT, O_APPEND } = constants
    await using file = await open(this.#path, O_WRONLY | O_CREAT | O_APPEND | flags)
    // Random bytes, because some file systems store zeroes without taking space.
    const piece = this.#piece?.deref() ?? alignedBytes(pieceBytes)
    this.#piece = new WeakRef(piece)
    await random(piece)
    await file.appendFile(piece.subarray(0, bytes))
    // Otherwise the kernel gathers hundreds of MiB, and the log waits while it writes them in one go.
    await file.datasync()
  }
}
