import type { Command, SessionId } from '../chat/command.ts'
import { editedBy } from '../chat/edits.ts'
import type { DataEvent, InfoEvent, InviteEvent } from '../chat/event.ts'
import { callStateOf, invitesToCall } from '../chat/media-call.ts'
import { kindOf, otherUser } from '../ids/topic-name.ts'
import type { UserId } from '../ids/user-id.ts'
import type { Streamed } from './backlog.ts'
import type { ProxyTopic } from './proxy-topic.ts'

type Signal = InfoEvent | InviteEvent

/** Takes note of the session that begins or accepts a call. The messages about the call name only users. */
export function noteSpeaker(
  proxy: ProxyTopic | undefined,
  { uid, sid }: { readonly uid: UserId; readonly sid: SessionId },
  command: Command,
): void {
  const speaks =
    command.kind === 'pub'
      ? invitesToCall(command.head)
      : command.kind === 'note' && command.event === 'accept'
  if (speaks && proxy !== undefined && kindOf(proxy.name) === 'p2p')
    (proxy.speakers ??= new Map()).set(uid, sid)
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
  const info = { kind: 'info', what: 'call', seq, skipSid: '', skipOwn: false } as const
  if (state !== 'accepted') return [{ ...info, event: 'hang-up', from: '', toWatchers: true }]
  const accept = { ...info, event: 'accept', from: called, skipSid: speakers?.get(called) ?? '' }
  return [
    { ...accept, onlyUser: called, toWatchers: true },
    { ...accept, onlySid: speakers?.get(caller) ?? '', toWatchers: false },
  ]
}

function isSame(event: Streamed, signal: Signal): boolean {
  if (signal.kind === 'invite')
    return event.kind === 'invite' && event.message.seq === signal.message.seq
  return event.kind === 'info' && event.event === signal.event && event.seq === signal.seq
}
