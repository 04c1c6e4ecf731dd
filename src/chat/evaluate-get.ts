import { limits } from '../limits.ts'
import { R } from './access-mode.ts'
import type { GetCommand, GetQuery, GetWord, Json, SeqRange } from './command.ts'
import { dueIn } from './expiry.ts'
import { soughtOf } from './find-text.ts'
import { getDesc, getStrangersDesc } from './get-desc.ts'
import { getRows, getOwnRow } from './get-rows.ts'
import { isEmpty, isObject } from './json-merge.ts'
import { firstDraft } from './last-seq.ts'
import type { Member } from './member.ts'
import { getReactions, reactionsIn } from './react.ts'
import { memberOrVisitor } from './open-group.ts'
import { malformedReply, nothing, replies } from './replies.ts'
import { atMost, clipSpans, countIds, joinSpans, wireRanges, withoutSpans } from './seq-ranges.ts'
import type { Span } from './seq-ranges.ts'
import type { Turn } from './turn.ts'

/**
 * The order of the answers to `{get}`. After a `{sub}`, data and del come last (protocol.md 2.6,
 * 5.6).
 */
const getOrder: readonly GetWord[] = ['desc', 'sub', 'data', 'del', 'tags', 'cred', 'aux', 'react']
const subOrder: readonly GetWord[] = ['desc', 'sub', 'tags', 'cred', 'aux', 'data', 'del', 'react']

/** Ranges in one request. Above: malformed. */
const maxRanges = 1_024

/** `{get}` changes nothing. */
export function evaluateGet(t: Turn, command: GetCommand): void {
  const { s, actor, d } = t
  const { query } = command
  const fault = faultOf(query)
  if (fault !== null) return void d.parts.push(malformedReply(fault))
  if (actor.asChan && !s.description.channel) return void d.parts.push(replies.notFound)
  const member = s.live ? memberOrVisitor(s, actor.uid, actor.level) : undefined
  if (!actor.attached || member === undefined) return unattached(t, command, member)
  for (const word of getOrder) if (query.what.includes(word)) one(t, member, query, word)
}

/** Answers the `get` of a `{sub}`, after its ctrl. */
export function getAfterSub(t: Turn, query: GetQuery): void {
  const member = memberOrVisitor(t.s, t.actor.uid, t.actor.level)
  if (member === undefined || query.what.length === 0) return
  const fault = faultOf(query)
  if (fault !== null) return void t.d.parts.push(malformedReply(fault))
  for (const word of subOrder) if (query.what.includes(word)) one(t, member, query, word)
}

/** Users who are not attached only see the description and their own row. */
function unattached(t: Turn, command: GetCommand, member: Member | undefined): void {
  const { s, d } = t
  const { what } = command.query
  if (!s.live && s.kind === 'grp') return void d.parts.push(replies.topicNotFound)
  if (what.includes('desc') && getStrangersDesc(t, command, member) === 'asks') return
  if (what.includes('sub')) getOwnRow(t, member)
  if (what.some((word) => word !== 'desc' && word !== 'sub')) d.parts.push(replies.denied)
}

function one(t: Turn, member: Member, query: GetQuery, word: GetWord): void {
  switch (word) {
    case 'desc':
      return getDesc(t, member, query.desc?.ims)
    case 'sub':
      return getRows(t, member, query)
    case 'data':
      getData(t, member, query)
      return tellTrimmed(t, member, query)
    case 'del':
      return getDeletions(t, member, query)
    case 'tags':
      return getTags(t, member)
    case 'cred':
      return void t.d.parts.push(replies.notAllowed)
    case 'aux':
      return getAux(t)
    case 'react':
      return getReactions(t, member, query)
  }
}

