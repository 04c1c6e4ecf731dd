import { channelReaderMode } from './access-mode.ts'
import type { EntityRequest, FoundRow } from './ask.ts'
import { pickColumns, shownColumns } from './columns.ts'
import { shownCount } from './open-group.ts'
import { newcomerMode } from './rights.ts'
import type { TopicState } from './topic-state.ts'

/** How a group appears in a search (protocol.md 8.8). Null: it does not. */
export function foundGroup(
  s: TopicState,
  { uid, level, brief, tag }: Extract<EntityRequest, { kind: 'found-row' }>,
): FoundRow | null {
  const { live, kind, description, members, readOnly } = s
  if (!live || kind !== 'grp' || (readOnly && level !== 'root')) return null
  if (tag !== undefined && !description.tags.includes(tag)) return null
  const { channel, defaults } = description
  const own = members.subscribed(uid)?.mode
  const offered = channel ? channelReaderMode : newcomerMode(level, defaults, channel)
  return {
    updated: description.updated,
    mode: own ?? offered,
    ...(brief === true ? {} : pickColumns(description, shownColumns)),
    subcnt: shownCount(s),
    ...(channel ? { chan: true } : {}),
  }
}
