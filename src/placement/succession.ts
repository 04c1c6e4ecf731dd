import type { Group } from '../group/group.ts'
import { metaGroup } from '../ids/group-id.ts'
import type { NodeIndex } from '../ids/node-index.ts'
import type { Timers } from '../ports.ts'
import type { Table } from '../ring/table.ts'

/** Who should lead the group, the best first: for a partition as the table says, for meta by index. */
export function leadOrder(group: Group, table: Table | null): readonly NodeIndex[] {
  if (group.id !== metaGroup) return table?.partitions[group.id - 1]?.replicas ?? []
  return group.status().config.voters.toSorted((a, b) => a - b)
}

/** The others may notice a broken link a moment later, and ignore a campaign until then. So it is repeated after this time, ms. */
const againMs = 15

export interface SuccessionDeps {
  readonly self: NodeIndex
  readonly timers: Timers
  readonly isUp: (node: NodeIndex) => boolean
  /** The node, which may be this one, is about to stop. */
  readonly isDraining: (node: NodeIndex) => boolean
}

/**
 * The link to `lost` has broken, and the groups know that. Where `lost` led and this node is the next who should, it campaigns at
 * once. All others wait for two or three ticks, so votes are not split, and the lead need not move again. If `lost` lives and the
 * others still hear it, they do not answer, and no term ends (pre-vote). A node that is down or about to stop is passed over.
 */
export function succeed(
  { self, timers, isUp, isDraining }: SuccessionDeps,
  lost: NodeIndex,
  groups: Iterable<Group>,
  table: Table | null,
): void {
  const stays = (node: NodeIndex): boolean =>
    node !== lost && (node === self || isUp(node)) && !isDraining(node)
  const isNext = (group: Group): boolean =>
    group.lead === lost && leadOrder(group, table).find(stays) === self
  const next = [...groups].filter(isNext)
  if (next.length === 0) return
  for (const group of next) group.campaign()
  timers.after(againMs, () => {
    for (const group of next) if (group.status().role === 'pre-candidate') group.campaign()
  })
}
