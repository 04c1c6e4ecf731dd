import { otherUser } from '../ids/topic-name.ts'
import type { UserId } from '../ids/user-id.ts'
import { J, W, parseMode } from './access-mode.ts'
import type { AccessMode } from './access-mode.ts'
import type { Actor, SubCommand, UserCard } from './command.ts'
import type { Env } from './entity.ts'
import type { TopicEvent } from './event.ts'
import type { Fact } from './fact.ts'
import { leaveOut } from './leap.ts'
import type { Member } from './member.ts'
import type { Outcome } from './outcome.ts'
import { acs, draft, ok, replies, unreadableRights } from './replies.ts'
import type { CtrlPart } from './replies.ts'
import { asPeer, newUserDefaults, offerTo } from './rights.ts'
import type { TopicState } from './topic-state.ts'
import { listed, pres, setRights, tellModes } from './turn.ts'
import type { Turn } from './turn.ts'

/** The rights of both users when a chat begins, or begins again. */
interface Sides {
  readonly mine: { readonly want: AccessMode; readonly given: AccessMode }
  readonly theirs: { readonly want: AccessMode; readonly given: AccessMode }
}

/**
 * Creates a p2p topic, or the missing members of one that was left (protocol.md 4.3). Needs the
 * cards of both users. Undefined if nothing is missing. Somebody who blocked the chat before leaving it is not brought
 * back by the other one, nor is somebody who has forbidden them to write, or whom they have banned.
 * And whoever begins with `N` only wants to block the other, who does not hear of it.
 */
export function beginP2p(t: Turn, command: SubCommand): Member | CtrlPart | 'asks' | undefined {
  const { s, actor, d } = t
  const peer = otherUser(s.name, actor.uid)
  const me = s.live ? s.members.subscribed(actor.uid) : undefined
  const other = s.live ? s.members.subscribed(peer) : undefined
  const absent = other === undefined ? s.members.get(peer) : undefined
  const hasBlocked = blocks(absent)
  const staysAway = hasBlocked || (isBanned(absent) && hasBeenIn(s, absent))
  const isWhole = (other !== undefined || staysAway) && !wasOfferedNothing(me)
  if (me !== undefined && isWhole) return undefined
  const isShutOut = mayNotWrite(s.members.get(actor.uid))
  if (me !== undefined && isShutOut) return undefined
  if (me !== undefined && ((parseMode(command.mode ?? '') ?? J) & J) === 0) return undefined
  const { facts } = command
  if (facts === undefined) {
    d.needs = [actor.uid, peer]
    return 'asks'
  }
  const mine = facts[actor.uid]
  const theirs = facts[peer]
  if (mine === null || mine === undefined || mine.state === 'del') return replies.userNotFound
  if (theirs === null || theirs === undefined || theirs.state === 'del') return replies.userNotFound
  const sides = begin(t, command, mine, theirs, peer)
  if ('code' in sides) return sides
  const isBlocking = me === undefined && (sides.mine.want & J) === 0
  if (!isBlocking && (sides.mine.given & J) === 0) return replies.denied
  const former = s.members.get(actor.uid)
  if (isBlocking && other !== undefined && former !== undefined && isBanned(former))
    return blockFromOutside(s, former)
  openP2p(t, [mine, theirs])
  setGiven(t, me, sides.mine.given)
  if (!isBlocking) setGiven(t, s.members.get(peer), sides.theirs.given)
  if (other === undefined && !hasBlocked && !isBlocking && !isShutOut) enterPeer(t, peer, sides)
  doubtSuspension(t, peer)
  return me ?? enter(t, actor.uid, sides.mine)
}

/** Who is banned does not come back for a block. The other one would hear each time that they come and go. */
function blockFromOutside({ members }: TopicState, former: Member): CtrlPart {
  former.want &= ~J
  members.touch(former)
  return ok({ acs: acs(former.want, former.given) })
}

/** Who is banned only counts as having left this chat, so that the first message after the ban brings them back. */
function enterPeer(t: Turn, peer: UserId, { theirs }: Sides): void {
  const before = t.s.members.get(peer)
  if (before !== undefined && isBanned(before)) t.s.members.leave(before, t.env.now)
  else enter(t, peer, theirs)
}

function setGiven(t: Turn, member: Member | undefined, given: AccessMode): void {
  if (member === undefined || member.given === given) return
  if (!member.subscribed) return t.s.members.giveFormer(member, given)
  const before = { want: member.want, given: member.given }
  setRights(t, member, { want: member.want, given })
  tellModes(t, member, before)
}

function begin(
  { s, actor, env }: Turn,
  command: SubCommand,
  mine: UserCard,
  theirs: UserCard,
  peer: UserId,
): Sides | CtrlPart {
  const granted = parseMode(command.desc?.defacs?.auth ?? '')
  const asked = parseMode(command.mode ?? '')
  if (granted === null) return unreadableRights('desc.defacs')
  if (asked === null) return unreadableRights('mode')
  const offer = offerTo(actor.level, theirs.defacs)
  // What was given and what was wanted survive leaving, and so does a ban.
  const before = s.members.get(actor.uid)
  const theirsBefore = s.members.get(peer)
  // Where the other one has not been, only a restriction does: to mute or block is no way past an offer that has changed since.
  const kept =
    hasBeenIn(s, theirsBefore) || before?.isRestricted === true ? before?.given : undefined
  const given = kept || (offer === 0 ? 0 : asPeer(offer, env.limits))
  const myOffer = asPeer(granted ?? usual(mine.defacs.auth), env.limits)
  // Whoever comes back by themselves lifts their own block.
  const want = asked ?? (blocks(before) ? undefined : before?.want) ?? myOffer
  return {
    mine: { want: asPeer(want, env.limits) | (asked === 0 ? 0 : J), given },
    theirs: {
      want: theirsBefore?.want ?? asPeer(usual(offer), env.limits),
      given: theirsBefore?.given || myOffer,
    },
  }
}

