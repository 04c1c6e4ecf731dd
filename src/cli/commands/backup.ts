import { existsSync } from 'node:fs'
import type { CommandModule } from 'yargs'
import { createBackup, lastDamage } from '../../backup/create.ts'
import { endingWith } from '../../backup/ending-with.ts'
import { eraseFromAll } from '../../backup/erase.ts'
import { backupId, futureText } from '../../backup/manifest.ts'
import type { BackupManifest } from '../../backup/manifest.ts'
import { backupsOfOthers } from '../../backup/other-clusters.ts'
import { unlessOvertaken } from '../../backup/overtaken.ts'
import { BackupUnusable } from '../../backup/seal.ts'
import { exportBackup, showFromBackup } from '../../backup/show.ts'
import type { BackupLine } from '../../backup/show.ts'
import { verifyBackup } from '../../backup/verify.ts'
import { isNoSpace, NewerFormat } from '../../errors.ts'
import { parseTopicName } from '../../ids/topic-name.ts'
import { realClock } from '../../node/system.ts'
import { packageVersion } from '../../node/version.ts'
import { ClusterCut } from '../cluster/backup-client.ts'
import { whereaboutsOptions } from '../cluster/find-cluster.ts'
import type { Whereabouts } from '../cluster/find-cluster.ts'
import { CommandFailed } from '../exit-codes.ts'
import { harmlessJson } from '../harmless.ts'
import { takeLowPriority } from '../low-priority.ts'
import { printJson, printOneOfMany, printTable, ProgressLine, say } from '../output.ts'
import { backupEraseCommand } from './backup-erase.ts'
import {
  aloneIn,
  brokenOff,
  explained,
  nodeOf,
  oneOf,
  openRepository,
  withPlace,
} from './backup-place.ts'
import type { OneBackup, PlaceArguments } from './backup-place.ts'
import { rescueCommand } from './backup-rescue.ts'
import { drillCommand, restoreCommand } from './backup-restore.ts'
import {
  contentOf,
  damagedStoreText,
  missingFilesText,
  notErasedText,
  refuseDamagedFiles,
  refuseMisfits,
  refuseMissingFiles,
  refuseWrongRows,
  shownOn,
  sizeText,
  summaryOf,
  tellKeptForDamage,
  tellKeptForSilence,
  tellMisfits,
  tellRescued,
  tellSpared,
  tellUnreadable,
  tellRotten,
  tellWrongFiles,
  tellWrongRows,
  unusableText,
} from './backup-texts.ts'
import { anyNumber, wholeNumber } from '../whole-number.ts'

const createCommand: CommandModule<object, PlaceArguments & Whereabouts & { keep?: number }> = {
  command: 'create <place>',
  describe: 'back up the whole cluster while people talk; after the first only what is new',
  builder: (y) =>
    withPlace(y)
      .options(whereaboutsOptions)
      .option(
        'keep',
        wholeNumber('--keep', 'remove all but so many of the newest backups afterwards', [
          1,
          anyNumber,
        ]),
      ) as never,
  handler: async ({ place, json, keep, 'key-file': keyFile, ...where }) => {
    // If it runs on the machine of a node, the node goes first.
    takeLowPriority()
    const line = new ProgressLine()
    const made = await explained(async () => {
      const to = openRepository(place, keyFile, stepsToNode())
      return aloneIn(to, async () => {
        const admin = await nodeOf(where)
        const cut = await ClusterCut.take(admin)
        const write = async () => {
          const { version: secretVersion } = await admin.secret()
          const { cluster } = await admin.status()
          const about = { version: packageVersion(), cluster, secretVersion, clock: realClock }
          const ofOthers = await backupsOfOthers(to, cluster, cut.at)
          const spared = ofOthers.map(({ id }) => id)
          const removed: string[] = []
          const prune = async (keepsAll: boolean): Promise<void> => {
            const kept = keep === undefined || keepsAll ? Infinity : keep
            removed.push(...(await to.prune(kept, backupId(cut.at), spared)))
          }
          // A member that does not answer is no reason to go without new backups.
          const makeRoom = async (): Promise<void> => {
            const damage = await cut.damage(await lastDamage(to, cut.at))
            tellKeptForDamage(damage)
            await prune(damage !== undefined)
          }
          const create = () => createBackup(cut, to, about, shownOn(line))
          const manifest = await withRoom(create, makeRoom)
          const { erased = [], damage } = manifest
          const erasedFrom = await withRoom(() => eraseFromAll(erased, to, spared), makeRoom)
          // Also chunks that this backup, or one that broke off, has replaced to leave somebody out.
          if (keep !== undefined || erased.length > 0)
            await prune(damage !== undefined || cut.unheard !== undefined)
          if (keep !== undefined && damage === undefined) tellKeptForSilence(cut.unheard)
          const faults = [
            damagedStoreText(damage),
            missingFilesText(manifest, cut.fileProblems),
            unusableText(to.unusable),
            notErasedText(erased, ofOthers),
          ]
          const future = futureText(await to.ids(), manifest.at)
          return {
            manifest,
            removed,
            erasedFrom,
            spared,
            future,
            failure: faults.filter(Boolean).join('\n'),
          }
        }
        // Also a backup that fails may have mended parts, and no later one would find them.
        return await endingWith(write, () => cut.end()).finally(() => reportRotten([...to.rotten]))
      })
    }, brokenOff.create)
    line.end()
    const { manifest, removed, erasedFrom, spared, future, failure } = made
    if (json) printJson({ ...summaryOf(manifest), removed, erasedFrom })
    else tellCreated(manifest, removed, erasedFrom)
    if (!json) tellSpared(spared)
    if (future !== '') say(future)
    if (failure !== '') throw new CommandFailed('failed', failure)
  },
}

