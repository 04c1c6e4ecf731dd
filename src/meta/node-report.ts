import type { GroupId } from '../ids/group-id.ts'
import type { NodeIndex } from '../ids/node-index.ts'
import { isMajority } from '../majority.ts'
import type { FirstConf } from './seed.ts'

/** What each node reports to the leader of the meta group, several times a second. */
export interface NodeReport {
  readonly node: NodeIndex
  readonly bootId: number
  /** The node has opened everything that this version of the table gives it. It only rises. */
  readonly tableVersion: number
  /** Groups that are open on the node, whether it is a member of them or not. */
  readonly holds: readonly GroupId[]
  /** Those of them in which the node gives no vote until it is refilled. Missing: none. */
  readonly muted?: readonly GroupId[]
  /**
   * Partitions that have moved away, while this node still has copies of their files. Missing:
   * none.
   */
  readonly files?: readonly GroupId[]
  /**
   * Partitions that the table gives the node, while it lacks copies of their files that others may have, or has not checked that
   * yet. Missing: its version does not say, and it is taken to have all.
   */
  readonly lacks?: readonly GroupId[]
  /** Whether the node looks for files in a bucket. Missing: an older version. */
  readonly hasBucket?: boolean
  /** The disk of the node is full. Missing: it is not. */
  readonly full?: boolean
  /** The node has much to catch up on, or a slow disk (group/catch-up.ts). Missing: it has not. */
  readonly behind?: boolean
  /** Missing: it may hold partitions. */
  readonly role?: 'edge'
  /** Only from a data node that still joins: the nodes with which it is linked both ways. Missing: an older version. */
  readonly linked?: readonly NodeIndex[]
  /** Which secrets the node accepts from others, newest first (config/secret-versions.ts). */
  readonly secrets?: readonly string[]
  readonly leads: readonly LedGroup[]
}

/** A group, as its leader sees it. */
export interface LedGroup {
  /** 0 is meta itself. */
  readonly group: GroupId
  readonly term: number
  readonly conf: FirstConf
  /** A change of members is in the log and not applied yet. */
  readonly pending: boolean
  /**
   * A majority of the voters knows that the last change of members is committed, and will know it
   * after a restart (placement/seals.ts).
   */
  readonly sealed: boolean
  readonly commit: number
  /** Index of the last change of members. Missing: an older version. */
  readonly confIndex?: number
  /** Everybody to whom the leader replicates. The leader itself may be in it or not. */
  readonly members: readonly LedMember[]
}

export interface LedMember {
  readonly node: NodeIndex
  /** The member holds the log up to here, as far as the leader knows. */
  readonly match: number
  /** The leader has heard from it since the last check of its quorum. */
  readonly active: boolean
  readonly learner: boolean
  /** A snapshot is on its way to it. */
  readonly snapshot: boolean
}

/** Has the shape of Raft's ConfChangeStep. */
export interface ConfStep {
  readonly kind: 'add-voter' | 'add-learner' | 'remove'
  readonly id: NodeIndex
}

/**
 * An order to the leader of a group: propose this change. The leader does it only if it still leads
 * in `term`, the members are exactly `conf`, it has applied exactly the table `tableVersion`, and
 * the order {@link leavesMajority}. One step is made at once. Several go through a joint phase that
 * ends by itself. No steps end a joint phase.
 */
export interface ChangeOrder {
  readonly kind: 'change'
  readonly to: NodeIndex
  readonly group: GroupId
  readonly term: number
  readonly conf: FirstConf
  readonly tableVersion: number
  readonly steps: readonly ConfStep[]
}

/**
 * True if the leader is linked to a majority of the voters that the group would have. A node may
 * have died since the order was given. It may even be removed, because no group needed it yet.
 */
export function leavesMajority(
  { to, conf, steps }: ChangeOrder,
  isLinked: (node: NodeIndex) => boolean,
): boolean {
  const voters = new Set(conf.voters)
  for (const { kind, id } of steps) {
    if (kind === 'add-voter') voters.add(id)
    else voters.delete(id)
  }
  const up = [...voters].filter((node) => node === to || isLinked(node))
  return isMajority(up.length, voters.size)
}

/**
 * An order to a node that holds a group without being a member: forget it, except for term and
 * vote. The node does it only if it has applied exactly the table `tableVersion` and that table
 * does not name it, if it knows no term of the group above `term`, and if it has no entry of `term`
 * above `commit`, which is what the leader had committed without it. A node that was added again
 * since then knows more than that. While the node knows no leader, the term of its last entry counts
 * instead of its own, which it may have raised itself.
 */
export interface DropOrder {
  readonly kind: 'drop'
  readonly to: NodeIndex
  readonly group: GroupId
  readonly term: number
  readonly commit: number
  readonly tableVersion: number
}

export type Order = ChangeOrder | DropOrder

export interface PlacementLimits {
  /** Partitions that may have learners or be in a joint phase at a time. Above: the others wait, but see MoveBudget.allowsExtra. */
  readonly maxMoves: number
  /** Partitions that one node may be copying, or has to forget, at a time. Above: they wait. */
  readonly maxMovesPerNode: number
  /** A learner may lack this many committed entries and still become a voter. */
  readonly maxLagEntries: number
}

/**
 * Disks and connections bound how fast partitions are copied. A few at a time are done sooner and
 * disturb less.
 */
export const defaultPlacementLimits: PlacementLimits = {
  maxMoves: 8,
  maxMovesPerNode: 4,
  maxLagEntries: 64,
}
