import type { Metrics, Timers } from '../ports.ts'
import type { FreeSpace } from './free-space.ts'

export interface LevelStoreOptions {
  /** Called once, at the first error of a write or a read. The process must end. */
  readonly onFatal: (error: Error) => void
  readonly metrics: Metrics
  /** Missing: writes that may wait do not. */
  readonly timers?: Timers
  /** Where writes wait while the disk is full. Missing: a full disk is an error like any other. */
  readonly space?: FreeSpace
  /** Table files that LevelDB keeps open. Default 1,000. */
  readonly openFiles?: number
  /** True: a store of an older format gets the newest, and versions before this one cannot open it any more. */
  readonly upgrade?: boolean
}
