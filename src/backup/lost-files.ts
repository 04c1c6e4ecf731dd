import { readIntact } from '../files/intact.ts'
import { hasItsHash, partsIn } from './file-content.ts'
import type { BackupManifest, StoredFile } from './manifest.ts'
import type { Repository } from './repository.ts'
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
  return { files: needed.size - faults.length, faults }
}

async function givesEnd(cluster: FileTaker, file: StoredFile): Promise<boolean> {
  if (file.size === 0) return true
  for await (const _ of cluster.read(file, file.size - 1)) return true
  return false
}
