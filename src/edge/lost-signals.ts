import type { Command, SessionId } from '../chat/command.ts'
import { editedBy } from '../chat/edits.ts'
import type { DataEvent, InfoEvent, InviteEvent } from '../chat/event.ts'
import { callStateOf, invitesToCall } from '../chat/media-call.ts'
import { kindOf, otherUser } from '../ids/topic-name.ts'
import type { UserId } from '../ids/user-id.ts'
import type { Streamed } from './backlog.ts'
import type { ProxyTopic } from './proxy-topic.ts'

type Signal = InfoEvent | InviteEvent

/** The session of this node by which a user has last begun or accepted a call. */
export interface Speaker {
  readonly sid: SessionId
  /** That call begins behind this message. */
  readonly after: number
}

/** Takes note of the session that begins or accepts a call. The messages about the call name only users. */
export function noteSpeaker(
  proxy: ProxyTopic | undefined,
  { uid, sid }: { readonly uid: UserId; readonly sid: SessionId },
  command: Command,
): void {
  const accepts = command.kind === 'note' && command.event === 'accept'
  const mayCall = command.kind === 'pub' && command.head !== null
  if (!(accepts || mayCall) || proxy === undefined || kindOf(proxy.name) !== 'p2p') return
  if (mayCall && !invitesToCall(command.head)) return
  proxy.speakers ??= new Map()
  proxy.speakers.set(uid, { sid, after: accepts ? command.seq - 1 : proxy.cursor })
}

/** The call that began with message `seq` is over. Other sessions may speak in the next one. */
export function forgetSpeakers(speakers: Map<UserId, Speaker> | null, seq: number): void {
  for (const [uid, { after }] of speakers ?? []) if (after < seq) speakers?.delete(uid)
}

/**
 * Apps ring, connect and hang up by signals, which are not stored. But each of these left the owner with a message about the call.
 * Returns the signals of a missed message that do not wait in `backlog`. `page`: the messages that came with it, all below `high`.
 */
export function lostSignals(
  proxy: ProxyTopic,
  message: DataEvent,
  { page, high }: { readonly page: readonly DataEvent[]; readonly high: number },
  backlog: readonly Streamed[],
): readonly Signal[] {
  const state = kindOf(proxy.name) === 'p2p' ? callStateOf(message.head) : null
  if (state === null || message.from === '') return []
  // Nothing must ring or connect for a call that is over.
  if (state === 'started' && message.seq < high - 1) return []
  const follows = ({ seq, head }: DataEvent) => seq > message.seq && callStateOf(head) !== null
  if (state === 'accepted' && page.some(follows)) return []
  const signals = signalsOf(proxy, message, message.from, state)
  return signals.filter((signal) => !backlog.some((event) => isSame(event, signal)))
}

/** As `chat/media-call.ts` makes them. Who has hung up is not stored. */
function signalsOf(
  { name, speakers }: ProxyTopic,
  message: DataEvent,
  caller: UserId,
  state: string,
): readonly Signal[] {
  const called = otherUser(name, caller)
  if (state === 'started') return [{ kind: 'invite', uid: called, message }]
  const seq = editedBy(message.head) ?? 0
  if (seq === 0) return []
  const info = { kind: 'info', what: 'call', seq, skipOwn: false } as const
  if (state !== 'accepted') {
    // Who is in a later call already would take this for its end.
    const skipSid = [...(speakers?.values() ?? [])].find(({ after }) => after >= seq)?.sid ?? ''
    return [{ ...info, event: 'hang-up', from: '', skipSid, toWatchers: true }]
  }
  const taker = speakers?.get(called)
  const skipSid = taker?.after === seq - 1 ? taker.sid : ''
  const accept = { ...info, event: 'accept', from: called, skipSid }
  return [
    { ...accept, onlyUser: called, toWatchers: true },
    { ...accept, onlySid: speakers?.get(caller)?.sid ?? '', toWatchers: false },
  ]
}

function isSame(event: Streamed, signal: Signal): boolean {
  if (signal.kind === 'invite')
    return event.kind === 'invite' && event.message.seq === signal.message.seq
  return event.kind === 'info' && event.event === signal.event && event.seq === signal.seq
}
