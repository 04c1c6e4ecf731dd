import { existsSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import type { FileFacts } from '../chat/ask.ts'
import { Bucket, readS3Settings } from '../files/bucket.ts'
import { Copies } from '../files/copies.ts'
import { keeperFile } from '../files/file-store.ts'
import { objectKey } from '../files/s3-store.ts'
import type { FileId } from '../ids/file-id.ts'
import { groupPrefix } from '../ids/group-id.ts'
import type { GroupId } from '../ids/group-id.ts'
import { partitionOf } from '../ids/routing-key.ts'
import { decodeEffects } from '../partition/effect.ts'
import type { Effect } from '../partition/effect.ts'
import { PartitionRows } from '../partition/partition-rows.ts'
import { backupRange } from '../partition/rows.ts'
import type { Log } from '../store/log.ts'
import type { Store } from '../store/store.ts'
import type { BackupSource } from './create.ts'
import { unusable } from './storage.ts'

/** What is left of a node: its log and store, and its data folder for the files. */
export interface LeftNode {
  readonly data: string
  readonly log: Log
  readonly store: Store
}

/** Entries that are read at once. */
const entriesAtOnce = 256
/** Rows that are read at once, bytes. */
const pageBytes = 1024 * 1024
/** So much of a file is asked of a bucket at once, bytes. */
const partBytes = 4 * 1024 * 1024

/** False also for the folder of an older version, which does not say. */
export function keptFilesInBucket({ data }: LeftNode): boolean {
  const path = join(data, keeperFile)
  return existsSync(path) && readFileSync(path, 'utf8') === 'bucket'
}

/** `path`: as the option `file-s3`. Throws if that file cannot be used. */
export function bucketOfFiles(path: string): Bucket {
  return new Bucket(readS3Settings(path))
}

/**
 * What the folders of some nodes still have of a cluster that has lost its majority, as the source of a backup. For each partition it takes
 * the log that would win an election among them, with all of its entries: each of them may have been acknowledged. The partitions need not
 * be of one moment, and what only the lost nodes had is missing.
 */
export class Rescue implements BackupSource {
  readonly at: number
  readonly heldMs = 0
  readonly isRescued = true
  readonly partitions: number
  /** Partitions that none of the nodes has. */
  readonly missing: readonly GroupId[]
  readonly #best: ReadonlyMap<GroupId, LeftNode>
  readonly #copies: readonly Copies[]
  readonly #bucket: Bucket | null

  private constructor(
    at: number,
    partitions: number,
    best: ReadonlyMap<GroupId, LeftNode>,
    copies: readonly Copies[],
    bucket: Bucket | null,
  ) {
    this.at = at
    this.partitions = partitions
    this.#best = best
    this.#copies = copies
    this.#bucket = bucket
    const all = Array.from({ length: partitions }, (_, i) => i + 1)
    this.missing = all.filter((id) => !best.has(id))
  }

  /** `at`: now, wall time, ms. `bucket`: has the files that are in none of the folders; it is only read. */
  static async open(
    nodes: readonly LeftNode[],
    partitions: number,
    at: number,
    bucket: Bucket | null,
  ): Promise<Rescue> {
    const best = new Map<GroupId, LeftNode>()
    for (let id = 1; id <= partitions; id++) {
      const found = nodes.filter(({ log }) => !log.group(id).isNew).toSorted(byLastEntry(id))[0]
      if (found !== undefined) best.set(id, found)
    }
    const copies: Copies[] = []
    for (const { data } of nodes) copies.push(await Copies.open(join(data, 'files'), partitions))
    return new Rescue(at, partitions, best, copies, bucket)
  }

  async *rows(partition: GroupId): AsyncGenerator<readonly Effect[]> {
    const node = this.#best.get(partition)
    if (node === undefined) return
    const prefix = groupPrefix(partition)
    const newer = await newerRows(node, partition)
    const lt = Buffer.concat([prefix, backupRange.lt])
    let gte = Buffer.concat([prefix, backupRange.gte])
    let at = 0
    for (;;) {
      const page = await node.store.range({ gte, lt, maxBytes: pageBytes })
      const last = page.at(-1)
      const rows: Effect[] = []
      for (const [whole, value] of page) {
        const key = whole.subarray(prefix.length)
        while (at < newer.length && Buffer.compare(newer[at]!.key, key) < 0) rows.push(newer[at++]!)
        const isReplaced = at < newer.length && Buffer.compare(newer[at]!.key, key) === 0
        rows.push(isReplaced ? newer[at++]! : { key, value })
      }
      if (last === undefined) for (const row of newer.slice(at)) rows.push(row)
      yield rows.filter(({ value }) => value !== null)
      if (last === undefined) return
      gte = Buffer.concat([last[0], Buffer.of(0)])
    }
  }

  async *file(file: FileId, facts: FileFacts): AsyncGenerator<Buffer> {
    const { size } = facts
    for (const copies of this.#copies) {
      if (!(await isWhole(copies, file, size))) continue
      const reader = await copies.reader(file)
      if (reader === null) continue
      try {
        return yield* reader.read(0, size)
      } finally {
        await reader.close()
      }
    }
    if (this.#bucket === null) return
    yield* objectParts(this.#bucket, objectKey(partitionOf(file, this.partitions), file), facts)
  }
}

/**
 * Ends early if the object is gone or too short, so that the backup counts the file as missing.
 * Throws BackupUnusable if the bucket fails, because then the file may well be there.
 */
async function* objectParts(
  bucket: Bucket,
  key: string,
  { size }: FileFacts,
): AsyncGenerator<Buffer> {
  for (let from = 0; from < size; from += partBytes) {
    const to = Math.min(size, from + partBytes)
    const part = await bucket.readPart(key, from, to).catch(unusable)
    if (part?.length !== to - from) return
    yield part
  }
}

/** The copy that has everything which was ever committed among them comes first. */
function byLastEntry(id: GroupId): (a: LeftNode, b: LeftNode) => number {
  const last = ({ log }: LeftNode): readonly [number, number] => {
    const here = log.group(id)
    return [here.term(here.lastIndex()), here.lastIndex()]
  }
  return (a, b) => {
    const [[termA, indexA], [termB, indexB]] = [last(a), last(b)]
    return termB - termA || indexB - indexA
  }
}

/** The rows that entries of the log change and the store does not have yet, in the order of their keys. */
async function newerRows({ log, store }: LeftNode, id: GroupId): Promise<Effect[]> {
  const here = log.group(id)
  const end = here.lastIndex() + 1
  // After a loss of power, the store may lack rows that its applied index promises.
  const applied = store.doubtful ? 0 : await PartitionRows.readApplied(id, store)
  const rows = new Map<string, Effect>()
  for (let at = Math.max(applied + 1, here.firstIndex()); at < end;) {
    const to = Math.min(end, at + entriesAtOnce)
    await log.load(id, at, to)
    const entries = here.entries(at, to, pageBytes)
    for (const { kind, data } of entries) {
      if (kind !== 'normal' || data.length === 0) continue
      for (const row of decodeEffects(data, new Uint8Array(0))) {
        rows.set(Buffer.from(row.key).toString('latin1'), row)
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

async function isWhole(copies: Copies, file: FileId, size: number): Promise<boolean> {
  try {
    const reader = await copies.reader(file)
    if (reader === null) return false
    let bytes = 0
    for await (const part of reader.read(0, size)) bytes += part.length
    await reader.close()
    return bytes === size
  } catch (error) {
    if (error instanceof Error && error.name === 'CopyDamaged') return false
    throw error
  }
}
