import type { GroupId } from '../ids/group-id.ts'
import type { NodeIndex } from '../ids/node-index.ts'
import type { Term } from '../raft/entry.ts'

/** Names one cut of the cluster: random, made by the node that coordinates it. */
export type CutId = string

/** What a node asks another one for a backup or a restore. */
export type CutRequest =
  /** Deliver no message about topics from now on, for `ms` at most. → true */
  | readonly ['hold', cut: CutId, ms: number]
  /** While everybody holds: keep a view of the store. → [partition, term][] that it leads */
  | readonly ['take', cut: CutId]
  /** Deliver messages again. → boolean: it has held until now */
  | readonly ['release', cut: CutId]
  /** Rows of a partition behind `after`, about `maxBytes`. → TimedPage */
  | readonly ['rows', cut: CutId, partition: GroupId, after: Uint8Array | null, maxBytes: number]
  /** Others are being read: the view is still needed. → boolean: the node has it */
  | readonly ['keep', cut: CutId]
  /** The view is not needed any more. → true */
  | readonly ['end', cut: CutId]
  /** Prepare the partitions that the node leads for the rows of a backup. → RestoreState */
  | readonly ['prepare', backup: string]
  /** Write rows to a partition. Nodes up to 0.3.17 name no `run`. → PutResult */
  | readonly ['put', partition: GroupId, rows: Uint8Array, run?: string]
  /** All rows are there: serve the partitions. → GroupId[] that the node serves now */
  | readonly ['finish']

/** `rows`: as in a Raft entry (partition/effect.ts). `next`: ask again behind it; null: that was all. */
export type RowsPage = readonly [rows: Uint8Array, next: Uint8Array | null]

/** `readMs`: for so long the node had the request. Nodes up to 0.3.45 do not say it. */
export type TimedPage = readonly [...RowsPage, readMs?: number]

/** Partitions that the node leads; of these the ones that hold something else already, and those that have all rows of this backup. */
export type RestoreState = readonly [
  led: readonly GroupId[],
  occupied: readonly GroupId[],
  complete: readonly GroupId[],
]

/** True: written. Otherwise the leader of the partition, or 0 if the node does not know it. */
export type PutResult = NodeIndex | true

export type LedPartitions = readonly (readonly [partition: GroupId, term: Term])[]

/** The request could not be carried out. The text says why. */
export interface CutFailure {
  readonly failed: string
}

export function isCutFailure(answer: unknown): answer is CutFailure {
  return typeof answer === 'object' && answer !== null && 'failed' in answer
}
