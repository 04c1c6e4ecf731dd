import type { FileFacts } from '../chat/ask.ts'
import { type AtOnce, smallOnesAtOnce } from '../files/at-once.ts'
import { readIntact } from '../files/intact.ts'
import type { GroupId } from '../ids/group-id.ts'
import type { FileId } from '../ids/file-id.ts'
import type { UserId } from '../ids/user-id.ts'
import { someAtOnce } from '../limits.ts'
import { encodeEffects } from '../partition/effect.ts'
import type { Effect } from '../partition/effect.ts'
import type { Clock } from '../ports.ts'
import { chunksOf } from './chunks.ts'
import { refuseStranger } from './descent.ts'
import { eraseFromBackup, isErasedFile, writtenByAny } from './erase.ts'
import { hasItsHash } from './file-content.ts'
import { backupId } from './manifest.ts'
import type { ClusterName, Counts, BackupManifest, StoredFile } from './manifest.ts'
import { isSameCluster } from './other-clusters.ts'
import type { Repository } from './repository.ts'
import { countRow, erasedUserIn, fileIn, fileNamedIn, noteUnreadable } from './row-facts.ts'
import type { FileInRow } from './row-facts.ts'
import { backupFormat, BackupUnusable } from './seal.ts'

/** The moment of the cluster that a backup shows. */
export interface BackupSource {
  readonly at: number
  readonly heldMs: number
  /** What is left of a lost cluster. Missing: false. */
  readonly isRescued?: boolean
  readonly partitions: number
  /** Rows in the order of their keys, without the partition's prefix. */
  rows(partition: GroupId): AsyncIterable<readonly Effect[]>
  /** Damage with which a store behind the rows has gone on. Ask after they are read: that read may find it. `before`: that of the last backup. */
  damage?(before?: string): Promise<string | undefined>
  /** Parts of a file. They end early if it cannot be read. */
  file(file: FileId, facts: FileFacts): AsyncIterable<Buffer>
  /**
   * Waits a moment, and returns those of these unread files that the cluster has removed since the cut. Missing: nothing
   * changes here, so another try is of no use.
   */
  goneAfterPause?(files: readonly FileId[]): Promise<readonly FileId[]>
}

export interface BackupProgress {
  progress(counts: Counts, done: number, whole: number): void
}

/** Who makes a backup, and of which cluster. */
export interface BackupOrigin {
  readonly version: string
  /** Missing: a stopped node cannot say it. */
  readonly cluster?: ClusterName
  readonly secretVersion?: number
  readonly clock: Clock
}

interface FoundFile extends FileInRow {
  /** Counted from 0. */
  readonly partition: number
}

/** Partitions that a backup reads, or a restore writes, at the same time. */
export const partitionsAtOnce = 4
/** The same for files. So many bytes pass the slowest line, of 30 kB/s, before the shortest deadline, that of a bucket. */
export const filesAtOnce: AtOnce = { count: 8, bytes: 512 * 1024 }
/** Tries to read a file. Above: it comes from an older backup, or this one lacks it. */
const maxFileTries = 3

/**
 * Writes a backup. Chunks that the last one has are not written again, and the cluster is not asked for its
 * files: a file never changes.
 */
