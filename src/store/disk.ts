/** Called once. Null: it worked. */
export type Done = (error: Error | null) => void

/** One file, open for reading and writing at any position. */
export interface DiskFile {
  /** Bytes that `create` has allocated. Missing: as many as were asked for. */
  readonly allocated?: number | undefined
  /** Writes all of `bytes`. Do not change them before `done`. */
  write(bytes: Uint8Array, position: number, done: Done): void
  /** When `done` runs without an error, everything written before is on the disk. */
  sync(done: Done): void
  /** Reads up to `length` bytes, fewer at the end of the file. */
  read(position: number, length: number): Promise<Buffer>
  /** The file of a segment is written from its start again. Missing: it need not know. */
  rewind?(): void
  close(): Promise<void>
}

/**
 * One folder without subfolders, and all that the log needs of a disk. Tests put a disk here that
 * tears writes, fails and forgets.
 */
export interface Disk {
  /** A loss of power may spoil the whole of each sector that is being written, also bytes that the write leaves as they are. */
  readonly sectorBytes: number
  /** Refuses a second user of the folder, in this process or another, until `close`. */
  lock(): Promise<void>
  list(): Promise<string[]>
  /** Reads a whole file, or its first `bytes`. */
  read(name: string, bytes?: number): Promise<Buffer>
  open(name: string): Promise<DiskFile>
  /**
   * Makes a file of `bytes` zeroes. They are really allocated and synced, so that later syncs have
   * little to do. With `hurry` it is a segment: it is written in whole sectors, each write behind the one before. Nobody waits for it until `hurry` is
   * aborted, so the disk is left to others most of the time.
   */
  create(name: string, bytes: number, hurry?: AbortSignal): Promise<DiskFile>
  /** A new name is durable only after `syncDir`. */
  rename(from: string, to: string): Promise<void>
  remove(name: string): Promise<void>
  syncDir(): Promise<void>
  close(): Promise<void>
}

/** Resolves when the bytes are on the disk, together with everything written to the file before. */
export function writeSynced(file: DiskFile, bytes: Uint8Array, position: number): Promise<void> {
  return new Promise<void>((resolve, reject) => {
    file.write(bytes, position, (error) => {
      if (error === null) resolve()
      else reject(error)
    })
  }).then(() => synced(file))
}

/**
 * Resolves when everything is on the disk that this process, or one before it, has written to the
 * file.
 */
export function synced(file: DiskFile): Promise<void> {
  return new Promise((resolve, reject) => {
    file.sync((error) => {
      if (error === null) resolve()
      else reject(error)
    })
  })
}
