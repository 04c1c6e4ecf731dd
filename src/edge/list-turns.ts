import { FairQueue, limits } from '../limits.ts'
import type { EndTask } from '../limits.ts'
import type { Clock, Metrics, Timers } from '../ports.ts'
import type { Calls } from './calls.ts'
import type { Subscriber } from './topics.ts'

/** Lists of chats that fetch their order and their first rows at the same time. Above: they wait, and users take turns. */
export const maxLists = 32
/** While a partition has no owner, a list keeps its place for about so long, ms. It may wait for that, and others need not. */
const ownerlessMs = 250
/**
 * How often the list of a `{sub}` is begun while others wait. After a restart the owners read each topic from the disk first, and
 * what they have read is there the next time. Above: the client gets an error.
 */
const maxBeginnings = 4
/** A list is not begun with less time than this, ms. */
const neededMs = limits.requestDeadlineMs / 2

/** Gives rows, or undefined if they have not come. `until`: the deadline for the first ones, monotonic ms. */
type List<Rows> = (until: number) => AsyncGenerator<Rows | undefined, void>

/**
 * Begins the lists of chats a few at a time. A list asks every topic in it, and is worth nothing until all have answered. If a
 * crowd that comes back began its lists at once, each would slow the others, all would miss their deadlines, and so would
 * their repetitions.
 */
export class ListTurns {
  readonly #calls: Calls
  readonly #clock: Clock
  readonly #timers: Timers
  readonly #queue: FairQueue<string>

  constructor(deps: { calls: Calls; clock: Clock; timers: Timers; metrics: Metrics }) {
    this.#calls = deps.calls
    this.#clock = deps.clock
    this.#timers = deps.timers
    const help = 'Lists of chats that wait until they may be begun'
    this.#queue = new FairQueue(maxLists, deps.metrics.gauge('lists_waiting', help))
  }

  /**
   * What `list` gives when it is its turn; only undefined if that comes too late. `isAnswered`: it belongs to a `{sub}`. That has
   * its answer, and stock apps would not ask for the list again. So it waits as long as it must, and its time begins with its turn.
   */
  async *inTurn<Rows>(
    to: Subscriber,
    { until, isAnswered }: { readonly until: number; readonly isAnswered: boolean },
    list: List<Rows>,
  ): ReturnType<List<Rows>> {
    const waitMs = isAnswered ? Infinity : until - neededMs - this.#clock.monotonic()
    const leave = await this.#place(to, waitMs)
    if (leave === null) return yield undefined
    const begun = this.#begin(to, list, isAnswered ? null : until)
    const { first, rest } = await begun.finally(leave)
    if (first.done === true) return
    yield first.value
    yield* rest
  }

  /** Fetches the first rows. `until` null: nobody has set a deadline. */
  async #begin<Rows>(to: Subscriber, list: List<Rows>, until: number | null) {
    for (let tries = 1; ; tries++) {
      const rest = list(until ?? this.#clock.monotonic() + limits.requestDeadlineMs)
      const first = await rest.next()
      const hasFailed = first.done !== true && first.value === undefined
      const isOnlySlow = this.#queue.waiting > 0 && !this.#calls.lacksOwner
      const mayRepeat = until === null && tries < maxBeginnings && !to.hasEnded
      if (!(hasFailed && isOnlySlow && mayRepeat)) return { first, rest }
    }
  }

  /** Null: no place was free within `waitMs`, or the session has gone. */
  #place(to: Subscriber, waitMs: number): Promise<EndTask | null> {
    return new Promise((resolve) => {
      let isLate = false
      const giveUp = (): void => {
        isLate = true
        resolve(null)
      }
      const stay = waitMs === Infinity ? null : this.#timers.after(Math.max(0, waitMs), giveUp)
      this.#queue.add(to.uid, (done) => {
        stay?.()
        if (isLate || to.hasEnded) {
          giveUp()
          return done()
        }
        const stopLooking = this.#timers.every(ownerlessMs, () => {
          if (this.#calls.lacksOwner) done()
        })
        resolve(() => {
          stopLooking()
          done()
        })
      })
    })
  }
}
