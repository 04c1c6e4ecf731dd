import { groupPrefix, maxPartitions } from '../ids/group-id.ts'
import type { GroupId } from '../ids/group-id.ts'
import type { Store } from '../store/store.ts'
import type { Effect } from './effect.ts'
import { counterValue, outboxCounterKey, readMailRow } from './rows.ts'

/*
 * A partition that has lost entries does not know which numbers its outbox has used, and the targets would drop its next
 * messages as repeats. So its counters leap. Messages that wait keep their numbers: they may have arrived already.
 */

/** A leap ends on this times the seconds since 1970. No partition sends so many messages in a second, so it gets past them all. */
const countersPerSecond = 2 ** 20
/** If the clock says less than this second (in 1978), a leap ends here. Counting alone never gets so far. */
const earliestSecond = 2 ** 28

/** True for a counter that has leapt at some time. */
export function hasMailLeapt(counter: number): boolean {
  return counter >= earliestSecond * countersPerSecond
}

/** True if a leap may have ended above the counter `after`, and at most at `upTo`. */
export function mayLeapBetween(after: number, upTo: number): boolean {
  return hasMailLeapt(upTo) && upTo - (upTo % countersPerSecond) > after
}

/** The rows by which partition `id` goes on behind all that it can have sent to `targets`. `now`: wall time, ms. */
export async function leapOfMail(
  id: GroupId,
  store: Store,
  targets: readonly GroupId[],
  now: number,
): Promise<Effect[]> {
  const prefix = groupPrefix(id)
  const gte = Buffer.concat([prefix, outboxCounterKey(1)])
  const lt = Buffer.concat([prefix, outboxCounterKey(maxPartitions + 1)])
  // The clock may be behind that of an earlier leap.
  const used = (await store.range({ gte, lt })).map(
    ([key, value]) => readMailRow(key.subarray(prefix.length), value).counter,
  )
  const second = Math.max(earliestSecond, now / 1_000, Math.max(...used) / countersPerSecond + 1)
  const value = counterValue(Math.ceil(second) * countersPerSecond)
  return targets.map((target) => ({ key: outboxCounterKey(target), value }))
}
