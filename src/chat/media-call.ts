import type { NodeIndex } from '../ids/node-index.ts'
import { otherUser } from '../ids/topic-name.ts'
import type { UserId } from '../ids/user-id.ts'
import { ownJson } from '../limits.ts'
import { J, P, R } from './access-mode.ts'
import type { AccessMode } from './access-mode.ts'
import type { Actor, Json, PubCommand, SessionId } from './command.ts'
import type { NoteCommand } from './note-command.ts'
import type { Env } from './entity.ts'
import type { CallEvent, InfoEvent, TopicEvent } from './event.ts'
import { mayHaveKey } from './head-keys.ts'
import { jsonSize } from './json-memory.ts'
import { acceptable } from './json-merge.ts'
import type { Member } from './member.ts'
import { draft, replies } from './replies.ts'
import type { CtrlPart } from './replies.ts'
import { wroteLast } from './read-marks.ts'
import type { TopicState } from './topic-state.ts'
import type { Turn } from './turn.ts'

/** One end of a call: the session that speaks for it. */
export interface CallParty {
  readonly uid: UserId
  readonly sid: SessionId
  readonly node: NodeIndex
}

/**
 * A voice or video call between the two users of a p2p topic, from the invitation to the end (protocol.md
 * 7.2). It is stored, so that a new owner can end a call whose node died.
 */
export interface MediaCall {
  /** The message that began it. */
  readonly seq: number
  /** The caller, and once the call is accepted, the other one. */
  readonly parties: readonly CallParty[]
  /** When it began to ring, and when it was accepted, ms. */
  readonly began: number
  readonly accepted?: number
  /** Of the message that began it. All messages about the call repeat it. */
  readonly content: string
  readonly mime?: Json
}

/** Approximate bytes in memory. The caller may have written anything as `mime`. */
export function callWeight(call: MediaCall | null): number {
  if (call === null) return 0
  const { chars, extraBytes } = jsonSize(call.mime)
  return 2 * call.content.length + chars + extraBytes
}

type Ending = 'finished' | 'missed' | 'declined' | 'disconnected'

/** True if a message with this head, as JSON text, begins a call. */
export function invitesToCall(head: string | null): head is string {
  if (head === null || !mayHaveKey(head, '"webrtc"')) return false
  const { webrtc } = JSON.parse(head) as { webrtc?: Json }
  return webrtc !== undefined && webrtc !== null
}

/** How a call stands by a message with this head: `started`, `accepted`, or how it has ended. Null: it is about no call. */
export function callStateOf(head: string | null): string | null {
  if (!invitesToCall(head)) return null
  const { webrtc } = JSON.parse(head) as { webrtc: Json }
  return typeof webrtc === 'string' ? webrtc : null
}

/** Why no call can begin here now. Null: it can. */
export function refuseCall(s: TopicState, env: Env): CtrlPart | null {
  if (env.limits.callTimeoutS === 0) return replies.notImplemented
  if (s.kind !== 'p2p') return replies.denied
  return s.call === null ? null : replies.busy
}

/** The message `seq` was stored, and the other side's devices ring when they see it. */
export function beginCall(
  s: TopicState,
  seq: number,
  { uid, sid, node }: Actor,
  { head, content }: PubCommand,
  env: Env,
): TopicEvent[] {
  const { mime } = JSON.parse(head ?? '{}') as { mime?: Json }
  const parties = [{ uid, sid, node }]
  const call = { seq, parties, began: env.now, content, ...(mime === undefined ? {} : { mime }) }
  s.setCall(ownJson(call)) // the content is a part of the request's text
  const message = { seq, from: uid, ts: env.writingTime, head, content }
  return [{ kind: 'invite', uid: otherUser(s.name, uid), message }, followCall(s, env)]
}

/**
 * What the owner must watch: that the sessions of the call are there, and that it does not ring for ever.
 */
function followCall({ call }: TopicState, { now, limits }: Env): CallEvent {
  if (call === null) return { kind: 'call', seq: 0, parties: [], ringsMs: 0 }
  const ringsMs =
    call.accepted === undefined ? Math.max(1, call.began + limits.callTimeoutS * 1_000 - now) : 0
  return { kind: 'call', seq: call.seq, parties: call.parties, ringsMs }
}

/** For a new owner, which learns of a call when somebody attaches, or when a node reports who listens. */
export function remindOfCall(s: TopicState, env: Env): TopicEvent[] {
  return s.call === null ? [] : [{ ...followCall(s, env), isOld: true }]
}

