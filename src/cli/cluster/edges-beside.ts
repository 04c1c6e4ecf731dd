import type { MemberProgress } from '../../admin/facts.ts'
import { isEdgeNameOf } from '../../node/edge-name.ts'
import { CommandFailed } from '../exit-codes.ts'
import type { ClusterChange } from './change-cluster.ts'

/**
 * Removes the edges beside a node that has been removed, unless they leave by themselves. Returns lines for people.
 * `node` and `members`: as they were just before, if that is known.
 *
 * The cluster does not record whose an edge is. But a node gives its edges their names and its own client address. One of the two
 * may be chance (people choose names, and nodes may share a load balancer), so such an edge is only named.
 */
export async function removeEdgesOf(
  node: Pick<MemberProgress, 'name' | 'client' | 'up'>,
  members: readonly MemberProgress[],
  change: ClusterChange,
): Promise<string[]> {
  const { name } = node
  const lines: string[] = []
  for (const edge of members) {
    // An edge says that it is one only after it has joined.
    if (edge.name === name || (edge.role !== 'edge' && edge.state !== 'joining')) continue
    const hasName = isEdgeNameOf(name, edge.name)
    const hasAddress = node.client !== '' && edge.client === node.client
    const command = `flotilla nodes remove ${edge.name}`
    if (hasName && hasAddress && !edge.up) {
      try {
        await change.remove(edge.name, true)
        lines.push(`its edge ${edge.name} is removed`)
      } catch (error) {
        if (!(error instanceof CommandFailed)) throw error
        lines.push(`its edge ${edge.name} was not removed (${error.message}): ${command}`)
      }
    } else if (edge.up ? hasName && !node.up : hasName || hasAddress) {
      lines.push(`${edge.name} is still a member. If it was an edge beside ${name}: ${command}`)
    }
  }
  return lines
}
