import { message } from '../raft/message.ts'
import type { Message } from '../raft/message.ts'
import type { Group } from './group.ts'

/** True for messages that would make a muted node campaign or vote. */
export function wakesOrVotes({ kind }: Message): boolean {
  return kind === 'vote' || kind === 'pre-vote' || kind === 'timeout-now'
}

/** True for a heartbeat by which a leader has a read confirmed, and for its answer. */
export function confirmsRead({ kind, context, reject }: Message): boolean {
  return (kind === 'heartbeat' || kind === 'heartbeat-response') && context !== 0 && !reject
}

/**
 * True for kinds that no link may bring: those to a node itself, and snapshots, which come at the
 * head of their rows.
 */
export function isNoLinkMessage({ kind }: Message): boolean {
  return kind === 'storage-append-response' || kind === 'forget-leader' || kind === 'snapshot'
}

/**
 * What the group gets in place of `m`. A leader may still count on entries that this node has removed with the group. That is
 * no fault of the disk. The group then enters the next term, which ends that of the leader; the next one counts on nothing.
 */
export function unlessOutdated(group: Pick<Group, 'log' | 'term'>, m: Message): Message {
  if (m.kind !== 'heartbeat' || m.term < group.term) return m
  const { log } = group
  if (m.commit <= log.lastIndex() || m.commit > (log.owed?.index ?? 0)) return m
  return message('heartbeat-response', { from: m.from, to: m.to, term: m.term + 1 })
}
