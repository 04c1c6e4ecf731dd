import { sometimes } from '../assert.ts'
import type { UserId } from '../ids/user-id.ts'
import { D, J, P, R } from './access-mode.ts'
import type { DelCommand } from './command.ts'
import { maxDeletedSpans, maxSpansOfMembers, maxSpansOfModerators } from './deletion-log.ts'
import { maxEditsFollowed } from './edits.ts'
import type { Env } from './entity.ts'
import type { TopicEvent } from './event.ts'
import type { Member } from './member.ts'
import type { MessageLookUp } from './message-look-up.ts'
import { deniedTo } from './open-group.ts'
import { malformedReply, ok, policy, replies } from './replies.ts'
import {
  clipSpans,
  countIds,
  deleteSpans,
  maxDeletedIds,
  wireRanges,
  withoutSpans,
} from './seq-ranges.ts'
import type { Span } from './seq-ranges.ts'
import type { TopicState } from './topic-state.ts'
import { pres } from './turn.ts'
import type { Turn } from './turn.ts'
import { ownReadOf, readOf } from './read-marks.ts'

const badSpans = `delseq lists numbers of messages that are there, as {"low": 5} or {"low": 5, "hi": 8} without the last; at most ${maxDeletedIds}, unless they follow each other`

const tooManySpans = `a topic remembers at most ${maxDeletedSpans} deleted ranges; delete one range at a time`

const onlyModerators = `this topic remembers ${maxSpansOfMembers} deleted ranges; only who has the right D deletes more, for everybody`

const onlyFromFirst = `a topic remembers at most ${maxSpansOfModerators} deleted ranges; delete all from the first message on, or ask an administrator`

/**
 * `{del msg}` (protocol.md 5.8): deletes for everybody if the user has D or has written all of it, otherwise only for
 * the user, always with the edits of a message. The log and the news list exactly what was deleted now. Except for the owner, only messages
 * that are young enough are deleted for everybody.
 */
export function deleteMessages(t: Turn, command: DelCommand): void {
  const { s, actor, env, d } = t
  if (!s.live) return void d.parts.push(replies.topicNotFound)
  if (!actor.attached) return void d.parts.push(replies.attachFirst)
  const member = s.members.subscribed(actor.uid)
  if (member?.reader === true) return void d.parts.push(replies.notAllowed)
  if (member === undefined) return void d.parts.push(deniedTo(s, actor.uid, actor.level))
  if ((member.mode & R) === 0) return void d.parts.push(replies.denied)
  const asked = deleteSpans(command.delseq, s.head.seq)
  if (asked === null) return void d.parts.push(malformedReply(badSpans))
  // A chat of two may have got its D before the operator took `p2p-delete` away.
  const isAllowed = s.kind !== 'p2p' || env.limits.p2pDelete
  const hasRight = command.hard && (member.mode & D) !== 0 && isAllowed
  if (!hasRight && s.deletions.spans >= maxSpansOfMembers) {
    return void d.parts.push(policy(onlyModerators))
  }

  const authorOf = command.hard && !hasRight ? ofUnknownAuthor(s, asked) : []
  const ageOf = hasRight || authorOf.length > 0 ? ageLimit(t, asked) : null
  const isUnsure = authorOf.length > 0 || ageOf !== null
  if (isUnsure && command.found === undefined) return void (d.lookUp = { authorOf, ageOf })
  const { own = [], youngFrom = 1 } = command.found ?? {}
  const hard = hasRight || (authorOf.length > 0 && withoutSpans(authorOf, own).length === 0)
  sometimes(command.hard && !hard, 'chat: a hard deletion became a soft one')
  const end = s.head.seq + 1
  const viewer = hard ? '' : actor.uid
  const whole = withEdits(s, viewer, hard ? clipSpans(asked, youngFrom, end) : asked)
  // The topic remembers each deletion, so nobody may fill it by deleting the same again and again.
  const fresh = shownTo(s, viewer, whole)
  if (fresh.length === 0) {
    // What is left is too old. If the answer were "done", clients would drop what others still see.
    if (shownTo(s, viewer, asked).length > 0) return void d.parts.push(replies.denied)
    return void d.parts.push(ok({ del: Math.max(s.head.clear, hard ? 0 : member.clear) }))
  }

  const spans = toStore(s, { whole, fresh, isOneForAll: hard && asked.length === 1 })
  if (spans === null) return void d.parts.push(policy(tooManySpans))
  if (!hasRoom(s, spans)) return void d.parts.push(policy(onlyFromFirst))

  const clear = s.hide(viewer, spans, env.now)
  if (!hard) {
    member.clear = clear
    s.members.touch(member)
  }
  d.parts.push(ok({ del: clear }))
  const delseq = wireRanges(spans)
  const whom = hard ? {} : { onlyUser: actor.uid }
  const common = { ...whom, clear, delseq, skipSid: actor.sid }
  // Readers of a channel do not learn who did it.
  const { channel } = s.description
  d.events.push(
    pres('attached', 'del', { ...common, ...(channel ? {} : { src: actor.uid }), needs: R }),
    pres('watchers', 'del', {
      ...common,
      ...(channel ? {} : { act: actor.uid }),
      needs: J | R | P,
    }),
  )
  for (const event of lessUnread(s, spans, env, hard ? undefined : member)) d.events.push(event)
}