/** Whoever lets no stranger write to them still wants an answer in the chats that they have. */
function usual(offer: AccessMode): AccessMode {
  return (offer & J) === 0 ? newUserDefaults.auth : offer
}

/**
 * Whoever has left a p2p topic is in it again when the other one writes a message, as after their next `{sub}`. The
 * other's app may stay attached for days, and what they write would be seen by nobody. `outcome`: of the publish.
 */
export function bringPeerBack(s: TopicState, actor: Actor, outcome: Outcome, env: Env): Outcome {
  if (s.kind !== 'p2p' || s.members.count !== 1 || outcome.events.length === 0) return outcome
  const peer = s.members.get(otherUser(s.name, actor.uid))
  if (peer === undefined || peer.subscribed || peer.banned || blocks(peer)) return outcome
  if (!hasBeenIn(s, peer)) return outcome
  const t: Turn = { s, actor, env, d: draft() }
  enter(t, peer.uid, peer)
  const { events, outbox } = outcome
  return { ...outcome, events: [...events, ...t.d.events], outbox: [...outbox, ...t.d.outbox] }
}

/** The user is or was in the chat that is there now, and not only in one that both have left. */
function hasBeenIn({ live, description }: TopicState, member: Member | undefined): boolean {
  return live && member !== undefined && (member.subscribed || member.left >= description.created)
}

/** The user wants nothing of the topic any more. */
function blocks(member: Member | undefined): boolean {
  return member !== undefined && (member.want & J) === 0
}

/** The user has blocked the other one, banned them from the chat or forbidden them to write, and perhaps left it since. */
export function hasBlockedPeer({ name, members }: TopicState, uid: UserId): boolean {
  return blocks(members.get(uid)) || mayNotWrite(members.get(otherUser(name, uid)))
}

function isBanned(member: Member | undefined): boolean {
  return member?.banned === true && !wasOfferedNothing(member)
}

/** The other one has banned the user, or taken W. */
function mayNotWrite(member: Member | undefined): boolean {
  if (member === undefined || wasOfferedNothing(member)) return false
  return member.banned || (member.taken & W) !== 0
}

/** The user came only to block somebody who let no stranger in. That is no ban: in a p2p a ban leaves A. */
export function wasOfferedNothing(member: Member | undefined): boolean {
  return member?.given === 0
}

/** An account of a deleted chat is gone. Blocks stay for the case that it is restored, which an erased one never is. */
export function leaveBlocks(
  { members }: TopicState,
  { uid, erased }: Extract<Fact, { kind: 'user-state' }>,
  now: number,
): void {
  const member = members.get(uid)
  if (erased === true) members.keepOnly(() => false)
  else if (member !== undefined) members.keepRights(member, now)
}

/** The other side of a p2p hears that `uid` has another card. Their row keeps the time, for a node that misses this. */
export function tellContact(s: TopicState, uid: UserId, at: number): TopicEvent[] {
  const contact = s.members.subscribed(otherUser(s.name, uid))
  if (contact === undefined) return []
  contact.updated = at
  s.members.touch(contact)
  return [pres('watchers', 'upd', { onlyUser: contact.uid, needs: J, evenAttached: true, at })]
}

function openP2p({ s, env }: Turn, cards: readonly UserCard[]): void {
  // The two may have begun it behind a backup that was restored. Their apps would take new messages for those that they have.
  const leap = Math.min(...cards.map((card) => card.leap ?? 0))
  if (s.head.state === 'none' && leap > 0) leaveOut(s, leap)
  if (!s.live) s.open(env.now)
  // A card may be older than what the chat has heard of a member.
  const isSuspended = ({ uid, state }: UserCard): boolean =>
    s.members.subscribed(uid) === undefined
      ? state === 'susp'
      : s.description.suspended.includes(uid)
  s.description.suspended = cards.filter(isSuspended).map((card) => card.uid)
  s.touchDescription()
}

/** The account of whoever enters corrects an old card. So must that of a former member who stays away. */
function doubtSuspension({ s, d, env }: Turn, uid: UserId): void {
  if (s.members.get(uid)?.subscribed !== false || !s.description.suspended.includes(uid)) return
  const asks = { gone: true, former: true, suspended: true } as const
  d.outbox.push({ to: uid, fact: { kind: 'list', topic: s.name, at: env.now, ...asks } })
}

function enter(t: Turn, uid: UserId, rights: Sides['mine']): Member {
  const { s, env } = t
  const member = s.enter(uid, env.now, false)
  member.want = rights.want
  member.given = rights.given
  tellModes(t, member, undefined)
  listed(t, member)
  return member
}
