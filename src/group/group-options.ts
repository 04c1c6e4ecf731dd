/** How groups behave. All groups of a node have the same options. */
export interface GroupOptions {
  /** Length of a Raft tick, ms. */
  readonly tickMs: number
  /**
   * A follower that hears no leader for this many ticks, and up to as many again at random,
   * campaigns.
   */
  readonly electionTick: number
  readonly heartbeatTick: number
  /** When the log of a group has grown by this many entries, its older half is cut. At least 10. */
  readonly compactEvery: number
  /** With more segments, or on a full disk, the log does not wait for a follower that needs the oldest. */
  readonly maxSegmentsForFollowers: number
  /** How many appends may be on their way to one follower, and how many bytes. */
  readonly maxInflightMsgs: number
  readonly maxInflightBytes: number
  /** Bytes of entries in one append. */
  readonly maxSizePerMsg: number
  /** Bytes of committed entries that a machine gets at once. */
  readonly maxCommittedSizePerReady: number
  /**
   * Bytes that a machine has got and not applied yet. Above: it gets no more until it has applied
   * some. While as much waits for the store, from whichever groups, each gets far less (catch-up.ts).
   */
  readonly maxApplyingBytes: number
  /** Bytes of proposals of one group that are not committed. Above: `uncommitted-full`. */
  readonly maxUncommittedBytes: number
  /** Bytes of entries of all groups that wait for the log. Above: followers drop further ones, which their leaders send again. */
  readonly maxUnstoredBytes: number
  /**
   * Bytes of snapshots that this node sends per second, to all others together. Above: the streams
   * wait.
   */
  readonly snapshotBytesPerSecond: number
}

const kibibyte = 1024
const mebibyte = 1024 * kibibyte

export const defaultGroupOptions: GroupOptions = {
  tickMs: 50,
  electionTick: 12,
  heartbeatTick: 2,
  compactEvery: 20_000,
  maxSegmentsForFollowers: 32,
  maxInflightMsgs: 256,
  maxInflightBytes: 16 * mebibyte,
  maxSizePerMsg: mebibyte,
  maxCommittedSizePerReady: 4 * mebibyte,
  maxApplyingBytes: 32 * mebibyte,
  // A partition stops by itself at limits.maxUncommittedBytes, which it may exceed by one entry.
  maxUncommittedBytes: 64 * mebibyte,
  maxUnstoredBytes: 32 * mebibyte,
  snapshotBytesPerSecond: 64 * mebibyte,
}
