import type { NodeIndex } from '../ids/node-index.ts'

/**
 * A new number at each start of a node, larger than at all starts before. It tells messages of an
 * earlier run from those of this one.
 */
export type BootId = number

/** Who a node is. Index and name come from the list of members, the boot id from this start. */
export interface PeerIdentity {
  readonly index: NodeIndex
  readonly name: string
  readonly bootId: BootId
}

export interface PeerSelf extends PeerIdentity {
  /**
   * Made once, when the cluster begins. Nodes of another cluster are refused even if they know the
   * secret.
   */
  readonly clusterId: string
  /** Random hex digits, made together with the data folder. If they differ, it is another disk. */
  readonly incarnation: string
  /** The boot id of the last earlier start that counts, as the data folder has it. 0: none. */
  readonly previousBoot: BootId
}

/** Where a member listens for other nodes, and what the cluster knows about its disk. */
export interface PeerAddress {
  readonly name: string
  readonly host: string
  readonly port: number
  /** As the member announced it first. Missing or '': not known, so any is believed. */
  readonly incarnation?: string
  /** The boot id of its newest start that the cluster knows. Missing or 0: none. */
  readonly bootId?: BootId
}

export type PeerMembers = ReadonlyMap<NodeIndex, PeerAddress>
