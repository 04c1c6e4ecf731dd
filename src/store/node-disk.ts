import { constants, fdatasync, write } from 'node:fs'
import { open, readFile, readdir, rename, rm } from 'node:fs/promises'
import type { FileHandle } from 'node:fs/promises'
import { join } from 'node:path'
import { setTimeout as pause } from 'node:timers/promises'
import { Level } from 'level'
import type { Metrics } from '../ports.ts'
import { alignedBytes, directBlockBytes, DirectFile, WriteMemory } from './direct-file.ts'
import type { Disk, DiskFile, Done } from './disk.ts'
import { LogDamaged } from './log.ts'
import { makeFolder } from './make-folder.ts'
import { syncPathInBackground } from './sync-path.ts'

/**
 * Zeroes that are written at once while a file is allocated, bytes. Few, because others wait for
 * the disk meanwhile.
 */
const fillBytes = 1024 * 1024
const zeroes = alignedBytes(fillBytes)
/** A file that nobody waits for is allocated at this rate, bytes per ms. */
const calmRate = 32 * 1024
/**
 * On Linux each write syncs itself (O_DSYNC), which takes a third less processor time than a write and
 * an fdatasync: threads change once instead of twice. Elsewhere the flag may promise less than a sync.
 */
const syncedWrites = process.platform === 'linux' ? constants.O_DSYNC : 0

/** A folder of the file system. */
export class NodeDisk implements Disk {
  readonly sectorBytes = directBlockBytes
  readonly #dir: string
  readonly #synced: (began: number) => void
  readonly #memory = new WriteMemory()
  #mayBeDirect = syncedWrites !== 0
  #lock: Level | null = null

  constructor(dir: string, metrics: Metrics) {
    this.#dir = dir
    const syncs = metrics.histogram(
      'disk_sync_seconds',
      'How long the disk took to sync a write of the log',
      [0.0002, 0.0005, 0.001, 0.002, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 1],
    )
    this.#synced = (began) => syncs.observe((performance.now() - began) / 1_000)
  }

