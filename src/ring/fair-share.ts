/** A node that can take load. */
export interface Place {
  /** Nodes that may fail together share a zone. */
  readonly zone: string
  /** Above 0. */
  readonly weight: number
}

/**
 * How many replicas of one partition a zone may hold: the smallest number with which all zones
 * together can hold `slots`. It is 1 if there are enough zones, and then the replicas are in
 * different zones.
 */
export function zoneLimit(places: readonly Place[], slots: number): number {
  const sizes = [...groupByZone(places).values()].map((members) => members.length)
  let limit = 1
  while (sizes.reduce((sum, size) => sum + Math.min(size, limit), 0) < slots) limit++
  return limit
}

/**
 * How many of the `partitions` × `slots` replicas each place should hold, as a fraction. Shares are
 * proportional to weight, but no node holds more than one replica of a partition, and no zone more
 * than `limit`. What a full node or zone cannot take is divided among the others ("water filling").
 * Different zones matter more than even load: a node that is alone in its zone gets a replica of
 * everything, because that is what zones are for.
 *
 * A table that gives each place its share, rounded up or down, always exists: the fractions are a
 * solution (each partition puts share / partitions on each place), and a flow with whole bounds
 * then has a whole solution, too.
 */
export function fairShares(
  places: readonly Place[],
  size: { readonly partitions: number; readonly slots: number; readonly limit: number },
): number[] {
  const shares = places.map(() => 0)
  const zones = [...groupByZone(places).values()].map((members) => ({
    members,
    room: Math.min(size.limit, members.length) * size.partitions,
  }))
  let open = zones
  let left = size.partitions * size.slots
  for (;;) {
    const level = waterLevel(
      open.flatMap((zone) => zone.members.map((at) => places[at]!.weight)),
      left,
      size.partitions,
    )
    const isFull = ({ members, room }: (typeof zones)[number]): boolean =>
      members.reduce((sum, at) => sum + take(at, level), 0) > room + rounding
    const full = open.filter(isFull)
    const settled = full.length > 0 ? full : open
    for (const zone of settled) {
      const weights = zone.members.map((at) => places[at]!.weight)
      const own = full.length > 0 ? waterLevel(weights, zone.room, size.partitions) : level
      for (const at of zone.members) shares[at] = take(at, own)
      left -= zone.room
    }
    if (full.length === 0) return shares
    open = open.filter((zone) => !full.includes(zone))
  }

  function take(at: number, level: number): number {
    return Math.min(places[at]!.weight * level, size.partitions)
  }
}

/** Shares are sums of quotients. Two that differ by less than this are equal. */
const rounding = 1e-6

export function roundedDown(share: number): number {
  return Math.floor(share + rounding)
}

export function roundedUp(share: number): number {
  return Math.ceil(share - rounding)
}

/**
 * Finds the level at which the sum of min(weight × level, most) is `amount`. The weights are added
 * from the lightest to the heaviest: subtracting heavy ones from a total would lose the light ones
 * to rounding.
 */
function waterLevel(weights: readonly number[], amount: number, most: number): number {
  const lightestFirst = weights.toSorted((a, b) => a - b)
  let sum = 0
  const sums = lightestFirst.map((weight) => (sum += weight))
  let last = weights.length - 1
  let left = amount
  for (; last > 0; last--) {
    if (lightestFirst[last]! * (left / sums[last]!) <= most + rounding) break
    left -= most
  }
  return left / sums[last]!
}

function groupByZone(places: readonly Place[]): Map<string, number[]> {
  return Map.groupBy(places.keys(), (at) => places[at]!.zone)
}
