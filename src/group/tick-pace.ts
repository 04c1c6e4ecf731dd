import type { Clock } from '../ports.ts'
import type { GroupOptions } from './group-options.ts'

/** With twice as many groups that need ticks, a tick lasts twice as long. */
const groupsPerTick = 256
/** A tick lasts so many times as long at most: a frozen leader is missed that much later. */
const maxStretch = 3

/**
 * Each tick of a group that is not quiescent brings heartbeats or a campaign nearer. With thousands of them a node that keeps up
 * would send more than a slower one can read, and would then take its silence for a failure. So ticks last longer while there are
 * many. This goes by the clock: a node that comes late to its timer leaves out nothing more.
 */
export class TickPace {
  readonly #clock: Pick<Clock, 'monotonic'>
  readonly #tickMs: number
  /** Two heartbeats still fit into the shortest election timeout of a node whose ticks are not longer. */
  readonly #maxStretch: number
  #tickedAt = -Infinity

  constructor(
    clock: Pick<Clock, 'monotonic'>,
    { tickMs, electionTick, heartbeatTick }: GroupOptions,
  ) {
    this.#clock = clock
    this.#tickMs = tickMs
    this.#maxStretch = Math.min(Math.floor(electionTick / (2 * heartbeatTick)), maxStretch)
  }

  /** Whether the groups get a tick at this run of the timer. `awake`: how many of them are not quiescent. */
  isDue(awake: number): boolean {
    const stretch = Math.min(Math.floor(awake / groupsPerTick), this.#maxStretch)
    const now = this.#clock.monotonic()
    if (stretch > 1 && now - this.#tickedAt < (stretch - 0.5) * this.#tickMs) return false
    this.#tickedAt = now
    return true
  }
}
