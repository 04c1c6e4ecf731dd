import { write } from 'node:fs'
import type { FileHandle } from 'node:fs/promises'
import { assert } from '../assert.ts'
import type { DiskFile, Done } from './disk.ts'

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
 * An allocated file that is filled from its start, past the cache of the kernel (O_DIRECT), with writes that sync themselves
 * (O_DSYNC). Hardly anything of a log is read again, so to cache it only takes time, and the memory of what is read.
 */
export class DirectFile implements DiskFile {
  readonly #handle: FileHandle
  readonly #memory: WriteMemory
  readonly #synced: (began: number) => void
  /** Where the last write ended. */
  #end = 0
  #closed = false

  /** `synced`: a write has ended that `began` then, by `performance.now()`. */
  constructor(handle: FileHandle, memory: WriteMemory, synced: (began: number) => void) {
    this.#handle = handle
    this.#memory = memory
    this.#synced = synced
  }

  /** One write at a time, of whole blocks, and each behind the one before (STORE-9). */
  write(bytes: Uint8Array, position: number, done: Done): void {
    const { length } = bytes
    const isWhole = position === floor(position) && length === floor(length)
    assert(isWhole && position >= this.#end, 'STORE-9', { position, length, end: this.#end })
    const began = performance.now()
    const memory = this.#memory.take(length)
    memory.set(bytes)
    this.#writeAll(memory, 0, length, position, (error) => {
      this.#synced(began)
      if (error === null) this.#end = position + length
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
    let at = 0
    // The file consists of whole blocks. So it has ended if a read gives nothing, or a part of one.
    while (at < memory.length && at === floor(at)) {
      const { bytesRead } = await this.#handle.read(memory, at, memory.length - at, start + at)
      if (bytesRead === 0) break
      at += bytesRead
    }
    return memory.subarray(position - start, Math.min(at, position - start + length))
  }

  rewind(): void {
    this.#end = 0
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
