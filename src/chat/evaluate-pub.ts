import { sometimes } from '../assert.ts'
import type { UserId } from '../ids/user-id.ts'
import { J, P, R } from './access-mode.ts'
import type { Actor, PubCommand } from './command.ts'
import { editedBy } from './edits.ts'
import type { Env } from './entity.ts'
import type { TopicEvent } from './event.ts'
import { beginCall, invitesToCall, refuseCall } from './media-call.ts'
import { beginImport, refuseImport } from './imported.ts'
import { acceptInvitation } from './invitation-card.ts'
import { visitorOf } from './open-group.ts'
import { introduce } from './large-group.ts'
import { isUsedUp, maxSeq } from './last-seq.ts'
import type { Outcome } from './outcome.ts'
import { refuseToPile, refuseToPileEdit } from './piles.ts'
import type { Verdict } from './producer-window.ts'
import { maxProducerLength } from './producers.ts'
import { draft, malformedReply, policy, replies } from './replies.ts'
import type { CtrlPart } from './replies.ts'
import type { TopicState } from './topic-state.ts'
import { wroteLast } from './read-marks.ts'
import { mayWrite } from './writers.ts'

const nobody: Outcome['outbox'] = []
const silence: Outcome['events'] = []
const next: Verdict = { kind: 'next' }

/**
 * Stores a message (protocol.md 5.5), once for each producer and number (P3). This is the busiest
 * rule, so it parses nothing and makes only the objects that it returns.
 */
export function evaluatePub(s: TopicState, actor: Actor, command: PubCommand, env: Env): Outcome {
  const { uid } = actor
  const system = s.kind === 'sys'
  if (!system && !s.live) return draft(replies.topicNotFound)
  if (!system && !actor.attached) return draft(replies.attachFirst)
  const { producer, n } = command
  const hash = command.hash >>> 0 // an unsigned number, as it is stored
  if (!isKey(producer, n)) return draft(malformedReply(badKey))

  const { idempotencyKey, requestHash } = command
  const verdict = verdictOn(s, uid, command)
  const repeated = answerAgain(s, uid, command, verdict, env.now)
  if (repeated !== null) return repeated
  const sender = s.members.subscribed(uid)
  const mode = (sender ?? visitorOf(s, uid, actor.level))?.mode ?? 0
  if (!system && !mayWrite(s, mode)) return draft(replies.denied)
  if (verdict.kind === 'forgotten') return draft(replies.keyRetired)
  if (verdict.kind === 'gap') return draft(replies.outOfOrder)
  const { writtenAt } = command
  const isCall = writtenAt === undefined && invitesToCall(command.head)
  const refusal = refuseMessage(s, command, isCall, env)
  if (refusal !== null) return refusal
  // The topic `sys` begins to exist with its first message.
  if (system && !s.live) s.open(env.now)

  const ts = writtenAt ?? env.writingTime
  if (writtenAt !== undefined) beginImport(s, writtenAt)
  const { head, content, noecho } = command
  const skipSid = noecho ? actor.sid : ''
  const message =
    noecho || requestHash !== undefined
      ? { from: uid, ts, head, content, producer: skipSid, n: requestHash ?? 0, hash, noecho }
      : { from: uid, ts, head, content }
  const seq = s.append(message)
  if (requestHash !== undefined) s.repeats.add(uid, requestHash, hash, seq, env.now)
  if (command.files !== undefined) s.rare.attachments.add(seq, command.files)
  if (idempotencyKey === undefined) s.producers.add(uid, producer, n, seq, hash, env.now)
  else s.rare.sentKeys.add(idempotencyKey, seq, env.now, command.sendAt !== undefined)
  const expiry = s.written(seq, head, ts, env)
  const data: TopicEvent = { kind: 'data', seq, from: uid, ts, head, content, skipSid }
  if (writtenAt !== undefined) return accepted(seq, expiry === null ? [data] : [data, expiry])
  if (sender?.isOnlyInvited === true) acceptInvitation(s, sender, env.now)
  if (sender !== undefined && (mode & R) !== 0) wroteLast(s, sender, command.sendAt !== undefined)
  const events: TopicEvent[] = [
    data,
    { kind: 'pres', to: 'watchers', what: 'msg', seq, act: uid, needs: J | R | P, anyOf: 0 },
  ]
  if (sender?.isUnknown === true) events.push(introduce(s, sender, env.now))
  if (expiry !== null) events.push(expiry)
  if (isCall) events.push(...beginCall(s, seq, actor, command, env))
  return accepted(seq, events)
}

/** What tells a publish that is sent again from a new one. */
export type PublishKeys = Pick<
  PubCommand,
  'producer' | 'n' | 'alone' | 'hash' | 'requestHash' | 'idempotencyKey'
>

