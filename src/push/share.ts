import type { UserId } from '../ids/user-id.ts'
import type { Errand } from '../partition/receiver.ts'

/** Deliveries of one partition that a user whose devices fail may keep open while others wait. Above: their notices are parked. */
export const maxKeptPerUser = 16

/** Those of `notices` whose user has as many earlier deliveries open in their partition as they may keep. */
export function beyondShare<T extends { readonly uid: UserId; readonly errand: Errand }>(
  notices: Iterable<T>,
): T[] {
  const ofPartitions = Map.groupBy(notices, ({ errand }) => errand.courier).values()
  const ofUsers = ofPartitions.flatMap((them) => Map.groupBy(them, ({ uid }) => uid).values())
  const ofDeliveries = ofUsers.flatMap((them) =>
    Map.groupBy(them, ({ errand }) => errand)
      .values()
      .drop(maxKeptPerUser),
  )
  return ofDeliveries.toArray().flat()
}
