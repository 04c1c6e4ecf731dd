import { pickColumns, shownColumns } from './columns.ts'
import type { ShownColumns } from './columns.ts'
import type { Json } from './command.ts'
import { jsonBytes } from './json-merge.ts'
import type { Member } from './member.ts'
import { withNameOnly } from './short-card.ts'
import type { TopicState } from './topic-state.ts'

/**
 * `public` of a group in the list of somebody who is only invited, bytes of JSON. Tinode's web app puts up to 4 KiB of a picture there.
 * Above: the list has only the name, so strangers cannot make it too large to load.
 */
export const maxInvitationCardBytes = 8 * 1024

/** A description is replaced when it changes, so each is measured once, however many lists show it. */
const measured = new WeakMap<object, boolean>()

/** What the list of the member shows of a topic. */
export function listedColumns(topic: ShownColumns, member: Member): ShownColumns {
  const shown = pickColumns(topic, shownColumns)
  return isCardCut(topic, member) ? withNameOnly(shown) : shown
}

/** The member takes part, whoever has added them: they have opened the group, or written in it. */
export function acceptInvitation(s: TopicState, member: Member, now: number): void {
  if (!member.isOnlyInvited) return
  if (isCardCut(s.description, member)) member.updated = now // their apps lack the rest
  member.isOnlyInvited = false
  s.members.touch(member)
}

function isCardCut(topic: ShownColumns, { isOnlyInvited }: Member): boolean {
  return isOnlyInvited && isLarge(topic.public)
}

function isLarge(card: Json | undefined): boolean {
  if (typeof card === 'string' && card.length > maxInvitationCardBytes) return true
  if (typeof card !== 'object' || card === null) return jsonBytes(card) > maxInvitationCardBytes
  const answer = measured.get(card) ?? jsonBytes(card) > maxInvitationCardBytes
  measured.set(card, answer)
  return answer
}
