import { sometimes } from '../assert.ts'
import { J, O, P, fullMode, isAdmin } from './access-mode.ts'
import type { Member } from './member.ts'
import { isNobody } from './open-group.ts'
import type { TopicState } from './topic-state.ts'
import { setRights, tellModes } from './turn.ts'
import type { Turn } from './turn.ts'

/**
 * The topic has a new owner (protocol.md 4.5). The old one stays a member without O, and so does everybody else to whom
 * it was offered: they could take it from the new owner.
 */
export function passOwnership(t: Turn, to: Member): void {
  const { s } = t
  s.description.owner = to.uid
  s.touchDescription()
  for (const member of s.members.all()) {
    if (member === to || (member.given & O) === 0) continue
    const before = { want: member.want, given: member.given }
    setRights(t, member, { want: member.want & ~O, given: member.given & ~O })
    // The answer to the new owner has only their own rights, so no session is left out.
    if (!isNobody(s, member)) tellModes(t, member, before, '')
  }
  sometimes(true, 'chat: an ownership passed')
}

/** Makes a member the owner who did not ask for it, with all rights. Whoever has muted the group hears no more than before. */
export function appoint(t: Turn, member: Member): void {
  const before = { want: member.want, given: member.given }
  passOwnership(t, member)
  const muted = (before.want & P) === 0 ? P : 0
  setRights(t, member, { want: fullMode & ~muted, given: fullMode })
  if (!isNobody(t.s, member)) tellModes(t, member, before)
}

/**
 * Who gets the group when its owner's account is deleted: of the admins the one who has been a member for longest. Undefined:
 * there is none, and the group goes with its owner. Admins are those whom the owner made so, whether they use it or not.
 * An open group without one belongs to nobody again.
 */
export function heirOf(s: TopicState): Member | undefined {
  const { members, description } = s
  let heir: Member | undefined
  let nobody: Member | undefined
  for (const member of members.all()) {
    const { uid, given, created } = member
    if (uid === description.owner || !isAdmin(given) || !takesPart(member)) continue
    if (description.suspended.includes(uid)) continue
    const isEarlier = heir === undefined || created < heir.created
    if (isNobody(s, member)) nobody = member
    else if (isEarlier || (created === heir?.created && uid < heir.uid)) heir = member
  }
  return heir ?? nobody
}

/** Who may get a group of a backup whose owner is gone: admins first, and then who has been a member for longest. */
export function heirsInBackup({ members, description }: TopicState): Member[] {
  const rank = ({ given }: Member): number => (isAdmin(given) ? 0 : 1)
  return [...members.all()]
    .filter((member) => member.uid !== description.owner && takesPart(member))
    .sort((a, b) => rank(a) - rank(b) || a.created - b.created || (a.uid < b.uid ? -1 : 1))
}

/** Anybody can make a stranger the admin of a group with any name. That must not make them its owner. */
function takesPart({ mode, reader, isOnlyInvited }: Member): boolean {
  return (mode & J) !== 0 && !reader && !isOnlyInvited
}

/** As {@link appoint}, in the rows of a backup, where nobody has to be told. */
export function handOver(s: TopicState, heir: Member): void {
  for (const member of s.members.all()) {
    if ((member.given & O) === 0) continue
    member.want &= ~O
    member.given &= ~O
    s.members.touch(member)
  }
  heir.want |= fullMode & ~P
  heir.given = fullMode
  heir.taken = 0
  s.members.touch(heir)
  s.description.owner = heir.uid
  s.touchDescription()
}