  /**
   * Node has no file locks. LevelDB has, and the kernel releases them when the process dies, which
   * no file with a process id can promise. So the lock is an empty database. If it is damaged,
   * nothing is lost, and it is made anew, except for `LOCK`: another process that locks at the same
   * moment must meet the same file. You may call it twice.
   */
  async lock(): Promise<void> {
    if (this.#lock !== null) return
    makeFolder(this.#dir)
    const dir = join(this.#dir, 'lock')
    if ((await this.#tryLock(dir)) === null) return
    for (const name of await readdir(dir))
      if (name !== 'LOCK') await rm(join(dir, name), { recursive: true })
    const cause = await this.#tryLock(dir)
    if (cause !== null)
      throw new LogDamaged('locked', `${dir} cannot be opened: ${cause}`, { cause })
  }

  /** Null: this process has the lock now. An error: nobody has it, but it cannot be opened. */
  async #tryLock(dir: string): Promise<Error | null> {
    const lock = new Level(dir)
    try {
      await lock.open()
    } catch (error) {
      const { cause } = error as { cause?: Error & { code?: string } }
      if (cause?.code === 'LEVEL_LOCKED')
        throw new LogDamaged('locked', `another process uses ${this.#dir}`, { cause })
      return cause ?? (error as Error)
    }
    this.#lock = lock
    return null
  }

  async list(): Promise<string[]> {
    const found = await readdir(this.#dir, { withFileTypes: true })
    return found.filter((entry) => entry.isFile()).map((entry) => entry.name)
  }

  async read(name: string, bytes?: number): Promise<Buffer> {
    if (bytes === undefined) return readFile(join(this.#dir, name))
    const file = await this.open(name)
    try {
      return await file.read(0, bytes)
    } finally {
      await file.close()
    }
  }

  async open(name: string): Promise<DiskFile> {
    const handle = await open(join(this.#dir, name), constants.O_RDWR | syncedWrites)
    return new NodeFile(handle, this.#synced)
  }

  async create(name: string, bytes: number, hurry?: AbortSignal): Promise<DiskFile> {
    const isSegment = hurry !== undefined && bytes > 0 && bytes % directBlockBytes === 0
    if (isSegment && this.#mayBeDirect) {
      try {
        return await this.#createDirect(name, bytes, hurry)
      } catch (error) {
        if ((error as NodeJS.ErrnoException).code !== 'EINVAL') throw error
        this.#mayBeDirect = false // this file system takes no such files, or no such blocks
      }
    }
    await this.#allocate(name, bytes, 0, hurry)
    return this.open(name)
  }

  async #createDirect(name: string, bytes: number, hurry: AbortSignal): Promise<DiskFile> {
    await this.#allocate(name, bytes, constants.O_DIRECT, hurry)
    const flags = constants.O_RDWR | constants.O_DIRECT | syncedWrites
    return new DirectFile(await open(join(this.#dir, name), flags), this.#memory, this.#synced)
  }

  async #allocate(name: string, bytes: number, flags: number, hurry?: AbortSignal): Promise<void> {
    const { O_RDWR, O_CREAT, O_TRUNC } = constants
    const handle = await open(join(this.#dir, name), O_RDWR | O_CREAT | O_TRUNC | flags)
    try {
      for (let at = 0; at < bytes;) {
        const began = performance.now()
        // A disk that is nearly full takes a part, and reports the error only for the rest.
        const { bytesWritten } = await handle.write(zeroes, 0, Math.min(fillBytes, bytes - at), at)
        if (bytesWritten === 0) throw new Error('the disk took nothing')
        at += bytesWritten
        await handle.datasync()
        if (hurry !== undefined) await restAfter(performance.now() - began, hurry)
      }
      await handle.sync()
    } catch (error) {
      // Others may need the space that it took. On a disk that has failed this may fail too, and the first error counts (P11).
      await Promise.allSettled([handle.close(), this.remove(name)])
      throw error
    }
    await handle.close()
  }

  rename(from: string, to: string): Promise<void> {
    return rename(join(this.#dir, from), join(this.#dir, to))
  }

  remove(name: string): Promise<void> {
    return rm(join(this.#dir, name))
  }

  syncDir(): Promise<void> {
    return syncPathInBackground(this.#dir)
  }

  async close(): Promise<void> {
    const lock = this.#lock
    this.#lock = null
    await lock?.close()
  }
}

/** After one piece of a file that nobody waits for yet. A disk that is slow is left alone for half of the time. */
async function restAfter(tookMs: number, hurry: AbortSignal): Promise<void> {
  const ms = Math.max(tookMs, fillBytes / calmRate - tookMs)
  await pause(ms, undefined, { signal: hurry }).catch(() => {
    // Aborted: somebody waits for the file now.
  })
}

/**
 * Writes with callbacks on the bare descriptor. Every write goes through here, and a promise would cost as
 * much as the sync.
 */
class NodeFile implements DiskFile {
  readonly #handle: FileHandle
  readonly #synced: (began: number) => void
  /** The disk may lack something of this file. At first this is what an earlier process has written. */
  #isUnsynced = true
  #closed = false

  constructor(handle: FileHandle, synced: (began: number) => void) {
    this.#handle = handle
    this.#synced = synced
  }

  write(bytes: Uint8Array, position: number, done: Done): void {
    const began = performance.now()
    if (syncedWrites === 0) this.#isUnsynced = true
    write(this.#handle.fd, bytes, 0, bytes.length, position, (error, written) => {
      if (syncedWrites !== 0) this.#synced(began)
      if (error !== null) done(error)
      else if (written === bytes.length) done(null)
      else if (written === 0) done(new Error('the disk took nothing'))
      else this.write(bytes.subarray(written), position + written, done)
    })
  }

  sync(done: Done): void {
    if (!this.#isUnsynced) return done(null)
    const began = performance.now()
    fdatasync(this.#handle.fd, (error) => {
      this.#synced(began)
      if (error === null) this.#isUnsynced = false
      done(error)
    })
  }

  async read(position: number, length: number): Promise<Buffer> {
    const bytes = Buffer.allocUnsafe(length)
    let at = 0
    // Only a read that gives nothing is the end of the file.
    while (at < length) {
      const { bytesRead } = await this.#handle.read(bytes, at, length - at, position + at)
      if (bytesRead === 0) break
      at += bytesRead
    }
    return bytes.subarray(0, at)
  }

  async close(): Promise<void> {
    if (this.#closed) return
    this.#closed = true
    await this.#handle.close()
  }
}
