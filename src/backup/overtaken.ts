import type { BackupManifest } from './manifest.ts'
import type { Repository } from './repository.ts'
import { BackupUnusable, PlaceFailed } from './seal.ts'

/** Readers do not mark the place. So an erasure or `--keep` may remove chunks under them, which looks like damage. */
export async function unlessOvertaken<T>(
  manifest: BackupManifest,
  at: Repository,
  read: () => Promise<T>,
): Promise<T> {
  try {
    return await read()
  } catch (error) {
    if (error instanceof BackupUnusable && !(error instanceof PlaceFailed))
      await refuseOvertaken(manifest, at)
    throw error
  }
}

/** Throws BackupUnusable if the backup is no longer what this manifest says. */
export async function refuseOvertaken(
  { id, erased = [] }: BackupManifest,
  at: Repository,
): Promise<void> {
  const ids = await at.ids()
  // A share that is not mounted lists none.
  if (ids.length > 0 && !ids.includes(id))
    throw new BackupUnusable(`${id} was removed while it was read, as by --keep. Take a newer one`)
  const erasedNow = await at.ifUsable(id, (it) => it.erased?.length ?? 0)
  if (erasedNow !== null && erasedNow > erased.length)
    throw new BackupUnusable(`erased users were taken out of ${id} while it was read. Start again`)
}
