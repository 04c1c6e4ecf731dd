import { partitionOf } from '../ids/routing-key.ts'
import type { UserId } from '../ids/user-id.ts'
import type { BackupSource } from './create.ts'
import type { BackupManifest } from './manifest.ts'
import type { Repository } from './repository.ts'
import { rowsIn, userIn } from './row-facts.ts'
import { BackupUnusable, PlaceFailed } from './seal.ts'

/**
 * Throws BackupUnusable unless the cluster has made one of the backups in the place, or was restored from one. Its id does not
 * prove that: one that is founded with the same file and secret has the same. Accounts do, because no other cluster makes their ids
 * again, and deleted ones keep a row. So one account of each backup is looked for, until one is found.
 */
export async function refuseStranger(source: BackupSource, at: Repository): Promise<void> {
  const lacking = new Set<UserId>()
  for (const id of (await at.ids()).toReversed()) {
    const user = await at.ifUsable(id, (manifest) => firstUserIn(manifest, at))
    if (user === null || lacking.has(user)) continue
    if (await hasUser(source, user, at)) return
    lacking.add(user)
  }
  const [failure] = at.notGiven.values()
  if (failure !== undefined) throw failure // the proof may be in what it has not given
  if (lacking.size === 0) return
  throw new BackupUnusable(
    `the backups in ${at.storage.name} have accounts that this cluster has never had: it was founded anew, or is another one with the same name and secret. Restore one of them into an empty cluster, or give this one a place of its own`,
  )
}

/** Null: it has none. Throws PlaceFailed if one may be in a chunk that the place has not given. */
async function firstUserIn(manifest: BackupManifest, at: Repository): Promise<UserId | null> {
  if (manifest.counts.users === 0) return null
  const failures: PlaceFailed[] = []
  const passOver = (error: unknown): [] => {
    if (error instanceof PlaceFailed) failures.push(error)
    return noneIfDamaged(error)
  }
  for (const chunk of manifest.partitions.flat()) {
    for (const row of await at.get(chunk).then(rowsIn, passOver)) {
      const user = userIn(row)
      if (user !== null) return user
    }
  }
  if (failures[0] !== undefined) throw failures[0]
  return null
}

/** Another chunk will do. The new backup may mend this one, and `verify` names it if not. */
function noneIfDamaged(error: unknown): [] {
  if (error instanceof BackupUnusable) return []
  throw error
}

async function hasUser(source: BackupSource, user: UserId, at: Repository): Promise<boolean> {
  for await (const rows of source.rows(partitionOf(user, source.partitions))) {
    if (rows.some((row) => userIn(row) === user)) return true
    at.onStep()
  }
  return false
}
