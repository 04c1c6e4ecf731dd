import type { Cancel, Clock, Logger, Timers } from '../ports.ts'
import type { ClientServer } from '../session/client-server.ts'

/**
 * How long a node may reach no majority before it sends its clients to other nodes, ms. Most cuts are over sooner, and
 * clients that stay miss nothing.
 */
export const strandedMs = 15_000
/** How often a node looks, ms. */
const lookMs = 1_000
/** The clients leave evenly over this time, so that they do not all reach the others at once, ms. */
const windowMs = 2_000

export interface StrandedDeps {
  readonly clients: Pick<ClientServer, 'sendAway' | 'sessions'>
  readonly timers: Timers
  readonly clock: Clock
  readonly logger: Logger
  reachesMajority(): boolean
}

/**
 * A node that is cut off from the others can serve nobody, but its clients still reach it, and would stay. They are
 * sent away; new ones are refused anyway, because the node is not ready.
 */
export function watchForStranded(deps: StrandedDeps): Cancel {
  const { clients, timers, clock, logger } = deps
  let since: number | null = null
  return timers.every(lookMs, () => {
    if (deps.reachesMajority()) {
      since = null
      return
    }
    const now = clock.monotonic()
    since ??= now
    if (now - since < strandedMs || clients.sessions === 0) return
    since = now // whoever came in the last moment has as long
    const sessions = clients.sessions
    logger.warn({ sessions }, 'this node reaches no majority of the votes, and can serve nobody')
    void clients.sendAway(windowMs)
  })
}
