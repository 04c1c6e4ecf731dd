/**
 * A Raft group: 0 is meta, 1 to P are the partitions. Keys and frames hold it as two bytes,
 * big-endian.
 */
export type GroupId = number

export const metaGroup: GroupId = 0

/** More groups than this would cost a node more in ticks than they gain by spreading the load. */
export const maxPartitions = 4096

/** The number of partitions is a power of two, so that a mask over a hash gives the partition. */
export function isPartitionCount(count: number): boolean {
  return (
    Number.isInteger(count) && count >= 1 && count <= maxPartitions && (count & (count - 1)) === 0
  )
}

/**
 * The first two bytes of all keys of a group, big-endian, so that the rows of a group are one
 * range.
 */
export function groupPrefix(group: GroupId): Uint8Array {
  return Uint8Array.of(group >>> 8, group & 0xff)
}