/** A node that has started this process hears of a step so often at most, ms. */
const tellEveryMs = 1_000

/** That node ends a backup that makes no steps (node/backup-process.ts). If it is gone, the next call of it fails. */
function stepsToNode(): () => void {
  let lastAt = -Infinity
  return () => {
    if (performance.now() - lastAt < tellEveryMs) return
    lastAt = performance.now()
    process.send?.('step', undefined, undefined, () => {})
  }
}

/** A node that has started this process reads what it says only if it fails. */
function reportRotten(paths: readonly string[]): void {
  tellRotten(paths)
  if (paths.length > 0) process.send?.({ rotten: paths }, undefined, undefined, () => {})
}

/** If the place is full, `write` gets a second try. A cluster that may not use the place is refused before it writes. */
async function withRoom<T>(write: () => Promise<T>, makeRoom: () => Promise<void>): Promise<T> {
  try {
    return await write()
  } catch (error) {
    if (!isNoSpace(error)) throw error
    await makeRoom()
    return write()
  }
}

function tellCreated(
  manifest: BackupManifest,
  removed: readonly string[],
  erasedFrom: readonly string[],
): void {
  const { id, counts } = manifest
  say(`${id}: ${contentOf(counts)}; ${sizeText(counts.addedBytes)} written`)
  tellUnreadable(manifest)
  if (erasedFrom.length > 0) {
    say(`erased users were taken out of older backups: ${erasedFrom.join(', ')}`)
  }
  if (removed.length > 0) say(`removed: ${removed.join(', ')}`)
}

const listCommand: CommandModule<object, PlaceArguments> = {
  command: 'list <place>',
  describe: 'list the backups in a place, the oldest first',
  builder: (y) => withPlace(y) as never,
  handler: async ({ place, json, 'key-file': keyFile }) => {
    const backups = await explained(async () => {
      const from = openRepository(place, keyFile)
      if (!place.startsWith('s3:') && !existsSync(place)) {
        throw new CommandFailed('failed', `there is no ${from.storage.name}. Is it mounted?`)
      }
      const manifests: BackupManifest[] = []
      const ids = await from.ids()
      for (const id of ids) {
        try {
          manifests.push(await from.manifest(id))
        } catch (error) {
          if (!(error instanceof BackupUnusable || error instanceof NewerFormat)) throw error
          if (manifests.length === 0 && id === ids.at(-1)) throw error // none can be read
          say(error.message) // the others are as good as ever
        }
      }
      if (ids.length === 0)
        say(`there are no backups in ${from.storage.name}. Is it the right place?`)
      return manifests.map(summaryOf)
    })
    if (json) return printJson({ backups })
    if (backups.length === 0) return
    printTable(
      ['id', 'users', 'topics', 'messages', 'files', 'size', 'written', 'took', 'cluster'],
      backups.map((it) => [
        it.id,
        it.users,
        it.topics,
        it.messages,
        it.files,
        sizeText(it.bytes),
        sizeText(it.addedBytes),
        `${(it.tookMs / 1_000).toFixed(1)} s`,
        it.cluster ?? null,
      ]),
    )
    for (const backup of backups) {
      tellRescued(backup)
      tellWrongRows(backup)
    }
  },
}

