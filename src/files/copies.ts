import { lstat, readdir, rename, rm, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { setImmediate as nextTurn } from 'node:timers/promises'
import type { FileId } from '../ids/file-id.ts'
import { parseFileUrl } from '../ids/file-id.ts'
import type { GroupId } from '../ids/group-id.ts'
import { partitionOf } from '../ids/routing-key.ts'
import { makeFolderInBackground } from '../store/make-folder.ts'
import { syncPathInBackground } from '../store/sync-path.ts'
import { CopyDisk } from './copy-disk.ts'
import { CopyDamaged } from './copy-format.ts'
import { CopyReader } from './copy-reader.ts'
import type { ReadOptions } from './copy-reader.ts'
import { CopyWriter } from './copy-writer.ts'
import type { Known } from './copy-writer.ts'

const coming = 'coming'
/** Names of copies that are parsed in one turn of the event loop. Each takes about 1 µs. */
const namesPerTurn = 4_096

/**
 * The copies on this node's disk: complete ones as `PARTITION/ID`, others as `coming/…`. One rename
 * puts a copy in its place, so no half copy is ever there. Until it is synced there, the empty file `coming/….ID` says so to
 * the next start. That one need not be synced: what a loss of power leaves is on the disk.
 */
export class Copies {
  readonly #root: string
  readonly #count: number
  /** Partitions of which this node may have copies. */
  readonly #partitions: Set<GroupId>
  /** Copies that are being put in their places, by the paths that they had. */
  readonly #placing = new Map<string, FileId>()
  readonly disk: CopyDisk
  /** Called when a new copy is on disk in place of an old one. */
  onReplaced: (file: FileId) => void = () => undefined
  #made = 0
  #placed = 0

  private constructor(root: string, count: number, partitions: readonly GroupId[], disk: CopyDisk) {
    this.disk = disk
    this.#root = root
    this.#count = count
    this.#partitions = new Set(partitions)
  }

  /**
   * Opens the folder. Syncs the copies that the last run of this node had only put in their places, and removes
   * what else it left unfinished. `count`: of partitions.
   */
  static async open(
    root: string,
    count: number,
    disk: CopyDisk = new CopyDisk(null),
  ): Promise<Copies> {
    await makeFolderInBackground(root)
    // Others put things here, too: a disk of its own has `lost+found`.
    const numbers = (await readdir(root)).filter((name) => /^[1-9]\d*$/.test(name)).map(Number)
    const partitions = numbers.filter((it) => it <= count)
    const copies = new Copies(root, count, partitions, disk)
    for (const name of (await readdir(join(root, coming)).catch(nullIfMissing)) ?? []) {
      const file = parseFileUrl(name.split('.')[1] ?? '')
      if (file !== null && (await copies.has(file))) await copies.#sync(file)
    }
    await rm(join(root, coming), { recursive: true, force: true })
    await makeFolderInBackground(join(root, coming))
    return copies
  }

  /** Begins a copy. It has no place yet. `known`: see CopyWriter.create. */
  begin(known: Known = 'nothing'): Promise<CopyWriter> {
    return CopyWriter.create(join(this.#root, coming, String(++this.#made)), this.disk, known)
  }

  /**
   * Gives a finished copy its place. Resolves when both are on disk. It is moved before it is synced: so one commit
   * of the file system's journal does for all, and each may wait for what other programs write. A copy that a loss of
   * power leaves torn is found by its checksums; nobody was told that it is there. If a sync fails, the copy
   * is removed: it would look whole, and be counted, although the disk may lack it. A copy that is there already is replaced with more care.
   */
  async place(path: string, file: FileId): Promise<void> {
    if (await this.has(file)) return this.#replace(path, file)
    await this.disk.run(() => makeFolderInBackground(this.#folder(file)))
    const note = `${path}.${nameOf(file)}`
    await this.disk.orStop(() => writeFile(note, ''))
    this.#placing.set(path, file)
    try {
      await this.#move(path, file)
      await this.#sync(file)
    } finally {
      this.#placing.delete(path)
      await rm(note, { force: true })
    }
  }

  /**
   * The old copy may have the last good bytes of some block. So it goes only when the new one is on disk, and no failure
   * removes both.
   */
  async #replace(path: string, file: FileId): Promise<void> {
    await this.disk.run(() => syncPathInBackground(path))
    await this.#move(path, file)
    await this.disk.run(() => syncPathInBackground(this.#folder(file)))
    this.onReplaced(file)
  }

  async #move(path: string, file: FileId): Promise<void> {
    await this.disk.orStop(() => rename(path, this.#path(file)))
    this.#partitions.add(this.#partitionOf(file))
    this.#placed++
  }

  /** True: the copy may be in its place, but nobody may rely on it yet. */
  isUnsynced(file: FileId): boolean {
    return [...this.#placing.values()].includes(file)
  }

  async #sync(file: FileId): Promise<void> {
    for (const changed of [this.#path(file), this.#folder(file)]) {
      await this.disk.run(() => this.#syncOrRemove(changed, file))
    }
  }

  /** Removes before it rejects, because the error may end the node. */
  async #syncOrRemove(path: string, file: FileId): Promise<void> {
    try {
      await syncPathInBackground(path)
    } catch (error) {
      await this.remove(file).catch(() => undefined) // the error of the sync says more
      throw error
    }
  }

  /** Null if there is no copy. Rejects with CopyDamaged. */
  reader(file: FileId): Promise<CopyReader | null> {
    return CopyReader.open(this.#path(file))
  }

  /**
   * Content [from, to) of a copy; nothing if there is none. Throws CopyDamaged, also for a sound copy of another file.
   * `hash`: that of the manifest. Empty: the caller verifies what it gets.
   */
  async *read(
    file: FileId,
    { hash, from, to }: { readonly hash: string; readonly from: number; readonly to: number },
    options?: ReadOptions,
  ): AsyncGenerator<Buffer> {
    const reader = await this.reader(file)
    if (reader === null) return
    try {
      if (hash !== '' && reader.foot.hash !== hash) throw new CopyDamaged('it is of another file')
      yield* reader.read(from, to, options)
    } finally {
      await reader.close()
    }
  }

  /** May be called twice. Open readers go on reading. */
  remove(file: FileId): Promise<void> {
    return rm(this.#path(file), { force: true })
  }

  get partitions(): ReadonlySet<GroupId> {
    return this.#partitions
  }

  async of(partition: GroupId): Promise<Set<FileId>> {
    if (!this.#partitions.has(partition)) return new Set()
    const placed = this.#placed
    const names = (await readdir(join(this.#root, String(partition))).catch(nullIfMissing)) ?? []
    if (names.length === 0 && placed === this.#placed) this.#partitions.delete(partition)
    const files = new Set<FileId>()
    for (const [n, name] of names.entries()) {
      if (n > 0 && n % namesPerTurn === 0) await nextTurn()
      const file = parseFileUrl(name)
      if (file !== null) files.add(file)
    }
    return files
  }

  /** Also if the copy is damaged. */
  async has(file: FileId): Promise<boolean> {
    return (await lstat(this.#path(file)).catch(nullIfMissing)) !== null
  }

  #folder(file: FileId): string {
    return join(this.#root, String(this.#partitionOf(file)))
  }

  #partitionOf(file: FileId): GroupId {
    return partitionOf(file, this.#count)
  }

  #path(file: FileId): string {
    return join(this.#folder(file), nameOf(file))
  }
}

function nameOf(file: FileId): string {
  return file.slice(file.indexOf(':') + 1)
}

function nullIfMissing(error: NodeJS.ErrnoException): null {
  if (error.code === 'ENOENT') return null
  throw error
}
