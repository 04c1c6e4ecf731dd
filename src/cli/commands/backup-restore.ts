import type { CommandModule } from 'yargs'
import { restoreLostFiles } from '../../backup/lost-files.ts'
import type { BackupManifest } from '../../backup/manifest.ts'
import { findMends } from '../../backup/mending.ts'
import { NewPlaces } from '../../backup/new-places.ts'
import { unlessOvertaken } from '../../backup/overtaken.ts'
import type { Repository } from '../../backup/repository.ts'
import { restoreBackup } from '../../backup/restore.ts'
import { SingleRestore } from '../../backup/single.ts'
import type { SingleRestored } from '../../backup/single.ts'
import { verifyBackup } from '../../backup/verify.ts'
import { isPartitionCount } from '../../ids/group-id.ts'
import { parseTopicName } from '../../ids/topic-name.ts'
import type { TopicName } from '../../ids/topic-name.ts'
import { parseUserId } from '../../ids/user-id.ts'
import { realClock } from '../../node/system.ts'
import { AdminRefused } from '../cluster/admin-client.ts'
import { EmptyCluster } from '../cluster/backup-client.ts'
import { ClusterInUse } from '../cluster/running-cluster.ts'
import { drill } from '../cluster/backup-drill.ts'
import { whereaboutsOptions } from '../cluster/find-cluster.ts'
import type { Whereabouts } from '../cluster/find-cluster.ts'
import { CommandFailed } from '../exit-codes.ts'
import { printJson, ProgressLine, say } from '../output.ts'
import {
  brokenOff,
  explained,
  nodeOf,
  oneOf,
  openRepository,
  tellOldSecret,
  tellOrigin,
} from './backup-place.ts'
import type { OneBackup } from './backup-place.ts'
import {
  contentOf,
  counted,
  firstFaults,
  refuseDamagedFiles,
  refuseMisfits,
  refuseWrongRows,
  shownOn,
  tellDamagedFiles,
  tellLeap,
  tellLostPasswords,
  tellMisfits,
  tellMissingFiles,
  tellUnreadable,
  tellWrongFiles,
  tellWrongRows,
  tellRestored,
} from './backup-texts.ts'
import { anyNumber, wholeNumber } from '../whole-number.ts'

type RestoreArguments = OneBackup &
  Whereabouts & { leap?: number; topic?: string; user?: string; resume?: boolean; files?: boolean }

/** A script must notice this: the place may be a copy that is not complete yet, and somebody may remove the original. */
const allBut = 'the restore has finished, so do not repeat it, but it lacks'