function getData(t: Turn, member: Member, query: GetQuery): void {
  const { s, env, d } = t
  if ((member.mode & R) === 0) return void d.parts.push(replies.denied)
  const { since, before, limit, ranges, search, from } = query.data ?? {}
  // Readers of channels are not told who wrote.
  if (from !== undefined && member.reader) return void d.parts.push(replies.denied)
  const top = s.head.seq + 1
  // If the JavaScript SDK has an unsent message, it asks for those after its number, and means those that it missed.
  const isDraft = since !== undefined && since >= firstDraft && since > top
  const spans: Span[] =
    ranges === undefined
      ? [
          [
            since === undefined || isDraft ? 1 : Math.max(since, 1),
            Math.min(before === undefined || before === 0 ? top : before, top),
          ],
        ]
      : ranges.map(({ low, hi }) => [low, hi === undefined || hi === 0 ? low + 1 : hi])
  const wanted = clipSpans(joinSpans(spans), s.head.kept, top)
  if (wanted.length === 0) return void d.parts.push(nothing('data'))
  const most = atMost(limit, limits.maxHistoryPage)
  const looked = search === undefined ? most : limits.searchedMessages
  // Only what is there and is shown: each range costs a look into the store.
  // What is to be gone by now is not shown, even if nothing has removed it yet.
  const there = withoutSpans(wanted, dueIn(s, env))
  const shown = s.deletions.newestShown(member.uid, there, looked)
  const isFull = countIds(shown) === looked
  const covered = isFull ? clipSpans(wanted, shown[0]![0], top) : wanted
  const hidden = withoutSpans(covered, shown)
  const page = { ranges: shown, limit: most, hidden, ...soughtOf(query.data ?? {}) }
  const hasReactions = query.withReactions === true && search === undefined
  const reactions = hasReactions ? reactionsIn(t, member, page) : []
  const extra = reactions.length === 0 ? {} : { reactions }
  d.parts.push({ kind: 'history', ...page, anonymous: member.reader, ...extra })
}

/**
 * The cursor is older than the oldest message that is kept. Lists the deletions after the messages,
 * as if they had been asked for, so that the client does not take trimmed messages for lost ones.
 */
function tellTrimmed(t: Turn, member: Member, query: GetQuery): void {
  const { since, ranges, search } = query.data ?? {}
  if (search !== undefined) return
  const from = ranges === undefined ? since : ranges[0]?.low
  if (from === undefined || from >= t.s.head.kept || query.what.includes('del')) return
  if ((member.mode & R) !== 0) getDeletions(t, member, { what: ['del'] })
}

/** A client's `limit` does not count: apps go on behind `clear`, and would never hear of what was left out. */
function getDeletions({ s, d }: Turn, member: Member, query: GetQuery): void {
  const { since, before } = query.del ?? {}
  const found = s.deletedSince(
    member.uid,
    since ?? 0,
    before === undefined || before === 0 ? Infinity : before,
  )
  if ((member.mode & R) === 0 || found.spans.length === 0) return void d.parts.push(nothing('del'))
  const value = { clear: found.clear, delseq: wireRanges(found.spans) as Json }
  d.parts.push({ kind: 'meta', part: 'del', value })
}

function getTags({ s, d }: Turn, member: Member): void {
  const { owner, tags } = s.description
  if (s.kind !== 'grp') d.parts.push(replies.notAllowed)
  else if (owner !== member.uid) d.parts.push(replies.denied)
  else if (tags.length === 0) d.parts.push(nothing('tags'))
  else d.parts.push({ kind: 'meta', part: 'tags', value: tags })
}

function getAux({ s, d }: Turn): void {
  const { aux } = s.description
  const { concerned } = s.times
  if (s.kind === 'sys') d.parts.push(replies.notAllowed)
  else if (aux === undefined || isEmpty(aux)) d.parts.push(nothing('aux'))
  else if (concerned === null || !isObject(aux))
    d.parts.push({ kind: 'meta', part: 'aux', value: aux })
  else d.parts.push({ kind: 'meta', part: 'aux', value: { ...aux, keeping: concerned } })
}

/** What to change, for people. Null: nothing. */
function faultOf({ what, data, del, sub, react }: GetQuery): string | null {
  if (what.length === 0) return `say in what: ${getOrder.join(', ')}`
  if (sub?.topic !== undefined) return 'sub.topic goes with the topic me only'
  for (const ranges of [data?.ranges ?? [], react?.ranges ?? []]) {
    if (ranges.length > maxRanges) return `ranges has at most ${maxRanges} items`
    const isWrong = ({ low, hi }: SeqRange): boolean =>
      !isSeq(low) || !isSeq(hi) || (hi !== undefined && hi !== 0 && hi < low)
    if (ranges.some(isWrong)) return 'ranges lists {"low": 5, "hi": 8}, without the last number'
  }
  const numbers = [data?.since, data?.before, data?.limit, del?.since, del?.before, del?.limit]
  const areSeqs = [...numbers, sub?.limit].every(isSeq)
  return areSeqs ? null : 'since, before and limit are whole numbers from 0'
}

function isSeq(value: number | undefined): boolean {
  return value === undefined || (Number.isSafeInteger(value) && value >= 0)
}
