import { existsSync } from 'node:fs'
import { resolve } from 'node:path'
import type { CommandModule } from 'yargs'
import { asideFolders } from '../../store/damage.ts'
import { logFolder, storeFolder } from '../../store/folders.ts'
import { createBackup } from '../../backup/create.ts'
import { bucketOfFiles, filesKeptBy, Rescue } from '../../backup/rescue.ts'
import type { LeftFolder } from '../../backup/rescue-source.ts'
import { secretVersionIn } from '../../config/secret-versions.ts'
import { realClock } from '../../node/system.ts'
import { packageVersion } from '../../node/version.ts'
import { whyNotOneCluster } from '../../placement/one-cluster.ts'
import type { SoundParts } from '../../placement/sound-parts.ts'
import { CommandFailed } from '../exit-codes.ts'
import { printJson, ProgressLine, say } from '../output.ts'
import { aloneIn, explained, openRepository, withPlace } from './backup-place.ts'
import type { PlaceArguments } from './backup-place.ts'
import {
  contentOf,
  counted,
  firstFaults,
  shownOn,
  summaryOf,
  tellWrongRows,
} from './backup-texts.ts'

interface RescueArguments extends PlaceArguments {
  readonly data: readonly string[]
  readonly 'file-s3'?: string
  readonly incomplete: boolean
}

const nameBucket = 'Add --file-s3 FILE, with the file that the option file-s3 of the nodes named'
const fromOldStore =
  'can be had only from a folder damaged-TIME whose node may have gone on since: then all after that time is missing, and what was deleted or erased comes back'
const fromDoubtfulStore =
  'can be had only from a store that lost power or was damaged, without its log: rows may be missing anywhere, not only the last ones'

/** For a cluster that has lost the majority of its nodes for ever. */
export const rescueCommand: CommandModule<object, RescueArguments> = {
  command: 'rescue <place>',
  describe:
    'after the loss of a majority: make a backup of what the folders of stopped nodes still have',
  builder: (y) =>
    withPlace(y)
      .option('data', {
        type: 'string',
        array: true,
        demandOption: true,
        requiresArg: true,
        describe: 'data folder of a stopped node; name all that are left',
      })
      .option('file-s3', {
        type: 'string',
        requiresArg: true,
        describe:
          'if the cluster kept its files in a bucket: the file that its option file-s3 named',
      })
      .option('incomplete', {
        type: 'boolean',
        default: false,
        describe:
          'also without partitions that are in none of the folders (whoever was in them is lost), with those that only an old folder damaged-TIME has, with half of a restore, or without the bucket of the files',
      }) as never,
  handler: async ({ place, json, data, incomplete, 'key-file': keyFile, 'file-s3': fileS3 }) => {
    const line = new ProgressLine()
    const nodes: SoundParts[] = []
    const bucket = fileS3 === undefined ? null : bucketIn(fileS3)
    try {
      const named = await foldersIn(data)
      for (const [folder, later] of named) nodes.push(await opened(folder, later.length === 0))
      const partitions = partitionsOf(nodes)
      const folders = nodes.map((node) => leftFolder(node, nodes, named.get(node.data) ?? []))
      const rescue = await Rescue.open(folders, partitions, realClock.now(), bucket)
      for (const node of nodes) tellDoubts(node.data, rescue)
      const keepers = new Set(folders.map(filesKeptBy))
      const lacks = partitionFaults(rescue)
      if (bucket === null && keepers.has('bucket')) {
        lacks.push(`the files of this cluster are in a bucket. ${nameBucket}.`)
      }
      if (lacks.length > 0 && !incomplete) {
        const goOn = 'With --incomplete it takes what there is'
        throw new CommandFailed('refused', [...lacks, goOn].join('\n'))
      }
      const manifest = await explained(async () => {
        const to = openRepository(place, keyFile)
        const secretVersion = Math.max(...data.map(knownSecret))
        const about = { version: packageVersion(), secretVersion, clock: realClock }
        return aloneIn(to, () => createBackup(rescue, to, about, shownOn(line)))
      })
      line.end()
      tellWrongRows(manifest)
      tellWithoutCopy(manifest.missingFiles, keepers, fileS3)
      if (rescue.outdated.length > 0) say(outdatedText(rescue))
      if (rescue.halfRestored.size > 0) say(halfRestoredText(rescue))
      if (rescue.doubtful.length > 0)
        say(`${counted(rescue.doubtful.length, 'partition')} ${fromDoubtfulStore}`)
      if (json)
        return printJson({
          ...summaryOf(manifest),
          missingPartitions: rescue.missing,
          outdatedPartitions: rescue.outdated,
          doubtfulPartitions: rescue.doubtful,
          halfRestoredPartitions: [...rescue.halfRestored.keys()],
        })
      say(`${manifest.id}: ${contentOf(manifest.counts)}`)
      if (rescue.missing.length > 0) say(`${lostText(rescue)} are lost`)
      say('What only the other nodes had is missing, also if it was acknowledged.')
      say(`Restore it into a new cluster: flotilla backup restore ${place} --config FILE`)
    } finally {
      for (const node of nodes) await node.close()
    }
  },
}

