import { A, J, O, P } from './access-mode.ts'
import type { DelCommand } from './command.ts'
import { breakCall } from './media-call.ts'
import type { Member } from './member.ts'
import { malformedReply, replies } from './replies.ts'
import type { CtrlPart } from './replies.ts'
import { tellTags } from './aliases.ts'
import { listFiles, tellShown } from './shown-files.ts'
import { tellGone, unlisted } from './turn.ts'
import type { Turn } from './turn.ts'

/** Members who go with the deletion of a group, and with each `sweep`. All at once would hold up the node, and fit into no entry. */
export const maxUnlisted = 4_096

/**
 * `{leave unsub}` (protocol.md 5.3). Allowed without being attached, too, since it does no harm.
 */
export function evaluateUnsub(t: Turn): void {
  const { s, actor, d } = t
  const member = s.live ? s.members.subscribed(actor.uid) : undefined
  if (member === undefined) {
    // The user was removed, and their node may not have heard of it. The answer tells the node.
    if (actor.attached) d.detach = true
    return void d.parts.push(replies.notJoined)
  }
  if (s.kind === 'grp' && actor.asChan !== member.reader) {
    return void d.parts.push(replies.notFound)
  }
  d.parts.push(unsubscribeSelf(t, member))
}

/**
 * `{del topic}`: ends the topic if the owner sends it. Anybody else leaves it (protocol.md 5.4).
 */
export function evaluateDelTopic(t: Turn): void {
  const { s, actor, d } = t
  const member = s.live ? s.members.subscribed(actor.uid) : undefined
  if (member === undefined) return void d.parts.push(replies.noAction)
  if (s.description.owner !== actor.uid) return void d.parts.push(unsubscribeSelf(t, member))
  closeTopic(t)
  d.parts.push(replies.ok)
}

/**
 * `{del sub}`: an admin removes a member from a group (protocol.md 5.4). Tinode refuses that for members who have blocked the
 * group, who could then come back whenever they like. Here their block stays on record, and still stops invitations.
 */
export function evaluateDelSub(t: Turn, { user: victim, byProgram }: DelCommand): void {
  const { s, d } = t
  const refusal = refuseRemoval(t, victim)
  if (refusal !== null) return void d.parts.push(refusal)
  const member = victim === undefined ? undefined : s.members.subscribed(victim)
  // Another answer than for other people would tell who reads the channel.
  const isHidden = member?.reader === true && byProgram !== true
  if (member === undefined || isHidden) return void d.parts.push(replies.noAction)
  if (member.uid === s.description.owner) return void d.parts.push(replies.denied)
  d.parts.push(replies.ok)
  takeOut(t, member)
  d.events.push({ kind: 'evict', uid: member.uid, unsub: true })
}

function refuseRemoval({ s, actor }: Turn, victim: Member['uid'] | undefined): CtrlPart | null {
  if (!s.live) return replies.topicNotFound
  if (!actor.attached) return replies.attachFirst
  if (victim === undefined) return malformedReply('user is the id of who is to go, usr…')
  const mode = s.members.subscribed(actor.uid)?.mode ?? 0
  if (s.kind !== 'grp' || (mode & (O | A)) === 0 || victim === actor.uid) return replies.denied
  return null
}

function unsubscribeSelf(t: Turn, member: Member): CtrlPart {
  const { s, actor, d } = t
  if (s.description.owner === actor.uid) return replies.denied
  takeOut(t, member)
  d.events.push({ kind: 'evict', uid: actor.uid, unsub: true, exceptSid: actor.sid })
  d.detach = true
  return replies.ok
}

/** Ends the subscription. What was given stays on record, except an offer of ownership. */
export function takeOut(t: Turn, member: Member): void {
  const { s, env } = t
  breakCall(t)
  member.given &= ~O
  s.members.leave(member, env.now)
  s.deletions.forget(member.uid)
  tellGone(t, member)
  unlisted(t, member)
  member.takeRecordBack()
  if (s.kind === 'p2p' && s.members.count === 0) closeTopic(t)
}

/** Blocked the topic or hides in it, or the other one has taken rights away. */
function isKept({ want, isRestricted }: Member): boolean {
  return (want & J) === 0 || (want & P) === 0 || isRestricted
}

/**
 * Deletes the topic and everything in it. Its numbers stay, so that none is used twice, and so do blocks in a p2p:
 * it may begin again, or come out of a backup.
 */
export function closeTopic(t: Turn): void {
  const { s, d, env } = t
  breakCall(t)
  const going = unlistSome(t)
  const { tags, epoch } = s.description
  tellShown(d.outbox, s.description.public, undefined)
  listFiles(d.outbox, s.description, [])
  tellTags(d, s.name, { tags: [], added: [], removed: tags }, epoch)
  const kept = s.kind === 'p2p' ? [...going].filter(isKept) : []
  for (const member of kept) if (member.subscribed) s.members.leave(member, env.now)
  s.close((member) => !going.has(member) || kept.includes(member))
  if (epoch !== undefined) s.description.epoch = epoch // a restore claims its alias in a later one
  d.events.push({ kind: 'closed' })
}

/** Removes more of the members that a deleted group still has. */
export function sweepMembers(t: Turn): void {
  const going = unlistSome(t)
  t.s.members.keepOnly((member) => !going.has(member))
}

/** Returns the members who go in this step. Whoever deletes the topic is among the first. */
function unlistSome(t: Turn): ReadonlySet<Member> {
  const own = t.s.members.get(t.actor.uid)
  const going = new Set<Member>()
  for (const member of t.s.members.all()) {
    if (going.add(member).size === maxUnlisted) break
  }
  if (own !== undefined) going.add(own)
  for (const member of going) if (member.subscribed) unlisted(t, member)
  return going
}
