import type { GroupId } from '../ids/group-id.ts'
import type { PeerPort } from '../group/peer-port.ts'
import type { Peers } from '../peer/peers.ts'
import type { RaftId } from '../raft/entry.ts'
import type { Message } from '../raft/message.ts'
import { encodeNodeHeartbeat } from '../wire/node-heartbeat.ts'
import type { NodeHeartbeat } from '../wire/node-heartbeat.ts'
import { decodeHeartbeats, encodeHeartbeats, decodeRaft, encodeRaft } from '../wire/raft-frames.ts'
import type { PeerMessage } from '../wire/peer-frames.ts'
import { peerKinds } from '../wire/peer-kinds.ts'
import type { GroupMessage } from '../wire/raft-frames.ts'

/** Passes Raft's messages to the links and back. They are encoded and decoded only here. */
export class RaftLinks implements PeerPort {
  readonly #peers: () => Peers

  /** `peers` is a function, because links and groups need each other. */
  constructor(peers: () => Peers) {
    this.#peers = peers
  }

  post(to: RaftId, group: GroupId, message: Message): void {
    // A message that cannot be sent is lost, and Raft sends it again.
    this.#peers().post(to, encodeRaft(group, message))
  }

  postHeartbeats(to: RaftId, beats: readonly GroupMessage[]): void {
    this.#peers().post(to, encodeHeartbeats(beats))
  }

  postNodeHeartbeat(to: RaftId, heartbeat: NodeHeartbeat): void {
    this.#peers().post(to, encodeNodeHeartbeat(heartbeat))
  }

  bytesFrom(node: RaftId): number {
    return this.#peers().bytesFrom(node)
  }

  waitingBytes(node: RaftId): number {
    return this.#peers().waitingBytes(node)
  }

  /** Reads the Raft messages in a message of one of `kinds`. */
  static read(m: PeerMessage): readonly GroupMessage[] {
    if (m[0] !== peerKinds.raft) return decodeHeartbeats(m) ?? []
    const one = decodeRaft(m)
    return one === null ? [] : [one]
  }

  static readonly kinds = [peerKinds.raft, peerKinds.heartbeats, peerKinds.heartbeatResponses]
}