export async function createBackup(
  source: BackupSource,
  to: Repository,
  { clock, ...origin }: BackupOrigin,
  listener: BackupProgress,
): Promise<BackupManifest> {
  const began = clock.monotonic()
  const before = await lastBackup(to, source.at, origin.cluster)
  // What is left of a lost cluster may lack any account, and removes no backup.
  if (source.isRescued !== true) await refuseStranger(source, to)
  const counts: Counts = { users: 0, topics: 0, messages: 0, bytes: 0, addedBytes: 0 }
  const partitions: string[][] = Array.from({ length: source.partitions }, () => [])
  const put = async (content: Uint8Array): Promise<string> => {
    const { name, added } = await to.put(content)
    counts.bytes += content.length
    counts.addedBytes += added
    return name
  }
  const seen = new SeenRows(before?.erased)
  let done = 0
  await someAtOnce(partitionsAtOnce, [...partitions.keys()], async (i) => {
    for await (const rows of chunksOf(source.rows(i + 1))) {
      for (const row of rows) {
        countRow(row, counts)
        seen.take(row, i)
      }
      partitions[i]?.push(await put(encodeEffects(rows)))
      listener.progress(counts, done, partitions.length)
    }
    listener.progress(counts, ++done, partitions.length)
  })
  refuseEmpty(counts, before, to)
  const damage = await source.damage?.(before?.damage)
  const { erased, unreadable } = seen
  const wanted = [...seen.files.values()].filter((file) => !isErasedFile(file, erased))
  const { files, missingFiles } = await storeFiles(wanted, {
    source,
    before,
    to,
    put,
    counts,
    listener,
  })
  const manifest: BackupManifest = {
    format: backupFormat,
    id: backupId(source.at),
    at: source.at,
    tookMs: Math.round(clock.monotonic() - began),
    heldMs: source.heldMs,
    ...origin,
    counts,
    partitions,
    files,
    areFilesChecked: true,
    missingFiles,
    ...deletedAmong(wanted, seen.beingNamed),
    erased: [...erased].sort(),
    ...(unreadable.size > 0 && { unreadable: [...unreadable].sort() }),
    ...(source.isRescued === true && { isRescued: true }),
    ...(damage !== undefined && { damage }),
  }
  const cleaned = await withoutErased(manifest, seen, before, to)
  await to.refuseGaps(cleaned)
  await to.save(cleaned)
  // A rescue names no cluster, but the place must show that it has had a backup.
  if (origin.cluster !== undefined || before === null) await to.sign(origin.cluster ?? {})
  return cleaned
}

/** What a backup learns from its rows while it writes them. Partitions are counted from 0. */
class SeenRows {
  readonly files = new Map<FileId, FoundFile>()
  readonly erased = new Set<UserId>()
  readonly unreadable = new Set<string>()
  /** Files to which one more name is under way. */
  readonly beingNamed = new Set<string | null>()
  /** Partitions that still have something that a user wrote who was erased before the last backup. */
  readonly withTheirWords = new Set<number>()
  readonly #isTheirs: (row: Effect) => boolean

  constructor(erasedBefore: readonly UserId[] = []) {
    this.#isTheirs = writtenByAny(erasedBefore)
  }

