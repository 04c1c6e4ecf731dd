import type { GroupHost } from '../group/group-host.ts'
import type { GroupStatus } from '../group/group-status.ts'
import type { GroupId } from '../ids/group-id.ts'
import type { NodeIndex } from '../ids/node-index.ts'

/** A group that lags behind its leader by fewer entries counts as caught up, once it has had all that it missed. */
const maxLagEntries = 1_000
/** Heartbeats come before the append that tells a node what it has missed. After its start it waits so long for that, ms. */
const unknownLagMs = 1_000
/** A node that has got no snapshot for so long after its start has all that it had missed, ms. */
const noSnapshotMs = 30_000

export interface CatchingUpDeps {
  readonly self: NodeIndex
  readonly groups: Pick<GroupHost, 'snapshotSink'>
  /** True if what a group lacks may never come: its other voters are down, or the disk has no room for snapshots. */
  isHopeless(group: GroupId): boolean
}

/** Says whether a node is too far behind to be ready. A rolling restart must wait for it (P8). Times are monotonic ms. */
export class CatchingUp {
  readonly #deps: CatchingUpDeps
  /** Until then snapshots bring what the node had missed when it started. */
  #startingUntil = Infinity

  constructor(deps: CatchingUpDeps) {
    this.#deps = deps
  }

  /** Why the node is not ready, if some of these groups lack entries. `settledAt`: when all groups first had a leader. Infinity: not yet. */
  reason(statuses: readonly GroupStatus[], now: number, settledAt: number): string | null {
    const unknownLag = now >= settledAt && now < settledAt + unknownLagMs ? Infinity : 0
    const isBehind = ({ group, lag, lacksMissed }: GroupStatus): boolean =>
      (lag ?? unknownLag) > maxLagEntries || (lacksMissed && !this.#deps.isHopeless(group))
    // Nobody depends on a learner, and while partitions move here there always is one.
    const behind = statuses.filter((it) => isBehind(it) && it.voters.includes(this.#deps.self))
    if (behind.length === 0) return null
    const entries = behind.reduce((sum, { lag }) => sum + (lag ?? 0), 0)
    const groups = behind.length === 1 ? '1 group is' : `${behind.length} groups are`
    return `${groups} catching up${entries > 0 ? ` (entries to go: ${entries})` : ''}`
  }

  /** Snapshots can take long, so a node that has long served clients goes on. Ask often, from when all groups have had a leader. */
  awaitsSnapshots(now: number): boolean {
    if (now >= this.#startingUntil) return false
    const awaits = this.#deps.groups.snapshotSink.isCatchingUp
    if (awaits || this.#startingUntil === Infinity) this.#startingUntil = now + noSnapshotMs
    return awaits
  }
}
