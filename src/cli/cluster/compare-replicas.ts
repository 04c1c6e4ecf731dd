import type { GroupDigest, GroupReport } from '../../admin/facts.ts'

/** What the replicas of a group have said in one round, by the names of their nodes. Null: the group is not open there now. */
export type DigestRound = ReadonlyMap<string, GroupDigest | null>

export interface Comparison {
  /** `open`: the replicas have not yet been seen at the same index. */
  readonly result: 'equal' | 'different' | 'open'
  /** Nodes whose rows are equal, the largest set first. Empty while it is `open`. */
  readonly sets: readonly (readonly string[])[]
}

/** What a data node has said about itself. */
export interface Holder {
  readonly node: { readonly index: number }
  readonly groups: readonly Pick<GroupReport, 'group' | 'voters' | 'last'>[]
}

/** A node must be compared if it has the group, or is one of its voters: one that starts or is refilled may not have opened it yet. */
export function isReplica(holder: Holder, group: number, all: readonly Holder[]): boolean {
  const reports = ({ groups }: Holder) => groups.filter((it) => it.group === group)
  const isVoter = all.flatMap(reports).some(({ voters }) => voters.includes(holder.node.index))
  return isVoter || reports(holder).length > 0
}

/**
 * Null unless the node has applied all that it had in its log. After a loss of power it applies entries once more, and until it is
 * through, its rows are ahead of its index.
 */
export function ifCaughtUp(said: GroupDigest | null, { groups }: Holder): GroupDigest | null {
  const before = groups.find(({ group }) => group === said?.group)
  return said !== null && before !== undefined && said.applied >= before.last ? said : null
}

/**
 * Judges the replicas of one group. Only digests of the same applied index can be compared, also if they are of different rounds.
 * If A equals B at one index, and B equals C at another, all three count as equal.
 */
export function compareReplicas(rounds: readonly DigestRound[]): Comparison {
  const byIndex = new Map<number, Map<string, Set<string>>>()
  for (const [node, said] of rounds.flatMap((round) => [...round])) {
    if (said === null) continue
    const byDigest = byIndex.get(said.applied) ?? new Map<string, Set<string>>()
    byDigest.set(said.digest, (byDigest.get(said.digest) ?? new Set<string>()).add(node))
    byIndex.set(said.applied, byDigest)
  }
  const seen = [...byIndex.values()].map((it) => [...it.values()].map((set) => [...set].sort()))
  const [fullest] = seen
    .filter((sets) => sets.length > 1)
    .sort((a, b) => b.flat().length - a.flat().length)
  if (fullest !== undefined) {
    return { result: 'different', sets: fullest.sort((a, b) => b.length - a.length) }
  }
  const nodes = [...(rounds[0]?.keys() ?? [])].sort()
  const equal = new Set(nodes.slice(0, 1))
  for (let pass = 1; pass < nodes.length; pass++) {
    for (const set of seen.flat()) {
      if (set.some((node) => equal.has(node))) for (const node of set) equal.add(node)
    }
  }
  return seen.length > 0 && equal.size === nodes.length
    ? { result: 'equal', sets: [nodes] }
    : { result: 'open', sets: [] }
}
