import { nobodyOf } from '../ids/topic-name.ts'
import type { UserId } from '../ids/user-id.ts'
import { J, P, R, W, fullMode } from './access-mode.ts'
import type { AccessMode } from './access-mode.ts'
import type { AuthLevel } from './command.ts'
import { Member } from './member.ts'
import { replies } from './replies.ts'
import type { CtrlPart } from './replies.ts'
import { categoryDefaults, newcomerMode } from './rights.ts'
import type { Defaults } from './rights.ts'
import type { TopicState } from './topic-state.ts'

/**
 * Makes an open group: one that is found by a public name, such as `live://1000`, and is there as soon as
 * somebody enters it. People visit it. While they are attached they read and write as its defaults allow,
 * but they are no members, so neither the bound on members nor anybody's list of topics knows them.
 */
export function makeOpenGroup(s: TopicState, name: string, now: number): void {
  const { description } = s
  s.open(now)
  description.open = true
  description.defaults = categoryDefaults(false)
  description.public = { fn: name }
  description.owner = nobodyOf(s.name)
  const owner = s.enter(description.owner, now, false)
  owner.want = fullMode
  owner.given = fullMode
}

/** The first owner of an open group, whom nobody is to see. They stay a member when it is given away, as its last heir. */
export function isNobody({ name, description }: TopicState, { uid }: Member): boolean {
  return description.open === true && uid === nobodyOf(name)
}

/** The number of subscribers that people are shown. */
export function shownCount({ name, description, members }: TopicState): number {
  const hasNobody = description.open === true && members.subscribed(nobodyOf(name)) !== undefined
  return members.count - (hasNobody ? 1 : 0)
}

/**
 * Somebody who visits this open group, with the rights of a new member and no more than they had as a member.
 * Undefined if it is not open, or the user may not read there. The result belongs to no list of members.
 */
export function visitorOf(
  s: TopicState,
  uid: UserId,
  level: AuthLevel = 'auth',
): Member | undefined {
  const { open, defaults } = s.description
  if (!s.live || open !== true) return undefined
  const ceiling = s.members.get(uid)?.ceiling ?? fullMode
  const mode = newcomerMode(level, defaults, false) & (J | R | W | P) & ceiling
  if (!mayVisit(mode)) return undefined
  const visitor = new Member(uid)
  visitor.want = mode
  visitor.given = mode
  return visitor
}

/** The member with this id, or else somebody who visits an open group. */
export function memberOrVisitor(s: TopicState, uid: UserId, level?: AuthLevel): Member | undefined {
  return s.members.subscribed(uid) ?? visitorOf(s, uid, level)
}

/** The refusal of what only members may do. A visitor is told how to become one. */
export function deniedTo(s: TopicState, uid: UserId, level?: AuthLevel): CtrlPart {
  const visits = s.members.subscribed(uid) === undefined && visitorOf(s, uid, level) !== undefined
  if (!visits) return replies.denied
  const reason = `visitors only read and write; a {sub} to ${s.name} makes you a member`
  return { ...replies.denied, params: { reason } }
}

/** True if these new defaults shut somebody out who may be visiting. */
export function endsVisits({ description }: TopicState, next: Defaults): boolean {
  const { open, defaults } = description
  const isLost = (level: keyof Defaults) => mayVisit(defaults[level]) && !mayVisit(next[level])
  return open === true && (isLost('auth') || isLost('anon'))
}

function mayVisit(mode: AccessMode): boolean {
  return (mode & (J | R)) === (J | R)
}
