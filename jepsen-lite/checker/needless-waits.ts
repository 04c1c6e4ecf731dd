import { endTime } from '../operations.ts'
import type { History, Operation } from '../operations.ts'

/**
 * A node gives up on a request after 4 s. So in this part of the time before its answer it had the request, and had not given up,
 * even if either was a second late on its way. ns before the answer.
 */
const waiting = { from: 3e9, to: 1e9 } as const

/**
 * Publishes on which a node gave up, although it served a later one to the same topic, from beginning to end, while they waited.
 * A node sends its publishes to a partition in order, and again after a fault. So neither a fault nor a slow machine
 * lets one overtake another by seconds: that one was lost, or its answer.
 */
export function needlessWaits(history: History): readonly Operation[] {
  const publishes = history.named('publish').filter(({ invoke }) => invoke.node !== undefined)
  const served = new Map<string, Operation[]>()
  for (const publish of publishes) {
    if (publish.outcome !== 'ok') continue
    const list = served.get(wayOf(publish))
    if (list) list.push(publish)
    else served.set(wayOf(publish), [publish])
  }
  return publishes.filter(wasGivenUp).filter((publish) => {
    const [from, to] = [endTime(publish) - waiting.from, endTime(publish) - waiting.to]
    const isWithin = (other: Operation): boolean =>
      other.invoke.time >= from && endTime(other) <= to
    return publish.invoke.time < from && served.get(wayOf(publish))?.some(isWithin) === true
  })
}

function wayOf({ invoke }: Operation): string {
  return `${invoke.node} ${invoke.key}`
}

/** The node says so itself. Where it says nothing, the client's own connection may be at fault. */
function wasGivenUp({ complete }: Operation): boolean {
  return /\b504\b|\bno-owner\b/.test(complete?.error ?? '')
}
