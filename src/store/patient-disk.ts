import { sometimes } from '../assert.ts'
import { isNoSpace } from '../errors.ts'
import type { Disk, DiskFile, Done } from './disk.ts'
import { whenFree } from './free-space.ts'
import type { FreeSpace } from './free-space.ts'

/** While the disk is full, so much of a new file is allocated in advance, bytes. */
const smallFileBytes = 1024 * 1024

/**
 * A disk that waits while it is full. The log then stands still, as if the disk were slow: nothing
 * is reported as written, other nodes lead, and it goes on by itself when there is space.
 */
export class PatientDisk implements Disk {
  readonly sectorBytes: number
  readonly #disk: Disk
  readonly #space: FreeSpace

  constructor(disk: Disk, space: FreeSpace) {
    this.sectorBytes = disk.sectorBytes
    this.#disk = disk
    this.#space = space
  }

  lock(): Promise<void> {
    return whenFree(this.#space, () => this.#disk.lock())
  }

  list(): Promise<string[]> {
    return this.#disk.list()
  }

  read(name: string, bytes?: number): Promise<Buffer> {
    return this.#disk.read(name, bytes)
  }

  async open(name: string): Promise<DiskFile> {
    return new PatientFile(await this.#disk.open(name), this.#space)
  }

  /** On a full disk the file is smaller than `bytes`, and grows as it is written. */
  create(name: string, bytes: number, hurry?: AbortSignal): Promise<DiskFile> {
    return whenFree(this.#space, async () => {
      const size = this.#space.isFull ? Math.min(smallFileBytes, bytes) : bytes
      return new PatientFile(await this.#disk.create(name, size, hurry), this.#space, size)
    })
  }

  rename(from: string, to: string): Promise<void> {
    return whenFree(this.#space, () => this.#disk.rename(from, to))
  }

  remove(name: string): Promise<void> {
    return this.#disk.remove(name)
  }

  syncDir(): Promise<void> {
    return whenFree(this.#space, () => this.#disk.syncDir())
  }

  close(): Promise<void> {
    return this.#disk.close()
  }
}

class PatientFile implements DiskFile {
  readonly allocated: number | undefined
  readonly #file: DiskFile
  readonly #space: FreeSpace

  constructor(file: DiskFile, space: FreeSpace, allocated?: number) {
    this.allocated = allocated
    this.#file = file
    this.#space = space
  }

  /** The same bytes at the same place: what a failed attempt has written does no harm. */
  write(bytes: Uint8Array, position: number, done: Done): void {
    this.#file.write(bytes, position, (error) => {
      if (error === null || !isNoSpace(error)) return done(error)
      sometimes(true, 'store: the log waited for space on the disk')
      this.#space.freed().then(
        (isWorthIt) => {
          if (isWorthIt) this.write(bytes, position, done)
          else done(error)
        },
        () => done(error),
      )
    })
  }

  /** A failed sync may have lost what was written, so it is not repeated. */
  sync(done: Done): void {
    this.#file.sync(done)
  }

  read(position: number, length: number): Promise<Buffer> {
    return this.#file.read(position, length)
  }

  rewind(): void {
    this.#file.rewind?.()
  }

  close(): Promise<void> {
    return this.#file.close()
  }
}
