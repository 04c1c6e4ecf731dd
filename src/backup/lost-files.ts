import { hasItsHash, partsIn } from './file-content.ts'
import type { BackupManifest, StoredFile } from './manifest.ts'
import type { Repository } from './repository.ts'
import { BackupUnusable } from './seal.ts'

/** A running cluster that takes the bytes of files back. */
export interface FileTaker {
  /** True if the cluster knows the file, and no node can give it. One that was deleted is not lost. */
  hasLost(file: StoredFile): Promise<boolean>
  fileBytes(file: StoredFile, parts: AsyncIterable<Buffer>): Promise<void>
}

export interface FilesBack {
  readonly files: number
  /** Lost files that the backup lists and cannot give, each with the reason. */
  readonly faults: readonly string[]
}

/** Gives a cluster the files of a backup that it has lost. It changes no row, so it may be repeated. */
export async function restoreLostFiles(
  manifest: BackupManifest,
  from: Repository,
  to: FileTaker,
  progress: (done: number, whole: number) => void,
): Promise<FilesBack> {
  let files = 0
  const faults: string[] = []
  for (const [done, file] of manifest.files.entries()) {
    progress(done, manifest.files.length)
    if (!(await to.hasLost(file))) continue
    try {
      if (manifest.areFilesChecked === true || (await hasItsHash(file, from))) {
        await to.fileBytes(file, partsIn(file, from))
        files++
      } else faults.push(`${file.id}: it is not what was uploaded`)
    } catch (error) {
      if (!(error instanceof BackupUnusable)) throw error
      faults.push(`${file.id}: ${error.message}`)
    }
  }
  return { files, faults }
}
