import type { UserId } from '../ids/user-id.ts'
import { backupTime } from './manifest.ts'
import type { ClusterName } from './manifest.ts'
import type { Repository } from './repository.ts'

/**
 * A cluster that has made no backup in a place for so long counts as gone, ms. Then its backups are like those of the one that
 * goes on. It is longer than a month, which some leave between two backups.
 */
export const goneAfterMs = 35 * 86_400_000

/** What a cluster must know of a backup that is not its to change. */
export interface SparedBackup {
  readonly id: string
  readonly erased: readonly UserId[]
}

/**
 * The backups that another cluster may still need. A copy that was restored with the same cluster file and secret has the id and
 * the accounts of the original, and does not know whether that is lost. Only the disks tell the two apart.
 */
export async function backupsOfOthers(
  at: Repository,
  own: ClusterName,
  now: number,
): Promise<SparedBackup[]> {
  const all: (SparedBackup & { readonly by: ClusterName | undefined })[] = []
  for (const id of await at.ids()) {
    const manifest = await at.ifUsable(id, (it) => it)
    all.push({ id, erased: manifest?.erased ?? [], by: manifest?.cluster })
  }
  const others = all.filter(
    ({ id, by }) => isSameCluster(own, by) === false && now - backupTime(id) < goneAfterMs,
  )
  return all.filter(
    ({ by }) =>
      isSameCluster(own, by) !== true &&
      others.some((other) => isSameCluster(other.by, by) !== false),
  )
}

/** Whether the cluster that has made a backup was this one. Null: one of the two does not say enough. */
export function isSameCluster(
  cluster: ClusterName | undefined,
  maker: ClusterName | undefined,
): boolean | null {
  if (cluster?.disks === undefined || maker?.disk === undefined) return null
  return cluster.disks.includes(maker.disk)
}
