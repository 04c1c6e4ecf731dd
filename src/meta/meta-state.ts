import type { NodeIndex } from '../ids/node-index.ts'
import type { Table } from '../ring/table.ts'

/**
 * State of a member.
 *
 * - `joining`: it has an index and holds nothing yet.
 * - `active`: it may hold partitions.
 * - `draining`: it gives away what it holds.
 * - `removed`: gone for ever. It stays in the list, so that its index is not granted again and the node learns why it is refused.
 */
export type MemberState = 'joining' | 'active' | 'draining' | 'removed'

export interface ClusterMember {
  readonly index: NodeIndex
  /** No two members have the same name, apart from removed ones. */
  readonly name: string
  /** host:port for other nodes. No two members have the same, apart from removed ones. */
  readonly address: string
  /** host:port for clients. Empty if clients reach the node only under its name. */
  readonly clientAddress: string
  /** Nodes of one zone may fail together. Empty: a zone of its own. */
  readonly zone: string
  readonly state: MemberState
  /**
   * Of the current run of the node, as it announced it. It rises with each start. 0 until the node
   * has announced it.
   */
  readonly bootId: number
  /**
   * Identifies the disk of the node, as the node first announced it: hex digits, '' until then. If
   * they differ, it is another disk.
   */
  readonly incarnation: string
  /** Missing: the node may hold partitions. An edge never does, and never votes. */
  readonly role?: 'edge'
}

/**
 * A token with which nodes may join. The token itself is shown once, to the person who asked for
 * it, and not stored.
 */
export interface JoinToken {
  /** SHA-256 of the token, hex. */
  readonly hash: string
  /** Wall clock, ms since 1970. */
  readonly expiresAtMs: number
  /** For the node that joins with this token. Only somebody who has the token can open it. */
  readonly sealed: string
}

/**
 * What group 0 replicates. It never changes: a command makes a new one that shares what stayed the
 * same.
 */
export interface MetaState {
  readonly clusterId: string
  /** The format that nodes may write: the highest one that every member understands. */
  readonly formatVersion: number
  /** P, a power of two. It never changes. */
  readonly partitions: number
  readonly replicationFactor: number
  readonly vnodes: number
  /** The next index to grant. It only rises, so that no index is ever used twice (P7). */
  readonly nextIndex: NodeIndex
  /** In the order of indexes, with those that were removed. At most maxNodeIndex. */
  readonly members: readonly ClusterMember[]
  /** At most maxJoinTokens. Expired ones go when a new one comes. */
  readonly tokens: readonly JoinToken[]
  readonly table: Table
}

/** Tokens that have not expired. Above: one more is refused as `too-many-tokens`. */
export const maxJoinTokens = 64

/** All members that were not removed. */
export function liveMembers(state: MetaState): ClusterMember[] {
  return state.members.filter((member) => member.state !== 'removed')
}

export type NodeRole = 'data' | 'edge'

export function roleOf(member: Pick<ClusterMember, 'role'>): NodeRole {
  return member.role ?? 'data'
}

/** Those that may hold partitions and vote: all but the edges. */
export function dataMembers(state: MetaState): ClusterMember[] {
  return liveMembers(state).filter((member) => member.role !== 'edge')
}

/** Without a state a node knows only of itself. */
export function countDataMembers(state: MetaState | null): number {
  return state === null ? 1 : dataMembers(state).length
}

/** Without those who still join: they hold nothing yet, and may turn out to be edges. */
export function joinedDataMembers(state: MetaState): ClusterMember[] {
  return dataMembers(state).filter((it) => it.state !== 'joining')
}

/** From 1. Unlike indexes, places have no gaps where nodes were removed, or are edges. */
export function placeAmongDataMembers(state: MetaState | null, node: NodeIndex): number {
  if (state === null) return node
  return joinedDataMembers(state).filter(({ index }) => index < node).length + 1
}

export function memberAt(state: MetaState, index: NodeIndex): ClusterMember | undefined {
  return state.members.find((member) => member.index === index)
}

/** The member of that name, unless it was removed. */
export function memberNamed(state: MetaState, name: string): ClusterMember | undefined {
  return state.members.find((member) => member.name === name && member.state !== 'removed')
}
