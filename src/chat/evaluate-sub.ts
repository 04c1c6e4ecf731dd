import { sometimes } from '../assert.ts'
import { D, J, R, W, P, parseMode, savedMode } from './access-mode.ts'
import { applyChange, changeColumns, ownColumns, pickColumns } from './columns.ts'
import type { ColumnChange } from './columns.ts'
import type { SubCommand } from './command.ts'
import { createGroup } from './create-group.ts'
import { getAfterSub } from './evaluate-get.ts'
import { acceptInvitation } from './invitation-card.ts'
import type { Member } from './member.ts'
import { makeOpenGroup, memberOrVisitor } from './open-group.ts'
import { changeOwnMode } from './own-mode.ts'
import { acs, ok, replies, unreadableRights } from './replies.ts'
import type { CtrlPart } from './replies.ts'
import { joinGroup } from './sub-group.ts'
import { beginP2p, hasBlockedPeer } from './sub-p2p.ts'
import { listed } from './turn.ts'
import type { Turn } from './turn.ts'

/** `{sub}`: creates, subscribes, attaches (protocol.md 5.1). */
export function evaluateSub(t: Turn, command: SubCommand): void {
  const written = changeColumns({}, command.desc ?? {}, { owner: true, root: true, member: true })
  if ('code' in written) return void t.d.parts.push(written)
  if (command.again === true && !mayEnterAgain(t, command)) {
    return void t.d.parts.push(replies.unknown)
  }
  const found = subscriber(t, command)
  if (found === 'asks') return
  if ('code' in found) t.d.parts.push(found)
  else attach(t, command, found.member, found.isNew)
}

/**
 * False if a repeated request must not make the user a member again: the first attempt may have
 * done so, and the user may have left or been removed since. The name of a new group belongs to its
 * request alone, and nobody removes users from their own topics, so both may be repeated.
 */
function mayEnterAgain({ s, actor }: Turn, { create, open }: SubCommand): boolean {
  const isOnceOnly = (s.kind === 'grp' || s.kind === 'p2p') && create === undefined
  if (!isOnceOnly || open !== undefined) return true // a visit makes nobody a member
  const member = s.live ? s.members.subscribed(actor.uid) : undefined
  sometimes(member === undefined, 'chat: a {sub} that may have been done before found nobody in')
  return member !== undefined && (member.want & J) !== 0
}

interface Found {
  readonly member: Member
  /** The user's rights were set just now, so the reply lists them. */
  readonly isNew: boolean
}

/** Finds the subscriber, and subscribes the user if necessary; or returns the refusal. */
function subscriber(t: Turn, command: SubCommand): Found | CtrlPart | 'asks' {
  switch (t.s.kind) {
    case 'grp':
      return inGroup(t, command)
    case 'p2p':
      return inP2p(t, command)
    case 'slf':
      return inSaved(t)
    case 'sys':
      return inSystem(t)
    case 'me':
    case 'fnd':
      return replies.topicNotFound
  }
}

function inGroup(t: Turn, command: SubCommand): Found | CtrlPart {
  const { s, actor } = t
  if (command.create !== undefined) {
    if (s.head.state === 'none') return fresh(createGroup(t, command))
    // The answer to the first request was lost, and the request was repeated.
    const owner = s.description.owner === actor.uid ? s.owner : undefined
    sometimes(owner !== undefined, 'chat: a group was created twice')
    return owner === undefined ? replies.denied : { member: owner, isNew: true }
  }
  if (command.open !== undefined) return visited(t, command.open)
  if (!s.live) return replies.topicNotFound
  if (actor.asChan && !s.description.channel) return replies.notFound
  const member = s.members.subscribed(actor.uid)
  if (member === undefined) return fresh(joinGroup(t, command))
  if (actor.asChan && !member.reader) {
    return { kind: 'ctrl', code: 303, params: { topic: s.name } }
  }
  return { member, isNew: false }
}

