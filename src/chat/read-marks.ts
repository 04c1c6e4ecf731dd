import { R } from './access-mode.ts'
import type { Member } from './member.ts'
import type { Head } from './topic-rows.ts'
import type { TopicState } from './topic-state.ts'

/**
 * The member wrote the last message, and so has read everything before it. Messages of others that
 * were unread until now stay so for receipts: two people may write at the same moment. `isAway`: the server wrote it
 * in their name, so what was unread stays so.
 */
export function wroteLast(s: TopicState, member: Member, isAway = false): void {
  const { head, members } = s
  const { seq } = head
  if (Math.max(member.read, readByAll(head)) === seq - 1) {
    member.read = seq
    member.recv = seq
    members.rose(member)
  } else if (isAway && ownReadOf(s, member) < seq - 1) return
  else member.wrote = seq
  members.touch(member)
}

/** Neither trimmed nor imported messages count as unread. */
function readByAll({ kept, imported }: Head): number {
  return Math.max(kept - 1, imported)
}

/** How far the member has read. */
export function readOf({ head }: TopicState, { read, wrote }: Member): number {
  return Math.max(read, wrote, readByAll(head))
}

export function recvOf({ head }: TopicState, { recv, wrote }: Member): number {
  return Math.max(recv, wrote, readByAll(head))
}

/**
 * The same, for the member's own devices: they show the difference to the last message as unread. What
 * is deleted for the member, or what they may not read, does not count.
 */
export function ownReadOf(s: TopicState, member: Member): number {
  const { seq } = s.head
  if ((member.mode & R) === 0) return seq
  const read = readOf(s, member)
  return read === seq ? read : read + s.countHidden(member.uid, read + 1, seq + 1)
}

export function ownRecvOf(s: TopicState, member: Member): number {
  return Math.max(recvOf(s, member), ownReadOf(s, member))
}

/** The cursor before the newest `most` messages that none of the member's devices has had. The last number if there are none. */
export function missedAfter(s: TopicState, member: Member, most: number): number {
  const { seq } = s.head
  if ((member.mode & R) === 0) return seq
  const [first] = s.deletions.newestShown(member.uid, [[recvOf(s, member) + 1, seq + 1]], most)
  return first === undefined ? seq : first[0] - 1
}

/** Times in ms. `touched`: of the last message, `updated` without R, of the joining without J, or without R in a p2p; 0 for a user. `online` as in MeRow; false for a user. */
export interface RowTimes {
  readonly updated: number
  readonly touched: number
  readonly online: boolean
}

/**
 * When the member's row on `me` last changed: `touched` by a message, `updated` by anything else. A deletion changes what is
 * unread. Who may not read hears of neither messages nor deletions. Lists are ordered by `touched`, so after a block or a ban
 * it is a time that nobody can raise. So it is without R in a chat of two: the other one can change rights even without W.
 */
export function timesOfRow(
  { description, head, kind }: TopicState,
  member: Member,
): { updated: number; touched: number } {
  const updated = Math.max(description.updated, member.updated, member.marked)
  if (member.mode === 0) return { updated, touched: member.created }
  if ((member.mode & R) === 0)
    return { updated, touched: kind === 'p2p' ? member.created : updated }
  return { updated: Math.max(updated, head.cleared), touched: head.touched }
}
