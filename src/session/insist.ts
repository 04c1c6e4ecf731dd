import type { EntityRequest } from '../chat/ask.ts'
import { rowOfRequest } from '../chat/entity-requests.ts'
import { Unanswered, type Topics } from '../edge/topics.ts'
import { limits } from '../limits.ts'
import type { SessionDeps } from './session-deps.ts'

/** How long a node insists on a request, ms. Above: it gives up, and says so in its log. */
const maxInsistingMs = 120_000
/** Each pause between two attempts is twice as long as the one before, from the first to the longest, ms. */
const firstPauseMs = 250
const maxPauseMs = 8_000

export type InsistingDeps = Pick<
  SessionDeps,
  'clock' | 'timers' | 'logger' | 'metrics' | 'owed'
> & {
  readonly topics: Pick<Topics, 'order'>
}

/**
 * Repeats a request until it is answered, because no client would ask for it a second time.
 * It must do no harm if it is carried out twice, or late.
 */
export function insist(deps: InsistingDeps, entity: string, request: EntityRequest): Promise<void> {
  return deps.owed.until(repeat(deps, entity, request), { request: request.kind, entity })
}

async function repeat(
  { topics, clock, timers, logger, metrics, owed }: InsistingDeps,
  entity: string,
  request: EntityRequest,
): Promise<void> {
  const until =
    clock.monotonic() + (owed.hasRoomFor(entity) ? maxInsistingMs : limits.requestDeadlineMs)
  // The edge does not send such a request again if its answer is lost. It would wait for all the time that it is given.
  const attemptMs = rowOfRequest(request).repeat === 'once' ? limits.requestDeadlineMs : Infinity
  for (let pauseMs = firstPauseMs; ; pauseMs = Math.min(2 * pauseMs, maxPauseMs)) {
    const end = Math.min(until, clock.monotonic() + attemptMs)
    const answer = await topics.order(entity, request, end)
    if (!(answer instanceof Unanswered)) return
    const { why } = answer
    if (why === 'internal' || clock.monotonic() + pauseMs >= until) {
      metrics.givenUp.add()
      const says = 'gave up a logout, the return of an invitation, or the end of an unused account'
      return logger.warn({ request: request.kind, entity, why }, says)
    }
    await new Promise<void>((resolve) => timers.after(pauseMs, resolve))
  }
}