/**
 * The messages of `spans` were deleted, for everybody or `only` for one, and are not unread any more. Those who are away see
 * it in their list when they come.
 */
export function lessUnread(
  s: TopicState,
  spans: readonly Span[],
  env: Env,
  only?: Member,
): TopicEvent[] {
  const hearers = only ? [only] : [...s.members.all()].filter(({ uid }) => env.isHere(uid))
  const last = (spans.at(-1)?.[1] ?? 0) - 1
  return hearers
    .filter((member) => !member.reader && readOf(s, member) < last)
    .map((member) => {
      const whose = { onlyUser: member.uid, evenAttached: true, needs: J | R | P }
      return pres('watchers', 'read', { ...whose, seq: ownReadOf(s, member) })
    })
}

/**
 * The spans of the transaction: `fresh`, what is left of `whole` after earlier deletions, unless those cut it into too many pieces.
 * Null: the topic remembers too many. One range for everybody is still taken, with its edits, or anybody could stop the moderators.
 */
function toStore(
  s: TopicState,
  { whole, fresh, isOneForAll }: { whole: Span[]; fresh: Span[]; isOneForAll: boolean },
): Span[] | null {
  const isFull = s.deletions.spans + fresh.length > maxDeletedSpans
  const spans = fresh.length > maxDeletedIds || (isFull && whole.length === 1) ? whole : fresh
  return isFull && spans.length > 1 && !isOneForAll ? null : spans
}

/** There is always room for one span from the first message on: a fold makes one of any number of them. */
function hasRoom(s: TopicState, spans: readonly Span[]): boolean {
  if (s.deletions.spans + spans.length <= maxSpansOfModerators) return true
  return spans.length === 1 && spans[0]![0] === 1
}

/** Those of `spans` that are not hidden from the user; '': from everybody. */
export function shownTo(s: TopicState, uid: UserId | '', spans: readonly Span[]): Span[] {
  return s.deletions.shownOf(uid, clipSpans(spans, s.head.kept, Infinity))
}

/** `spans`, and those edits of their messages that are not hidden from the user; '': from everybody. */
export function withEdits(s: TopicState, uid: UserId | '', spans: readonly Span[]): Span[] {
  const trimmed: Span = [1, s.head.kept]
  return s.rare.edits.withEdits(spans, [[trimmed], ...s.deletions.listsOf(uid)])
}

/** Null: the user may delete messages of any age for everybody. */
function ageLimit({ s, actor, env }: Turn, asked: readonly Span[]): MessageLookUp['ageOf'] {
  const ageS = env.limits.messageDeleteAgeS
  if (ageS === 0 || s.description.owner === actor.uid) return null
  return { span: [asked[0]![0], asked.at(-1)![1]], since: env.now - ageS * 1_000 }
}

/**
 * The messages that a member of a group without D must have written to delete `asked` for everybody. Empty: that cannot
 * be. What is gone already does not count, nor do edits of these messages: they go along, whoever wrote them.
 */
function ofUnknownAuthor(s: TopicState, asked: readonly Span[]): Span[] {
  if (s.kind !== 'grp') return []
  const shown = shownTo(s, '', asked)
  if (countIds(shown) > maxEditsFollowed) return []
  const spans = s.rare.edits.withoutEdits(shown)
  return countIds(spans) > maxDeletedIds ? [] : spans
}
