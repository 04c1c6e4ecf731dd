import type { History } from '../operations.ts'
import { clusterStates } from './cluster-states.ts'
import type { FaultBand } from './fault-bands.ts'
import { fields } from './topic-log.ts'

/** What a fault that cuts the network has said at its start (README.md, "Facts of a run"). */
interface Told {
  readonly serves?: Readonly<Record<string, readonly string[]>>
  readonly homes?: Readonly<Record<string, string>>
  readonly cut?: readonly (readonly string[])[]
  readonly lost?: readonly string[]
  readonly voters?: Readonly<Record<string, readonly string[]>>
}

/** Which nodes hear the partition of a topic or an account while one fault is in force. */
export class Hearing {
  /** Name → nodes that hear every replica which may lead its partition. */
  readonly serves: ReadonlyMap<string, readonly string[]>
  readonly #told: Told
  /** Group → nodes that were seen to lead it. */
  readonly #owners = new Map<string, Set<string>>()

  /** `settled`: elections are over by then, ns. */
  constructor(history: History, band: FaultBand, settled: number) {
    const start = history.facts.find((op) => op.index === band.index)
    this.#told = start ? fields(start) : {}
    const { serves = {}, homes = {}, lost = [], voters = {} } = this.#told
    const changed = changedGroups(history, band, voters)
    this.serves = new Map(
      Object.entries(serves).filter(([name]) => !changed.has(homes[name] ?? '')),
    )
    for (const { op, node, group, role } of history.derived(clusterStates)) {
      if (role !== 'leader' || op.time < settled || op.time > band.to) continue
      // A fault is over when all serve again; so a group without a majority has a leader right before that.
      if (lost.includes(group) || changed.has(group)) continue
      this.#owners.set(group, (this.#owners.get(group) ?? new Set<string>()).add(node))
    }
  }

  /** Whether the node hears all who may lead the partition of `name`, or else all who did. */
  hears(node: string, name: string): boolean {
    if (this.serves.get(name)?.includes(node)) return true
    const owners = this.#owners.get(this.#told.homes?.[name] ?? '')
    return owners !== undefined && [...owners].every((owner) => !this.#isCut(node, owner))
  }

  #isCut(one: string, other: string): boolean {
    const { cut = [] } = this.#told
    return one !== other && cut.some((pair) => pair.includes(one) && pair.includes(other))
  }
}

/**
 * The groups for which the forecast of a fault does not hold, because an administrator was at work: before the fault ended, a voter was
 * killed in order to be removed, or others came to vote.
 */
function changedGroups(
  history: History,
  band: FaultBand,
  voters: NonNullable<Told['voters']>,
): ReadonlySet<string> {
  const killed = history.operations.flatMap(({ invoke }) => {
    const { node, dead } = fields(invoke)
    return invoke.f === 'remove' && dead === true && invoke.time <= band.to ? [node] : []
  })
  const changed = new Set<string>()
  for (const [group, nodes] of Object.entries(voters))
    if (nodes.some((node) => killed.includes(node))) changed.add(group)
  for (const { op, group, role, joint, voters: now } of history.derived(clusterStates)) {
    const then = voters[group]?.toSorted()
    if (role !== 'leader' || op.time < band.from || op.time > band.to || !then || !now) continue
    if (joint || now.join() !== then.join()) changed.add(group)
  }
  return changed
}