export const restoreCommand: CommandModule<object, RestoreArguments> = {
  command: 'restore <place> [id]',
  describe:
    'write a backup into a new, empty cluster of any size; or one deleted topic or user, or lost files, back into the cluster that people use',
  builder: (y) =>
    oneOf(y)
      .options(whereaboutsOptions)
      .option('topic', {
        type: 'string',
        requiresArg: true,
        conflicts: ['user', 'leap'],
        describe: 'only this topic (grp… or p2p…), which was deleted since',
      })
      .option('user', {
        type: 'string',
        requiresArg: true,
        conflicts: 'leap',
        describe: 'only this user (id or login name), who was deleted since, with their topics',
      })
      .option('resume', {
        type: 'boolean',
        implies: 'user',
        describe: 'finish a restore of this user that was broken off; name the same backup',
      })
      .option('files', {
        type: 'boolean',
        conflicts: ['topic', 'user', 'leap'],
        describe: 'only the files that the cluster has lost, or has no good copy of',
      })
      .option(
        'leap',
        wholeNumber(
          '--leap',
          'message numbers that each topic leaves out, because clients may have seen them (default: 1,000,000, and for each second since the backup 100 in the first week and 1 after that)',
          [1, anyNumber],
        ),
      ) as never,
  handler: async ({ topic, user, resume = false, files: areFiles, ...options }) => {
    if (areFiles === true) return restoreFiles(options)
    if (topic !== undefined) return restoreOne(options, topic, (to) => to.topic(topicNamed(topic)))
    if (user !== undefined) return restoreUser(options, user, resume)
    const { place, id, json, leap, 'key-file': keyFile, ...where } = options
    const line = new ProgressLine()
    const began = Date.now()
    const { manifest, counts, damaged, misfits, mends } = await explained(async () => {
      const from = openRepository(place, keyFile)
      const found = await from.named(id, realClock)
      acceptRows(found, id)
      tellMissingFiles(found)
      const admin = await nodeOf(where)
      await tellOrigin(found, admin)
      await tellOldSecret(found, admin)
      const to = new EmptyCluster(admin)
      const { partitions } = await to.prepare(found.id)
      const places = new NewPlaces(found.partitions.length, partitions, began, found.erased)
      // First all of it, because nobody can use half a cluster.
      const backup = await unlessOvertaken(found, from, () =>
        verifyBackup(found, from, shownOn(line), places),
      )
      const { usable, faults, wrongFiles, damagedFiles } = backup
      tellMisfits(found, faults)
      // If a cluster has once lost something, none of its backups may ever fit together again.
      if (id === 'latest') refuseMisfits(found, faults)
      tellWrongFiles(wrongFiles)
      tellDamagedFiles(damagedFiles)
      const mends = await findMends(backup, from, places, began)
      const options = { places, mends, leap, now: began }
      const counts = await restoreBackup(usable, from, to, options, shownOn(line))
      await to.finish()
      return { manifest: usable, counts, damaged: damagedFiles, misfits: faults, mends }
    }, brokenOff.restore)
    line.end()
    const tookMs = Date.now() - began
    const files = { files: manifest.files.length, missingFiles: manifest.missingFiles.length }
    const { withoutPassword } = mends
    if (json) printJson({ id: manifest.id, ...counts, ...files, withoutPassword, tookMs })
    else say(`${manifest.id} is restored: ${contentOf(counts)} in ${(tookMs / 1_000).toFixed(1)} s`)
    if (!json) tellLeap(counts.leap, leap !== undefined)
    if (!json) tellUnreadable(manifest)
    if (!json) tellLostPasswords(withoutPassword)
    refuseDamagedFiles(damaged, allBut)
    refuseMisfits(manifest, misfits, 'The restore has finished, so do not repeat it')
  },
}

export const drillCommand: CommandModule<
  object,
  OneBackup & { nodes: number; partitions?: number }
> = {
  command: 'drill <place> [id]',
  describe:
    'restore a backup into a throw-away cluster on this machine, compare, and give a verdict',
  builder: (y) =>
    oneOf(y)
      .option('nodes', { ...wholeNumber('--nodes', 'how many nodes it has', [1, 15]), default: 1 })
      .option(
        'partitions',
        wholeNumber(
          '--partitions',
          'how many partitions it has (default: those of the backup)',
          [1, 4_096],
        ),
      ) as never,
  handler: async ({ place, id, nodes, partitions, json, 'key-file': keyFile }) => {
    if (partitions !== undefined && !isPartitionCount(partitions)) {
      throw new CommandFailed('usage', '--partitions takes a power of two from 1 to 4,096')
    }
    const line = new ProgressLine()
    const { manifest, verdict } = await explained(async () => {
      const from = openRepository(place, keyFile)
      const manifest = await from.named(id, realClock)
      tellWrongRows(manifest)
      tellMissingFiles(manifest)
      const run = () => drill(manifest, from, { nodes, partitions }, shownOn(line))
      return { manifest, verdict: await unlessOvertaken(manifest, from, run) }
    })
    line.end()
    if (json) printJson(verdict)
    tellWrongFiles(verdict.wrongFiles)
    tellMisfits(manifest, verdict.misfits)
    if (verdict.faults.length > 0) {
      throw new CommandFailed(
        'violated',
        `the restored cluster differs:\n${firstFaults(verdict.faults)}`,
      )
    }
    refuseDamagedFiles(verdict.damagedFiles)
    refuseMisfits(manifest, verdict.misfits)
    if (!json) {
      say(`${verdict.id} can be restored: ${contentOf(verdict)}, the same as in the backup`)
    }
  },
}

/** Rows of a damaged store come back only if somebody has named their backup. Files need no such care: they have hashes. */
function acceptRows(manifest: BackupManifest, name: string): void {
  if (name === 'latest') refuseWrongRows(manifest)
  tellWrongRows(manifest)
}

