import { randomInt } from 'node:crypto'
import { basename } from 'node:path'
import { setTimeout as pause } from 'node:timers/promises'
import { NewerFormat, refuseNewer } from '../errors.ts'
import type { Clock } from '../ports.ts'
import { endingWith } from './ending-with.ts'
import { backupTime, futureText, isInFuture } from './manifest.ts'
import type { BackupManifest, ClusterName } from './manifest.ts'
import { backupFormat, BackupUnusable, damaged, PlaceFailed } from './seal.ts'
import type { Seal } from './seal.ts'
import type { BackupStorage } from './storage.ts'

const manifestFolder = 'backups'
const chunkFolder = 'chunks'
/** A chunk, or its draft. The place may be a folder or bucket in which another program has `chunks`, too. */
const ownChunk = new RegExp(`^${chunkFolder}/([0-9a-f]{2})/\\1[0-9a-f]{62}[^/]*$`)
const markPath = 'running'
/** Names a disk of the cluster that has made the last backup. Nodes read this, because manifests are large and may be encrypted. */
const diskPath = 'made-by'
/** A backup whose mark is as far from now as that has died, ms. */
const deadAfterMs = 5 * 60_000
/** Longer than it takes to write a mark, ms. */
const settleMs = 300
/** A chunk that new backups take over is read back once in this time, ms. */
const readBackEveryMs = 30 * 86_400_000

/**
 * The backups in one place. Their content is in chunks, which are named by what they hold: what has not changed since
 * the last backup is there already, and each backup is complete without the others. A backup exists as soon as its manifest does.
 */
export class Repository {
  readonly storage: BackupStorage
  /** Backups that `ifUsable` has passed over and that are still there, with the reason. The caller must tell of them. */
  readonly unusable = new Map<string, string>()
  /** Of those, the ones that the place has failed to give, and that may well be whole. */
  readonly notGiven = new Map<string, PlaceFailed>()
  /** Paths of the chunks that were read, for whatever reason, and were damaged. The caller should tell of them. */
  readonly rotten = new Set<string>()
  /** Called whenever the work gets on; throws if it is to stop. Renewing the mark does not count: that goes on beside a call that hangs. */
  readonly onStep: () => void
  readonly #seal: Seal
  /** Chunks that are known to be there. */
  readonly #known = new Set<string>()
  /** Chunks whose turn to be read back has come. */
  readonly #due = new Set<string>()
  /** False once the place has failed to give one of them. The others wait for their next turn. */
  #readsBack = true
  /**
   * Backups that this process has saved, or seen while it was `alone`, and has not removed. The list of a share or bucket may show
   * them late, and a share that is not mounted for a moment lists none.
   */
  readonly #seen = new Set<string>()
  /** How the mark of this process ends. Null: outside of `alone`. */
  #ownMark: string | null = null
  #stop: AbortSignal | undefined

  constructor(storage: BackupStorage, seal: Seal, onStep = (): void => {}) {
    this.storage = storage
    this.onStep = () => {
      this.#stop?.throwIfAborted()
      onStep()
    }
    this.#seal = seal
  }

