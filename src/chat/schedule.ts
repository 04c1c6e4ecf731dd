import { sometimes } from '../assert.ts'
import type { ErrorCode } from '../errors.ts'
import type { UserId } from '../ids/user-id.ts'
import { W } from './access-mode.ts'
import { audited } from './audit.ts'
import type { Actor, PubCommand } from './command.ts'
import { editedBy } from './edits.ts'
import type { EntityResult, Env } from './entity.ts'
import { editAhead, evaluatePub, unreadableEdit } from './evaluate-pub.ts'
import type { TopicEvent } from './event.ts'
import { invitesToCall } from './media-call.ts'
import { deniedTo } from './open-group.ts'
import type { Outcome, OutboxItem } from './outcome.ts'
import { malformedReply, policy, replies, respond } from './replies.ts'
import type { CtrlPart } from './replies.ts'
import { maxScheduled, maxScheduledBytes, maxTopicBytes, maxWaitDays } from './scheduled.ts'
import type { DueMessage, ScheduleRequest } from './scheduled.ts'
import type { IdempotencyKey } from './sent-keys.ts'
import { bringPeerBack } from './sub-p2p.ts'
import type { TopicState } from './topic-state.ts'
import { mayWrite } from './writers.ts'

/** Messages that are sent in one evaluation. The others follow at once. */
export const maxSentAtOnce = 32
const dayMs = 86_400_000
const encoder = new TextEncoder()

/** Messages that their authors want to be sent later. Nobody else learns of them before that. */
export function answerSchedule(s: TopicState, ask: ScheduleRequest, env: Env): EntityResult {
  switch (ask.kind) {
    case 'schedule':
      return respond(schedule(s, ask, env))
    case 'scheduled-before':
      return respond(scheduledBefore(s, ask.idempotencyKey))
    case 'scheduled': {
      const isMore = s.rare.scheduled.sizeOf(ask.uid).bytes > (ask.maxBytes ?? Infinity)
      return respond(isMore ? 'more' : s.rare.scheduled.of(ask.uid))
    }
    case 'unschedule':
      return unschedule(s, ask, env)
    case 'send-scheduled':
      return sendDue(s, env)
  }
}

type Removal = Extract<ScheduleRequest, { kind: 'unschedule' }>

function unschedule(s: TopicState, { uid, id, admin, call }: Removal, env: Env): EntityResult {
  const { scheduled, sentKeys } = s.rare
  if (call !== undefined && sentKeys.find(call.key) !== undefined) return respond(true)
  const gone = scheduled.take(uid, id)
  if (gone.length === 0) return respond(false)
  for (const it of gone) {
    forgetFiles(s, it)
    // If the call that scheduled it comes again, it must not come back.
    const { id: key, request } = it
    if (it.unsent === undefined) sentKeys.add({ key, request }, s.head.seq, env.now, true)
  }
  if (call !== undefined) sentKeys.add(call, s.head.seq, env.now, true)
  if (admin === undefined) return respond(true)
  return respond(true, [audited(env, admin, 'delete scheduled', s.name, `as ${uid}`)])
}

type NewMessage = Extract<ScheduleRequest, { kind: 'schedule' }>

function schedule(s: TopicState, ask: NewMessage, env: Env): CtrlPart {
  const { uid, at, head, content, files, idempotencyKey } = ask
  const known = scheduledBefore(s, idempotencyKey)
  if (known !== null) return known
  // These come first: the API begins a chat that is not there, and none must be left by a message that is refused anyway.
  const edited = editedBy(head)
  if (edited === null) return unreadableEdit
  if (invitesToCall(head)) return malformedReply('a call begins now; leave extra.time out')
  if (at <= env.now) return malformedReply('the time to send it at is over; leave it out')
  if (at > env.now + maxWaitDays * dayMs)
    return policy(`a message waits ${maxWaitDays} days at most`)
  if (!s.live) return s.kind === 'p2p' && edited > 0 ? editAhead(edited) : replies.topicNotFound
  if (!mayWrite(s, s.members.subscribed(uid)?.mode ?? 0)) return deniedTo(s, uid)
  if (edited > s.head.seq) return editAhead(edited)
  // When its time has come, nobody looks up whose message it edits.
  if (edited > 0 && s.description.channel)
    return policy('in a channel an edit cannot wait; send it without a time')
  const { count, bytes } = s.rare.scheduled.sizeOf(uid)
  if (count >= maxScheduled) {
    return policy(`at most ${maxScheduled} messages of yours wait in a chat; delete one`)
  }
  const size = encoder.encode(content + (head ?? '')).length
  if (bytes + size > maxScheduledBytes) {
    return policy(`messages of yours that wait in a chat have ${maxScheduledBytes} bytes at most`)
  }
  if (s.rare.scheduled.weight + size > maxTopicBytes) forgetHopeless(s)
  if (s.rare.scheduled.weight + size > maxTopicBytes) {
    return policy('too many messages wait in this chat; try again when some were sent')
  }
  s.rare.scheduled.add(uid, { at, head, content, files, idempotencyKey })
  s.rare.attachments.hold(files ?? [], 1)
  return { kind: 'ctrl', code: 202, params: { scheduled: idempotencyKey.key } }
}

