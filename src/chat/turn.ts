import type { UserId } from '../ids/user-id.ts'
import { J, W, modeChange, modeText } from './access-mode.ts'
import type { Actor } from './command.ts'
import type { Env } from './entity.ts'
import type { ModesEvent, PresEvent } from './event.ts'
import type { Fact, ListNotice } from './fact.ts'
import { noteNewcomer, rightsToHearOfMembers } from './large-group.ts'
import type { Member } from './member.ts'
import type { Draft } from './replies.ts'
import type { Rights } from './rights.ts'
import type { TopicState } from './topic-state.ts'

/** One command that is being evaluated: the topic, who asks, the world, and the result so far. */
export interface Turn {
  readonly s: TopicState
  readonly actor: Actor
  readonly env: Env
  readonly d: Draft
}

/** A change of rights, in the form of `dacs` (protocol.md 4.6). */
export type Dacs = { readonly want?: string; readonly given?: string }

export function pres(
  to: PresEvent['to'],
  what: PresEvent['what'],
  fields: Partial<Omit<PresEvent, 'kind' | 'to' | 'what'>>,
): PresEvent {
  return { kind: 'pres', to, what, needs: 0, anyOf: 0, ...fields }
}

export function dacsOf(before: Rights | undefined, after: Rights): Dacs {
  const want = modeChange(before?.want, after.want)
  const given = modeChange(before?.given, after.given)
  return { ...(want === undefined ? {} : { want }), ...(given === undefined ? {} : { given }) }
}

/** Changes the rights of a member. Nodes tell of a row whose time is later than the joining, so it is later also in the same ms. */
export function setRights(t: Turn, member: Member, rights: Rights): void {
  member.want = rights.want
  member.given = rights.given
  member.taken &= ~rights.given
  member.updated = t.env.now === member.created ? t.env.now + 1 : t.env.now
  t.s.members.touch(member)
}

/**
 * Tells everybody concerned that `target` has other rights (protocol.md 4.4). If `before` is
 * undefined, `target` is a new member, whose own sessions hear of it through their list ({@link
 * listed}) and not from the topic. `skipSid` is the session whose answer tells it already.
 */
export function tellModes(
  t: Turn,
  target: Member,
  before: Rights | undefined,
  skipSid: string = t.actor.sid,
): void {
  const { actor, d } = t
  const dacs = dacsOf(before, target)
  if (dacs.want === undefined && dacs.given === undefined) return
  const { uid } = target
  d.events.push(modesOf(target))
  const common = { act: actor.uid, dacs, skipSid }
  if (!target.reader) tellOthers(t, target, before === undefined, common)
  // Who blocks a topic hears nothing of what others do there.
  if (before === undefined || (uid !== actor.uid && (target.want & J) === 0)) return
  // So their apps may not know what they are given, and could not apply a change to it.
  const unblocks = (target.want & ~before.want & J) !== 0
  const own = unblocks ? { ...dacs, given: modeText(target.given) } : dacs
  d.events.push(pres('attached', 'acs', { ...common, dacs: own, onlyUser: uid }))
  // Apps put a chat at the top for an `acs` on `me`. After an `upd` they only fetch its row.
  if (uid !== actor.uid && isSilenced(t)) d.events.push(pres('watchers', 'upd', { onlyUser: uid }))
  else d.events.push(pres('watchers', 'acs', { ...common, dacs: own, onlyUser: uid }))
}

/** True if the other one of two does not let the actor write. */
function isSilenced({ s, actor }: Turn): boolean {
  return s.kind === 'p2p' && ((s.members.subscribed(actor.uid)?.given ?? W) & W) === 0
}

/** Tells everybody concerned that `target` goes, or has gone. */
export function tellGone(t: Turn, target: Member): void {
  const { s, actor, d } = t
  const dacs: Dacs = { want: 'N', given: 'N' }
  if (!target.reader && s.kind !== 'slf') {
    const whom =
      s.kind === 'p2p'
        ? { exceptUser: target.uid }
        : { exceptUser: target.uid, anyOf: rightsToHearOfMembers(s) }
    const fields = { src: target.uid, act: actor.uid, dacs, skipSid: actor.sid }
    d.events.push(pres('attached', 'acs', { ...fields, ...whom }))
  }
  d.events.push({ ...modesOf(target), member: false })
}

/** The member's rights, as the edges must know them from now on. */
export function modesOf({ uid, want, given, subscribed, reader }: Member): ModesEvent {
  const member = { kind: 'modes', uid, want, given, member: subscribed } as const
  return reader ? { ...member, reader } : member
}

function tellOthers(
  t: Turn,
  target: Member,
  isNew: boolean,
  common: { readonly act: UserId; readonly dacs: Dacs; readonly skipSid: string },
): void {
  const { s, d } = t
  if (s.kind !== 'grp' && s.kind !== 'p2p') return
  if (s.kind === 'p2p') {
    const { skipSid, ...all } = common
    // Whoever begins a chat is told of the other side, too: apps count receipts only of members whom they know.
    const whom = isNew ? all : { ...all, skipSid }
    d.events.push(pres('attached', 'acs', { ...whom, exceptUser: target.uid, src: target.uid }))
    return
  }
  if (isNew) noteNewcomer(s, target)
  const whom = { ...common, exceptUser: target.uid, anyOf: rightsToHearOfMembers(s) }
  d.events.push(pres('attached', 'acs', { ...whom, src: target.uid }))
  if (!isNew && (target.want & ~target.given) === 0) return
  d.events.push(pres('watchers', 'acs', { ...whom, tgt: target.uid }))
}

/** The topic enters the list of `target`. The user's other sessions learn their full rights. */
export function listed(t: Turn, target: Member, skipSid: string = t.actor.sid): void {
  const dacs = dacsOf(undefined, target)
  toList(t, target, false, { what: 'acs', act: t.actor.uid, dacs, skipSid })
}

/** The topic leaves the list of `target`. */
export function unlisted(t: Turn, target: Member): void {
  toList(t, target, true, { what: 'gone', skipSid: t.actor.sid })
}

function toList(t: Turn, { uid, reader }: Member, gone: boolean, notice: ListNotice): void {
  const state = t.s.description.suspended.includes(uid) ? { suspended: true } : {}
  const fact: Fact = { kind: 'list', topic: t.s.name, gone, at: t.env.now, notice, ...state }
  t.d.outbox.push({ to: uid, fact: reader ? { ...fact, chan: true } : fact })
}
