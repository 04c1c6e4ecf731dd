import type { TopicName } from '../ids/topic-name.ts'
import type { UserId } from '../ids/user-id.ts'
import { modeText } from './access-mode.ts'
import type { SeqRange } from './command.ts'
import type { EntityResult } from './entity.ts'
import type { TopicEvent } from './event.ts'

/**
 * What happened to a topic or an account, for receivers outside the cluster. It is stored as JSON: only add
 * kinds and fields.
 */
export type DeliveryEvent =
  /** The text stays in the row of the message. If that is deleted before the event is sent, nobody reads it. */
  | { readonly kind: 'message'; readonly seq: number; readonly from: UserId | '' }
  /** Messages were deleted for everybody. */
  | { readonly kind: 'deletion'; readonly ranges: readonly SeqRange[] }
  | MemberEvent
  /** The topic was deleted. */
  | { readonly kind: 'end' }
  | { readonly kind: 'account'; readonly what: AccountChange }

export interface MemberEvent {
  readonly kind: 'member'
  readonly what: 'joined' | 'changed' | 'left'
  readonly uid: UserId
  /** The rights, as clients read them (protocol.md 4.1). Missing for somebody who has left. */
  readonly want?: string
  readonly given?: string
}

/** `online`, `offline`: the user has a session now, or the last one has ended. */
export type AccountChange = 'created' | 'suspended' | 'resumed' | 'deleted' | 'online' | 'offline'

/** An event with its place and time (ms). `entity`: the topic, or the user. */
export interface DeliveryRecord {
  readonly entity: TopicName
  readonly at: number
  readonly event: DeliveryEvent
}

/** What receivers outside the cluster hear of a result, in order. */
export function deliveryEventsOf(
  name: string,
  { events, outbox }: Pick<EntityResult, 'events' | 'outbox'>,
): DeliveryEvent[] {
  const found: DeliveryEvent[] = []
  const listed = new Set<string>()
  // Whoever joins or leaves hears of it by such a fact.
  for (const { to, fact } of outbox) {
    if (fact.kind !== 'list' || fact.former === true) continue
    listed.add(to)
    const uid = to as UserId
    found.push({ kind: 'member', what: fact.gone ? 'left' : 'joined', uid, ...fact.notice?.dacs })
  }
  const isUser = name.startsWith('usr')
  for (const event of events) {
    const one = isUser ? accountEventOf(event) : topicEventOf(event, listed)
    if (one !== null) found.push(one)
  }
  return found
}

function accountEventOf(event: TopicEvent): DeliveryEvent | null {
  if (event.kind === 'account') return { kind: 'account', what: event.what }
  return event.kind === 'closed' ? { kind: 'account', what: 'deleted' } : null
}

function topicEventOf(event: TopicEvent, listed: ReadonlySet<string>): DeliveryEvent | null {
  switch (event.kind) {
    case 'data':
      return { kind: 'message', seq: event.seq, from: event.from }
    case 'closed':
      return { kind: 'end' }
    case 'modes': {
      const { uid, want, given, member } = event
      if (listed.has(uid)) return null
      if (!member) return { kind: 'member', what: 'left', uid }
      const rights = { want: modeText(want), given: modeText(given) }
      return { kind: 'member', what: 'changed', uid, ...rights }
    }
    case 'pres': {
      const isForAll =
        event.what === 'del' && event.to === 'attached' && event.onlyUser === undefined
      return isForAll && event.isExpiry !== true
        ? { kind: 'deletion', ranges: event.delseq ?? [] }
        : null
    }
    default:
      return null
  }
}
