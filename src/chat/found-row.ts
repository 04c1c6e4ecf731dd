import { channelReaderMode } from './access-mode.ts'
import type { EntityRequest, FoundRow } from './ask.ts'
import { pickColumns, shownColumns } from './columns.ts'
import type { ShownColumns } from './columns.ts'
import type { ChatLimits } from './entity.ts'
import { shownCount } from './open-group.ts'
import { newcomerMode } from './rights.ts'
import { withNameOnly } from './short-card.ts'
import type { TopicState } from './topic-state.ts'
import { unproved } from './user-credentials.ts'
import type { UserRecord } from './user-record.ts'

type Question = Extract<EntityRequest, { kind: 'found-row' }>
type Carrier = ShownColumns & { readonly tags: readonly string[] }

/** How a group appears in a search (protocol.md 8.8). Null: it does not. */
export function foundGroup(s: TopicState, asked: Question): FoundRow | null {
  const { uid, level, tag } = asked
  const { live, kind, description, members, readOnly } = s
  if (!live || kind !== 'grp' || (readOnly && level !== 'root')) return null
  if (tag !== undefined && !description.tags.includes(tag)) return null
  const { channel, defaults } = description
  const own = members.subscribed(uid)?.mode
  const offered = channel ? channelReaderMode : newcomerMode(level, defaults, channel)
  return {
    updated: description.updated,
    mode: own ?? offered,
    ...shown(description, asked),
    subcnt: shownCount(s),
    ...(channel ? { chan: true } : {}),
  }
}

/** The same for a user. Only root finds those who may not log in. */
export function foundUser(
  record: UserRecord,
  asked: Question,
  limits: ChatLimits,
): FoundRow | null {
  const { account } = record
  const { level, tag } = asked
  if (account === null) return null
  const isUnproved = unproved(record).some((meth) => limits.requiredCredentials?.includes(meth))
  if ((account.state !== 'ok' || isUnproved) && level !== 'root') return null
  if (tag !== undefined && !account.tags.includes(tag)) return null
  return {
    updated: account.updated,
    mode: level === 'anon' ? account.defaults.anon : account.defaults.auth,
    ...shown(account, asked),
  }
}

function shown(carrier: Carrier, { brief, nameOnly, matched = [] }: Question): Partial<FoundRow> {
  const card = brief === true ? {} : pickColumns(carrier, shownColumns)
  const carried = matched.filter((tag) => carrier.tags.includes(tag))
  return {
    ...(nameOnly === true ? withNameOnly(card) : card),
    ...(carried.length < matched.length && { matched: carried }),
  }
}
