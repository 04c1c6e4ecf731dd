import { sometimes } from '../assert.ts'
import { J, O, R, channelReaderMode, fullMode, parseMode } from './access-mode.ts'
import type { AccessMode } from './access-mode.ts'
import type { SubCommand } from './command.ts'
import type { Member } from './member.ts'
import { groupIsFull, policy, replies, unreadableRights } from './replies.ts'
import type { CtrlPart } from './replies.ts'
import { newcomerMode } from './rights.ts'
import type { Rights } from './rights.ts'
import { listed, tellModes } from './turn.ts'
import type { Turn } from './turn.ts'
import { maxGroups } from './user-record.ts'

export const tooManyGroups = policy(
  `you are in ${maxGroups} groups and channels; leave or delete some first`,
)

/**
 * A user who is no subscriber joins a group by a plain `{sub}` (protocol.md 5.1). Returns the new
 * member, or the refusal.
 */
export function joinGroup(t: Turn, command: SubCommand): Member | CtrlPart {
  const { s, actor, env } = t
  const asked = parseMode(command.mode ?? '')
  if (asked === null) return unreadableRights('mode')
  const rights = actor.asChan ? readerRights(t, asked) : newcomerRights(t, asked)
  if (rights === null) {
    sometimes(s.members.get(actor.uid)?.banned === true, 'chat: a ban outlived a leave')
    if (!actor.asChan && ((asked ?? J) & J) !== 0) liftBlock(t)
    return replies.denied
  }
  if (command.hasMostGroups === true) return tooManyGroups
  const { members } = s
  if (actor.asChan) {
    const readers = members.count - members.fullCount
    const { maxChannelReaders: most } = env.limits
    if (readers >= most) {
      return policy(`a channel has at most ${most} readers (max-channel-readers)`)
    }
  } else if (members.fullCount >= env.limits.maxSubscriberCount) return groupIsFull(env.limits)
  const lacking = actor.asChan ? lackedAsMember(t) : 0
  const member = s.enter(actor.uid, env.now, actor.asChan)
  member.taken |= lacking
  member.want = rights.want
  member.given = rights.given
  tellModes(t, member, undefined)
  listed(t, member)
  if ((member.want & J) === 0) t.d.events.push({ kind: 'evict', uid: member.uid, unsub: false })
  return member
}

/** Whoever asks to join blocks the group no longer, even if they are refused. Otherwise nobody could ever invite them to a closed one. */
function liftBlock({ s, actor }: Turn): void {
  const former = s.members.get(actor.uid)
  if (former === undefined || (former.want & J) !== 0) return
  former.want |= J
  s.members.touch(former)
}

/**
 * Null if the user may not join. Former members get what newcomers get, but no more than they had: so nobody lifts a ban
 * by leaving, comes back by themselves to a group that is closed, or is an admin again after an admin removed them.
 */
function newcomerRights(t: Turn, asked: AccessMode | undefined): Rights | null {
  const usual = usualRights(t)
  const given = usual & (t.s.members.get(t.actor.uid)?.ceiling ?? fullMode)
  const want = asked ?? usual
  return (given & J) === 0 || (want & O) !== 0 ? null : { want, given }
}

function usualRights({ s, actor }: Turn): AccessMode {
  const { defaults, channel } = s.description
  return newcomerMode(actor.level, defaults, channel) & ~O
}

/**
 * What a former member would not get by joining again, and readers do not have anyway. Rows of 0.2.0 say that only by `given`,
 * which a time as a reader overwrites.
 */
function lackedAsMember(t: Turn): AccessMode {
  const ceiling = t.s.members.get(t.actor.uid)?.ceiling ?? fullMode
  return usualRights(t) & ~ceiling & ~channelReaderMode
}

function readerRights(t: Turn, asked: AccessMode | undefined): Rights | null {
  const before = t.s.members.get(t.actor.uid)
  const given = channelReaderMode & ~(before?.taken ?? 0)
  if (before?.banned === true || (given & R) === 0) return null
  const want = ((asked ?? channelReaderMode) & channelReaderMode) | J | R
  return { want, given }
}