/** `{note call}`. Whatever does not belong to the call, or comes too early or late, is dropped. */
export function callNote(t: Turn, { event, seq, payload }: NoteCommand): void {
  const { s, actor } = t
  const { call } = s
  const [caller, callee] = call?.parties ?? []
  if (call === null || caller === undefined || call.seq !== seq) return
  const isParty = call.parties.some(({ sid }) => sid === actor.sid)
  const isCalled = actor.uid !== caller.uid
  switch (event) {
    case 'ringing':
    case 'accept':
      if (callee !== undefined || !isCalled) return
      if (event === 'accept') accept(t, call)
      return signal(t, { event, seq, onlySid: caller.sid })
    case 'offer':
    case 'answer':
    case 'ice-candidate': {
      if (callee === undefined || !isParty || !acceptable(payload)) return
      const other = caller.sid === actor.sid ? callee : caller
      const carried = payload === undefined ? {} : { payload }
      return signal(t, { event, seq, onlySid: other.sid, ...carried })
    }
    case 'hang-up':
      if (callee !== undefined) return isParty ? end(t, call, 'finished', actor.uid) : undefined
      if (isCalled) return end(t, call, 'declined', actor.uid)
      return isParty ? end(t, call, 'missed', actor.uid) : undefined
    default:
      return undefined
  }
}

/** Nobody answered in time (`isLate`), or a session of the call is gone. */
export function endCall(t: Turn, seq: number, isLate: boolean): void {
  const { call } = t.s
  if (call === null || call.seq !== seq || (isLate && call.accepted !== undefined)) return
  end(t, call, isLate ? 'missed' : 'disconnected', '')
}

/** Comes before a member leaves or is banned, or the topic is deleted: afterwards their devices would not hear that the call is over. */
export function breakCall(t: Turn): void {
  if (t.s.call !== null) end(t, t.s.call, 'disconnected', '')
}

/** The same before a member's rights become `next`, if they lose one that the call needs. Devices on `me` ring only with P. */
export function breakCallIfCutOff(t: Turn, { uid, mode }: Member, next: AccessMode): void {
  const { call } = t.s
  if (call === null) return
  const isRinging = !call.parties.some((party) => party.uid === uid)
  const needed = isRinging ? J | R | P : J | R
  if ((mode & ~next & needed) !== 0) breakCall(t)
}

function accept(t: Turn, call: MediaCall): void {
  const { s, actor, env, d } = t
  const { uid, sid, node } = actor
  say(t, call, 'accepted')
  s.setCall({ ...call, parties: [...call.parties, { uid, sid, node }], accepted: env.now })
  // The user's other devices stop ringing. Those that are attached see the message.
  signal(t, { event: 'accept', seq: call.seq, onlyUser: uid, toWatchers: true })
  d.events.push(followCall(s, env))
}

/** `by`: who ended it; empty if that was the server. */
function end(t: Turn, call: MediaCall, how: Ending, by: UserId | ''): void {
  const { s, env, d } = t
  const { seq, accepted } = call
  say(t, call, how, how === 'finished' ? Math.max(1, env.now - (accepted ?? env.now)) : undefined)
  s.setCall(null)
  const hangUp = { event: 'hang-up', seq, skipSid: '' }
  signal(t, { ...hangUp, from: '' })
  for (const { uid } of s.members.all()) {
    signal(t, { ...hangUp, from: by, onlyUser: uid, toWatchers: true })
  }
  d.events.push(followCall(s, env))
}

/** Stores how the call stands now, as an edit of the message that began it. */
function say({ s, env, d }: Turn, call: MediaCall, webrtc: string, durationMs?: number): void {
  const from = call.parties[0]?.uid ?? ''
  const edited = call.seq
  // Devices stop ringing by this message, so it is stored even if the first one is gone.
  const isGone = s.goneFor('', edited, edited + 1, env).length > 0
  const { content, mime } = isGone ? { content: '""', mime: undefined } : call
  const head = JSON.stringify({
    ...(mime === undefined ? {} : { mime }),
    replace: `:${edited}`,
    webrtc,
    ...(durationMs === undefined ? {} : { 'webrtc-duration': durationMs }),
  })
  const ts = env.writingTime
  const sender = from === '' ? undefined : s.members.subscribed(from)
  const seq = s.append({ from, ts, head, content })
  const expiry = s.written(seq, head, ts, env)
  if (sender !== undefined) wroteLast(s, sender, true)
  const news = { seq, needs: J | R | P, anyOf: 0, ...(from === '' ? {} : { act: from }) }
  d.events.push(
    { kind: 'data', seq, from, ts, head, content, skipSid: '' },
    { kind: 'pres', to: 'watchers', what: 'msg', ...news },
  )
  if (expiry !== null) d.events.push(expiry)
}

function signal(
  { actor, d }: Turn,
  fields: Pick<InfoEvent, 'seq'> & { event: string } & Partial<InfoEvent>,
): void {
  const from = { from: actor.uid, skipSid: actor.sid, skipOwn: false, toWatchers: false }
  d.events.push({ kind: 'info', what: 'call', ...from, ...fields })
}

/** For what the owner does by itself, without a request of a user. */
export function ownTurn(s: TopicState, env: Env): Turn {
  const actor: Actor = {
    uid: '' as UserId,
    level: 'auth',
    sid: '',
    node: 0,
    asChan: false,
    attached: false,
  }
  return { s, actor, env, d: draft() }
}
