import { existsSync } from 'node:fs'
import { join } from 'node:path'
import type { CommandModule } from 'yargs'
import { createBackup } from '../../backup/create.ts'
import { Rescue } from '../../backup/rescue.ts'
import { realClock } from '../../node/system.ts'
import { packageVersion } from '../../node/version.ts'
import type { StoppedNode } from '../../placement/stopped-node.ts'
import { CommandFailed } from '../exit-codes.ts'
import { printJson, ProgressLine, say } from '../output.ts'
import { explained, openRepository, withPlace } from './backup-place.ts'
import type { PlaceArguments } from './backup-place.ts'
import { contentOf, counted, shownOn, summaryOf } from './backup-texts.ts'

interface RescueArguments extends PlaceArguments {
  readonly data: readonly string[]
  readonly incomplete: boolean
}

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
      .option('incomplete', {
        type: 'boolean',
        default: false,
        describe: 'also if some partitions are in none of the folders: whoever was in them is lost',
      }) as never,
  handler: async ({ place, json, data, incomplete, 'key-file': keyFile }) => {
    const line = new ProgressLine()
    const nodes: StoppedNode[] = []
    try {
      for (const folder of data) nodes.push(await opened(folder))
      const partitions = nodes.find((node) => node.partitions !== null)?.partitions
      if (partitions === undefined || partitions === null) {
        throw new CommandFailed('refused', 'none of these nodes has ever been in a cluster')
      }
      const rescue = await Rescue.open(nodes, partitions, realClock.now())
      const lost = `${rescue.missing.length} of ${partitions} partitions`
      if (rescue.missing.length > 0 && !incomplete) {
        throw new CommandFailed(
          'refused',
          `${lost} are in none of these folders. Name more folders with --data, or use an older backup. With --incomplete the rest is taken without them`,
        )
      }
      const manifest = await explained(async () => {
        const to = openRepository(place, keyFile)
        const about = { version: packageVersion(), clock: realClock }
        return to.alone(realClock, () => createBackup(rescue, to, about, shownOn(line)))
      })
      line.end()
      const summary = { ...summaryOf(manifest), missingPartitions: rescue.missing }
      if (json) return printJson(summary)
      say(`${manifest.id}: ${contentOf(manifest.counts)}`)
      if (rescue.missing.length > 0) say(`${lost} are lost`)
      if (manifest.missingFiles.length > 0) {
        say(`${counted(manifest.missingFiles.length, 'file')} had no whole copy`)
      }
      say('What only the other nodes had is missing, also if it was acknowledged.')
      say(`Restore it into a new cluster: flotilla backup restore ${place} --config FILE`)
    } finally {
      for (const node of nodes) await node.close()
    }
  },
}

async function opened(folder: string): Promise<StoppedNode> {
  // To open it would make it, and it would then look like the folder of a damaged node.
  if (!existsSync(join(folder, 'log'))) {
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
