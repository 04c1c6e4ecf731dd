import { Repository } from '../backup/repository.ts'
import { BackupSchedule } from '../backup/schedule.ts'
import { Seal } from '../backup/seal.ts'
import { openStorage } from '../backup/storage.ts'
import { splitAddress } from '../config/address.ts'
import type { NodeConfig } from '../config/config.ts'
import { notPastExit } from '../config/not-past-exit.ts'
import type { MetaGroup } from '../meta/meta-group.ts'
import { backUpInProcess } from './backup-process.ts'
import type { NodeDeps } from './running-node.ts'

/**
 * The backups that the cluster takes by itself, or null if nobody has configured them. The leader of meta takes them, in a process of its
 * own with low priority: packing and encrypting take nothing of the node's event loop.
 */
export function ownBackups(
  { self, options }: NodeConfig,
  { clock, timers, metrics, logger, secrets }: NodeDeps,
  meta: MetaGroup,
): { readonly schedule: BackupSchedule; close(): void } | null {
  const { 'backup-folder': folder, 'backup-s3': bucket, 'backup-key-file': keyFile } = options
  if (folder === '' && bucket === '') return null
  const place = folder === '' ? `s3:${bucket}` : folder
  const repository = new Repository(openStorage(place), new Seal(null)) // ids are never encrypted
  const ending = new AbortController()
  const words = [place, '--keep', String(options['backup-keep'])]
  words.push('--json') // so it says nothing but what is wrong
  if (keyFile !== '') words.push('--key-file', keyFile)
  words.push('--admin', ownAddress(self.listen?.admin ?? self.admin))
  const disks = () => (meta.state()?.members ?? []).map((it) => it.incarnation)
  const log = logger.child({ room: 'backup' })
  const read = <T>(reading: Promise<T>) =>
    folder === '' ? reading : notPastExit(reading, 'the folder of backups', { clock, logger: log })
  const schedule = new BackupSchedule({
    everyMs: options['backup-every-s'] * 1_000,
    ids: () => read(repository.ids()),
    isOfAnother: () => read(repository.isOfAnother(disks())),
    isInCharge: () => meta.isLeader,
    create: (onRotten) =>
      backUpInProcess(words, {
        adminToken: secrets.adminToken,
        signal: ending.signal,
        timers,
        onRotten,
      }),
    clock,
    timers,
    metrics,
    logger: log,
  })
  return {
    schedule,
    close: () => {
      schedule.close()
      ending.abort()
    },
  }
}

/** An address to listen on that means every network is reached from here by the loopback. */
function ownAddress(listen: string): string {
  const { host, port } = splitAddress(listen)
  if (host === '0.0.0.0') return `127.0.0.1:${port}`
  return host === '::' ? `[::1]:${port}` : listen
}
