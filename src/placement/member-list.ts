import type { NodeIndex } from '../ids/node-index.ts'
import { joinedDataMembers, liveMembers, memberAt } from '../meta/meta-state.ts'
import type { ClusterMember, MetaState } from '../meta/meta-state.ts'
import type { PeerAddress, PeerMembers } from '../peer/identity.ts'
import type { FirstMember, NodeConfig } from '../config/config.ts'
import { splitAddress } from '../config/address.ts'

/** Where other nodes have said that they are, and in which of their starts. */
export type HeardAddresses = Map<NodeIndex, Pick<ClusterMember, 'name' | 'address' | 'bootId'>>

/**
 * The members to connect to: the committed ones, or, as long as a new node does not know them,
 * those of its join. The address of a later start than the committed one counts at once, because
 * the vote of that node may be needed to commit it. So does a node whose join this one has missed.
 */
export function membersToLink(
  state: MetaState | null,
  first: readonly FirstMember[],
  heard: HeardAddresses,
): PeerMembers {
  const newest = (index: NodeIndex, address: string, bootId: number) => {
    const said = heard.get(index)
    return splitAddress(said !== undefined && said.bootId > bootId ? said.address : address)
  }
  const members = new Map<NodeIndex, PeerAddress>(
    state === null
      ? first.map(({ index, name, peer }) => [index, { name, ...newest(index, peer, 0) }])
      : liveMembers(state).map(({ index, name, address, incarnation, bootId }) => [
          index,
          { name, ...newest(index, address, bootId), incarnation, bootId },
        ]),
  )
  for (const [index, { name, address }] of heard) {
    if (mayHaveJoined(state, first, index)) members.set(index, { name, ...splitAddress(address) })
  }
  return members
}

/** True for an index that had not been granted when this node last heard of the members. Indexes only rise. */
export function mayHaveJoined(
  state: MetaState | null,
  first: readonly FirstMember[],
  node: NodeIndex,
): boolean {
  return state === null ? first.every(({ index }) => index < node) : node >= state.nextIndex
}

/** The other members as the cluster has committed them, so without newcomers. Null: they are not known yet. */
export function listedOthers(state: MetaState | null, self: NodeIndex): NodeIndex[] | null {
  if (state === null) return null
  return liveMembers(state).flatMap(({ index }) => (index === self ? [] : [index]))
}

/** True if the node was a member and was removed. An index is never granted again. */
export function isRemovedMember(state: MetaState | null, node: NodeIndex): boolean {
  return state !== null && memberAt(state, node)?.state === 'removed'
}

/**
 * Whose clocks a node compares with its own. Those of edges do not count: several may share one
 * machine, and would outvote the others. Nor do those of nodes that still join: they may never come.
 */
export function clockMembers(
  state: () => MetaState | null,
  first: readonly FirstMember[],
  { joined }: Pick<NodeConfig, 'joined'>,
): { members(): number; counts(node: NodeIndex): boolean } {
  // A join tells a node only of the others.
  const lacksSelf = joined !== null && first.every(({ index }) => index !== joined.index)
  return {
    members: () => {
      const known = state()
      if (known === null) return first.length + (lacksSelf ? 1 : 0)
      const counted = joinedDataMembers(known)
      const isOutside = joined !== null && counted.every(({ index }) => index !== joined.index)
      return counted.length + (isOutside ? 1 : 0)
    },
    counts: (node) => {
      const known = state()
      if (known === null) return true
      const member = memberAt(known, node)
      return member !== undefined && member.role !== 'edge' && member.state !== 'joining'
    },
  }
}
