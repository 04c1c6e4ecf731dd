import { isAdmin, J, W } from './access-mode.ts'
import type { AccessMode } from './access-mode.ts'
import { isObject } from './json-merge.ts'
import type { Member } from './member.ts'
import type { TopicState } from './topic-state.ts'

/** The value of `aux.write` by which admins keep a group to themselves for a while (protocol.md 9.4). */
export const onlyAdmins = 'admins'

/** True if a member with these rights may show something to the others now: a message, a signal, or that they type. */
export function mayWrite(s: TopicState, mode: AccessMode): boolean {
  return (mode & (J | W)) === (J | W) && !s.readOnly && !isClosedTo(s, mode)
}

/** True if an admin has taken W from this member, or closed the group to all. There all may still answer a poll. */
export function isSilenced(s: TopicState, member: Member, isVote: boolean): boolean {
  const { reader, taken, mode } = member
  return !reader && ((taken & W) !== 0 || (!isVote && isClosedTo(s, mode)))
}

/** True if the group is closed to this member, although they have W. */
function isClosedTo({ kind, description }: TopicState, mode: AccessMode): boolean {
  if (kind !== 'grp' || description.aux === undefined || isAdmin(mode)) return false
  return isObject(description.aux) && description.aux['write'] === onlyAdmins
}
