import type { ChatLimits } from '../chat/entity.ts'
import type { TopicEvent } from '../chat/event.ts'
import type { GroupId } from '../ids/group-id.ts'
import type { Clock, Logger, Metrics, Timers } from '../ports.ts'
import type { Index, Term } from '../raft/entry.ts'
import type { Store } from '../store/store.ts'
import type { DeliveryOptions } from './deliveries.ts'
import type { PartitionMemory } from './entity-memory.ts'
import type { OnlineUsers } from './evaluation.ts'
import type { SendOutbox } from './outbox.ts'
import type { Partition } from './partition.ts'
import type { RestoreMarks } from './restore-marks.ts'

/** What a partition needs from the group that replicates it. */
export interface PartitionGroup {
  /** Refused unless this node leads in `term`. */
  propose(data: Uint8Array, term: Term): { index: Index; term: Term } | { error: string }
  readIndex(done: (index: Index | null) => void): void
  applied(index: Index): void
}

/** The owner room implements this. */
export interface PartitionListener extends OnlineUsers {
  /** This node now owns the partition, in `term`, and takes commands. */
  owned(partition: Partition, term: Term): void
  /** This node does not own it any more. Everything unfinished was refused. */
  lost(partition: Partition): void
  /** The partition had an entity do something by itself, and these are its events. */
  happened(entity: string, events: readonly TopicEvent[]): void
  /** All releases of one run are done, so collected events may be sent. */
  released(partition: Partition): void
}

export interface PartitionDeps {
  readonly id: GroupId
  readonly group: PartitionGroup
  readonly store: Store
  /** The applied index in the store, from PartitionRows.readApplied. */
  readonly applied: Index
  /** That index was set back, and the rows are still newer (rewind.ts). */
  readonly isAhead?: boolean
  readonly partitions: number
  readonly timers: Timers
  readonly clock: Clock
  readonly logger: Logger
  readonly metrics: Metrics
  readonly limits: ChatLimits
  readonly memory: PartitionMemory
  readonly listener: PartitionListener
  readonly carry: SendOutbox
  /** Missing or null: the partition keeps no deliveries. */
  readonly deliveries?: DeliveryOptions | null
  /** Hears whether a restore keeps a new leader from owning the partition. */
  readonly marks?: RestoreMarks
}