  take(row: Effect, partition: number): void {
    noteUnreadable(row, this.unreadable)
    const user = erasedUserIn(row)
    if (user !== null) this.erased.add(user)
    if (this.#isTheirs(row)) this.withTheirWords.add(partition)
    const file = fileIn(row)
    if (file !== null) this.files.set(file.id, { ...file, partition })
    this.beingNamed.add(fileNamedIn(row))
  }
}

/** A name that is under way may bring a deleted file back. */
function deletedAmong(
  files: readonly FoundFile[],
  beingNamed: ReadonlySet<string | null>,
): Pick<BackupManifest, 'deletedFiles'> {
  const deleted = files.filter(({ id, isDeleted }) => isDeleted === true && !beingNamed.has(id))
  return deleted.length === 0 ? {} : { deletedFiles: deleted.map(({ id }) => id).sort() }
}

interface FileWork {
  readonly source: BackupSource
  readonly before: BackupManifest | null
  readonly to: Repository
  readonly put: (content: Uint8Array) => Promise<string>
  readonly counts: Counts
  readonly listener: BackupProgress
}

/** Each file comes from the last backup, or else from the cluster, or else from any older backup. */
async function storeFiles(
  wanted: readonly FoundFile[],
  { source, before, to, put, counts, listener }: FileWork,
): Promise<Pick<BackupManifest, 'files' | 'missingFiles'>> {
  const missing = new Map(wanted.map((file) => [file.id, file]))
  const stored = new Map<FileId, StoredFile>()
  let { bytes } = counts // `put` also counts the parts of tries that fail
  const take = (file: StoredFile | null): void => {
    const found = file === null ? undefined : missing.get(file.id)
    if (file === null || found === undefined) return
    missing.delete(file.id)
    const { uid, facts, needsLogin } = found
    stored.set(file.id, { ...file, uid, at: facts.at, needsLogin })
    bytes += file.size
    listener.progress({ ...counts, bytes }, stored.size, wanted.length)
  }
  const takeFrom = async (older: BackupManifest): Promise<void> => {
    for (const file of older.files) {
      if (!missing.has(file.id) || !(await to.has(file.chunks))) continue
      if (older.areFilesChecked === true || (await hasItsHash(file, to))) take(file)
    }
  }
  const sizeOf = ({ facts }: FoundFile): number => facts.size
  if (before !== null) await to.ifUsable(before.id, takeFrom)
  for (let tries = 0; tries < maxFileTries; tries++) {
    await smallOnesAtOnce(filesAtOnce, [...missing.values()], sizeOf, async ({ id, facts }) => {
      take(await copyFile(source, id, facts, put))
      to.onStep()
    })
    if (missing.size === 0 || source.goneAfterPause === undefined) break
    for (const id of await source.goneAfterPause([...missing.keys()])) missing.delete(id)
  }
  // So no old backup has the last copy of a file, and each may go when its time has come.
  for (const id of missing.size === 0 ? [] : await to.ids()) {
    await to.ifUsable(id, async (older) => {
      if (!older.files.some((file) => missing.has(file.id))) return
      to.knows(older, source.at)
      await to.forgetMissing()
      await takeFrom(older)
    })
  }
  counts.bytes = bytes
  const files = wanted.flatMap(({ id }) => stored.get(id) ?? []) // not in the order in which they came
  return { files, missingFiles: [...missing.keys()] }
}

/** For where `refuseStranger` has not looked, or could read nothing. An empty backup would count as the newest. */
function refuseEmpty(counts: Counts, before: BackupManifest | null, to: Repository): void {
  if (counts.users > 0 || before === null || before.counts.users === 0) return
  throw new BackupUnusable(
    `the cluster is empty, and the backups in ${to.storage.name} are not. Restore one of them, or give this cluster a place of its own`,
  )
}

/**
 * Files and rows of an erased user leave the cluster only after a while, and no later backup looks at this one again. So all of it
 * is searched if somebody was erased since the last one, and otherwise the partitions that still have files or words of theirs.
 */
function withoutErased(
  manifest: BackupManifest,
  { erased: users, files, withTheirWords }: SeenRows,
  before: BackupManifest | null,
  at: Repository,
): Promise<BackupManifest> {
  const isOwn = isSameCluster(manifest.cluster, before?.cluster) !== false
  const known = new Set(isOwn ? before?.erased : [])
  const isAnyNew = [...users].some((user) => !known.has(user))
  const theirs = [...files.values()].filter((file) => isErasedFile(file, users))
  const suspects = new Set([...withTheirWords, ...theirs.map(({ partition }) => partition)])
  return eraseFromBackup(manifest, at, users, (it) => isAnyNew || suspects.has(it))
}

/** The backup on which the next one builds. Null: there is none. Throws BackupUnusable if it is of another cluster. */
async function lastBackup(
  at: Repository,
  now: number,
  cluster: ClusterName | undefined,
): Promise<BackupManifest | null> {
  const ids = await at.ids()
  const last = ids.findLast((id) => id <= backupId(now)) ?? ids.at(-1)
  if (last === undefined) {
    await at.takeUpEarlierTries()
    return null
  }
  const before = await at.manifest(last)
  const earlier = before.cluster
  if (cluster !== undefined && earlier !== undefined && earlier.id !== cluster.id) {
    throw new BackupUnusable(
      `${at.storage.name} has backups of another cluster (${earlier.name}). Give each a place of its own, or --keep would remove those of the other. To take erased users out of these: flotilla backup erase PLACE`,
    )
  }
  at.knows(before, now)
  await at.forgetMissing()
  return before
}

/** Null: the source has not given all of it, or other bytes than were uploaded. */
async function copyFile(
  source: BackupSource,
  id: FileId,
  facts: FileFacts,
  put: (content: Uint8Array) => Promise<string>,
): Promise<StoredFile | null> {
  const chunks: string[] = []
  const keep = async (part: Uint8Array): Promise<number> => chunks.push(await put(part))
  const isRight = await readIntact(source.file(id, facts), facts, keep)
  const { size, type, hash } = facts
  return isRight ? { id, size, type, hash, chunks } : null
}

/** The `damage` of the newest backup up to that moment. */
export async function lastDamage(at: Repository, now: number): Promise<string | undefined> {
  const last = (await at.ids()).findLast((id) => id <= backupId(now))
  return last === undefined ? undefined : (await at.ifUsable(last, (it) => it))?.damage
}
