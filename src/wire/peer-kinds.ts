/**
 * The first element of every message between nodes. Only add numbers: one that was ever in use must
 * not get another meaning. 0 to 15 belong to the links themselves, the rooms above have the rest.
 */
export const peerKinds = {
  hello: 1,
  challenge: 2,
  proof: 3,
  welcome: 4,
  refuse: 5,
  ping: 6,
  pong: 7,
  bulkOpen: 8,
  bulkChunk: 9,
  bulkEnd: 10,
  bulkDone: 11,
  /** A request to another node, and the response to it (peer/requests.ts). */
  request: 12,
  response: 13,
  /** Part of a message that fits in no frame (pieces.ts). Versions that do not know it drop it. */
  piece: 14,
  /** Raft messages of one group, and the heartbeats of many (raft-frames.ts). */
  raft: 16,
  heartbeats: 17,
  heartbeatResponses: 18,
  /** One heartbeat for all groups in which nothing happens (node-heartbeat.ts). */
  nodeHeartbeat: 19,
  // 20 to 47 are about topics (topic-messages.ts).
  /** Other forms of two of them, which only links see (compact-messages.ts). */
  compactNote: 48,
  compactEvents: 49,
  /** The sender is about to stop. Give it nothing more. Its boot id follows, but not from nodes up to 0.3.16. */
  draining: 50,
  /**
   * What a node reports to the meta leader, and what the meta leader orders it to do
   * (placement/placement-link.ts).
   */
  report: 51,
  orders: 52,
  /** Where a node can be reached after it started (placement/announce.ts). */
  announce: 53,
  /** The secrets of the cluster, for a member that lacks the newest (placement/secret-spread.ts). */
  secrets: 54,
  // 55 is about topics, too.
  /** Asks a node whether it has a copy of a file, or for a part of it (files/copy-links.ts). */
  fileQuestion: 60,
  fileAnswer: 61,
  /** A request of a client that polls, for its session at another node, and what it is answered. */
  pollRequest: 70,
  pollResponse: 71,
  /** What a backup or restore asks of a node, and its answer (backup/cut-messages.ts). */
  cutRequest: 72,
  cutResponse: 73,
  /** Asks a node about itself, for operators (node/cluster-questions.ts). */
  question: 80,
  answer: 81,
  /** Asks a node about its sessions, or to push something to them (node/sessions-of-all.ts). */
  sessionQuestion: 82,
  sessionAnswer: 83,
  /** How full the sender is with clients (session/node-loads.ts). */
  load: 84,
} as const

/** The kinds that answer a request of peer/requests.ts. */
export const responseKinds: ReadonlySet<number> = new Set([
  peerKinds.response,
  peerKinds.fileAnswer,
  peerKinds.pollResponse,
  peerKinds.cutResponse,
  peerKinds.answer,
  peerKinds.sessionAnswer,
])

/** Messages of kinds below this end at the links. The rooms above never see them. */
export const firstRoomKind = peerKinds.request
