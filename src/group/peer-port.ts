import type { GroupId } from '../ids/group-id.ts'
import type { RaftId } from '../raft/entry.ts'
import type { Message } from '../raft/message.ts'
import type { NodeHeartbeat } from '../wire/node-heartbeat.ts'
import type { GroupMessage } from '../wire/raft-frames.ts'

/**
 * The links to other nodes, as groups need them. Nothing here waits. A message that is not sent is
 * lost, and Raft sends it again.
 */
export interface PeerPort {
  post(to: RaftId, group: GroupId, message: Message): void
  /**
   * Heartbeats of many groups to one node, or answers to them, in one frame. All are of one kind.
   */
  postHeartbeats(to: RaftId, beats: readonly GroupMessage[]): void
  /** The heartbeat of this node, which counts for all quiescent groups (quiescence.ts). */
  postNodeHeartbeat(to: RaftId, heartbeat: NodeHeartbeat): void
  /** Grows while bytes of a node that is up arrive, also within a message (congestion.ts). Missing: it never does. */
  bytesFrom?(node: RaftId): number
  /** Bytes that were posted to the node and have not left yet. Missing: none ever wait. */
  waitingBytes?(node: RaftId): number
}