/** The answer to a call that has scheduled its message before. Null: it has not. */
function scheduledBefore(s: TopicState, { key, request }: IdempotencyKey): CtrlPart | null {
  const known = s.rare.scheduled.requestOf(key) ?? s.rare.sentKeys.find(key)?.request
  if (known === undefined) return null
  sometimes(true, 'chat: a message was scheduled twice')
  if (known !== request) return replies.keyOfAnother
  return { kind: 'ctrl', code: 202, params: { scheduled: key, repeated: true } }
}

/** Sends what is due, as its authors would now. What they may not write any more is not sent. */
function sendDue(s: TopicState, env: Env): EntityResult {
  const events: TopicEvent[] = []
  const outbox: OutboxItem[] = []
  let [sent, unsent, expired] = [0, 0, 0]
  for (const it of s.rare.scheduled.takeDue(env.now, maxSentAtOnce)) {
    if (it.unsent !== undefined) {
      forgetFiles(s, it)
      expired++
      continue
    }
    const outcome = sendNow(s, it, env)
    const error = typeof outcome === 'string' ? outcome : refusalIn(outcome)
    if (typeof outcome === 'string' || error !== null) {
      sometimes(true, 'chat: a scheduled message could not be sent')
      s.rare.scheduled.keepUnsent(it, error ?? 'denied', env.now)
      unsent++
      continue
    }
    events.push(...outcome.events)
    outbox.push(...outcome.outbox)
    forgetFiles(s, it) // the message itself names them now
    sent++
  }
  return { response: { sent, unsent, expired }, events, outbox }
}

function sendNow(s: TopicState, it: DueMessage, env: Env): Outcome | ErrorCode {
  const { uid, id, at, head, content, files, request } = it
  // The account is suspended, or the user has left and would only visit.
  if (s.members.subscribed(uid) === undefined || isSuspended(s, uid)) return 'denied'
  const actor: Actor = { uid, level: 'auth', sid: '', node: 0, asChan: false, attached: true }
  const command: PubCommand = {
    kind: 'pub',
    producer: id,
    n: 1,
    hash: 0,
    head,
    content,
    noecho: false,
    files,
    idempotencyKey: { key: id, request },
    sendAt: at,
  }
  return bringPeerBack(s, actor, evaluatePub(s, actor, command, env), env)
}

function refusalIn({ parts: [part], lookUp }: Outcome): ErrorCode | null {
  if (lookUp !== undefined) return 'denied' // an edit in a channel, which an earlier version has taken
  return part?.kind === 'ctrl' && part.code >= 300 ? (part.error ?? 'internal') : null
}

function isSuspended({ description }: TopicState, uid: UserId): boolean {
  return description.suspended.includes(uid)
}

/** Who may not write any more does not keep the room from those who may. */
function forgetHopeless(s: TopicState): void {
  for (const uid of s.rare.scheduled.authors()) {
    const mode = s.members.subscribed(uid)?.mode ?? 0
    if ((mode & W) === 0 || isSuspended(s, uid)) forgetScheduled(s, uid)
  }
}

/** Removes all that waits of a user. */
export function forgetScheduled(s: TopicState, uid: UserId): void {
  for (const it of s.rare.scheduled.take(uid)) forgetFiles(s, it)
}

function forgetFiles(s: TopicState, { files = [] }: DueMessage): void {
  s.rare.attachments.hold(files, -1)
}
