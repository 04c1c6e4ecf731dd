import { read, write } from 'node:fs'
import type { FileHandle } from 'node:fs/promises'
import { promisify } from 'node:util'
import { assert } from '../assert.ts'
import type { DiskFile, Done } from './disk.ts'

const readAt = promisify(read)

/** Direct reads and writes begin and end at multiples of this, in the file and in memory, bytes. */
export const directBlockBytes = 4_096
/** Memory for writes is used again. A larger write gets memory of its own, bytes. */
const keptBytes = 1024 * 1024

/** Zeroes that begin where a page of memory does, which V8 does for buffers that may grow. */
export function alignedBytes(length: number): Buffer {
  const Growing = ArrayBuffer as new (length: number, options: object) => ArrayBuffer
  return Buffer.from(new Growing(length, { maxByteLength: length }), 0, length)
}

/** The memory from which the files of one disk are written. */
export class WriteMemory {
  #free: Buffer | null = null

  take(length: number): Buffer {
    if (length > keptBytes) return alignedBytes(length)
    const free = this.#free ?? alignedBytes(keptBytes)
    this.#free = null
    return free
  }

  giveBack(memory: Buffer): void {
    if (memory.length === keptBytes) this.#free = memory
  }
}

/**
 * A file of zeroes that is filled from its start, past the cache of the kernel (O_DIRECT), with writes that sync themselves
 * (O_DSYNC). Hardly anything of a log is read again, so to cache it only takes time, and the memory of what is read.
 * A write repeats what stands before it in its first block, as the kernel would.
 */
export class DirectFile implements DiskFile {
  readonly #handle: FileHandle
  readonly #memory: WriteMemory
  readonly #synced: (began: number) => void
  /** Where the last write ended, and the block in which it did. */
  #end = 0
  readonly #lastBlock = Buffer.alloc(directBlockBytes)
  #closed = false

  /** `synced`: a write has ended that `began` then, by `performance.now()`. */
  constructor(handle: FileHandle, memory: WriteMemory, synced: (began: number) => void) {
    this.#handle = handle
    this.#memory = memory
    this.#synced = synced
  }

  /** One write at a time, and each behind the one before (STORE-9). */
  write(bytes: Uint8Array, position: number, done: Done): void {
    assert(position >= this.#end, 'STORE-9', { position, end: this.#end })
    const began = performance.now()
    const start = floor(position)
    const before = Math.max(0, this.#end - start)
    const end = position - start + bytes.length
    const length = ceiling(end)
    const memory = this.#memory.take(length)
    this.#lastBlock.copy(memory, 0, 0, before)
    memory.fill(0, before, position - start)
    memory.set(bytes, position - start)
    memory.fill(0, end, length)
    this.#writeAll(memory, 0, length, start, (error) => {
      this.#synced(began)
      if (error === null) {
        memory.copy(this.#lastBlock, 0, floor(end), end)
        this.#end = start + end
      }
      this.#memory.giveBack(memory)
      done(error)
    })
  }

  sync(done: Done): void {
    done(null)
  }

  async read(position: number, length: number): Promise<Buffer> {
    const start = floor(position)
    const memory = alignedBytes(ceiling(position + length) - start)
    const { bytesRead } = await readAt(this.#handle.fd, memory, 0, memory.length, start)
    return memory.subarray(position - start, Math.min(bytesRead, position - start + length))
  }

  async close(): Promise<void> {
    if (this.#closed) return
    this.#closed = true
    await this.#handle.close()
  }

  /** Writes [from, to) of `memory`, whose first byte belongs at `start`. */
  #writeAll(memory: Buffer, from: number, to: number, start: number, done: Done): void {
    write(this.#handle.fd, memory, from, to - from, start + from, (error, written) => {
      if (error !== null) done(error)
      else if (from + written === to) done(null)
      else if (written < directBlockBytes) done(new Error('the disk took nothing'))
      else this.#writeAll(memory, from + floor(written), to, start, done)
    })
  }
}

function floor(position: number): number {
  return position - (position % directBlockBytes)
}

function ceiling(position: number): number {
  return floor(position + directBlockBytes - 1)
}
