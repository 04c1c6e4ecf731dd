import type { FileId } from '../ids/file-id.ts'
import { hasItsHash, partsIn } from './file-content.ts'
import type { BackupManifest, StoredFile } from './manifest.ts'
import type { Repository } from './repository.ts'

/** A running cluster that takes the bytes of files back. */
export interface FileTaker {
  /** True if the cluster knows the file, and no node can give it. One that was deleted is not lost. */
  hasLost(file: StoredFile): Promise<boolean>
  fileBytes(file: StoredFile, parts: AsyncIterable<Buffer>): Promise<void>
}

export interface FilesBack {
  readonly files: number
  /** Lost files that are not back, because they do not have their hash in the backup. */
  readonly wrongFiles: readonly FileId[]
}

/** Gives a cluster the files of a backup that it has lost. It changes no row, so it may be repeated. */
export async function restoreLostFiles(
  manifest: BackupManifest,
  from: Repository,
  to: FileTaker,
  progress: (done: number, whole: number) => void,
): Promise<FilesBack> {
  let files = 0
  const wrongFiles: FileId[] = []
  for (const [done, file] of manifest.files.entries()) {
    progress(done, manifest.files.length)
    if (!(await to.hasLost(file))) continue
    if (manifest.areFilesChecked === true || (await hasItsHash(file, from))) {
      await to.fileBytes(file, partsIn(file, from))
      files++
    } else wrongFiles.push(file.id)
  }
  return { files, wrongFiles }
}
