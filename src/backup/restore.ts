import { leapAfter, leapRows } from '../chat/leap.ts'
import { smallOnesAtOnce } from '../files/at-once.ts'
import type { GroupId } from '../ids/group-id.ts'
import { someAtOnce } from '../limits.ts'
import { effectBytes, encodeEffects } from '../partition/effect.ts'
import type { Effect } from '../partition/effect.ts'
import { isEntityRow, isNameRow, restoringKey } from '../partition/rows.ts'
import type { PreparedRestore } from './backups.ts'
import { filesAtOnce, partitionsAtOnce } from './create.ts'
import type { BackupProgress } from './create.ts'
import { partsIn } from './file-content.ts'
import type { Counts, BackupManifest, StoredFile } from './manifest.ts'
import type { Mends } from './mending.ts'
import type { NewPlaces } from './new-places.ts'
import { partBytes } from './part-size.ts'
import type { Repository } from './repository.ts'
import { ChangedRows } from './changed-rows.ts'
import { completeMark } from './restorer.ts'
import { countRow, keyText, rowsIn } from './row-facts.ts'

/** An empty cluster that takes a backup. */
export interface RestoreTarget {
  /** Rejects if the cluster is not empty. */
  prepare(backup: string): Promise<PreparedRestore>
  /** Rows that should go into the next entry, bytes. Missing: as many as any part may have. */
  readonly entryBytes?: number
  /** `rows`: as in a Raft entry. */
  put(partition: GroupId, rows: Uint8Array): Promise<void>
  file(file: StoredFile, parts: AsyncIterable<Buffer>): Promise<void>
}

export interface RestoreOptions {
  readonly places: Pick<NewPlaces, 'of' | 'mail'>
  readonly mends?: Mends | undefined
  /** Numbers that each topic leaves out. If none is given: {@link leapAfter}, or fewer in a topic that has few left. */
  readonly leap?: number | undefined
  /** Wall time, ms. */
  readonly now: number
}

/** What a restore has written. */
export interface Restored extends Counts {
  /** Numbers that topics leave out, as in {@link RestoreOptions}. Null: an earlier run had written all rows, with its own leap. */
  readonly leap: number | null
}

/** Rows of one old partition may spread over thousands of new ones. After so many bytes all entries are sent, full or not. */
const gatheredBytes = 32 * partBytes.most
/** An entry below this size takes longer for its commit than for its way, bytes. */
const smallBytes = 16 * 1024
/** So many small entries travel in place of a large one, and share a sync. In all they need 12 of a node's 32 admin connections. */
const smallAtOnce = 3

/**
 * Writes a backup into an empty cluster. Returns what it has written. The cluster serves nobody until it is told to finish.
 * `manifest`: what `verifyBackup` has found usable, while `places` has seen all rows.
 */
export async function restoreBackup(
  manifest: BackupManifest,
  from: Repository,
  to: RestoreTarget,
  { places, mends, leap, now }: RestoreOptions,
  listener: BackupProgress,
): Promise<Restored> {
  const { partitions, files, id } = manifest
  const { partitions: count, isComplete } = await to.prepare(id)
  const counts: Counts = { users: 0, topics: 0, messages: 0, bytes: 0, addedBytes: 0 }
  if (isComplete) return { ...manifest.counts, leap: null }
  const all = Array.from({ length: count }, (_, i) => i + 1)
  const markAll = (text: string): Promise<void> => {
    const mark = encodeEffects([{ key: restoringKey, value: Buffer.from(text) }])
    return someAtOnce(partitionsAtOnce * smallAtOnce, all, (partition) => to.put(partition, mark))
  }
  await markAll(id)
  await to.prepare(id) // somebody else may have begun another restore at the same moment
  const gap = { by: leap ?? leapAfter(manifest.at, now), isExact: leap !== undefined, now }
  // An entry may arrive after its repetition, so no row is written with two values.
  const mended = new Set(mends?.rows.map(([, { key }]) => keyText(key)))
  const isKept = ({ key }: Effect): boolean =>
    isEntityRow(key) && !(isNameRow(key) && mended.has(keyText(key)))
  let done = 0
  await someAtOnce(partitionsAtOnce, [...partitions.entries()], async ([i, chunks]) => {
    const restored = new ChangedRows((name, rows) => leapRows(name, rows, gap))
    const writer = new RowWriter(to, (row) => places.of(i + 1, row))
    for (const chunk of chunks) {
      const rows = rowsIn(await from.get(chunk))
      for (const row of rows) {
        countRow(row, counts)
        counts.bytes += effectBytes(row)
      }
      // What partitions still have to tell each other comes last (new-places.ts).
      await writer.write(restored.take(rows.filter(isKept)))
      listener.progress(counts, done, partitions.length)
    }
    await writer.write(restored.end())
    await writer.flush()
    listener.progress(counts, ++done, partitions.length)
  })
  const placed = new Map(mends?.rows.map(([old, row]) => [row, places.of(old, row)]))
  const names = new RowWriter(to, (row) => placed.get(row) ?? null)
  await names.write([...placed.keys()])
  await names.flush()
  let sent = 0
  const send = async (file: StoredFile): Promise<void> => {
    await to.file(file, partsIn(file, from))
    counts.bytes += file.size
    listener.progress(counts, ++sent, files.length)
  }
  await smallOnesAtOnce(filesAtOnce, files, ({ size }) => size, send)
  await someAtOnce(partitionsAtOnce, [...places.mail(mends?.mail)], ([partition, rows]) =>
    writeRows(to, partition, rows),
  )
  // From here on a repeated restore writes nothing: outboxes are sent, and people change rows.
  await markAll(completeMark(id))
  return { ...counts, leap: gap.by }
}

/** Gathers rows into Raft entries of their partitions. */
class RowWriter {
  readonly #to: RestoreTarget
  readonly #placeOf: (row: Effect) => GroupId | null
  readonly #batches = new Map<GroupId, { rows: Effect[]; bytes: number }>()
  #gathered = 0

  constructor(to: RestoreTarget, placeOf: (row: Effect) => GroupId | null) {
    this.#to = to
    this.#placeOf = placeOf
  }

  async write(rows: readonly Effect[]): Promise<void> {
    for (const row of rows) {
      const partition = this.#placeOf(row)
      if (partition === null) continue
      const batch = this.#batches.get(partition) ?? { rows: [], bytes: 0 }
      this.#batches.set(partition, batch)
      batch.rows.push(row)
      batch.bytes += effectBytes(row)
      this.#gathered += effectBytes(row)
      if (this.#gathered >= gatheredBytes) await this.flush()
      else if (batch.bytes >= (this.#to.entryBytes ?? partBytes.most)) {
        this.#batches.delete(partition)
        await this.#to.put(partition, encodeEffects(batch.rows))
      }
    }
  }

  async flush(): Promise<void> {
    const batches = [...this.#batches]
    const atOnce = batches.every(([, { bytes }]) => bytes < smallBytes) ? smallAtOnce : 1
    await someAtOnce(atOnce, batches, ([partition, { rows }]) =>
      this.#to.put(partition, encodeEffects(rows)),
    )
    this.#batches.clear()
    this.#gathered = 0
  }
}

async function writeRows(
  to: RestoreTarget,
  partition: GroupId,
  rows: readonly Effect[],
): Promise<void> {
  const writer = new RowWriter(to, () => partition)
  await writer.write(rows)
  await writer.flush()
}
