import { Unanswered } from '../edge/topics.ts'
import type { Topics } from '../edge/topics.ts'
import { limits } from '../limits.ts'
import type { SessionDeps } from './session-deps.ts'

/** What the steps of one request work with. All that they ask, also through `codes`, ends at its deadline. */
export interface RequestDeps extends Omit<SessionDeps, 'topics'> {
  readonly topics: Pick<Topics, 'ask' | 'order'>
  /** The deadline, monotonic ms. */
  readonly until: number
  /** For work that must go on when the client has its answer. */
  readonly unhurried: SessionDeps
}

/** For a request that begins now. A step that would begin too late is not sent, so it is certainly not carried out. */
export function forRequest(deps: SessionDeps): RequestDeps {
  const { clock } = deps
  const until = clock.monotonic() + limits.requestDeadlineMs
  const topics: RequestDeps['topics'] = {
    ask: async (entity, request, end = until) =>
      clock.monotonic() < end ? deps.topics.ask(entity, request, end) : undefined,
    order: async (entity, request, end = until) =>
      clock.monotonic() < end
        ? deps.topics.order(entity, request, end)
        : new Unanswered('no-owner'),
  }
  return { ...deps, topics, codes: deps.codes?.through(topics) ?? null, until, unhurried: deps }
}

/**
 * What `work` gives; undefined if it has not ended `spareMs` before the deadline. It goes on all the same, so it must change nothing that
 * the client would not expect after its answer.
 */
export function inTime<T>(
  { clock, timers, until }: RequestDeps,
  work: Promise<T>,
  spareMs = 0,
): Promise<T | undefined> {
  return new Promise((resolve, reject) => {
    const ms = Math.max(0, until - spareMs - clock.monotonic())
    const cancel = timers.after(ms, () => resolve(undefined))
    work.then(resolve, reject).finally(cancel)
  })
}
