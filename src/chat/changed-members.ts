import { J, R } from './access-mode.ts'
import type { ChangedMember, MembersEvent } from './event.ts'
import { maxSmallGroup } from './large-group.ts'
import type { Member } from './member.ts'
import { isNobody } from './open-group.ts'
import { readOf, recvOf } from './read-marks.ts'
import type { TopicState } from './topic-state.ts'

/** Members and former members in one event. Above: the others are left out. */
export const maxChangedMembers = 2 * maxSmallGroup

/**
 * The members whose marks or rights may have changed at `since` or later, ms, for a node that may have missed it. Nothing in a large
 * topic: there the work after a failover would grow with the square of their number.
 */
export function changedMembers(s: TopicState, since: number): readonly MembersEvent[] {
  if (!s.live || s.members.count > maxSmallGroup) return []
  const members: ChangedMember[] = []
  for (const { record: member } of s.members.all()) {
    if (member.reader || isNobody(s, member) || changedAt(member) < since) continue
    if (members.push(changesOf(s, member, since)) === maxChangedMembers) break
  }
  return members.length === 0 ? [] : [{ kind: 'members', members }]
}

/**
 * Of a former member only the leaving counts: the other times would show that they have read the channel since. A stranger who is
 * banned comes and goes in one moment, and nobody is told of that.
 */
function changedAt({ subscribed, created, updated, marked, left }: Member): number {
  if (subscribed) return Math.max(updated, marked)
  return left === created ? 0 : left
}

/** Apps believe the last mark that they hear. So one is left out if the list of members shows a higher one. */
function changesOf(s: TopicState, member: Member, since: number): ChangedMember {
  const { uid, want, given, read, recv } = member
  if (!member.subscribed) return { uid, acs: { want: 0, given: 0 } }
  const hasMarked = member.marked >= since && (member.mode & (J | R)) === (J | R)
  return {
    uid,
    ...(member.updated >= since && { acs: { want, given } }),
    ...(hasMarked && read === readOf(s, member) && { read }),
    ...(hasMarked && recv === recvOf(s, member) && { recv }),
  }
}
