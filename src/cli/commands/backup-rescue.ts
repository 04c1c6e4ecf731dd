import { existsSync } from 'node:fs'
import type { CommandModule } from 'yargs'
import { logFolder } from '../../store/folders.ts'
import { createBackup } from '../../backup/create.ts'
import { bucketOfFiles, keptFilesInBucket, Rescue } from '../../backup/rescue.ts'
import { realClock } from '../../node/system.ts'
import { packageVersion } from '../../node/version.ts'
import { whyNotOneCluster } from '../../placement/one-cluster.ts'
import type { StoppedNode } from '../../placement/stopped-node.ts'
import { CommandFailed } from '../exit-codes.ts'
import { printJson, ProgressLine, say } from '../output.ts'
import { explained, openRepository, withPlace } from './backup-place.ts'
import type { PlaceArguments } from './backup-place.ts'
import { contentOf, counted, shownOn, summaryOf } from './backup-texts.ts'

interface RescueArguments extends PlaceArguments {
  readonly data: readonly string[]
  readonly 'file-s3'?: string
  readonly incomplete: boolean
}

const nameBucket = 'Add --file-s3 FILE, with the file that the option file-s3 of the nodes named'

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
          'also without partitions that are in none of the folders (whoever was in them is lost), or without the bucket of the files',
      }) as never,
  handler: async ({ place, json, data, incomplete, 'key-file': keyFile, 'file-s3': fileS3 }) => {
    const line = new ProgressLine()
    const nodes: StoppedNode[] = []
    const bucket = fileS3 === undefined ? null : bucketIn(fileS3)
    try {
      for (const folder of data) nodes.push(await opened(folder))
      const partitions = partitionsOf(nodes)
      const rescue = await Rescue.open(nodes, partitions, realClock.now(), bucket)
      const lost = `${rescue.missing.length} of ${partitions} partitions`
      const lacks: string[] = []
      if (rescue.missing.length > 0) {
        lacks.push(
          `${lost} are in none of these folders. Name more folders with --data, or use an older backup.`,
        )
      }
      if (bucket === null && nodes.some(keptFilesInBucket)) {
        lacks.push(`the files of this cluster are in a bucket. ${nameBucket}.`)
      }
      if (lacks.length > 0 && !incomplete) {
        const goOn = 'With --incomplete the rest is taken without them'
        throw new CommandFailed('refused', [...lacks, goOn].join('\n'))
      }
      const manifest = await explained(async () => {
        const to = openRepository(place, keyFile)
        const about = { version: packageVersion(), clock: realClock }
        return to.alone(realClock, () => createBackup(rescue, to, about, shownOn(line)))
      })
      line.end()
      if (manifest.missingFiles.length > 0) {
        const cure =
          bucket === null
            ? `Were they in a bucket? ${nameBucket}`
            : `Does ${fileS3} name the right bucket?`
        say(`${counted(manifest.missingFiles.length, 'file')} had no whole copy. ${cure}`)
      }
      const summary = { ...summaryOf(manifest), missingPartitions: rescue.missing }
      if (json) return printJson(summary)
      say(`${manifest.id}: ${contentOf(manifest.counts)}`)
      if (rescue.missing.length > 0) say(`${lost} are lost`)
      say('What only the other nodes had is missing, also if it was acknowledged.')
      say(`Restore it into a new cluster: flotilla backup restore ${place} --config FILE`)
    } finally {
      for (const node of nodes) await node.close()
    }
  },
}

/** Throws CommandFailed unless the nodes are of one cluster: the logs of two cannot be compared. */
function partitionsOf(nodes: readonly StoppedNode[]): number {
  const why = whyNotOneCluster(nodes)
  if (why !== null) {
    const cure =
      'Name only the folders of one cluster with --data, and rescue the others into another place'
    throw new CommandFailed('refused', `${why}. ${cure}`)
  }
  const [partitions] = nodes.flatMap((node) => node.partitions ?? [])
  if (partitions !== undefined) return partitions
  throw new CommandFailed('refused', 'none of these nodes has ever been in a cluster')
}

function bucketIn(path: string): ReturnType<typeof bucketOfFiles> {
  try {
    return bucketOfFiles(path)
  } catch (error) {
    throw new CommandFailed('usage', `--file-s3: ${(error as Error).message}`)
  }
}

async function opened(folder: string): Promise<StoppedNode> {
  // To open it would make it, and it would then look like the folder of a damaged node.
  if (!existsSync(logFolder(folder))) {
    throw new CommandFailed(
      'usage',
      `${folder} is no data folder of a node: those have a folder log in them`,
    )
  }
  const { openStoppedNode } = await import('../../placement/stopped-node.ts')
  try {
    return await openStoppedNode(folder)
  } catch (error) {
    const { message, cause } = error as Error
    const why = cause instanceof Error ? `${message} (${cause.message})` : message
    throw new CommandFailed(
      'refused',
      `${folder}: ${why}. The node must be stopped, and its folder whole`,
    )
  }
}
