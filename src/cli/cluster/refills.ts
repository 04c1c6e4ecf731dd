import type { GroupReport } from '../../admin/facts.ts'
import { isMajority } from '../../majority.ts'
import type { Found } from './examined.ts'

/** What one node says of one group. */
type Replica = GroupReport & { readonly node: number; readonly name: string }

/**
 * Groups that will never have a leader again: half of their voters or more may not vote until a leader has refilled them. Who
 * does not answer may still have its vote. `dataNodes`: how many this command knows of.
 */
export function beyondRefill(found: readonly Found[], dataNodes: number): Set<number> {
  const replicas = found.flatMap(({ name, status }) =>
    status.groups.map((group): Replica => ({ ...group, name, node: status.node.index })),
  )
  const waiting = new Set(replicas.filter(({ muted }) => muted).map(({ group }) => group))
  const replicasOf = (id: number): Replica[] => replicas.filter(({ group }) => group === id)
  // The table says where a partition should be. It may still be on a node that does not answer.
  const isWhole = found.filter(({ role }) => role !== 'edge').length === dataNodes
  const table =
    found.find(({ ring }) => isWhole && ring.partitions.length > 0)?.ring.partitions ?? []
  const holdersOf = (id: number): readonly string[] => table[id - 1]?.replicas ?? []
  return new Set([...waiting].filter((id) => isStuck(replicasOf(id), holdersOf(id), dataNodes)))
}

/** `holders`: the nodes to which the table gives the group. None for meta, and if no table can tell. */
function isStuck(
  replicas: readonly Replica[],
  holders: readonly string[],
  dataNodes: number,
): boolean {
  if (replicas.some(({ role }) => role === 'leader')) return false
  const muted = replicas.filter((it) => it.muted).map(({ node }) => node)
  const [newest] = replicas.filter((it) => it.voters.length > 0).sort((a, b) => b.commit - a.commit)
  if (newest === undefined) {
    // With its log a node forgets the voters. Without a table, one such node alone says nothing of the others.
    if (holders.length === 0) return muted.length > 1 && muted.length === dataNodes
    return holders.every((name) => replicas.some((it) => it.muted && it.name === name))
  }
  const voting = newest.voters.filter((it) => !muted.includes(it))
  return !isMajority(voting.length, newest.voters.length)
}

/** What one node has to do with such `groups`. Empty: nothing. */
export function waitsInVain({ status }: Found, groups: ReadonlySet<number>): string {
  const count = status.groups.filter(({ group, muted }) => muted && groups.has(group)).length
  if (count === 0) return ''
  return `no refill can come for ${count} of its groups: half of their voters or more were damaged`
}
