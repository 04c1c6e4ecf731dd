import type { Metrics, Timers } from '../ports.ts'
import type { FreeSpace } from './free-space.ts'

export interface SegmentedLogOptions {
  /** Called once, at the first error of a write. The process must end; no `done` runs any more. */
  readonly onFatal: (error: Error) => void
  readonly metrics: Metrics
  /** True if there must be a log: an empty folder is damage then, and not a new log. False if missing. */
  readonly hasBegun?: boolean
  /** Where writes wait while the disk is full. Missing: a full disk is an error like any other. */
  readonly space?: FreeSpace
  /** Missing: the file of a segment is never used again. */
  readonly timers?: Timers
  /** Size of a segment, bytes. 16 MiB if missing. */
  readonly segmentBytes?: number
  /**
   * Bytes of entries in memory, of all groups together. 128 MiB if missing. Above: old entries are
   * read back from disk.
   */
  readonly memoryBytes?: number
  /** Bytes of entries that each group may keep in memory in any case. 256 KiB if missing. */
  readonly groupFloorBytes?: number
  /**
   * With more segments than this, the entries in the oldest one are written again at the end. 8 if
   * missing.
   */
  readonly maxSegments?: number
}