/** What only `--incomplete` accepts, each with its cure. */
function partitionFaults(rescue: Rescue): string[] {
  const more = 'Name more folders with --data, or'
  const [backup] = rescue.halfRestored.values()
  const faults: string[] = []
  if (rescue.missing.length > 0)
    faults.push(`${lostText(rescue)} are in none of these folders. ${more} use an older backup.`)
  if (rescue.outdated.length > 0) faults.push(`${outdatedText(rescue)}. ${more} use a backup.`)
  if (backup !== undefined) {
    const again = `repeat it in a new cluster: flotilla backup restore PLACE ${backup}`
    faults.push(`${halfRestoredText(rescue)}. ${more} ${again}`)
  }
  return faults
}

function lostText({ missing, partitions }: Rescue): string {
  return `${missing.length} of ${partitions} partitions`
}

function outdatedText({ outdated }: Rescue): string {
  return `${counted(outdated.length, 'partition')} ${fromOldStore}`
}

function halfRestoredText({ halfRestored }: Rescue): string {
  return `a restore was not finished in ${counted(halfRestored.size, 'partition')}, so any of its rows and files may be missing`
}

/** Throws CommandFailed unless the nodes are of one cluster: the logs of two cannot be compared. */
function partitionsOf(nodes: readonly SoundParts[]): number {
  const why = whyNotOneCluster(nodes)
  if (why !== null) {
    const cure =
      'Name only the folders of one cluster with --data, and rescue the others into another place'
    throw new CommandFailed('refused', `${why}. ${cure}`)
  }
  const [partitions] = nodes.flatMap((node) => node.partitions ?? [])
  if (partitions !== undefined) return partitions
  throw new CommandFailed(
    'refused',
    'none of these folders has a sound store that knows of a cluster. Name more folders with --data, or use a backup',
  )
}

/** A node that was never refilled after it set a store aside has only stores that know no cluster. */
function leftFolder(
  node: SoundParts,
  all: readonly SoundParts[],
  later: readonly string[],
): LeftFolder {
  const isEmpty = ({ store, partitions, unfinished }: SoundParts) =>
    store !== null && partitions === null && unfinished.length === 0
  return { ...node, isReplaced: all.some((it) => later.includes(it.data) && !isEmpty(it)) }
}

function tellDoubts(data: string, rescue: Rescue): void {
  const [misfits, alone] = [rescue.misfitsIn(data), rescue.aloneFrom(data)]
  if (misfits.length > 0) {
    say(`${data}: log and store do not fit together in ${counted(misfits.length, 'partition')}`)
  }
  if (alone.length > 0) {
    const which = counted(alone.length, 'partition')
    say(`${data}: its store gives ${which} without a log, so what came later is missing`)
  }
}

/** `keepers`: where the folders say that files were kept. */
function tellWithoutCopy(
  files: readonly string[],
  keepers: ReadonlySet<string | undefined>,
  fileS3: string | undefined,
): void {
  if (files.length === 0) return
  const withoutBucket =
    keepers.has('nodes') && !keepers.has('bucket')
      ? 'Name more folders with --data, if any are left'
      : `Were they in a bucket? ${nameBucket}`
  const cure = fileS3 === undefined ? withoutBucket : `Does ${fileS3} name the right bucket?`
  say(`${counted(files.length, 'file')} had no whole copy. ${cure}\n${firstFaults(files)}`)
}

/** A damaged file must not stop a rescue. */
function knownSecret(data: string): number {
  try {
    return secretVersionIn(data)
  } catch (error) {
    say((error as Error).message)
    return 1
  }
}

function bucketIn(path: string): ReturnType<typeof bucketOfFiles> {
  try {
    return bucketOfFiles(path)
  } catch (error) {
    throw new CommandFailed('usage', `--file-s3: ${(error as Error).message}`)
  }
}

/** The named folders, and those that their nodes have set aside in them. For each: the later folders of its node. */
async function foldersIn(named: readonly string[]): Promise<Map<string, string[]>> {
  const folders = new Map<string, string[]>()
  for (const folder of named) {
    if (!existsSync(logFolder(folder)) && !existsSync(storeFolder(folder))) {
      const says = `${folder} is no data folder of a node: those have the folders log and data in them`
      throw new CommandFailed('usage', says)
    }
    const oldestFirst = [...(await asideFolders(folder)), folder].map((it) => resolve(it))
    for (const [at, it] of oldestFirst.entries()) {
      if (!folders.get(it)?.length) folders.set(it, oldestFirst.slice(at + 1))
    }
  }
  return folders
}

async function opened(folder: string, hasLog: boolean): Promise<SoundParts> {
  const { openSoundParts } = await import('../../placement/sound-parts.ts')
  const { damageText } = await import('../../placement/stopped-node.ts')
  try {
    const parts = await openSoundParts(folder, hasLog)
    for (const fault of parts.faults) say(`${folder}: ${fault}`)
    return parts
  } catch (error) {
    const cure = 'The node must be stopped, and its folder yours to read and write'
    throw new CommandFailed('refused', `${folder}: ${damageText(error)}. ${cure}`)
  }
}
