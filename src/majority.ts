/** The fewest of `count` that are more than half of them. Any two such parts have one in common. */
export function majority(count: number): number {
  return Math.floor(count / 2) + 1
}

/** True if `some` of `count` are more than half. */
export function isMajority(some: number, count: number): boolean {
  return some >= majority(count)
}
