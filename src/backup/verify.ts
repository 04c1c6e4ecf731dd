import type { FileId } from '../ids/file-id.ts'
import type { GroupId } from '../ids/group-id.ts'
import type { Effect } from '../partition/effect.ts'
import { CutCheck } from './check.ts'
import type { BackupProgress, BackupSource } from './create.ts'
import { hasItsHash } from './file-content.ts'
import type { Counts, BackupManifest } from './manifest.ts'
import { refuseOvertaken } from './overtaken.ts'
import { damageIn } from './repository.ts'
import type { Repository } from './repository.ts'
import { countRow, rowsIn } from './row-facts.ts'

export interface Verified {
  readonly counts: Counts
  /** Of all messages: two clusters with the same messages have the same. */
  readonly digest: string
  /** In words. Empty: the backup is complete and consistent. */
  readonly faults: readonly string[]
  /** Its cluster has lost rows at some time, so entities may disagree. */
  readonly showsLoss: boolean
}

export interface VerifiedBackup extends Verified {
  /** Files that do not have their hash. */
  readonly wrongFiles: readonly FileId[]
  /** Files of which a part is damaged or missing, each with the reason. */
  readonly damagedFiles: readonly string[]
  /** What can be restored: it counts both kinds as missing. */
  readonly usable: BackupManifest
}

/** Sees the rows of all partitions, each in the order of its keys. */
interface RowReader {
  take(partition: GroupId, row: Effect): void
}

/** Reads everything. Throws BackupUnusable if a part with rows is damaged or missing. `reader` sees all rows on the way. */
export async function verifyBackup(
  manifest: BackupManifest,
  from: Repository,
  listener: BackupProgress,
  reader?: RowReader,
): Promise<VerifiedBackup> {
  const { partitions, files } = manifest
  const rows = async function* (partition: number) {
    for (const chunk of partitions[partition - 1] ?? []) {
      yield rowsIn(await from.get(chunk))
    }
  }
  const verified = await verifyRows({ partitions: partitions.length, rows }, listener, reader)
  const wrongFiles: FileId[] = []
  const damagedFiles: string[] = []
  const left = new Set<FileId>()
  for (const file of files) {
    try {
      if (await hasItsHash(file, from)) {
        verified.counts.bytes += file.size
        continue
      }
      wrongFiles.push(file.id)
    } catch (error) {
      damagedFiles.push(`${file.id}: ${await damageIn(manifest, from, error)}`)
    }
    left.add(file.id)
  }
  if (damagedFiles.length > 0) await refuseOvertaken(manifest, from)
  const usable = {
    ...manifest,
    files: files.filter(({ id }) => !left.has(id)),
    missingFiles: [...manifest.missingFiles, ...left],
  }
  return { ...verified, wrongFiles, damagedFiles, usable }
}

export async function verifyRows(
  source: Pick<BackupSource, 'partitions' | 'rows'>,
  listener: BackupProgress,
  reader?: RowReader,
): Promise<Verified> {
  const check = new CutCheck()
  const counts: Counts = { users: 0, topics: 0, messages: 0, bytes: 0, addedBytes: 0 }
  for (let partition = 1; partition <= source.partitions; partition++) {
    for await (const page of source.rows(partition)) {
      for (const row of page) {
        check.take(partition, row)
        reader?.take(partition, row)
        countRow(row, counts)
        counts.bytes += row.key.length + (row.value?.length ?? 0)
      }
    }
    listener.progress(counts, partition, source.partitions)
  }
  const faults = check.faults()
  return { counts, digest: check.digest, faults, showsLoss: faults.length > 0 || check.hasLeapt }
}
