import { otherUser } from '../ids/topic-name.ts'
import type { UserId } from '../ids/user-id.ts'
import { A, D, J, O, P, R, W, groupAuthMode, isAdmin, isSharer, parseMode } from './access-mode.ts'
import type { AccessMode } from './access-mode.ts'
import type { SetCommand, UserCard } from './command.ts'
import { breakCall, breakCallIfCutOff } from './media-call.ts'
import { acceptInvitation } from './invitation-card.ts'
import type { Member } from './member.ts'
import { changeOwnMode } from './own-mode.ts'
import { acs, groupIsFull, ok, policy, replies, unreadableRights } from './replies.ts'
import type { CtrlPart } from './replies.ts'
import { asPeer, offerTo } from './rights.ts'
import { listed, pres, setRights, tellModes } from './turn.ts'
import type { Turn } from './turn.ts'
import { takeOut } from './unsubscribe.ts'
import { maxInvited } from './user-record.ts'

/**
 * An invitation needs the card of the invited user. Null if nobody is invited, or if the card is
 * there.
 */
export function needsCard(t: Turn, command: SetCommand): UserId | null {
  const { s, actor } = t
  const user = command.sub?.user
  if (user === undefined || user === actor.uid || command.facts !== undefined) return null
  if (s.kind !== 'grp' || !s.live || targetOf(t, user) !== undefined) return null
  return refuseManaging(t, s.members.subscribed(actor.uid)) === null ? user : null
}

/** The subscriber whom the command is about. A reader of the channel is none: another answer than for other people would tell who reads it. */
function targetOf({ s }: Turn, user: UserId): Member | undefined {
  const member = s.members.subscribed(user)
  return member?.reader === true ? undefined : member
}

/** `{set sub}`: the user's own rights, or those of another user (protocol.md 4.3). */
export function setSub(t: Turn, member: Member, command: SetCommand): CtrlPart {
  const { actor } = t
  const { user, mode } = command.sub ?? {}
  const asked = parseMode(mode ?? '')
  if (asked === null) return unreadableRights('mode')
  if (user !== undefined && user !== actor.uid) return setOther(t, member, user, asked, command)
  if (asked === undefined) return replies.notModified
  const changed = changeOwnMode(t, member, asked)
  if (typeof changed === 'object') return changed
  if (!changed) return replies.notModified
  return ok({ acs: acs(member.want, member.given) })
}

function setOther(
  t: Turn,
  caller: Member,
  user: UserId,
  asked: AccessMode | undefined,
  command: SetCommand,
): CtrlPart {
  const { s } = t
  const refusal = refuseManaging(t, caller)
  if (refusal !== null) return refusal
  if (asked !== undefined && !isAdmin(caller.mode)) return replies.denied
  if (s.kind === 'p2p') return setPeer(t, user, asked)
  if (command.onlyNew === true && s.members.get(user) !== undefined) return replies.notModified
  const target = targetOf(t, user)
  const isOwner = s.description.owner === caller.uid
  if (!isOwner && isBeyond(caller, asked, target?.given ?? 0)) return replies.denied
  if (target === undefined) {
    const bans = asked !== undefined && (asked & J) === 0
    if (bans && mayBanStranger(t, user, command)) return banStranger(t, user, asked, command)
    const answer = invite(t, caller, user, asked, command)
    if (s.members.get(user)?.record.subscribed === true) return answer
    return setAbsent(t, user, asked, command, answer === replies.rejected) ?? answer
  }
  if (command.byProgram === true) acceptInvitation(s, target, t.env.now)
  if (asked === undefined || asked === target.given) return replies.notModified
  if (s.description.owner === user && (asked & (O | J)) !== (O | J)) return replies.denied
  return give(t, target, asked, withGranted(target.want, target, asked, command))
}

/**
 * Only the owner offers the ownership, or takes the offer back. And admins cannot give themselves D, so without it they must
 * not give it to a friend either, who would give it to them.
 */
function isBeyond({ given }: Member, asked: AccessMode | undefined, had: AccessMode): boolean {
  return asked !== undefined && (((asked ^ had) & O) | (asked & ~had & ~given & D)) !== 0
}

