import { J, P, R } from './access-mode.ts'
import { withEdits } from './delete-messages.ts'
import type { NoticeReaders, NoticeRequest } from './devices.ts'
import type { Env } from './entity.ts'
import { ownReadOf, readOf } from './read-marks.ts'
import { countIds } from './seq-ranges.ts'
import type { TopicState } from './topic-state.ts'

/** Members who want to hear of the message `seq`, did not write it, have not read it and still can. */
export function noticeReaders(
  s: TopicState,
  { seq, from, only }: Extract<NoticeRequest, { kind: 'notice-readers' }>,
  env: Env,
): NoticeReaders | null {
  if (!s.live) return null
  if (s.goneFor('', seq, seq + 1, env).length > 0) return { readers: [] }
  const needed = J | R | P
  const readers: NoticeReaders['readers'][number][] = []
  for (const member of only === undefined ? s.members.all() : [s.members.subscribed(only)]) {
    if (member === undefined || (member.mode & needed) !== needed || member.uid === from) continue
    if (readOf(s, member) >= seq || s.countHidden(member.uid, seq, seq + 1) > 0) continue
    const unread = s.head.seq - ownReadOf(s, member)
    readers.push({ uid: member.uid, unread, asChan: member.reader })
  }
  const shown = s.kind === 'grp' ? s.description.public : undefined
  const isEdited = Boolean(s.rareIfAny) && countIds(withEdits(s, '', [[seq, seq + 1]])) > 1
  return {
    readers,
    ...(shown === undefined ? {} : { public: shown }),
    ...(isEdited && { isEdited }),
  }
}
