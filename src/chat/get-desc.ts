import { otherUser } from '../ids/topic-name.ts'
import { A, O, P, R, S, channelReaderMode, modeText } from './access-mode.ts'
import { descColumns, ownColumns, putColumns, shownColumns } from './columns.ts'
import type { GetCommand, Json } from './command.ts'
import { put } from './json-merge.ts'
import type { Member } from './member.ts'
import { shownCount } from './open-group.ts'
import { acs, replies } from './replies.ts'
import { asPeer, newcomerMode, offerTo } from './rights.ts'
import type { TopicState } from './topic-state.ts'
import type { Turn } from './turn.ts'
import { ownReadOf, ownRecvOf } from './read-marks.ts'

type Fields = { [key: string]: Json }

/**
 * The description for an attached member (protocol.md 2.15). `ims`: leave out what is not newer.
 */
export function getDesc(t: Turn, member: Member, ims: number | undefined): void {
  const { s, env, d } = t
  const { description, head, kind } = s
  const updated = Math.max(description.updated, member.updated)
  const value: Fields = {}
  if (ims === undefined) value['created'] = description.created
  value['updated'] = updated
  const reads = (member.mode & R) !== 0
  put(value, 'touched', reads ? head.touched : updated)
  if (kind === 'grp') {
    // Who makes or joins the group with this request may be the first one there, and misses the `on` on `me` that says so.
    const comes = d.attach !== undefined && d.attach.isVisit !== true && member.created === env.now
    if ((member.mode & P) !== 0 && !member.reader) put(value, 'online', comes || env.active())
    put(value, 'chan', description.channel)
    put(value, 'subcnt', shownCount(s))
  }
  if (kind === 'slf' || (kind === 'grp' && (member.mode & (S | A | O)) !== 0)) {
    value['defacs'] = defacs(t)
  }
  value['acs'] = acs(member.want, member.given)
  if (reads) {
    put(value, 'seq', head.seq)
    put(value, 'read', ownReadOf(s, member))
    put(value, 'recv', ownRecvOf(s, member))
    put(value, 'clear', Math.max(head.clear, member.clear))
    put(value, 'mrrid', s.lastReaction)
  }
  if (ims === undefined || ims < updated) {
    putColumns(value, { ...description, ...member.own }, descColumns)
  }
  const peer = kind === 'p2p' ? { peer: otherUser(s.name, member.uid), ...unseen(s, member) } : {}
  const since = ims === undefined ? {} : { ims }
  d.parts.push({ kind: 'meta', part: 'desc', value, ...peer, ...since })
}

/** In a p2p, who takes P out of their rights hides from the other one, and sees nothing of them (protocol.md 6.2). */
export function unseen(s: TopicState, { uid, mode }: Member): { readonly isUnseen?: true } {
  const other = s.members.subscribed(otherUser(s.name, uid))
  return ((other?.mode ?? 0) & mode & P) === 0 ? { isUnseen: true } : {}
}

/**
 * What everybody may know, and what subscribers may know about themselves (protocol.md 5.6).
 * 'asks': the other user's public card is needed first.
 */
export function getStrangersDesc(
  t: Turn,
  command: GetCommand,
  member: Member | undefined,
): 'asks' | undefined {
  const { s, actor, d } = t
  const { description, kind } = s
  if (kind === 'p2p') return getPeersDesc(t, command, member)
  if (!s.live || (kind !== 'grp' && member === undefined)) {
    d.parts.push(replies.topicNotFound)
    return undefined
  }
  const value: Fields = {
    created: description.created,
    updated: Math.max(description.updated, member?.updated ?? 0),
  }
  if (kind === 'grp') {
    put(value, 'chan', description.channel)
    put(value, 'subcnt', shownCount(s))
    if (description.owner === actor.uid) value['defacs'] = defacs(t)
  }
  const offered = actor.asChan
    ? channelReaderMode
    : newcomerMode(actor.level, description.defaults, description.channel)
  value['acs'] = member === undefined ? { mode: modeText(offered) } : acs(member.want, member.given)
  putColumns(value, description, shownColumns)
  putColumns(value, member?.own, ownColumns)
  d.parts.push({ kind: 'meta', part: 'desc', value })
  return undefined
}

/** A user as seen by somebody who has no chat with them, or not now. */
function getPeersDesc(
  { s, actor, env, d }: Turn,
  command: GetCommand,
  member: Member | undefined,
): 'asks' | undefined {
  const peer = otherUser(s.name, actor.uid)
  if (command.facts === undefined) {
    d.needs = [peer]
    return 'asks'
  }
  const card = command.facts[peer]
  if (card === undefined || card === null || card.state === 'del') {
    d.parts.push(replies.userNotFound)
    return undefined
  }
  const offer = offerTo(actor.level, card.defacs)
  const value: Fields = {
    created: member === undefined ? card.created : s.description.created,
    updated: Math.max(card.updated, member?.updated ?? 0),
    acs:
      member === undefined
        ? { mode: modeText(offer === 0 ? 0 : asPeer(offer, env.limits)) }
        : acs(member.want, member.given),
  }
  putColumns(value, card, shownColumns)
  putColumns(value, member?.own, ownColumns)
  d.parts.push({ kind: 'meta', part: 'desc', value })
  return undefined
}

function defacs({ s }: Turn): Fields {
  const { auth, anon } = s.description.defaults
  return { auth: modeText(auth), anon: modeText(anon) }
}
