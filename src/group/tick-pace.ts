import type { Clock } from '../ports.ts'
import type { Group } from './group.ts'
import type { GroupOptions } from './group-options.ts'

/** With twice as many groups that need ticks, a tick lasts twice as long. */
const groupsPerTick = 256

/**
 * Each tick of a group that is not quiescent brings heartbeats or a campaign nearer. With thousands of them a node that keeps up
 * would send more than a slower one can read, and would then take its silence for a failure. So ticks last longer while there are
 * many. This goes by the clock: a node that comes late to its timer leaves out nothing more.
 */
export class TickPace {
  readonly #clock: Clock
  readonly #tickMs: number
  /** Two heartbeats still fit into the shortest election timeout of a node whose ticks are not longer. */
  readonly #maxStretch: number
  #tickedAt = -Infinity

  constructor(clock: Clock, { tickMs, electionTick, heartbeatTick }: GroupOptions) {
    this.#clock = clock
    this.#tickMs = tickMs
    this.#maxStretch = Math.floor(electionTick / (2 * heartbeatTick))
  }

  /** The groups that get a tick at this run of the timer. */
  due(groups: Iterable<Group>): Group[] {
    const awake = [...groups].filter((group) => !group.isQuiescent)
    const stretch = Math.min(Math.floor(awake.length / groupsPerTick), this.#maxStretch)
    const now = this.#clock.monotonic()
    if (stretch > 1 && now - this.#tickedAt < (stretch - 0.5) * this.#tickMs) return []
    this.#tickedAt = now
    return awake
  }
}