/** What the publish would be answered because it was stored before. Null: it was not. Changes nothing. */
export function earlierAnswer(
  s: TopicState,
  uid: UserId,
  keys: PublishKeys,
  now: number,
): CtrlPart | null {
  const outcome = answerAgain(s, uid, keys, verdictOn(s, uid, keys), now)
  return outcome === null ? null : (outcome.parts[0] as CtrlPart)
}

function verdictOn(s: TopicState, uid: UserId, keys: PublishKeys): Verdict {
  if (keys.idempotencyKey !== undefined) return next
  return s.producers.look(uid, keys.producer, keys.n, keys.alone)
}

/** A repeated publish that was stored gets the same answer, even if its sender may not write any more. Null: it is none. */
function answerAgain(
  s: TopicState,
  uid: UserId,
  keys: PublishKeys,
  verdict: Verdict,
  now: number,
): Outcome | null {
  const { idempotencyKey, requestHash } = keys
  const hash = keys.hash >>> 0
  if (idempotencyKey !== undefined) {
    const sent = s.rare.sentKeys.find(idempotencyKey.key)
    if (sent !== undefined) {
      sometimes(true, 'chat: a call of the API came twice')
      const isSame = sent.request === idempotencyKey.request
      return isSame ? accepted(sent.seq, silence, true) : draft(replies.keyOfAnother)
    }
    // A message that waits needs its key when its time comes.
    if (s.rare.scheduled.requestOf(idempotencyKey.key) !== undefined) {
      return draft(replies.keyOfAnother)
    }
  }
  if (verdict.kind === 'known') {
    sometimes(true, 'chat: a publish came twice')
    return verdict.hash === hash ? accepted(verdict.seq, silence) : draft(replies.keyReused)
  }
  const first = requestHash === undefined ? undefined : s.repeats.find(uid, requestHash, hash, now)
  // Of a message that is gone the next owner knows nothing, so this one must not either.
  if (first === undefined || s.hiddenFrom('', first, first + 1).length > 0) return null
  sometimes(true, 'chat: a client without keys sent a message again')
  return accepted(first, silence)
}

/** Why this message is not taken, even from somebody who may write. Null: it is. */
function refuseMessage(
  s: TopicState,
  command: PubCommand,
  isCall: boolean,
  env: Env,
): Outcome | null {
  if (isUsedUp(s.head.seq)) {
    return draft(policy(`a topic takes ${maxSeq} messages in its life; go on in a new group`))
  }
  const refusal = isCall ? refuseCall(s, env) : refuseImport(s, command, env.now)
  if (refusal !== null) return draft(refusal)
  const full = command.files === undefined ? null : refuseToPile(s, env.limits)
  return full === null ? refuseEdit(s, command, env) : draft(full)
}

/**
 * Apps show an edit only if it has the author of its message. Readers of a channel are told no authors, so there the owner
 * of the topic must look that up.
 */
function refuseEdit(s: TopicState, { head, found }: PubCommand, env: Env): Outcome | null {
  const edited = editedBy(head)
  if (edited === 0) return null
  if (edited === null) return draft(unreadableEdit)
  if (edited > s.head.seq) return draft(editAhead(edited))
  if (s.goneFor('', edited, edited + 1, env).length > 0) {
    return draft(policy(`message ${edited} is gone, and cannot be edited; leave head.replace out`))
  }
  const full = refuseToPileEdit(s, edited, env.limits)
  if (full !== null) return draft(full)
  if (!s.description.channel) return null
  if (found === undefined)
    return { ...draft(), lookUp: { authorOf: [[edited, edited + 1]], ageOf: null } }
  return found.own.length > 0 ? null : draft(notTheAuthor)
}

/**
 * Apps would hide such an edit, but programs might apply it to whatever gets that number. And it would stay when that message is
 * deleted, because edits.ts knows only of edits that come after their message.
 */
export function editAhead(edited: number): CtrlPart {
  return policy(`there is no message ${edited} yet; name an earlier one in head.replace`)
}

export const unreadableEdit = malformedReply('head.replace looks like ":12", for message 12')
const notTheAuthor: CtrlPart = {
  ...replies.denied,
  params: { cure: 'in a channel only its author edits a message; leave head.replace out' },
}

/** `repeated`: an earlier call of the API has stored the message. */
function accepted(seq: number, events: readonly TopicEvent[], repeated = false): Outcome {
  const params = repeated ? { seq, repeated } : { seq }
  return { parts: [{ kind: 'ctrl', code: 202, params }], events, outbox: nobody }
}

const badKey = `extra.producer has 1 to ${maxProducerLength} characters of ASCII without spaces, and extra.n counts from 1`

/** A producer's id consists of printable ASCII characters without spaces. */
function isKey(producer: string, n: number): boolean {
  if (producer.length === 0 || producer.length > maxProducerLength) return false
  for (let at = 0; at < producer.length; at++) {
    const code = producer.charCodeAt(at)
    if (code <= 0x20 || code >= 0x7f) return false
  }
  return Number.isSafeInteger(n) && n >= 1 && n < 2 ** 47
}
