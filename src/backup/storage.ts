import { open, readdir, readFile, rename, rm, stat } from 'node:fs/promises'
import { dirname, join, resolve } from 'node:path'
import { asError, isNoSpace } from '../errors.ts'
import { Bucket, BucketFailed, readS3Settings } from '../files/bucket.ts'
import { makeFolderInBackground } from '../store/make-folder.ts'
import { syncNameInBackground } from '../store/sync-path.ts'
import { PlaceFailed } from './seal.ts'

/**
 * Where backups are kept. Names are paths with `/`. Every method throws PlaceFailed if the place cannot be used, and other
 * errors if it is full. Only bytes that were read prove damage: a share says EIO also when its server is late.
 */
export interface BackupStorage {
  /** How people name it. */
  readonly name: string
  /** Null: there is no such thing. */
  read(path: string): Promise<Buffer | null>
  /** What was there is replaced. It appears whole or not at all, and is on disk when this resolves. */
  write(path: string, bytes: Uint8Array): Promise<void>
  /** The paths of everything below a folder. `onStep` is called on the way, where that takes a request for each. */
  list(folder: string, onStep?: () => void): Promise<string[]>
  /** When this resolves, no loss of power brings it back. May be called twice. */
  remove(path: string): Promise<void>
}

/** `s3:FILE` is a bucket, and FILE holds its settings like that of `file-s3`. Anything else is a folder. */
export function openStorage(place: string): BackupStorage {
  return place.startsWith('s3:')
    ? new BucketStorage(place, readS3Settings(place.slice('s3:'.length)))
    : new FolderStorage(resolve(place))
}

class FolderStorage implements BackupStorage {
  readonly name: string
  #made = 0

  constructor(folder: string) {
    this.name = folder
  }

  read(path: string): Promise<Buffer | null> {
    return readFile(join(this.name, path)).catch(nullIfMissing).catch(this.#refuse)
  }

  write(path: string, bytes: Uint8Array): Promise<void> {
    return this.#write(join(this.name, path), bytes).catch(this.#refuse)
  }

  async #write(whole: string, bytes: Uint8Array): Promise<void> {
    const draft = `${whole}.${process.pid}-${++this.#made}.part`
    await makeFolderInBackground(dirname(whole))
    try {
      const file = await open(draft, 'w', 0o600)
      try {
        await file.writeFile(bytes)
        await file.datasync()
      } finally {
        await file.close()
      }
      await rename(draft, whole)
    } catch (error) {
      await rm(draft, { force: true })
      throw error
    }
    await syncNameInBackground(whole)
  }

  async list(folder: string, onStep?: () => void): Promise<string[]> {
    const whole = join(this.name, folder)
    const found = readdir(whole, { recursive: true }).catch(nullIfMissing).catch(this.#refuse)
    const names = (await found) ?? []
    const files: string[] = []
    for (const name of names) {
      // Whoever writes a backup renames and removes files meanwhile.
      const facts = await stat(join(whole, name)).catch(nullIfMissing).catch(this.#refuse)
      if (facts?.isFile() === true) files.push(`${folder}/${name}`)
      onStep?.()
    }
    return files
  }

  remove(path: string): Promise<void> {
    return this.#remove(join(this.name, path)).catch(this.#refuse)
  }

  async #remove(whole: string): Promise<void> {
    await rm(whole, { force: true })
    await syncNameInBackground(whole).catch(nullIfMissing)
  }

  readonly #refuse = (error: unknown): never => {
    if (isNoSpace(error)) throw error
    const why = asError(error).message
    const cure = cureFor((error as NodeJS.ErrnoException).code, this.name)
    throw new PlaceFailed(`${this.name} cannot be used for backups: ${why}. ${cure}`)
  }
}

function cureFor(code: string | undefined, folder: string): string {
  const another = 'Name a folder in which this user may write'
  if (code === 'EIO') return 'Look at its disk, or at the share and its server'
  if (code === 'EROFS') {
    return 'A service of systemd writes where ReadWritePaths says: docs/operating/backup.md'
  }
  if (code !== 'EACCES') return another
  return `${another}. If somebody has made a backup there as root, give it to the user who makes the others: chown -R USER ${folder}`
}

class BucketStorage implements BackupStorage {
  readonly name: string
  readonly #bucket: Bucket

  constructor(name: string, settings: ReturnType<typeof readS3Settings>) {
    this.name = name
    this.#bucket = new Bucket(settings)
  }

  read(path: string): Promise<Buffer | null> {
    return this.#bucket.readWhole(path).catch(unusable)
  }

  write(path: string, bytes: Uint8Array): Promise<void> {
    return this.#bucket.put(path, bytes, 'application/octet-stream').catch(unusable)
  }

  list(folder: string): Promise<string[]> {
    return this.#bucket.list(`${folder}/`).catch(unusable)
  }

  remove(path: string): Promise<void> {
    return this.#bucket.remove(path).catch(unusable)
  }
}

export function unusable(error: unknown): never {
  throw error instanceof BucketFailed ? new PlaceFailed(error.message) : error
}

function nullIfMissing(error: NodeJS.ErrnoException): null {
  if (error.code === 'ENOENT') return null
  throw error
}
