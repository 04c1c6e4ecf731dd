import type { GroupId } from '../ids/group-id.ts'
import type { Index, RaftId, Term } from '../raft/entry.ts'
import type { RaftStatus } from '../raft/status.ts'
import type { Group } from './group.ts'

/** A group as this node sees it. */
export interface GroupStatus extends RaftStatus {
  readonly group: GroupId
  /** The disk has this term at least; `term` may be ahead of it. 0: nothing was stored since the group was opened. */
  readonly storedTerm: Term
  readonly first: Index
  readonly last: Index
  /** Committed entries that are not applied here, with those that its leader is still sending. Null: no leader has said yet. */
  readonly lag: number | null
  /** As in LeaderCommit. */
  readonly lacksMissed: boolean
  /** In a joint phase, the new voters. */
  readonly voters: readonly RaftId[]
  /** True while this node may not vote in the group, until its copy is refilled (P11). */
  readonly isMuted: boolean
  /** Why this leader commits nothing although it should; null if all is well. */
  readonly stuck: string | null
  /** Rises with each group that this process opens, also when a group comes back. */
  readonly opened: number
}

export function groupStatusOf(group: Group): GroupStatus {
  const status = group.status()
  const [first, last] = [group.log.firstIndex(), group.log.lastIndex()]
  const { id, isMuted, opened, stuck, storedTerm } = group
  const { voters } = status.config
  const { index: leaderCommit, lacksMissed } = group.leaderCommit
  const isKnown = group.isLeader || leaderCommit > 0
  const lag = isKnown ? Math.max(status.commit, leaderCommit) - status.applied : null
  const more = {
    group: id,
    storedTerm,
    first,
    last,
    lag,
    lacksMissed,
    voters,
    isMuted,
    opened,
    stuck,
  }
  return Object.assign(status, more)
}