/** Whoever is a member already comes as one. */
function visited({ s, actor, env }: Turn, name: string): Found | CtrlPart {
  if (s.head.state === 'none') makeOpenGroup(s, name, env.now)
  if (!s.live) return replies.topicNotFound
  const member = memberOrVisitor(s, actor.uid, actor.level)
  return member === undefined || (member.mode & J) === 0 ? replies.denied : { member, isNew: true }
}

function inP2p(t: Turn, command: SubCommand): Found | CtrlPart | 'asks' {
  const { s, actor } = t
  if (command.keepsBlock === true && hasBlockedPeer(s, actor.uid)) return replies.denied
  const before = s.live ? s.members.subscribed(actor.uid) : undefined
  const begun = command.attachOnly === true ? undefined : beginP2p(t, command)
  if (begun === 'asks') return begun
  if (begun === undefined)
    return before === undefined ? replies.denied : { member: before, isNew: false }
  return 'code' in begun ? begun : { member: begun, isNew: before === undefined }
}

/** Saved messages are created by their owner's first `{sub}`. */
function inSaved(t: Turn): Found | CtrlPart {
  const { s, actor, env } = t
  const known = s.members.subscribed(actor.uid)
  if (s.live && known !== undefined) return { member: known, isNew: false }
  s.open(env.now)
  s.description.owner = actor.uid
  const member = s.enter(actor.uid, env.now, false)
  member.want = savedMode
  member.given = savedMode
  listed(t, member)
  return { member, isNew: true }
}

/** Only root may read reports (protocol.md 5.10). Whom root acts for would stay a member, and hear who reports. */
function inSystem(t: Turn): Found | CtrlPart {
  const { s, actor, env } = t
  const isOwn = (actor.realUser ?? actor.uid) === actor.uid
  if (actor.level !== 'root' || !isOwn) return replies.denied
  const known = s.members.subscribed(actor.uid)
  if (known !== undefined) return { member: known, isNew: false }
  if (!s.live) s.open(env.now)
  const member = s.enter(actor.uid, env.now, false)
  member.want = systemMode
  member.given = systemMode
  listed(t, member)
  return { member, isNew: true }
}

const systemMode = J | R | W | P | D

function fresh(made: Member | CtrlPart): Found | CtrlPart {
  return 'code' in made ? made : { member: made, isNew: true }
}

/**
 * Applies what the request says about the subscriber, answers, attaches, and carries out the `get`.
 */
function attach(t: Turn, command: SubCommand, member: Member, isNew: boolean): void {
  const { s, actor, d } = t
  let hasNewRights = isNew
  if (!isNew) {
    const asked = parseMode(command.mode ?? '')
    if (asked === null) return void d.parts.push(unreadableRights('mode'))
    const changed = changeOwnMode(t, member, asked)
    if (typeof changed === 'object') return void d.parts.push(changed)
    hasNewRights = changed
  }
  const own = changeColumns(member.own, pickColumns(command.desc ?? {}, ownColumns), {
    member: true,
  })
  if (!('code' in own) && s.members.hasRoomFor(member, own)) setOwnColumns(t, member, own)
  const params = acs(member.want, member.given)
  d.parts.push(hasNewRights ? ok({ acs: params }) : replies.ok)
  if ((member.mode & J) === 0) return
  if (command.attachOnly !== true) acceptInvitation(s, member, t.env.now)
  if (!actor.attached) {
    const { want, given } = member
    const isVisit = s.members.subscribed(actor.uid) === undefined
    const more = { ...(isVisit && { isVisit }), ...(s.description.channel && { isChannel: true }) }
    const clear = Math.max(s.head.clear, member.clear)
    d.attach = { want, given, seq: s.head.seq, asChan: member.reader, clear, ...more }
  }
  if (command.get !== undefined)
    getAfterSub({ ...t, actor: { ...actor, attached: true } }, command.get)
}

/** Returns false if nothing changed. */
export function setOwnColumns(t: Turn, member: Member, change: ColumnChange): boolean {
  if (!applyChange(member.own, change, ownColumns)) return false
  member.updated = t.env.now
  t.s.members.touchOwn(member)
  return true
}
