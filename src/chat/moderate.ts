import type { UserId } from '../ids/user-id.ts'
import type { TopicFacts } from './admin-views.ts'
import type { EntityRequest } from './ask.ts'
import { audited } from './audit.ts'
import { J, P, R, W } from './access-mode.ts'
import type { Actor } from './command.ts'
import { lessUnread, shownTo, withEdits } from './delete-messages.ts'
import type { EntityResult, Env } from './entity.ts'
import { noteKey } from './keyed.ts'
import { isNobody } from './open-group.ts'
import { appoint } from './ownership.ts'
import { draft, respond } from './replies.ts'
import { forgetScheduled } from './schedule.ts'
import { joinSpans, wireRanges } from './seq-ranges.ts'
import { nameAndLinkOf } from './short-card.ts'
import type { TopicState } from './topic-state.ts'
import { pres } from './turn.ts'
import { closeTopic, takeOut } from './unsubscribe.ts'

/** What is left out of TopicFacts. */
export interface TopicPart {
  readonly withoutMembers?: boolean
  /** Members do not see who reads a channel. */
  readonly withoutReaders?: boolean
  /** Of `public` only the name and the link of the picture. Owners up to 0.4.7 ignore it. */
  readonly short?: boolean
}

/** Removes a user's scheduled messages, and their reactions to messages under `below`. → boolean, or `below` for the next step */
export interface EraseTraces {
  readonly kind: 'erase-traces'
  readonly uid: UserId
  readonly below: number
  readonly admin: string
  /** The account is erased, so what is on record of the member goes, too. Owners up to 0.3.9 ignore it. */
  readonly erased?: boolean
}

type TopicOrder = Extract<EntityRequest, { kind: 'erase' | 'close-topic' | 'give-topic' }>

/** What administrators do to a topic, whatever its members may. False: there was nothing to do. */
export function moderate(s: TopicState, order: TopicOrder | EraseTraces, env: Env): EntityResult {
  if (!s.live) return respond(false)
  if (order.kind === 'close-topic') {
    if (order.created && order.created !== s.description.created) return respond(false)
    const d = draft()
    closeTopic({ s, actor: nobody, env, d })
    const note = audited(env, order.admin, 'delete topic', s.name)
    return { response: true, events: d.events, outbox: [...d.outbox, note] }
  }
  if (order.kind === 'give-topic') return give(s, order, env)
  if (order.kind === 'erase-traces') return eraseTraces(s, order, env)
  const { seq, more = [], admin } = order
  const seqs = [seq, ...more]
  const isThere = (it: number) => Number.isSafeInteger(it) && it >= 1 && it <= s.head.seq
  if (!seqs.every(isThere)) return respond(false)
  const asked = joinSpans(seqs.map((it) => [it, it + 1]))
  const spans = withEdits(s, '', asked)
  // The topic remembers each deletion, and the key of any bot may ask for this one.
  if (shownTo(s, '', spans).length === 0) return respond('gone')
  const clear = s.hide('', spans, env.now)
  const common = { clear, delseq: wireRanges(spans) }
  return {
    response: true,
    events: [
      pres('attached', 'del', { ...common, needs: R }),
      pres('watchers', 'del', { ...common, needs: J | R | P }),
      ...lessUnread(s, spans, env),
    ],
    outbox: [audited(env, admin, 'delete message', s.name, seqs.join())],
  }
}

function eraseTraces(s: TopicState, { uid, below, admin }: EraseTraces, env: Env): EntityResult {
  forgetScheduled(s, uid)
  const next = s.rare.reactions.forgetUser(uid, below)
  if (next !== null) return respond(next)
  return respond(true, [audited(env, admin, 'delete reactions and scheduled', s.name, uid)])
}

/** A member becomes the owner, whoever was it before. */
function give(
  s: TopicState,
  { to, admin, key }: Extract<TopicOrder, { kind: 'give-topic' }>,
  env: Env,
): EntityResult {
  if (key !== undefined && s.producers.look(to, key, 1).kind === 'known') return respond(true)
  const member = s.kind === 'grp' ? s.members.subscribed(to) : undefined
  const isFit = member !== undefined && !member.reader && (member.mode & J) !== 0
  if (!isFit || s.description.suspended.includes(to)) return respond('no-member')
  if (s.description.owner === to) return respond(false)
  const d = draft()
  appoint({ s, actor: { ...nobody, uid: to }, env, d }, member)
  if (key !== undefined) noteKey(s, to, key, env.now)
  const note = audited(env, admin, 'give topic', s.name, to)
  return { response: true, events: d.events, outbox: [...d.outbox, note] }
}

/** Whoever is no longer root leaves `sys`. As a member they would still get notices with the text of reports. */
export function dismiss(s: TopicState, uid: UserId, env: Env): EntityResult {
  const member = s.kind === 'sys' ? s.members.subscribed(uid) : undefined
  if (member === undefined) return respond(null)
  const d = draft()
  takeOut({ s, actor: { ...nobody, uid }, env, d }, member)
  d.events.push({ kind: 'evict', uid, unsub: true })
  return { response: null, events: d.events, outbox: d.outbox }
}

/** Who it was stands in the audit log. */
export const nobody: Actor = {
  uid: '' as UserId,
  level: 'root',
  sid: '',
  node: 0,
  asChan: false,
  attached: false,
}

/** `withoutMembers`: there may be very many of them. */
export function topicFacts(
  s: TopicState,
  { withoutMembers = false, withoutReaders = false, short = false }: TopicPart = {},
): TopicFacts | null {
  if (!s.live) return null
  const members = withoutMembers ? [] : [...s.members.all()].filter((it) => !isNobody(s, it))
  const restricted = members
    .filter(({ record }) => record.banned || (record.taken & W) !== 0)
    .map(({ uid }) => uid)
  const { owner, created, channel, tags } = s.description
  return {
    topic: s.name,
    owner,
    created,
    touched: s.head.touched,
    seq: s.head.seq,
    channel,
    tags,
    public: short ? nameAndLinkOf(s.description.public) : s.description.public,
    members: members
      .filter((it) => it.subscribed && !(withoutReaders && it.reader))
      .map(({ uid }) => uid),
    ...(restricted.length > 0 && { restricted }),
    ...(s.times.gaps.length > 0 && { gaps: s.times.gaps }),
  }
}