  /** The ids of all backups, the oldest first. Within `alone` also those that the place has listed before, and lacks now. */
  async ids(): Promise<string[]> {
    const paths = await this.storage.list(manifestFolder)
    const ids = paths
      .map((path) => path.slice(manifestFolder.length + 1))
      .filter((id) => /^\d[\dTZ.-]*$/.test(id)) // neither unfinished ones, nor what a file manager has left
      .filter((id) => !Number.isNaN(backupTime(id))) // nor a copy with a number behind its name
      .sort()
    if (this.#ownMark === null) return ids
    for (const id of ids) this.#seen.add(id)
    return [...this.#seen].sort()
  }

  /** The backup that a person names: by its id, or as `latest`. Throws BackupUnusable, or NewerFormat. */
  async named(name: string, clock: Pick<Clock, 'now'>): Promise<BackupManifest> {
    return this.manifest(name === 'latest' ? ((await this.#latest(clock.now())) ?? name) : name)
  }

  /** Throws BackupUnusable, or NewerFormat. */
  async manifest(id: string): Promise<BackupManifest> {
    const path = `${manifestFolder}/${id}`
    const packed = await this.#read(path)
    if (packed === null) {
      const all = (await this.ids()).filter((it) => it !== id).join(', ')
      throw new BackupUnusable(
        all === ''
          ? `there are no backups in ${this.storage.name}. Is it the right place?`
          : `there is no backup ${id} in ${this.storage.name}. There are: ${all}`,
      )
    }
    const manifest = JSON.parse(
      (await this.#seal.unpack(packed, path)).toString(),
    ) as BackupManifest
    refuseNewer(`the backup ${id}`, manifest.format, backupFormat)
    return manifest
  }

  /** For work on many backups, which a damaged one must not end. Null: it has failed, and `unusable` says why. */
  async ifUsable<T>(
    id: string,
    use: (manifest: BackupManifest) => T | Promise<T>,
  ): Promise<T | null> {
    try {
      return await use(await this.manifest(id))
    } catch (error) {
      if (!(error instanceof BackupUnusable || error instanceof NewerFormat)) throw error
      this.unusable.set(id, error.message)
      if (error instanceof PlaceFailed) this.notGiven.set(id, error)
      return null
    }
  }

  /** What this backup holds needs not be written again. `now`: the moment of the backup that takes it over. */
  knows(manifest: BackupManifest, now: number): void {
    for (const chunk of chunksIn(manifest)) {
      this.#known.add(chunk)
      if (turnsOf(chunk, manifest.at) !== turnsOf(chunk, now)) this.#due.add(chunk)
    }
  }

  /**
   * For a place without backups. If it has never had one, its chunks are of tries that were broken off, and need not be written again.
   * Otherwise somebody has removed the backups, perhaps because those chunks are damaged.
   */
  async takeUpEarlierTries(): Promise<void> {
    if ((await this.#read(diskPath)) !== null) return
    for (const path of await this.storage.list(chunkFolder, this.onStep)) {
      const chunk = basename(path)
      if (path === pathOf(chunk)) this.#known.add(chunk)
    }
  }

  /** Chunks that somebody has removed, perhaps because they were damaged, are written again. */
  async forgetMissing(): Promise<void> {
    const there = new Set(await this.storage.list(chunkFolder, this.onStep))
    for (const chunk of this.#known) if (!there.has(pathOf(chunk))) this.#known.delete(chunk)
  }

  /** True if all of these chunks are known to be there. One whose turn has come is read back: if it has rotted, it would spoil all backups to come. */
  async has(chunks: readonly string[]): Promise<boolean> {
    for (const chunk of chunks) {
      if (this.#readsBack && this.#due.has(chunk) && this.#known.has(chunk))
        await this.#readBack(chunk)
    }
    return chunks.every((chunk) => this.#known.has(chunk))
  }

  /** Stores a chunk, if it is not there. Returns its name, and how many bytes it has added. */
  async put(content: Uint8Array): Promise<{ readonly name: string; readonly added: number }> {
    this.onStep()
    const name = this.#seal.nameOf(content)
    if (await this.has([name])) return { name, added: 0 }
    const packed = await this.#seal.pack(content)
    await this.storage.write(pathOf(name), packed)
    this.#known.add(name)
    return { name, added: packed.length }
  }

  /** Throws BackupUnusable if the chunk is missing or is not what it was; then `put` writes it again. */
  async get(name: string): Promise<Buffer> {
    this.#known.delete(name)
    this.#due.delete(name)
    const path = pathOf(name)
    const packed = await this.#read(path)
    if (packed === null) throw damaged(path)
    try {
      const content = await this.#seal.unpack(packed, path)
      if (this.#seal.nameOf(content) !== name) throw damaged(path)
      this.#known.add(name)
      return content
    } catch (error) {
      if (isDamage(error)) this.rotten.add(path)
      throw error
    }
  }

  /** Throws BackupUnusable if a chunk of this backup is not there. The mark is no lock: a write that has hung can put it back. */
  async refuseGaps(manifest: BackupManifest): Promise<void> {
    const there = new Set(await this.storage.list(chunkFolder, this.onStep))
    for (const path of new Set(chunksIn(manifest).map(pathOf))) {
      // The list of a share or bucket may show a new chunk late.
      if (there.has(path) || (await this.#read(path)) !== null) continue
      throw new BackupUnusable(
        `somebody has removed parts of this backup from ${this.storage.name} while it was written. Start again`,
      )
    }
  }

  /** From now on the backup exists. */
  async save(manifest: BackupManifest): Promise<void> {
    const packed = await this.#seal.pack(Buffer.from(JSON.stringify(manifest)))
    await this.#confirm()
    await this.storage.write(`${manifestFolder}/${manifest.id}`, packed)
    this.#seen.add(manifest.id)
  }

  /** Notes which cluster has made the last backup. */
  sign({ disk = '' }: Pick<ClusterName, 'disk'>): Promise<void> {
    return this.storage.write(diskPath, Buffer.from(disk))
  }

  /** True if the last backup is known to be of a cluster that has none of these disks. */
  async isOfAnother(disks: readonly string[]): Promise<boolean> {
    const disk = (await this.storage.read(diskPath))?.toString() ?? ''
    return disk !== '' && disks.length > 0 && !disks.includes(disk)
  }

  /**
   * Removes all backups but the newest `keep`, and what only they needed. Returns the ids of the removed ones. While a
   * manifest that stays cannot be read, all chunks stay: it may need any of them. `made`: the id of the one that was just
   * made. Nobody knows how old those with a later date are, so they stay and do not count. Nor do the `spared` ones.
   * If one is `notGiven`, all stay: nobody knows whose it is, or which has the last copy of a file. Call it within `alone`.
   */
  async prune(keep: number, made?: string, spared: readonly string[] = []): Promise<string[]> {
    const ids = await this.ids()
    const counted = ids.filter((id) => id <= (made ?? id) && !spared.includes(id))
    const old = this.notGiven.size > 0 ? [] : counted.slice(0, Math.max(0, counted.length - keep))
    const needed = new Set<string>()
    let isCertain = true
    for (const id of ids.filter((it) => !old.includes(it))) {
      const chunks = await this.ifUsable(id, chunksIn)
      if (chunks === null) isCertain = false
      else for (const chunk of chunks) needed.add(pathOf(chunk))
    }
    for (const id of old) {
      await this.#remove(`${manifestFolder}/${id}`)
      this.unusable.delete(id)
      this.#seen.delete(id)
    }
    if (!isCertain) return old
    for (const path of await this.storage.list(chunkFolder, this.onStep)) {
      if (!needed.has(path) && ownChunk.test(path)) await this.#remove(path)
    }
    for (const chunk of this.#known) if (!needed.has(pathOf(chunk))) this.#known.delete(chunk)
    return old
  }

  /**
   * Runs `write` while no other backup is written here, because one removes what the other counts on. The mark is renewed all the
   * time, so that of a process that has died stands in nobody's way for long. After `stop` the next step throws its reason.
   */
  async alone<T>(
    clock: Pick<Clock, 'now'>,
    write: () => Promise<T>,
    stop?: AbortSignal,
  ): Promise<T> {
    const mark = await this.storage.read(markPath)
    const seenAt = mark === null ? -Infinity : Number(mark.toString())
    if (Math.abs(clock.now() - seenAt) < deadAfterMs) {
      throw this.#busy()
    }
    const own = `.${randomInt(2 ** 40)}` // behind the point, so that who reads the time reads past it
    const renew = (): Promise<void> =>
      this.storage.write(markPath, Buffer.from(`${clock.now()}${own}`))
    await renew()
    await pause(settleMs)
    // Two that began at the same moment have both found no mark. The last to write one goes on.
    if (!(await this.#isMarked(own))) throw this.#busy()
    this.#ownMark = own
    this.#stop = stop
    let renewal = Promise.resolve()
    const renewing = setInterval(() => {
      // If the place cannot be written or is lost, the backup itself fails with the reason.
      renewal = this.#confirm()
        .then(renew)
        .catch(() => undefined)
    }, deadAfterMs / 5)
    return await endingWith(write, async () => {
      clearInterval(renewing)
      await renewal
      this.#ownMark = null
      if (await this.#isMarked(own)) await this.storage.remove(markPath)
    })
  }

  /** Throws BackupUnusable if only some are dated in the future: that depends on which clock is wrong. */
  async #latest(now: number): Promise<string | undefined> {
    const ids = await this.ids()
    const past = ids.findLast((id) => !isInFuture(backupTime(id), now))
    if (past === undefined || past === ids.at(-1)) return ids.at(-1)
    throw new BackupUnusable(
      `nobody knows which backup is the latest, so name one; by this clock it is ${past}. Some ${futureText(ids, now)}`,
    )
  }

  async #isMarked(own: string): Promise<boolean> {
    return (await this.storage.read(markPath))?.toString().endsWith(own) === true
  }

  /**
   * A process that stood still, or could not reach the place, is taken for dead. What it knows of the place is worthless then:
   * chunks that it counts on may be gone, and others may be needed. So this comes before every step that can harm a backup.
   */
  async #confirm(): Promise<void> {
    if (this.#ownMark === null || (await this.#isMarked(this.#ownMark))) return
    throw new BackupUnusable(
      `this backup was taken for dead, and another one may have used ${this.storage.name} meanwhile. Start again`,
    )
  }

  async #readBack(chunk: string): Promise<void> {
    try {
      await this.get(chunk)
    } catch (error) {
      if (error instanceof PlaceFailed) this.#readsBack = false
      else if (isDamage(error)) {
        await this.#confirm() // a share that is not mounted lacks the mark, too
        this.rotten.add(pathOf(chunk))
      } else throw error
    }
  }

  #read(path: string): Promise<Buffer | null> {
    this.onStep()
    return this.storage.read(path)
  }

  async #remove(path: string): Promise<void> {
    this.onStep()
    await this.#confirm()
    await this.storage.remove(path)
  }

  #busy(): BackupUnusable {
    return new BackupUnusable(
      `another backup is being written to ${this.storage.name}. Wait for it; if it has died, try again in ${deadAfterMs / 60_000} minutes, or remove the file "${markPath}" there`,
    )
  }
}

/**
 * What is wrong with a chunk of this backup, by the error of `get`. Throws that again if the chunk may well be whole: the place
 * has failed, or lacks the manifest, too, as a share does that is not mounted.
 */
export async function damageIn(
  { id }: BackupManifest,
  at: Repository,
  error: unknown,
): Promise<string> {
  if (!isDamage(error) || !(await at.ids()).includes(id)) throw error
  return error.message
}

/** For an error of `get`. A newer format than the manifest has is a flipped bit. */
function isDamage(error: unknown): error is Error {
  if (error instanceof PlaceFailed) return false
  return error instanceof BackupUnusable || error instanceof NewerFormat
}

function chunksIn({ partitions, files }: BackupManifest): string[] {
  return [...partitions.flat(), ...files.flatMap((file) => file.chunks)]
}

/** How many turns to be read back a chunk has had by this time. Its name spreads the turns of all chunks evenly. */
function turnsOf(chunk: string, time: number): number {
  return Math.floor(time / readBackEveryMs + parseInt(chunk.slice(0, 8), 16) / 2 ** 32)
}

function pathOf(chunk: string): string {
  return `${chunkFolder}/${chunk.slice(0, 2)}/${chunk}`
}
