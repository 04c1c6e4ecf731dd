import { readIntact } from '../files/intact.ts'
import { partitionOf } from '../ids/routing-key.ts'
import { hasItsHash, partsIn } from './file-content.ts'
import type { BackupManifest, StoredFile } from './manifest.ts'
import type { Repository } from './repository.ts'
import { fileIn, rowsIn } from './row-facts.ts'
import { BackupUnusable } from './seal.ts'

/** A running cluster that takes the bytes of files back. */
export interface FileTaker {
  /** The bytes from `from` on, unverified. They end early where no node can give them. */
  read(file: StoredFile, from: number): AsyncIterable<Buffer>
  /** True if the cluster has removed it on purpose. */
  isGone(file: StoredFile): Promise<boolean>
  fileBytes(file: StoredFile, parts: AsyncIterable<Buffer>): Promise<void>
}

export interface FilesBack {
  readonly files: number
  /** Lost files that the backup lists and cannot give, each with the reason. */
  readonly faults: readonly string[]
}

/**
 * Gives a cluster the files of a backup that it has lost, and then the damaged ones, which take far longer to find. It changes no
 * row, so it may be repeated.
 */
export async function restoreLostFiles(
  manifest: BackupManifest,
  from: Repository,
  to: FileTaker,
  progress: (search: 'lost' | 'damaged', done: number, whole: number) => void,
): Promise<FilesBack> {
  const needed = new Set<StoredFile>()
  const faults: string[] = []
  for (const search of ['lost', 'damaged'] as const) {
    for (const [done, file] of manifest.files.entries()) {
      progress(search, done, manifest.files.length)
      if (needed.has(file)) continue
      const isGiven = search === 'lost' ? givesEnd(to, file) : readIntact(to.read(file, 0), file)
      if ((await isGiven) || (await to.isGone(file))) continue
      needed.add(file)
      try {
        if (manifest.areFilesChecked === true || (await hasItsHash(file, from))) {
          await to.fileBytes(file, partsIn(file, from))
        } else faults.push(`${file.id}: it is not what was uploaded`)
      } catch (error) {
        if (!(error instanceof BackupUnusable)) throw error
        faults.push(`${file.id}: ${error.message}`)
      }
    }
  }
  const files = needed.size - faults.length
  for await (const file of lackedBy(manifest, from)) {
    if ((await readIntact(to.read(file, 0), file)) || (await to.isGone(file))) continue
    faults.push(`${file.id}: the backup lacks it, too`)
  }
  return { files, faults }
}

/** The files that no node could give for a backup. Only its rows have their sizes and hashes. */
async function* lackedBy(
  { missingFiles, partitions }: BackupManifest,
  from: Repository,
): AsyncGenerator<StoredFile> {
  const missing = new Set(missingFiles)
  for (const partition of new Set(missingFiles.map((id) => partitionOf(id, partitions.length)))) {
    for (const chunk of partitions[partition - 1] ?? []) {
      const files = rowsIn(await from.get(chunk)).flatMap((row) => fileIn(row) ?? [])
      for (const { id, facts } of files) if (missing.has(id)) yield { id, ...facts, chunks: [] }
    }
  }
}

async function givesEnd(cluster: FileTaker, file: StoredFile): Promise<boolean> {
  if (file.size === 0) return true
  for await (const _ of cluster.read(file, file.size - 1)) return true
  return false
}