const verifyCommand: CommandModule<object, OneBackup> = {
  command: 'verify <place> [id]',
  describe: 'read a whole backup, and check that it is complete and of one moment',
  builder: (y) => oneOf(y) as never,
  handler: async ({ place, id, json, 'key-file': keyFile }) => {
    const line = new ProgressLine()
    const {
      usable: manifest,
      faults,
      wrongFiles,
      damagedFiles,
    } = await explained(async () => {
      const from = openRepository(place, keyFile)
      const found = await from.named(id, realClock)
      return unlessOvertaken(found, from, () => verifyBackup(found, from, shownOn(line)))
    })
    line.end()
    if (json) printJson({ ...summaryOf(manifest), faults })
    else tellUnreadable(manifest)
    tellWrongFiles(wrongFiles)
    tellMisfits(manifest, faults)
    refuseDamagedFiles(damagedFiles)
    refuseMissingFiles(manifest)
    refuseWrongRows(manifest)
    refuseMisfits(manifest, faults)
    const verdict = manifest.isRescued === true ? 'can be restored' : 'is complete'
    if (!json) tellRescued(manifest)
    if (!json) say(`${manifest.id} ${verdict}: ${contentOf(manifest.counts)}`)
  },
}

/** Returns how many there were. People hear of gaps also if the lines go into a file. */
async function printLines(lines: AsyncIterable<BackupLine>): Promise<number> {
  let count = 0
  let gaps = 0
  for await (const line of lines) {
    await printOneOfMany(harmlessJson(line))
    count++
    if (line.kind === 'unreadable') gaps++
  }
  if (gaps > 0)
    say(`left out, because a row cannot be parsed: ${gaps}. See the lines of kind "unreadable"`)
  return count
}

const showCommand: CommandModule<object, OneBackup & { name: string }> = {
  command: 'show <place> <name> [id]',
  describe: 'print what a backup has of one topic or user, a line of JSON for each message',
  builder: (y) =>
    oneOf(y).positional('name', {
      type: 'string',
      demandOption: true,
      describe: 'grp…, p2p… or usr…',
    }) as never,
  handler: async ({ place, name, id, 'key-file': keyFile }) => {
    const topic = parseTopicName(name)
    if (topic === null)
      throw new CommandFailed(
        'usage',
        `${name} is no id of a topic or user. flotilla topic find and users find tell them`,
      )
    const lines = await explained(async () => {
      const from = openRepository(place, keyFile)
      const manifest = await from.named(id, realClock)
      tellWrongRows(manifest)
      return unlessOvertaken(manifest, from, () =>
        printLines(showFromBackup(manifest, from, topic)),
      )
    })
    if (lines === 0) throw new CommandFailed('refused', `the backup has no ${name}`)
  },
}

const exportCommand: CommandModule<object, OneBackup> = {
  command: 'export <place> [id]',
  describe: 'print all accounts, topics and messages of a backup, a line of JSON each',
  builder: (y) => oneOf(y) as never,
  handler: ({ place, id, 'key-file': keyFile }) =>
    explained(async () => {
      const from = openRepository(place, keyFile)
      const manifest = await from.named(id, realClock)
      tellWrongRows(manifest)
      await unlessOvertaken(manifest, from, () => printLines(exportBackup(manifest, from)))
    }),
}

export const backupCommand: CommandModule = {
  command: 'backup <command>',
  describe: 'back up a running cluster, check backups, restore them',
  builder: (y) =>
    y
      .command(createCommand)
      .command(listCommand)
      .command(verifyCommand)
      .command(showCommand)
      .command(exportCommand)
      .command(backupEraseCommand)
      .command(restoreCommand)
      .command(drillCommand)
      .command(rescueCommand)
      .demandCommand(
        1,
        'Say what to do: create, list, verify, show, export, erase, restore, drill or rescue.',
      ),
  handler: () => {},
}