function restoreUser(
  options: OneBackup & Whereabouts,
  user: string,
  isResumed: boolean,
): Promise<void> {
  if (isResumed && options.id === 'latest') {
    // A backup that was taken since has the user as far as the restore had come.
    throw new CommandFailed(
      'usage',
      '--resume needs the id of the backup that the restore began with',
    )
  }
  return restoreOne(options, user, (to) =>
    to.user(user, isResumed).catch((error: unknown) => {
      const code = error instanceof AdminRefused ? error.code : null
      if (code === 'is-there')
        say('to finish a restore of this user that was broken off, add --resume')
      if (code === 'no-such-user') say('the account is not back, so leave out --resume')
      if (code === 'queue-full' && !isResumed)
        say('a topic may not have heard of the deletion yet; flotilla doctor tells what is stuck')
      throw error
    }),
  )
}

/** Opens the backup and the cluster that people use, and lets `restore` write from one into the other. */
function intoClusterInUse<T>(
  { place, id, 'key-file': keyFile, ...where }: OneBackup & Whereabouts,
  restore: (manifest: BackupManifest, from: Repository, to: ClusterInUse) => Promise<T>,
): Promise<{ found: BackupManifest; restored: T }> {
  return explained(async () => {
    const from = openRepository(place, keyFile)
    const manifest = await from.named(id, realClock)
    tellMissingFiles(manifest)
    const admin = await nodeOf(where)
    await tellOrigin(manifest, admin)
    const to = new ClusterInUse(admin, manifest)
    try {
      return { found: manifest, restored: await restore(manifest, from, to) }
    } finally {
      to.close()
    }
  }, brokenOff.restore)
}

async function restoreFiles(options: OneBackup & Whereabouts): Promise<void> {
  const line = new ProgressLine()
  const { found, restored } = await intoClusterInUse(options, (manifest, from, to) =>
    restoreLostFiles(manifest, from, to, (search, done, whole) => {
      if (process.stderr.isTTY) line.progress(`looking for ${search} files`, done, whole)
    }),
  )
  line.end()
  if (options.json) printJson({ id: found.id, ...restored })
  else say(`${found.id} has given back ${counted(restored.files, 'lost file')}`)
  if (restored.faults.length === 0) return
  const says = `these files are still lost. Another backup may have them:\n${firstFaults(restored.faults)}`
  throw new CommandFailed('failed', says)
}

/** Brings one topic or user back into the running cluster, and says what that was. */
async function restoreOne(
  options: OneBackup & Whereabouts,
  what: string,
  restore: (to: SingleRestore) => Promise<SingleRestored | null>,
): Promise<void> {
  const { place, json } = options
  const line = new ProgressLine()
  const { found, restored } = await intoClusterInUse(options, (manifest, from, to) => {
    acceptRows(manifest, options.id)
    return restore(new SingleRestore(manifest, from, to, shownOn(line)))
  })
  line.end()
  if (restored === null) {
    throw new CommandFailed(
      'refused',
      `the backup ${found.id} has no ${what}. Name an older one: flotilla backup list ${place}`,
    )
  }
  const { topics, messages, damagedFiles, erasedMeanwhile } = restored
  if (json) printJson({ id: found.id, ...restored })
  else {
    say(
      `${what} is back as of ${found.id}: ${counted(topics.length, 'topic')}, ${counted(messages, 'message')}`,
    )
    tellRestored(restored, what)
  }
  for (const uid of erasedMeanwhile)
    say(`${uid} was erased meanwhile. Repeat that: flotilla users erase ${uid} --yes`)
  refuseDamagedFiles(damagedFiles, allBut)
  if (erasedMeanwhile.length > 0)
    throw new CommandFailed('failed', 'messages of erased users may be back')
  if (restored.tooLarge.length > 0)
    throw new CommandFailed('failed', `${allBut} ${counted(restored.tooLarge.length, 'topic')}`)
}

function topicNamed(text: string): TopicName {
  const topic = parseTopicName(text)
  if (topic !== null && parseUserId(text) === null) return topic
  throw new CommandFailed('usage', `${text} is no id of a topic. For a user there is --user`)
}
