import type { GroupReport } from '../../admin/facts.ts'
import { isMajority } from '../../majority.ts'
import type { Found } from './examined.ts'

/** What one node says of one group. */
type Replica = GroupReport & { readonly node: number }

/**
 * Groups that will never have a leader again: half of their voters or more may not vote until a leader has refilled them. Who
 * does not answer may still have its vote. `dataNodes`: how many this command knows of.
 */
export function beyondRefill(found: readonly Found[], dataNodes: number): Set<number> {
  const replicas = found.flatMap(({ status }) =>
    status.groups.map((group): Replica => ({ ...group, node: status.node.index })),
  )
  const waiting = new Set(replicas.filter(({ muted }) => muted).map(({ group }) => group))
  const replicasOf = (id: number): Replica[] => replicas.filter(({ group }) => group === id)
  return new Set([...waiting].filter((id) => isStuck(replicasOf(id), dataNodes)))
}

function isStuck(replicas: readonly Replica[], dataNodes: number): boolean {
  if (replicas.some(({ role }) => role === 'leader')) return false
  const muted = replicas.filter((it) => it.muted).map(({ node }) => node)
  const [newest] = replicas.filter((it) => it.voters.length > 0).sort((a, b) => b.commit - a.commit)
  // With its log a node forgets the voters. One such node alone says nothing of the others.
  if (newest === undefined) return muted.length > 1 && muted.length === dataNodes
  const voting = newest.voters.filter((it) => !muted.includes(it))
  return !isMajority(voting.length, newest.voters.length)
}

/** What one node has to do with such `groups`. Empty: nothing. */
export function waitsInVain({ status }: Found, groups: ReadonlySet<number>): string {
  const count = status.groups.filter(({ group, muted }) => muted && groups.has(group)).length
  if (count === 0) return ''
  return `no refill can come for ${count} of its groups: half of their voters or more were damaged`
}
