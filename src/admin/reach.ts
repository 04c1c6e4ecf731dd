import { metaGroup } from '../ids/group-id.ts'
import type { GroupId } from '../ids/group-id.ts'
import type { NodeIndex } from '../ids/node-index.ts'
import { isMajority } from '../majority.ts'
import { joinedDataMembers } from '../meta/meta-state.ts'
import type { MetaState } from '../meta/meta-state.ts'
import type { NodeReport } from '../meta/node-report.ts'
import type { Table } from '../ring/table.ts'

type IsThere = (node: NodeIndex) => boolean
type Voters = Readonly<Record<'voters' | 'outgoing', readonly NodeIndex[]>>

export interface ReachView {
  readonly self: NodeIndex
  readonly state: MetaState | null
  /** Who votes in meta, as far as this node knows. */
  readonly conf: Voters | undefined
  readonly isUp: IsThere
}

/**
 * Says so if a node is cut off. Null: it is not. To reach most nodes is not needed: a large zone, or nodes that were
 * drained, may be most of the nodes and yet decide nothing. Without meta, partitions still serve who is connected.
 */
export function minorityReason({ self, state, conf, isUp }: ReachView): string | null {
  if (state === null) return null
  const isThere: IsThere = (node) => node === self || isUp(node)
  const hasMeta = conf !== undefined && canElect(conf, isThere)
  const all = joinedDataMembers(state)
  if (hasMeta && hasMajority(all, ({ index }) => isThere(index))) return null
  if (keepsMostPartitions(state.table, isThere)) return null
  const others = all.filter((it) => it.index !== self)
  const linked = others.filter(({ index }) => isUp(index)).length
  return `linked to ${linked} of ${others.length} other nodes: a minority of the votes`
}

/** True if the nodes that are there make a majority in more than half of the partitions. */
export function keepsMostPartitions({ partitions }: Table, isThere: IsThere): boolean {
  return hasMajority(partitions, ({ replicas }) => hasMajority(replicas, isThere))
}

/**
 * Tells whether too many voters of a group are down, for this node and for the leader of meta, or give no vote until they
 * are refilled. Then no other node can serve it either. `isUp` counts this node, too.
 */
export function downForAll(
  isUp: IsThere,
  reports: ReadonlyMap<NodeIndex, Pick<NodeReport, 'leads' | 'muted'>>,
): (id: GroupId, conf: Voters | undefined) => boolean {
  const meta = [...reports.values()].flatMap(({ leads }) =>
    leads.filter(({ group }) => group === metaGroup),
  )
  const heard = meta.flatMap(({ members }) => members.filter(({ active }) => active))
  const lives: IsThere = (node) => isUp(node) || heard.some((it) => it.node === node)
  return (id, conf) => {
    const votes: IsThere = (node) => lives(node) && reports.get(node)?.muted?.includes(id) !== true
    return meta.length > 0 && conf !== undefined && !canElect(conf, votes)
  }
}

function canElect({ voters, outgoing }: Voters, isThere: IsThere): boolean {
  return hasMajority(voters, isThere) && (outgoing.length === 0 || hasMajority(outgoing, isThere))
}

function hasMajority<T>(all: readonly T[], counts: (one: T) => boolean): boolean {
  return isMajority(all.filter(counts).length, all.length)
}
