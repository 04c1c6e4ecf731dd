import { existsSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import type { FileFacts } from '../chat/ask.ts'
import { isDiskFailure } from '../errors.ts'
import { Bucket, readS3Settings } from '../files/bucket.ts'
import { Copies } from '../files/copies.ts'
import { CopyDamaged } from '../files/copy-format.ts'
import { keeperFile } from '../files/file-store.ts'
import { objectKey } from '../files/s3-store.ts'
import type { FileId } from '../ids/file-id.ts'
import { groupPrefix } from '../ids/group-id.ts'
import type { GroupId } from '../ids/group-id.ts'
import { partitionOf } from '../ids/routing-key.ts'
import { decodeEffects } from '../partition/effect.ts'
import type { Effect } from '../partition/effect.ts'
import { completeSuffix } from '../partition/restore-marks.ts'
import { backupRange, restoringKey } from '../partition/rows.ts'
import type { BackupSource } from './create.ts'
import { chooseSource, isDoubtful, isOutdated } from './rescue-source.ts'
import type { SourceChoice, LeftFolder, RescueSource } from './rescue-source.ts'
import { keyText } from './row-facts.ts'
import { unusable } from './storage.ts'

/** Entries that are read at once. */
const entriesAtOnce = 256
/** Rows that are read at once, bytes. */
const pageBytes = 1024 * 1024
/** So much of a file is asked of a bucket at once, bytes. */
const partBytes = 4 * 1024 * 1024

/** Where the node kept files. The folder of an older version does not say, nor does one that was set aside. */
export function filesKeptBy({ data }: LeftFolder): string | undefined {
  const path = join(data, keeperFile)
  return existsSync(path) ? readFileSync(path, 'utf8') : undefined
}

/** `path`: as the option `file-s3`. Throws if that file cannot be used. */
export function bucketOfFiles(path: string): Bucket {
  return new Bucket(readS3Settings(path))
}

/**
 * What the folders of some nodes still have of a cluster that has lost its majority, as the source of a backup. Of the log that
 * is chosen for a partition all entries count: each of them may have been acknowledged. The partitions need not
 * be of one moment, and what only the lost nodes had is missing.
 */
export class Rescue implements BackupSource {
  readonly at: number
  readonly heldMs = 0
  readonly isRescued = true
  readonly partitions: number
  /** Partitions that none of the folders has. */
  readonly missing: readonly GroupId[]
  /** Partitions of which rows may be missing anywhere. */
  readonly doubtful: readonly GroupId[]
  /** Partitions that come only from a store which its node has replaced since. */
  readonly outdated: readonly GroupId[]
  /** Partitions that have only some rows of a restore, with the id of its backup. */
  readonly halfRestored = new Map<GroupId, string>()
  /** Of partition 1, 2, and so on. */
  readonly #choices: readonly SourceChoice[]
  readonly #copies: readonly Copies[]
  readonly #bucket: Bucket | null

  private constructor(
    at: number,
    choices: readonly SourceChoice[],
    copies: readonly Copies[],
    bucket: Bucket | null,
  ) {
    this.at = at
    this.partitions = choices.length
    this.#choices = choices
    this.#copies = copies
    this.#bucket = bucket
    this.missing = this.#where(({ source }) => source === null)
    this.doubtful = this.#where(({ source }) => source !== null && isDoubtful(source))
    this.outdated = this.#where(({ source }) => source !== null && isOutdated(source))
  }

  /** `at`: now, wall time, ms. `bucket`: has the files that are in none of the folders; it is only read. */
  static async open(
    folders: readonly LeftFolder[],
    partitions: number,
    at: number,
    bucket: Bucket | null,
  ): Promise<Rescue> {
    const choices: SourceChoice[] = []
    for (let id = 1; id <= partitions; id++) choices.push(await chooseSource(folders, id))
    const copies: Copies[] = []
    for (const files of folders.map(({ data }) => join(data, 'files'))) {
      if (existsSync(files)) copies.push(await Copies.open(files, partitions))
    }
    const rescue = new Rescue(at, choices, copies, bucket)
    for (const [i, { source }] of choices.entries()) {
      const mark = source === null ? undefined : await restoreMarkIn(source, i + 1)
      if (mark?.endsWith(completeSuffix) === false) rescue.halfRestored.set(i + 1, mark)
    }
    return rescue
  }

  async damage(): Promise<string | undefined> {
    return this.#choices.flatMap(({ source }) => source?.rows?.store.damage ?? [])[0]
  }

  /** Partitions in which log and store of that folder do not fit together. */
  misfitsIn(data: string): GroupId[] {
    return this.#where(({ misfits }) => misfits.includes(data))
  }

  /** Partitions that are taken from the store of that folder, without any log. */
  aloneFrom(data: string): GroupId[] {
    return this.#where(({ source }) => source?.log === null && source.rows?.folder.data === data)
  }

  #where(holds: (choice: SourceChoice) => boolean): GroupId[] {
    return this.#choices.flatMap((choice, at) => (holds(choice) ? [at + 1] : []))
  }

  async *rows(partition: GroupId): AsyncGenerator<readonly Effect[]> {
    const source = this.#choices[partition - 1]?.source ?? null
    if (source === null) return
    const prefix = groupPrefix(partition)
    const newer = await newerRows(source, partition)
    const lt = Buffer.concat([prefix, backupRange.lt])
    let gte = Buffer.concat([prefix, backupRange.gte])
    let at = 0
    for (;;) {
      const page = (await source.rows?.store.range({ gte, lt, maxBytes: pageBytes })) ?? []
      const last = page.at(-1)
      const rows: Effect[] = []
      for (const [whole, value] of page) {
        const key = whole.subarray(prefix.length)
        while (at < newer.length && Buffer.compare(newer[at]!.key, key) < 0) rows.push(newer[at++]!)
        const isReplaced = at < newer.length && Buffer.compare(newer[at]!.key, key) === 0
        rows.push(isReplaced ? newer[at++]! : { key, value })
      }
      if (last === undefined) for (const row of newer.slice(at)) rows.push(row)
      yield rows.filter((row) => row.value !== null && !isRestoreMark(row))
      if (last === undefined) return
      gte = Buffer.concat([last[0], Buffer.of(0)])
    }
  }

  /** Each folder goes on where the one before has ended. One that has failed at one place may have what follows. */
  async *file(file: FileId, facts: FileFacts): AsyncGenerator<Buffer> {
    let at = 0
    for (let before = -1; before < at && at < facts.size;) {
      before = at
      for (const copies of this.#copies) {
        for await (const block of soundBlocks(copies, file, facts, at)) {
          at += block.length
          yield block
        }
      }
    }
    if (this.#bucket === null) return
    const key = objectKey(partitionOf(file, this.partitions), file)
    yield* objectParts(this.#bucket, key, at, facts.size)
  }
}

/**
 * Ends early if the object is gone or too short, so that the backup counts the file as missing.
 * Throws BackupUnusable if the bucket fails, because then the file may well be there.
 */
async function* objectParts(
  bucket: Bucket,
  key: string,
  first: number,
  size: number,
): AsyncGenerator<Buffer> {
  for (let from = first; from < size; from += partBytes) {
    const to = Math.min(size, from + partBytes)
    const part = await bucket.readPart(key, from, to).catch(unusable)
    if (part?.length !== to - from) return
    yield part
  }
}

function isRestoreMark({ key }: Effect): boolean {
  return Buffer.compare(key, restoringKey) === 0
}

/** Undefined: no restore was under way in this partition. */
async function restoreMarkIn(source: RescueSource, id: GroupId): Promise<string | undefined> {
  const stored = await source.rows?.store.get(Buffer.concat([groupPrefix(id), restoringKey]))
  const { value = stored } = (await newerRows(source, id)).find(isRestoreMark) ?? {}
  return value ? Buffer.from(value).toString() : undefined
}

/** The rows that entries of the log change and the store does not have yet, in the order of their keys. */
async function newerRows({ log, rows: stored }: RescueSource, id: GroupId): Promise<Effect[]> {
  if (log === null) return []
  const here = log.group(id)
  const end = here.lastIndex() + 1
  // After a loss of power, the store may lack rows that its applied index promises.
  const applied = stored === null || stored.isDoubtful ? 0 : stored.applied
  const rows = new Map<string, Effect>()
  for (let at = Math.max(applied + 1, here.firstIndex()); at < end;) {
    const to = Math.min(end, at + entriesAtOnce)
    await log.load(id, at, to)
    const entries = here.entries(at, to, pageBytes)
    for (const { kind, data } of entries) {
      if (kind !== 'normal' || data.length === 0) continue
      for (const row of decodeEffects(data, new Uint8Array(0))) {
        rows.set(keyText(row.key), row)
      }
    }
    at += entries.length
  }
  const inRange = [...rows.values()].filter(
    ({ key }) =>
      Buffer.compare(key, backupRange.gte) >= 0 && Buffer.compare(key, backupRange.lt) < 0,
  )
  return inRange.sort((a, b) => Buffer.compare(a.key, b.key))
}

/** Ends at the first damage, or a bad sector. Other errors end the rescue, because the operator can cure them. */
async function* soundBlocks(
  copies: Copies,
  file: FileId,
  { hash, size }: FileFacts,
  from: number,
): AsyncGenerator<Buffer> {
  try {
    if (from < size) yield* copies.read(file, { hash, from, to: size })
  } catch (error) {
    if (!(error instanceof CopyDamaged || isDiskFailure(error))) throw error
  }
}
