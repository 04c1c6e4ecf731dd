import { sometimes } from '../assert.ts'
import { J, O, R, channelReaderMode, savedMode } from './access-mode.ts'
import type { AccessMode } from './access-mode.ts'
import { breakCallIfCutOff } from './media-call.ts'
import type { Member } from './member.ts'
import { passOwnership } from './ownership.ts'
import { replies } from './replies.ts'
import type { CtrlPart } from './replies.ts'
import { asPeer, askedOfGroup, newcomerMode } from './rights.ts'
import type { Rights } from './rights.ts'
import { wasOfferedNothing } from './sub-p2p.ts'
import { setRights, tellModes } from './turn.ts'
import type { Turn } from './turn.ts'

/** The new rights of a member. */
type Change = Rights & { readonly takesOver: boolean }

/**
 * A subscriber asks for other rights (protocol.md 4.3). If `asked` is undefined it is a plain
 * `{sub}`, which lifts a ban that users have put on themselves. Returns whether anything changed,
 * or the refusal; then nothing has changed.
 */
export function changeOwnMode(
  t: Turn,
  member: Member,
  asked: AccessMode | undefined,
): boolean | CtrlPart {
  const change = decide(t, member, asked)
  if (change === null) return replies.denied
  const before = { want: member.want, given: member.given }
  if (before.want === change.want && before.given === change.given) return false
  if (change.takesOver) passOwnership(t, member)
  breakCallIfCutOff(t, member, change.want & change.given)
  setRights(t, member, change)
  tellModes(t, member, before)
  const blocks = (before.want & J) !== 0 && (change.want & J) === 0
  if (blocks) {
    sometimes(true, 'chat: somebody banned himself')
    t.d.events.push({ kind: 'evict', uid: member.uid, unsub: false })
  }
  return true
}

function decide(t: Turn, member: Member, asked: AccessMode | undefined): Change | null {
  const { s, actor, env } = t
  const { given } = member
  const keep = { want: member.want, given, takesOver: false }
  const mayUnblock = s.kind === 'p2p' && asked !== undefined && wasOfferedNothing(member)
  if (member.banned && !mayUnblock) {
    // They can still block. Otherwise whoever harasses them would lift the ban only for each message.
    return asked !== undefined && (asked & J) === 0 ? { ...keep, want: member.want & ~J } : null
  }
  if (asked === undefined) {
    if ((member.want & J) !== 0) return keep
    const { defaults, channel } = s.description
    const usual = s.kind === 'grp' ? newcomerMode(actor.level, defaults, channel) : 0
    // An ownership that is offered must be asked for.
    return { ...keep, want: (given | usual | J) & ~O }
  }
  switch (s.kind) {
    case 'p2p':
      return { ...keep, want: asPeer(asked, env.limits) }
    case 'slf':
      return (asked & (J | O)) === (J | O) ? { ...keep, want: asked & savedMode } : null
    case 'grp':
      if (member.reader) return { ...keep, want: (asked & channelReaderMode) | J | R }
      return askedOfGroup(keep, asked, s.description.owner === member.uid)
    case 'sys':
    case 'me':
    case 'fnd':
      return { ...keep, want: (asked & given) | J }
  }
}