function refuseManaging({ s, actor }: Turn, caller: Member | undefined): CtrlPart | null {
  if (!actor.attached || caller === undefined) return replies.denied
  if (s.readOnly) return replies.denied
  if (s.kind === 'p2p') return isAdmin(caller.mode) ? null : replies.denied
  return s.kind === 'grp' && isSharer(caller.mode) ? null : replies.denied
}

function setPeer(t: Turn, user: UserId, asked: AccessMode | undefined): CtrlPart {
  const { s, actor, env } = t
  if (user !== otherUser(s.name, actor.uid)) return replies.denied
  const target = s.members.get(user)
  if (target === undefined) return replies.noAction
  if (asked === undefined) return replies.notModified
  // Without `p2p-delete` nobody takes away what they have written, not by shutting the other one out either.
  const stays = env.limits.p2pDelete ? 0 : target.given & (J | R)
  const silenced = (stays & ~asked & J) === 0 ? 0 : W | A // what is left of a ban then
  const given = (asPeer(asked, env.limits) | stays) & ~silenced
  if (given === target.given) return replies.notModified
  if (silenced !== 0) breakCall(t)
  if (target.subscribed) return give(t, target, given)
  s.members.giveFormer(target, given, usualUse(t))
  return ok({ acs: acs(0, given), user })
}

function give(t: Turn, target: Member, given: AccessMode, want = target.want): CtrlPart {
  const before = { want: target.want, given: target.given }
  breakCallIfCutOff(t, target, want & given)
  target.give(given, usualUse(t))
  setRights(t, target, { want, given })
  tellModes(t, target, before)
  if ((given & J) === 0 && (before.given & J) !== 0) {
    t.d.events.push({ kind: 'evict', uid: target.uid, unsub: false })
  }
  return ok({ acs: acs(target.want, target.given), user: target.uid })
}

/** Whether members read and write here, if nobody says otherwise. */
function usualUse({ s }: Turn): AccessMode {
  return s.kind === 'p2p' ? R | W : s.description.defaults.auth & (R | W)
}

/** Anybody may visit an open group or read a channel, so anybody can be banned there; by a program also elsewhere. */
function mayBanStranger({ s }: Turn, user: UserId, { byProgram }: SetCommand): boolean {
  const { open, channel } = s.description
  const known = s.members.get(user)?.record
  return open === true || (known === undefined ? channel || byProgram === true : known.reader)
}

/** It goes on record as for a member who has left. In a channel: as for a reader, so that nothing tells the two apart. */
function banStranger(t: Turn, user: UserId, asked: AccessMode, { facts }: SetCommand): CtrlPart {
  const { s, actor, env, d } = t
  const card = facts?.[user]
  if (card === undefined || card === null || card.state === 'del') return replies.userNotFound
  let former = s.members.get(user)
  if (former?.banned === true) return replies.notModified
  if (former === undefined) {
    former = s.enter(user, env.now, s.description.channel)
    // They have blocked nothing. But a ban must be no way to add somebody who takes no invitations.
    const mayBeAdded = s.description.open === true || (offerTo(actor.level, card.defacs) & J) !== 0
    former.want = mayBeAdded ? groupAuthMode : groupAuthMode & ~J
    s.members.leave(former, env.now)
  }
  const unsub = former.subscribed
  if (unsub) takeOut(t, former)
  s.members.giveFormer(former, asked & ~O)
  d.events.push({ kind: 'evict', uid: user, unsub })
  return ok({ acs: acs(0, former.given), user })
}

/**
 * Bans a former member who was not invited, or lifts the ban. Otherwise they could block the group whenever they
 * leave, and never lose a right. One who `rejects` invitations also loses rights, and gets back what an admin took. They hear nothing of it.
 * Null: that is not what is asked for.
 */
function setAbsent(
  t: Turn,
  user: UserId,
  asked: AccessMode | undefined,
  { byProgram }: SetCommand,
  rejects: boolean,
): CtrlPart | null {
  const absent = t.s.members.get(user)
  if (absent === undefined || asked === undefined) return null
  const former = absent.record
  const bans = (asked & J) === 0
  if (bans && former.banned) return replies.notModified
  const givesBack = rejects && (asked & former.taken) !== 0
  // An import adds guests with few rights, and must learn that they are not in.
  const lost = former.given & ~asked & (byProgram === true ? W : ~0)
  const takes = rejects && !former.reader && lost !== 0
  if (bans === former.banned && !givesBack && !takes) return null
  t.s.members.giveFormer(absent, asked & ~O, usualUse(t))
  if (absent.subscribed && (bans || (former.taken & R) !== 0)) dismissReader(t, absent)
  const endsVisit = t.s.description.open === true && (asked & R) === 0
  if (endsVisit) t.d.events.push({ kind: 'evict', uid: user, unsub: false })
  return ok({ acs: acs(0, asked & ~O), user })
}

