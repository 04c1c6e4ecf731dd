import type { GroupId } from '../ids/group-id.ts'
import type { Clock, Logger } from '../ports.ts'
import type { RaftId } from '../raft/entry.ts'
import type { Message } from '../raft/message.ts'
import type { Log } from '../store/log.ts'
import type { Group } from './group.ts'
import type { SnapshotSource } from './snapshot-source.ts'
import type { Unstored } from './unstored.ts'

/** What a group needs of its host. */
export interface GroupDeps {
  readonly node: RaftId
  readonly log: Log
  readonly clock: Clock
  readonly unstored: Unstored
  readonly logger: Logger
  readonly snapshots: Pick<SnapshotSource, 'make' | 'send' | 'chunksSent'>
  /** The group has been refilled after a loss, and votes again. */
  refilled(id: GroupId): void
  /** `isSpare`: the last entries were committed without the receiver. */
  post(group: Group, message: Message, isSpare?: boolean): void
  /**
   * The group may have something to do. Call its `turn` at the end of this turn. `isRead`: only a read of its leader, for which
   * a quiescent group need not wake.
   */
  dirty(group: Group, isRead?: boolean): void
  /** Runs `task`, which comes from outside a turn. If it throws, the node stops. */
  guard(task: () => void): void
  /** The machine has applied more entries, so it may be time to cut the log. */
  advanced(group: Group): void
  nextReadContext(): number
}
