import { ConfigRefused } from '../config/cluster-file.ts'
import { storedIdentity } from '../config/identity.ts'
import type { StoredIdentity } from '../config/identity.ts'
import type { SoundParts } from './sound-parts.ts'

/** What a data folder knows of its cluster. */
interface Known {
  readonly data: string
  readonly clusterId: string | undefined
  /** The node itself, and the members of its meta state. */
  readonly disks: readonly Pick<StoredIdentity, 'index' | 'name' | 'incarnation'>[]
}

/**
 * Says which two folders are not of one cluster, and how that shows. Null: nothing shows it.
 *
 * A cluster that is founded again from the same file and secret, as for a restore, has the same id. But a member never gets
 * another incarnation, and its index is never granted again. So a node that lags knows fewer incarnations, and no others.
 */
export function whyNotOneCluster(
  nodes: readonly Pick<SoundParts, 'data' | 'state'>[],
): string | null {
  const all = nodes.map(knownBy)
  for (const [at, a] of all.entries()) {
    for (const b of all.slice(at + 1)) {
      const why = difference(a, b)
      if (why !== null) return `${a.data} and ${b.data} are not of one cluster: ${why}`
    }
  }
  return null
}

function difference(a: Known, b: Known): string | null {
  if (a.clusterId !== undefined && b.clusterId !== undefined && a.clusterId !== b.clusterId) {
    return `their clusters have the ids ${a.clusterId} and ${b.clusterId}`
  }
  const other = a.disks.find(({ index, incarnation }) =>
    b.disks.some((it) => it.index === index && it.incarnation !== incarnation),
  )
  if (other === undefined) return null
  return `they know different disks as node ${other.index} (${other.name}). The cluster was founded again, as for a restore, or the folder of that node was emptied`
}

function knownBy({ data, state }: Pick<SoundParts, 'data' | 'state'>): Known {
  const self = identityIn(data)
  const members = [...(self === undefined ? [] : [self]), ...(state?.members ?? [])]
  // It is empty until a member has announced it, and missing in folders of older versions.
  const disks = members.filter(({ incarnation }) => Boolean(incarnation))
  return { data, clusterId: state?.clusterId ?? self?.clusterId, disks }
}

function identityIn(data: string): StoredIdentity | undefined {
  try {
    return storedIdentity(data)
  } catch (error) {
    if (error instanceof ConfigRefused) return undefined // log and store may be whole, and the last copy
    throw error
  }
}