function dismissReader(t: Turn, reader: Member): void {
  takeOut(t, reader)
  t.d.events.push({ kind: 'evict', uid: reader.uid, unsub: true })
}

/**
 * Invites a user. Former members who do not want to return, or were banned, need more than that.
 */
function invite(
  t: Turn,
  caller: Member,
  user: UserId,
  asked: AccessMode | undefined,
  command: SetCommand,
): CtrlPart {
  const { s, env } = t
  const card = command.facts?.[user]
  if (card === undefined || card === null || card.state === 'del') return replies.userNotFound
  if (card.state === 'susp') return replies.denied
  if (card.isFull === true) {
    return policy(`they are in ${maxInvited} topics, and can only join further ones by themselves`)
  }
  // Otherwise the name of the group, or what is written there, would reach them.
  if (card.blocks === true) return replies.rejected
  const before = s.members.get(user)?.record
  if (asked === undefined && before?.banned === true && !isAdmin(caller.mode)) return replies.denied
  // What an admin has taken away, only an admin gives back.
  const isBound = before !== undefined && !isAdmin(caller.mode)
  const given = asked ?? (s.description.defaults.auth | J) & (isBound ? before.ceiling : ~0)
  const wasMember = before !== undefined && !before.reader
  const want = withGranted(wantOf(t, card, given, command), before, given, command)
  if ((want & given & J) === 0) return replies.rejected
  if (s.members.fullCount >= env.limits.maxSubscriberCount) return groupIsFull(env.limits)
  const reader = s.members.subscribed(user)
  if (reader !== undefined) dismissReader(t, reader)
  const member = s.enter(user, env.now, false)
  member.isOnlyInvited = command.byProgram !== true
  if (asked !== undefined && wasMember) member.give(given, usualUse(t))
  // In a channel an owner of 0.3.10 loses `given` by a time as a reader, so what the admin holds back counts as taken.
  if (asked !== undefined && s.description.channel)
    member.taken |= s.description.defaults.auth & ~(asked | J)
  Object.assign(member, { want, given, taken: member.taken & ~given })
  tellModes(t, member, undefined)
  listed(t, member, command.byProgram === true ? '' : t.actor.sid)
  // The answer has no card, and apps take its time for their next `ims`. So they would not get the name with the list.
  t.d.events.push(pres('attached', 'upd', { src: user, onlyUser: caller.uid }))
  return ok({ acs: acs(want, given), user })
}

/** What somebody who is invited wants. Without J they reject the invitation. */
function wantOf(
  { s, actor }: Turn,
  card: UserCard,
  given: AccessMode,
  { byProgram }: SetCommand,
): AccessMode {
  const offer = offerTo(actor.level, card.defacs)
  const before = s.members.get(card.uid)?.record
  if (before === undefined || before.reader) return offer & given & ~O
  if ((offer & J) === 0 && byProgram !== true) return 0
  // Who was there only to write, as the guests of an import are, would otherwise never read.
  const missed = (before.want & R) === 0 ? s.description.defaults.auth & ~J : 0
  return before.want | (offer & missed)
}

/**
 * A user of the operator's app has no way to accept new rights, so those that the operator gives count at once. That takes
 * no ownership, and lifts no block or mute of the user's own. Changes of members by a bot have no `admin`.
 */
function withGranted(
  want: AccessMode,
  before: Member | undefined,
  given: AccessMode,
  { admin }: SetCommand,
): AccessMode {
  if (admin === undefined || (want & J) === 0) return want
  if (before === undefined || before.reader) return want | (given & ~O)
  const mayHaveMuted = before.banned || (before.taken & P) !== 0
  return want | (given & ~before.given & ~O & ~(mayHaveMuted ? P : 0))
}
