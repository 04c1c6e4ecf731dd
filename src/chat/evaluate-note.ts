import { P, R } from './access-mode.ts'
import type { InfoEvent } from './event.ts'
import type { NoteCommand } from './note-command.ts'
import { acceptable } from './json-merge.ts'
import { isLarge } from './large-group.ts'
import { callNote } from './media-call.ts'
import type { Member } from './member.ts'
import { pres } from './turn.ts'
import type { Turn } from './turn.ts'
import { ownReadOf } from './read-marks.ts'
import { mayWrite } from './writers.ts'

/**
 * Up to this number of subscribers, typing is also announced to those who are not attached
 * (protocol.md 7.1).
 */
const maxTypingAudience = 32

/** A wrong note is dropped without an answer. */
export function evaluateNote(t: Turn, command: NoteCommand): void {
  const { s, actor } = t
  const member = s.live ? s.members.subscribed(actor.uid) : undefined
  if (member === undefined) return
  switch (command.what) {
    case 'recv':
      return mark(t, member, 'recv', command.seq)
    case 'read':
      return actor.attached ? mark(t, member, 'read', command.seq) : undefined
    case 'kp':
    case 'kpa':
    case 'kpv':
    case 'kpu':
    case 'kpui':
    case 'kpuv':
      return typing(t, member, command)
    case 'data':
      return payload(t, member, command)
    case 'call':
      return call(t, member, command)
  }
}

/** Marks only rise. `read` takes `recv` with it, and neither goes beyond the last message. */
function mark(t: Turn, member: Member, what: 'recv' | 'read', seq: number): void {
  const { s, actor, env, d } = t
  if ((member.mode & R) === 0 || !Number.isSafeInteger(seq)) return
  if (seq <= member[what] || seq > s.head.seq) return
  const before = what === 'read' ? ownReadOf(s, member) : 0
  // Apps show that somebody has a message, not who: in a large group two others are enough.
  const isNews = !isLarge(s) || !s.members.haveTwoAt(what, seq)
  member[what] = seq
  if (member.recv < member.read) member.recv = member.read
  member.marked = env.now
  s.members.rose(member)
  s.members.touch(member)
  if (member.reader) return
  const { uid, sid } = actor
  const info: InfoEvent = {
    kind: 'info',
    from: uid,
    what,
    seq,
    skipSid: sid,
    skipOwn: false,
    toWatchers: true,
  }
  d.events.push(isNews ? info : { ...info, onlyOwn: true })
  const own = what === 'read' ? ownReadOf(s, member) : seq
  if (what === 'read' && own === before) return
  const needs = R | P
  // The app that has read knows `seq`, but not that what is deleted behind it counts as read, too.
  d.events.push(
    own > seq
      ? pres('watchers', what, { seq: own, onlyUser: uid, evenAttached: true, needs })
      : { kind: 'pres', to: 'watchers', what, seq, onlyUser: uid, skipSid: sid, needs, anyOf: 0 },
  )
}

function typing(t: Turn, member: Member, { what, seq }: NoteCommand): void {
  const { s, actor, d } = t
  if (!actor.attached || seq > 0 || !mayWrite(s, member.mode)) return
  d.events.push({
    kind: 'info',
    from: actor.uid,
    what,
    seq: 0,
    skipSid: actor.sid,
    skipOwn: true,
    toWatchers: s.members.fullCount <= maxTypingAudience,
  })
}

function payload(t: Turn, member: Member, command: NoteCommand): void {
  const { s, actor, d } = t
  if (!actor.attached || command.payload === undefined || !mayWrite(s, member.mode)) return
  if (command.seq > s.head.seq) return
  if (acceptable(command.payload)) forward(d, actor.uid, actor.sid, command)
}

/** What rings, accepts and hangs up may do so from a device that is not attached. Hanging up needs no right. */
function call(t: Turn, member: Member, command: NoteCommand): void {
  const isEarly = ['ringing', 'accept', 'hang-up'].includes(command.event ?? '')
  if (!t.actor.attached && !isEarly) return
  if ((member.mode & R) !== 0 || command.event === 'hang-up') callNote(t, command)
}

function forward(
  d: Turn['d'],
  from: Member['uid'],
  skipSid: string,
  { what, seq, event, payload: carried }: NoteCommand,
): void {
  const rest = {
    ...(event === undefined ? {} : { event }),
    ...(carried === undefined ? {} : { payload: carried }),
  }
  const whom = { skipSid, skipOwn: false, toWatchers: false }
  d.events.push({ kind: 'info', from, what, seq, ...rest, ...whom })
}
