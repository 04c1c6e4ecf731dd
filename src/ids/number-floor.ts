/** 2^64 divided by the golden ratio (Knuth, TAOCP 6.4, "Fibonacci hashing"). */
const golden = 0x9e37_79b9_7f4a_7c15n

/**
 * Where a start of a node begins to number what it asks other nodes for: a whole number below 2^52, which leaves as many to count.
 *
 * An answer names only that number, and may come after a restart. So each start needs numbers of its own. Boot ids that are close
 * get floors that are far apart: 10^9 and more for starts within half an hour. Beyond that two numbers meet by chance, as any two
 * of 2^52 do. That holds whatever the clock says, also when boot ids only rise by one.
 */
export function numberFloor(bootId: number): number {
  return Number(BigInt.asUintN(64, BigInt(bootId) * golden) >> 12n)
}
