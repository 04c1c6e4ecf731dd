import { otherUser } from '../ids/topic-name.ts'
import { J, P, R } from './access-mode.ts'
import type { GetQuery, Json, SetCommand } from './command.ts'
import { dueIn } from './expiry.ts'
import { clearMark } from './json-merge.ts'
import type { Member } from './member.ts'
import { refuseToPile } from './piles.ts'
import { malformedReply, nothing, ok, policy, replies } from './replies.ts'
import type { CtrlPart } from './replies.ts'
import {
  allowedReactions,
  maxListedBytes,
  maxReactionLength,
  maxReactions,
  votes,
} from './reactions.ts'
import { atMost, isIn, joinSpans } from './seq-ranges.ts'
import type { Span } from './seq-ranges.ts'
import { pres } from './turn.ts'
import type { Turn } from './turn.ts'
import { isSilenced } from './writers.ts'
import { limits } from '../limits.ts'

/** Allowed reactions that a refusal names. Above: it leaves the others out. */
const maxNamed = 32

/** `{set react}`: a member reacts to a message, or takes that back (protocol.md 13.3). */
export function setReaction(
  t: Turn,
  member: Member,
  { seq, val }: NonNullable<SetCommand['react']>,
): CtrlPart {
  const { s, actor, env, d } = t
  if (!actor.attached || (member.mode & R) === 0 || s.readOnly) return replies.denied
  if (s.kind === 'sys') return replies.notAllowed
  if (!Number.isSafeInteger(seq) || seq < 1) {
    return malformedReply('react.seq is the number of a message, from 1')
  }
  if (val.length > maxReactionLength) {
    return malformedReply(`react.val has at most ${maxReactionLength} characters`)
  }
  const isThere = seq <= s.head.seq && s.goneFor(actor.uid, seq, seq + 1, env).length === 0
  if (!isThere) return replies.notFound
  const isGone = val === clearMark
  const takesBack = (): boolean => isGone && s.rare.reactions.users(seq).has(actor.uid)
  if (isSilenced(s, member, votes.includes(val)) && !takesBack()) return replies.denied
  const allowed = allowedReactions(s.description.aux, env.limits.reactions)
  if (!isGone && allowed.length === 0) return replies.denied
  if (!isGone && !allowed.includes(val) && !votes.includes(val)) return notAmong(allowed)
  const refusal = isGone ? null : refuseToPile(s, env.limits)
  if (refusal !== null) return refusal
  if (!s.rare.reactions.set(seq, actor.uid, isGone ? null : val, s.times.gaps)) {
    return policy(`a message has at most ${maxReactions} reactions`)
  }
  const mrrid = s.rare.reactions.last
  const act = s.description.channel ? {} : { act: actor.uid }
  const news = { seq, id2: mrrid, val, ...act, skipSid: actor.sid }
  d.events.push(pres('attached', 'react', { ...news, needs: R }))
  if (s.kind === 'p2p') {
    const onlyUser = otherUser(s.name, actor.uid)
    d.events.push(pres('watchers', 'react', { ...news, onlyUser, needs: J | R | P }))
  }
  return ok({ mrrid })
}

/** Admins may write anything into the list. But a refusal is sent however full its link is, so it must be short. */
function notAmong(allowed: readonly Json[]): CtrlPart {
  const named = allowed
    .slice(0, maxNamed)
    .filter((one) => typeof one === 'string')
    .filter((one) => one.length <= maxReactionLength)
  if (allowed.length > maxNamed) named.push('…')
  return malformedReply(`react.val is one of ${named.join(' ')}, or ${clearMark} to take it back`)
}

/** `{get react}`: by the numbers of reactions, or by messages. */
export function getReactions(t: Turn, member: Member, { react = {} }: GetQuery): void {
  const { s, d } = t
  const { since = 0, before = 0, limit, ranges } = react
  if ((member.mode & R) === 0) return void d.parts.push(nothing('react'))
  const { reactions } = s.rare
  const gone = dueIn(s, t.env)
  const isShown = (seq: number): boolean =>
    seq >= s.head.kept && !isIn(gone, seq) && !s.deletions.isHidden(member.uid, seq)
  const most = atMost(limit, limits.maxListRows)
  const found =
    ranges === undefined
      ? reactions.between(since, before === 0 ? Infinity : before, most, isShown)
      : reactions.in(spansOf(ranges))
  const value: Json[] = []
  let bytes = 0
  for (const seq of found) {
    if (value.length >= most || bytes >= maxListedBytes) break
    if (!isShown(seq)) continue
    const mrrid = since > 0 && ranges === undefined ? reactions.takenBackAt(seq) : undefined
    const reacts = reactions.of(seq, onlyFor(t, member))
    value.push(mrrid === undefined ? { seq, reacts } : { seq, mrrid, reacts })
    bytes += reactions.sizeOf(seq)
  }
  d.parts.push(value.length === 0 ? nothing('react') : { kind: 'meta', part: 'react', value })
}

/** The reactions to the newest `limit` messages of a page of history. */
export function reactionsIn(
  t: Turn,
  member: Member,
  { ranges, hidden, limit }: { ranges: readonly Span[]; hidden: readonly Span[]; limit: number },
): [seq: number, reactions: Json][] {
  const found: [number, Json][] = []
  let left = limit
  if (t.s.lastReaction === 0) return found
  for (const seq of newestOf(ranges, hidden)) {
    if (left-- === 0) break
    if (t.s.rare.reactions.has(seq))
      found.push([seq, t.s.rare.reactions.of(seq, onlyFor(t, member))])
  }
  return found
}

/** In channels nobody learns who reacted. */
function onlyFor({ s }: Turn, { uid }: Member): Member['uid'] | undefined {
  return s.description.channel ? uid : undefined
}

function spansOf(ranges: NonNullable<NonNullable<GetQuery['react']>['ranges']>): Span[] {
  return joinSpans(
    ranges.map(({ low, hi }): Span => [low, hi === undefined || hi === 0 ? low + 1 : hi]),
  )
}

/** The messages in `ranges` that are not in `hidden`, the newest first. Both are ascending. */
function* newestOf(ranges: readonly Span[], hidden: readonly Span[]): Iterable<number> {
  let at = hidden.length - 1
  for (const [low, high] of ranges.toReversed()) {
    for (let seq = high - 1; seq >= low; seq--) {
      while (at >= 0 && hidden[at]![0] > seq) at--
      const span = hidden[at]
      if (span !== undefined && seq < span[1]) seq = span[0]
      else yield seq
    }
  }
}
