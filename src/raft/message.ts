import type { Entry, Index, RaftId, Snapshot, Term } from './entry.ts'

/** Names are those of etcd/raft. The position is the number on the wire: only add at the end. */
export const messageKinds = [
  'append', // leader → follower: entries after (index, logTerm)
  'append-response',
  'heartbeat', // leader → follower; context carries a read request
  'heartbeat-response',
  'pre-vote',
  'pre-vote-response',
  'vote',
  'vote-response',
  'snapshot', // leader → follower that needs entries which the log no longer holds
  'timeout-now', // leader → next leader: campaign at once
  'read-index', // follower → leader: forwarded read
  'read-index-response',
  'propose', // follower → leader: forwarded proposal (entries without term and index)
  'transfer-leader', // follower → leader: forwarded transfer request
  'storage-append-response', // to this node itself, when the disk is done
  'forget-leader',
] as const
export type MessageKind = (typeof messageKinds)[number]

/**
 * One flat shape for all kinds of messages, so that the engine has one hidden class for them.
 * Fields that a kind does not use are 0, false, empty or null. Do not change a message once it is
 * made.
 */
export interface Message {
  readonly kind: MessageKind
  readonly from: RaftId
  readonly to: RaftId
  readonly term: Term
  /** append: term of the entry at `index`. votes: term of the candidate's last entry. */
  readonly logTerm: Term
  /**
   * append: index before the first entry. append-response: the last index that matches, or the
   * rejected one.
   */
  readonly index: Index
  /**
   * From a leader: what it has committed. In append-response, vote requests and refused votes: what
   * the sender knows to be committed (in a refused vote, `logTerm` is the term of that entry).
   */
  readonly commit: Index
  readonly entries: readonly Entry[]
  readonly snapshot: Snapshot | null
  readonly reject: boolean
  /**
   * append-response with reject: up to where the logs may still agree. Vote requests: the term of the
   * entry at `commit`; 0 if the sender does not say.
   */
  readonly rejectHint: Index
  /**
   * heartbeat and read-index: number of the round of reads. vote: 1 if it follows a transfer. 0:
   * none.
   */
  readonly context: number
}

const noEntries: readonly Entry[] = []

/** Makes a message of `kind`. Fields that you do not give are empty. */
export function message(kind: MessageKind, fields: Partial<Omit<Message, 'kind'>>): Message {
  return {
    kind,
    from: fields.from ?? 0,
    to: fields.to ?? 0,
    term: fields.term ?? 0,
    logTerm: fields.logTerm ?? 0,
    index: fields.index ?? 0,
    commit: fields.commit ?? 0,
    entries: fields.entries ?? noEntries,
    snapshot: fields.snapshot ?? null,
    reject: fields.reject ?? false,
    rejectHint: fields.rejectHint ?? 0,
    context: fields.context ?? 0,
  }
}
