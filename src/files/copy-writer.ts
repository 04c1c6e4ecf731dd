import { createHash } from 'node:crypto'
import type { Hash } from 'node:crypto'
import { open, rm } from 'node:fs/promises'
import type { FileHandle } from 'node:fs/promises'
import { inPieces } from './copy-disk.ts'
import type { CopyDisk } from './copy-disk.ts'
import { BlockSums, encodeFoot } from './copy-format.ts'
import type { CopyFoot } from './copy-format.ts'

/**
 * While nobody writes messages, the file is synced after so many bytes, while the next ones are written. Otherwise the
 * kernel would collect more and more and write it in one go.
 */
const syncBytes = 8 * 1024 * 1024

/** What is known of a copy before it is written. */
export type Known = 'nothing' | 'hash' | 'hash and sums'

/** Writes one copy, from its first byte to its foot. Only one call may run at a time. */
export class CopyWriter {
  readonly path: string
  size = 0
  /** CRC-32 of the chunk that came last, for whoever needs it, too. Always 0 if the sums are known. */
  lastSum = 0
  readonly #handle: FileHandle
  readonly #disk: CopyDisk
  readonly #sums: BlockSums | null
  readonly #hash: Hash | null
  #waiting: Uint8Array[] = []
  #waitingBytes = 0
  #unsynced = 0
  #isWriting = false
  /** The writes and the sync that began last. Whoever needs their end gets their error. */
  #writes: Promise<void> = Promise.resolve()
  #sync: Promise<void> = Promise.resolve()

  private constructor(path: string, handle: FileHandle, disk: CopyDisk, known: Known) {
    this.path = path
    this.#disk = disk
    this.#handle = handle
    this.#hash = known === 'nothing' ? createHash('sha256') : null
    this.#sums = known === 'hash and sums' ? null : new BlockSums()
  }

  /**
   * Rejects when there is such a file already. `known`: `finish` will get the hash, or hash and sums,
   * which then need not be computed here.
   */
  static async create(path: string, disk: CopyDisk, known: Known): Promise<CopyWriter> {
    return new CopyWriter(path, await disk.orStop(() => open(path, 'wx', 0o600)), disk, known)
  }

  /** Never change `chunk` afterwards: it is written later. */
  async write(chunk: Uint8Array): Promise<void> {
    this.size += chunk.length
    this.lastSum = this.#sums?.add(chunk) ?? 0
    this.#hash?.update(chunk)
    this.#waiting.push(chunk)
    this.#waitingBytes += chunk.length
    this.#disk.addWaiting(chunk.length)
    const isDue = this.#waitingBytes >= this.#disk.pieceBytes
    if (isDue && !this.#isWriting) this.#writes = heard(this.#flush())
    if (this.#disk.holdsUp(this.#waitingBytes)) await this.#writes
  }

  /** Resolves when the whole copy is written. It is on disk only when it has its place (Copies.place). */
  async finish(known: Partial<CopyFoot> = {}): Promise<CopyFoot> {
    const hash = this.#hash?.digest('hex') ?? known.hash ?? ''
    const sums = this.#sums?.done() ?? known.sums ?? new Uint32Array()
    const foot = { size: this.size, hash, sums }
    await this.#writes
    this.#waiting.push(encodeFoot(foot))
    await this.#flush()
    await this.#sync
    await this.#disk.orStop(() => this.#handle.close()) // NFS reports failed writes only now
    return foot
  }

  /** Removes what was written. Allowed after an error of any other call, too. */
  async abort(): Promise<void> {
    this.#disk.addWaiting(-this.#waitingBytes)
    this.#waitingBytes = 0
    await this.#handle.close() // it waits for what is under way
    await rm(this.path, { force: true })
  }

  /** Writes until little waits. After an error nothing is written any more. */
  async #flush(): Promise<void> {
    this.#isWriting = true
    do {
      const chunks = this.#waiting
      this.#waiting = []
      const bytes = this.#waitingBytes
      this.#waitingBytes = 0
      try {
        if (this.#disk.isShared) await this.#writePieces(chunks)
        else {
          this.#unsynced += bytes
          await this.#disk.run(() => writeAll(this.#handle, chunks))
          if (this.#unsynced >= syncBytes) await this.#beginSync()
        }
      } finally {
        this.#disk.addWaiting(-bytes)
      }
    } while (this.#waitingBytes >= this.#disk.pieceBytes)
    this.#isWriting = false
  }

  async #writePieces(chunks: readonly Uint8Array[]): Promise<void> {
    await this.#sync
    for (const piece of inPieces(Buffer.concat(chunks), this.#disk.pieceBytes)) {
      await this.#disk.piece(piece.length, async () => {
        await writeAll(this.#handle, [piece])
        await this.#handle.datasync()
      })
    }
    this.#unsynced = 0
  }

  async #beginSync(): Promise<void> {
    await this.#sync
    this.#unsynced = 0
    this.#sync = heard(this.#disk.run(() => this.#handle.datasync()))
  }
}

/** Somebody will await it, and get the error, but perhaps not before it comes. */
function heard(work: Promise<void>): Promise<void> {
  work.catch(() => undefined)
  return work
}

async function writeAll(handle: FileHandle, chunks: Uint8Array[]): Promise<void> {
  let left = chunks
  while (left.length > 0) {
    let { bytesWritten } = await handle.writev(left)
    const rest: Uint8Array[] = []
    for (const chunk of left) {
      if (bytesWritten < chunk.length) rest.push(chunk.subarray(bytesWritten))
      bytesWritten = Math.max(0, bytesWritten - chunk.length)
    }
    left = rest
  }
}
