import type { ReplyPart } from '../chat/outcome.ts'
import type { Clock, Timers } from '../ports.ts'
import type { Answer } from './answer.ts'
import type { LongAnswers } from './long-answers.ts'
import { mayUndoNews } from './news-holds.ts'
import type { Proxies } from './proxies.ts'

interface ListOrderDeps {
  readonly proxies: Pick<Proxies, 'get'>
  readonly clock: Clock
  readonly timers: Timers
}

/** True for a list or description, which an older one would undo. Messages need no order: `OpenPages` keeps out those that were deleted. */
export function keepsOrder(part: ReplyPart, { search }: Answer): boolean {
  return mayUndoNews([part], search) && !(part.kind === 'meta' && part.part === 'del')
}

/**
 * No news corrects a list of an earlier stay, because the session was away. So what a `{sub}` asks for comes behind it, or not at all:
 * it waits only until its own deadline.
 */
export class ListOrder {
  readonly #deps: ListOrderDeps
  readonly #long: LongAnswers
  /** By session and topic: the end of all lists and descriptions that are being written. */
  readonly #open = new Map<string, Promise<unknown>>()

  constructor(deps: ListOrderDeps, long: LongAnswers) {
    this.#deps = deps
    this.#long = long
  }

  /** Calls `write` in the turn of the answer. `isLate`: its deadline has come first, and it must write no list or description. */
  inTurn(answer: Answer, write: (isLate: boolean) => Promise<void>): Promise<void> {
    const { subscriber, topic } = answer.reader
    const key = `${subscriber.sid} ${topic}`
    const earlier = this.#open.get(key)
    const waits = earlier !== undefined && answer.isAnswered
    const written = waits ? this.#wait(answer, earlier).then(write) : write(false)
    const all = Promise.allSettled([earlier, written]).then(() => {
      if (this.#open.get(key) === all) this.#open.delete(key)
    })
    this.#open.set(key, all)
    return written
  }

  /** True if the deadline has come first. */
  async #wait({ reader, until }: Answer, earlier: Promise<unknown>): Promise<boolean> {
    const { proxies, clock, timers } = this.#deps
    const { subscriber, topic } = reader
    // The answer is as old as its request, and would undo news that overtook it while it waited.
    const goOn = proxies.get(topic)?.sessions.get(subscriber.sid)?.prolongHold()
    const deadline = Promise.withResolvers<void>()
    const cancel = timers.after(until - clock.monotonic(), deadline.resolve)
    const isLate = Promise.race([earlier.then(() => false), deadline.promise.then(() => true)])
    await this.#long.wait(subscriber, isLate)
    cancel()
    goOn?.()
    return isLate
  }
}
