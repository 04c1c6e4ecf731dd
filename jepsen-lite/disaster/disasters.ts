import type { DataFolder } from './data-folder.ts'
import type { Uploaded } from './uploads.ts'

/** What a disaster can do with the cluster, in which people have talked for a while. */
export interface Site {
  /** In an order that the seed has drawn. */
  readonly folders: readonly DataFolder[]
  /** Those that were uploaded so far. */
  readonly files: readonly Uploaded[]
  /** People talk, until all nodes that run have everything in log, store and files. All up to here is owed. */
  talk(): Promise<void>
  stop(folder: DataFolder): Promise<void>
  /** Copies every folder while its node stands still, as a snapshot of the disk does. */
  copy(): Promise<void>
  /** People talk on, and in the middle of that all nodes are killed. Edges run on. */
  crash(): Promise<void>
}

export interface Disaster {
  readonly name: string
  readonly says: string
  readonly nodes: 1 | 3
  readonly hasEdges?: true
  /** What the documents tell the operator to use. */
  readonly cure: 'rescue' | 'accept-loss'
  /** Nothing sound may be left of a partition. Then the cure may give it up, if it says so. */
  readonly isHopeless?: true
  /** Tells each harm that it has done. */
  happen(site: Site): Promise<string[]>
}

type Harm = (folder: DataFolder) => string

/** After the crash, the first folder gets the first harm, and so on. */
function afterCrash(...harms: readonly Harm[]): Disaster['happen'] {
  return async (site) => {
    await site.crash()
    return site.folders.flatMap((folder, i) => harms[i]?.(folder) ?? [])
  }
}

async function loseEnds(site: Site): Promise<string[]> {
  const ends = site.folders.map((folder) => [folder, folder.logEnd] as const)
  await site.crash()
  return ends.map(([folder, kept]) => folder.cutLog(kept))
}

/** The last attached file keeps no whole copy. Each of the others keeps one, in one folder after the other. */
async function spoilFiles(site: Site): Promise<string[]> {
  const { folders } = site
  const owed = [...site.files]
  const doomed = owed.findLast(({ use }) => use === 'attached')
  const logs = await afterCrash(spoilLog, spoilLog, spoilLog)(site)
  const copies = owed.flatMap((file, i) =>
    folders
      .filter((_, at) => file === doomed || at !== i % folders.length)
      .map((folder) => folder.spoilCopy(file)),
  )
  return [...logs, ...copies]
}

const burn: Harm = (folder) => folder.burn()
const spoilLog: Harm = (folder) => folder.spoilLog()
const spoilTable: Harm = (folder) => folder.spoilTable()
const loseCurrent: Harm = (folder) => folder.loseCurrent()

export const disasters: readonly Disaster[] = [
  {
    name: 'two-gone',
    says: 'two of three folders are gone for good.',
    nodes: 3,
    cure: 'rescue',
    happen: afterCrash(burn, burn),
  },
  {
    name: 'all-ends',
    says: 'all nodes lose the ends of their logs.',
    nodes: 3,
    cure: 'rescue',
    happen: loseEnds,
  },
  {
    name: 'all-logs',
    says: 'all logs are damaged.',
    nodes: 3,
    cure: 'rescue',
    happen: afterCrash(spoilLog, spoilLog, spoilLog),
  },
  {
    name: 'rotten-files',
    says: 'all logs are damaged, and most copies of files: one file has no whole copy left.',
    nodes: 3,
    cure: 'rescue',
    happen: spoilFiles,
  },
  {
    name: 'two-currents',
    says: 'two stores lose their file CURRENT.',
    nodes: 3,
    cure: 'rescue',
    happen: afterCrash(loseCurrent, loseCurrent),
  },
  {
    name: 'all-currents',
    says: 'all stores lose their file CURRENT.',
    nodes: 3,
    cure: 'rescue',
    happen: afterCrash(loseCurrent, loseCurrent, loseCurrent),
  },
  {
    name: 'two-tables',
    says: 'two stores have a damaged table.',
    nodes: 3,
    cure: 'rescue',
    happen: afterCrash(spoilTable, spoilTable),
  },
  {
    name: 'all-tables',
    says: 'all stores have a damaged table, so the rescue may have to say that it cannot help.',
    nodes: 3,
    cure: 'rescue',
    isHopeless: true,
    happen: afterCrash(spoilTable, spoilTable, spoilTable),
  },
  {
    name: 'old-copies',
    says: 'all nodes are put back from older copies of their folders, beside edges that know better.',
    nodes: 3,
    hasEdges: true,
    cure: 'rescue',
    async happen(site) {
      await site.copy()
      await site.crash()
      return site.folders.map((folder) => folder.putBack())
    },
  },
  {
    name: 'one-behind',
    says: 'the only whole folder is of a node that stopped earlier; one is gone, and one has a damaged log.',
    nodes: 3,
    cure: 'rescue',
    async happen(site) {
      for (const folder of site.folders.slice(2)) await site.stop(folder)
      await site.talk()
      return afterCrash(burn, spoilLog)(site)
    },
  },
  {
    name: 'alone-end',
    says: 'the only node loses the end of its log.',
    nodes: 1,
    cure: 'accept-loss',
    happen: loseEnds,
  },
  {
    name: 'alone-log',
    says: 'the log of the only node is damaged.',
    nodes: 1,
    cure: 'rescue',
    happen: afterCrash(spoilLog),
  },
  {
    name: 'alone-current',
    says: 'the store of the only node loses its file CURRENT.',
    nodes: 1,
    cure: 'accept-loss',
    happen: afterCrash(loseCurrent),
  },
]
