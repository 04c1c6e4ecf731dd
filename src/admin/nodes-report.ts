import { metaGroup } from '../ids/group-id.ts'
import type { GroupId } from '../ids/group-id.ts'
import type { NodeIndex } from '../ids/node-index.ts'
import { FileKeepers } from '../meta/file-keepers.ts'
import type { FileReport } from '../meta/file-keepers.ts'
import { isInPlace, leadersOf } from '../meta/group-scene.ts'
import { liveMembers, roleOf } from '../meta/meta-state.ts'
import type { MetaState } from '../meta/meta-state.ts'
import type { MemberProgress, NodesReport } from './facts.ts'

/** What a node reported about a group that it leads. */
export interface LedPartition {
  readonly group: GroupId
  readonly term: number
  readonly conf: {
    readonly voters: readonly NodeIndex[]
    readonly outgoing: readonly NodeIndex[]
    readonly learners: readonly NodeIndex[]
    readonly learnersNext: readonly NodeIndex[]
  }
}

/** By node, of its latest report: the groups that it leads, the files that it has, and whether its disk is full. */
export type LedBy = ReadonlyMap<
  NodeIndex,
  FileReport & { readonly leads: readonly LedPartition[]; readonly full?: boolean }
>

/** Compares what the partition table wants with what the leaders of the partitions report. */
export function nodesReport(
  state: MetaState,
  reports: LedBy,
  isUp: (node: NodeIndex) => boolean,
): NodesReport {
  const leaders = leadersOf([...reports].map(([node, { leads }]) => ({ node, leads })))
  leaders.delete(metaGroup)
  const keepers = new FileKeepers(state, reports)
  const lackedBy = (node: NodeIndex): GroupId[] => (isUp(node) ? keepers.lackedBy(node) : [])
  const nodes = liveMembers(state).map((member): MemberProgress => {
    const { index, name, address, clientAddress, zone } = member
    const preferred = state.table.partitions.filter(({ replicas }) => replicas.includes(index))
    const all = [...leaders.values()]
    return {
      index,
      name,
      peer: address,
      client: clientAddress,
      zone,
      state: member.state,
      role: roleOf(member),
      up: isUp(index),
      full: reports.get(index)?.full === true,
      preferred: {
        replicas: preferred.length,
        leads: preferred.filter(({ replicas }) => replicas[0] === index).length,
      },
      actual: {
        replicas: all.filter(({ group }) => counts(group, index)).length,
        leads: all.filter(({ by }) => by.node === index).length,
      },
      catchingUp: all.filter(({ group }) => group.conf.learners.includes(index)).length,
      files: {
        lacks: lackedBy(index).length,
        holds: keepers.dependOn(member).length,
      },
    }
  })
  const lacked = new Set(nodes.flatMap(({ index }) => lackedBy(index)))
  const moving = state.table.partitions.filter(
    ({ replicas }, at) =>
      lacked.has(at + 1) || !isInPlace(leaders.get(at + 1)?.group.conf, replicas),
  ).length
  return { tableVersion: state.table.version, moving, nodes }
}

/** In the middle of a change both the old and the new members count. */
function counts({ conf }: LedPartition, node: NodeIndex): boolean {
  return conf.voters.includes(node) || conf.outgoing.includes(node)
}
