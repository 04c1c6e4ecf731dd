import { randomFill } from 'node:crypto'
import { constants } from 'node:fs'
import { open, rm, stat, statfs, truncate } from 'node:fs/promises'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { alignedBytes, directBlockBytes } from './direct-file.ts'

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
  /** Makes the reserve so large. Its space is taken, so that no other program can have it. */
  reserve(bytes: number): Promise<void>
}

const pieceBytes = 1024 * 1024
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

  constructor(dir: string) {
    this.#dir = dir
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
    if (this.#mayBeDirect && size % directBlockBytes === 0 && bytes % directBlockBytes === 0) {
      try {
        return await this.#grow(bytes, constants.O_DIRECT)
      } catch (error) {
        if ((error as NodeJS.ErrnoException).code !== 'EINVAL') throw error
        this.#mayBeDirect = false // this file system takes no such files, or no such blocks
      }
    }
    await this.#grow(bytes, 0)
  }

  async #grow(bytes: number, flags: number): Promise<void> {
    const { O_WRONLY, O_CREAT, O_APPEND } = constants
    const file = await open(this.#path, O_WRONLY | O_CREAT | O_APPEND | flags)
    try {
      const { size } = await file.stat()
      // Random bytes, because some file systems store zeroes without taking space.
      const piece = this.#piece?.deref() ?? alignedBytes(pieceBytes)
      this.#piece = new WeakRef(piece)
      await random(piece)
      for (let at = size; at < bytes; at += piece.length) {
        await file.appendFile(piece.subarray(0, bytes - at))
        // Otherwise the kernel gathers hundreds of MiB, and the log waits while it writes them in one go.
        await file.datasync()
      }
    } finally {
      await file.close()
    }
  }
}
