/** Times and bounds of the links between nodes. Tests and slow networks may use others. */
export interface PeerSettings {
  /** How often each link asks for a sign of life, ms. */
  readonly pingEveryMs: number
  /** A connection without a sign of life for this long is closed, ms. */
  readonly deadAfterMs: number
  /** A link whose round trips keep taking longer counts as slow, ms. That is only reported. */
  readonly slowRttMs: number
  /** Longest time for connecting and the handshake, ms. It begins when the name has been looked up. */
  readonly handshakeMs: number
  /**
   * Pause before the next attempt to connect, ms. It doubles from min to max, less up to half at
   * random.
   */
  readonly backoffMinMs: number
  readonly backoffMaxMs: number
  /** While TLS is optional, a node that refused it is connected to without it for this long, ms. Then TLS is tried again. */
  readonly plainForMs: number
  /**
   * Bytes that were posted to one peer and that the kernel has not taken. Above: the queue is
   * dropped and the link starts anew.
   */
  readonly maxQueueBytes: number
  /** Responses that wait for the link to one peer. Above: the oldest is dropped. */
  readonly maxKeptResponses: number
  /** Accepted connections that have not proved who they are. Above: a new one is closed at once. */
  readonly maxUnproven: number
  /** Accepted connections of all kinds. A member needs at most six. Above: closed at once. */
  readonly maxConnections: number
  /** Messages to this node itself that have not arrived yet. Above: `post` returns false. */
  readonly maxLoopback: number
  /** Bulk streams from one node at a time. Above: refused as busy. */
  readonly maxBulkPerPeer: number
  /** Bytes that are read ahead of a slow reader of a bulk stream. Above: its socket is not read. */
  readonly maxBulkAheadBytes: number
}

export const defaultPeerSettings: PeerSettings = {
  pingEveryMs: 500,
  deadAfterMs: 2_000,
  slowRttMs: 300,
  handshakeMs: 2_000,
  backoffMinMs: 50,
  backoffMaxMs: 1_000,
  plainForMs: 10_000,
  maxQueueBytes: 64 * 1024 * 1024,
  maxKeptResponses: 4_096,
  maxUnproven: 64,
  maxConnections: 8_192,
  maxLoopback: 65_536,
  maxBulkPerPeer: 40,
  maxBulkAheadBytes: 1024 * 1024,
}
