import { randomInt } from 'node:crypto'
import { existsSync, mkdtempSync, rmSync, statfsSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import type { BackupProgress } from '../../backup/create.ts'
import type { Counts, BackupManifest } from '../../backup/manifest.ts'
import { findMends } from '../../backup/mending.ts'
import { NewPlaces } from '../../backup/new-places.ts'
import type { Repository } from '../../backup/repository.ts'
import { restoreBackup } from '../../backup/restore.ts'
import { verifyBackup, verifyRows } from '../../backup/verify.ts'
import { defaultOptions } from '../../config/options.ts'
import { spaceToBegin } from '../../store/disk-space.ts'
import { sizeText } from '../commands/backup-texts.ts'
import { CommandFailed, endSignals } from '../exit-codes.ts'
import { say } from '../output.ts'
import { ClusterCut, EmptyCluster } from './backup-client.ts'
import { freeBlock } from './cluster-folder.ts'
import { findCluster } from './find-cluster.ts'
import { LocalCluster } from './local-cluster.ts'
import type { ClusterListener } from './local-cluster.ts'

export interface DrillResult extends Counts {
  readonly id: string
  readonly restoreMs: number
  /** Files that were left out, because they do not have their hash in the backup. */
  readonly wrongFiles: readonly string[]
  /** Nor were these, each with the reason. */
  readonly damagedFiles: readonly string[]
  /** What does not fit together in the backup itself, in words. */
  readonly misfits: readonly string[]
  /** In words. Empty: the restored cluster has what the backup has. */
  readonly faults: readonly string[]
}

const tailLines = 5

/** The logs are removed with the cluster, so nobody can look there afterwards. */
const teller: ClusterListener = {
  nodeReady: () => undefined,
  nodeDied: (node, how) =>
    say(`${node.seed.name} of the drill ${how}. The end of its log:\n${node.logTail(tailLines)}`),
}

/** Restores a backup into a new cluster on this machine, compares the two, and removes the cluster again. */
export async function drill(
  manifest: BackupManifest,
  from: Repository,
  { nodes, partitions }: { readonly nodes: number; readonly partitions?: number | undefined },
  listener: BackupProgress,
): Promise<DrillResult> {
  refuseSmallDisk(manifest, nodes)
  // Our own variables are about the cluster that people use: its backups, its bucket, its hooks, its admin token.
  const others = Object.entries(process.env).filter(([name]) => !name.startsWith('FLOTILLA_'))
  const dir = mkdtempSync(join(tmpdir(), 'flotilla-drill-'))
  const cluster = await LocalCluster.open(
    {
      dir: join(dir, 'cluster'),
      nodes,
      // Neither the ports of a node of this machine that starts again just now, nor those of another drill.
      basePort: await freeBlock(4 * nodes, 7_000 + 32 * randomInt(90)),
      name: 'drill',
      partitions: partitions ?? manifest.partitions.length,
      options: {},
      environment: Object.fromEntries(others),
    },
    teller,
  )
  // The folder has all messages of the backup without encryption, so it goes after Ctrl-C as well.
  let interrupt = (): void => {}
  const interrupted = new Promise<never>((_, reject) => {
    interrupt = () => reject(new CommandFailed('failed', 'the drill was interrupted'))
  })
  for (const signal of endSignals) process.on(signal, interrupt)
  try {
    return await Promise.race([compared(cluster, manifest, from, listener), interrupted])
  } finally {
    await cluster.stop()
    rmSync(dir, { recursive: true, force: true })
    for (const signal of endSignals) process.off(signal, interrupt)
  }
}

/** Nodes on a full disk would wait for space. Rows are compressed there, so only files are certain to need their size. */
function refuseSmallDisk({ files }: BackupManifest, nodes: number): void {
  if (!existsSync(tmpdir())) {
    const says = `the drill needs the folder ${tmpdir()}. Make it, or name another with TMPDIR`
    throw new CommandFailed('failed', says)
  }
  const reserve = defaultOptions()['disk-reserve-bytes']
  const forNodes = spaceToBegin(reserve) + (nodes - 1) * reserve
  const needed = files.reduce((sum, { size }) => sum + size, forNodes)
  const { bavail, bsize } = statfsSync(tmpdir())
  if (bavail * bsize >= needed) return
  throw new CommandFailed(
    'failed',
    `the drill needs at least ${sizeText(needed)} in ${tmpdir()}, and ${sizeText(bavail * bsize)} are free. Name a larger folder with TMPDIR`,
  )
}

async function compared(
  cluster: LocalCluster,
  manifest: BackupManifest,
  from: Repository,
  listener: BackupProgress,
): Promise<DrillResult> {
  await cluster.start()
  const { dir, file } = cluster.folder
  // A secret that is named counts more than an admin token in the environment.
  const [node] = findCluster({ config: file, 'secret-file': join(dir, 'secret') })
  if (node === undefined) throw new Error('the new cluster has no node')
  const now = Date.now()
  const to = new EmptyCluster(node.admin)
  const prepared = await to.prepare(manifest.id)
  const places = new NewPlaces(
    manifest.partitions.length,
    prepared.partitions,
    now,
    manifest.erased,
  )
  const backup = await verifyBackup(manifest, from, listener, places)
  const mends = await findMends(backup, from, places, now)
  await restoreBackup(backup.usable, from, to, { places, mends, now }, listener)
  // Once the cluster serves, it does what has become due: it sends scheduled messages, and removes old and deleted ones.
  const cut = await ClusterCut.take(node.admin)
  await to.finish()
  const restoreMs = Date.now() - now
  const restored = await verifyRows(cut, listener)
  await cut.end()
  const known = new Set(backup.faults)
  const faults = restored.faults.filter((fault) => !known.has(fault))
  for (const what of ['users', 'topics', 'messages'] as const) {
    const [there, here] = [restored.counts[what], backup.counts[what]]
    if (there !== here) faults.push(`${there} ${what} were restored, and the backup has ${here}`)
  }
  if (restored.digest !== backup.digest) faults.push('messages differ')
  const { counts, wrongFiles, damagedFiles, faults: misfits } = backup
  return { id: manifest.id, restoreMs, ...counts, wrongFiles, damagedFiles, misfits, faults }
}
