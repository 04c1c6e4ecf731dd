import type { GroupId } from '../ids/group-id.ts'
import type { NodeIndex } from '../ids/node-index.ts'
import type { Table } from '../ring/table.ts'
import { liveMembers } from './meta-state.ts'
import type { ClusterMember, MetaState } from './meta-state.ts'
import type { NodeReport } from './node-report.ts'

export type FileReport = Pick<NodeReport, 'tableVersion' | 'files' | 'lacks'>

/**
 * Where the files of clients are, by the reports of the nodes. A report by another table says nothing. Nor does that of a removed
 * node, which may still be fresh: its files have gone with it.
 */
export class FileKeepers {
  readonly #table: Table
  readonly #said = new Map<NodeIndex, Record<'left' | 'lacks', ReadonlySet<GroupId>>>()

  constructor(state: MetaState, reports: ReadonlyMap<NodeIndex, FileReport>) {
    this.#table = state.table
    for (const { index } of liveMembers(state)) {
      const report = reports.get(index)
      if (report?.tableVersion !== state.table.version) continue
      this.#said.set(index, { left: new Set(report.files), lacks: new Set(report.lacks) })
    }
  }

  /** Partitions that the table gives the node, and whose files it is not known to have. */
  lackedBy(node: NodeIndex): GroupId[] {
    return this.#where((group, keepers) => keepers.includes(node) && !this.#has(node, group))
  }

  /**
   * Partitions of which files might be lost with the node. If it is no keeper and reports, it knows that itself.
   * Otherwise another keeper must be known to have them all.
   */
  dependOn({ index: node, role, state }: ClusterMember): GroupId[] {
    if (role === 'edge' || state === 'joining') return []
    const left = this.#said.get(node)?.left
    return this.#where((group, keepers) =>
      left === undefined || keepers.includes(node)
        ? !keepers.some((it) => it !== node && this.#has(it, group))
        : left.has(group),
    )
  }

  #has(keeper: NodeIndex, group: GroupId): boolean {
    return this.#said.get(keeper)?.lacks.has(group) === false
  }

  #where(holds: (group: GroupId, keepers: readonly NodeIndex[]) => boolean): GroupId[] {
    return this.#table.partitions.flatMap(({ replicas }, at) =>
      holds(at + 1, replicas) ? [at + 1] : [],
    )
  }
}
