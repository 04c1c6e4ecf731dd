import { groupPrefix, maxPartitions } from '../ids/group-id.ts'
import type { GroupId } from '../ids/group-id.ts'
import type { Store } from '../store/store.ts'
import type { Effect } from './effect.ts'
import { counterValue, outboxCounterKey, readMailRow } from './rows.ts'

/*
 * A partition that has lost entries does not know which numbers its outbox has used, and the targets would drop its next
 * messages as repeats. So its counters leap. Messages that wait keep their numbers: they may have arrived already.
 */

/** A leap ends on a multiple of this, one for each second since 1970. No partition sends so many messages in a second. */
const countersPerSecond = 2 ** 20
/** A leap is at least twice as long, and no real loss is. */
const leapDistance = 2 ** 32

/** True if only a leap explains so many numbers. */
export function isMailLeap(distance: number): boolean {
  return distance >= leapDistance
}

/** True if a leap may have ended at `counter`, or up to `back` numbers before it. */
export function mayFollowLeap(counter: number, back: number): boolean {
  return isMailLeap(counter) && counter % countersPerSecond <= back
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
  const least = (Math.max(0, ...used) + 2 * leapDistance) / countersPerSecond
  const value = counterValue(Math.ceil(Math.max(least, now / 1_000)) * countersPerSecond)
  return targets.map((target) => ({ key: outboxCounterKey(target), value }))
}
