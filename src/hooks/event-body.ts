import type { DeliveryEvent } from '../chat/delivery-event.ts'
import type { StoredMessage } from '../chat/message-row.ts'
import { kindOf, p2pUsers } from '../ids/topic-name.ts'
import type { TopicName } from '../ids/topic-name.ts'
import type { EventDelivery, Loss } from '../partition/receiver.ts'
import type { HookEvents } from './settings.ts'

/** For a hook that answers 413. */
export const bodyLimitCure = 'let the hook take larger bodies (docs/integrating.md says how large)'

/** Under which name of the settings an event falls. */
export function groupOf(event: DeliveryEvent): HookEvents {
  switch (event.kind) {
    case 'message':
    case 'deletion':
      return 'message'
    case 'member':
      return 'member'
    case 'end':
      return 'topic'
    case 'account':
      return event.what === 'online' || event.what === 'offline' ? 'presence' : 'account'
  }
}

/** The body of the request for an event: `{type, timestamp, data}`. Head and content stand in it as they were sent. */
export async function eventBody(delivery: EventDelivery): Promise<string> {
  const { entity, at, event } = delivery
  switch (event.kind) {
    case 'message': {
      const facts = { ...topicNames(entity), seq: event.seq, from: event.from }
      const message = await delivery.message()
      return bodyText('message.created', message?.ts ?? at, messageText(facts, message))
    }
    case 'deletion':
      return bodyText('message.deleted', at, { ...topicNames(entity), ranges: event.ranges })
    case 'member': {
      const { what, uid, want, given } = event
      return bodyText(`member.${what}`, at, { ...topicNames(entity), user: uid, want, given })
    }
    case 'end':
      return bodyText('topic.deleted', at, topicNames(entity))
    case 'account':
      return bodyText(`${groupOf(event)}.${event.what}`, at, { user: entity })
  }
}

/** Stands for a message that is too large for the hook. Null: the event is no message. */
export function omittedBody({ entity, at, event }: EventDelivery): string | null {
  if (event.kind !== 'message') return null
  return bodyText('message.omitted', at, {
    ...topicNames(entity),
    seq: event.seq,
    from: event.from,
  })
}

export function lossBody({ count }: Loss, at: number): string {
  return bodyText('deliveries.lost', at, { count })
}

/** Clients know the topic of two people by the other one's id, so both are named. */
export function topicNames(topic: TopicName): object {
  return kindOf(topic) === 'p2p' ? { topic, users: p2pUsers(topic) } : { topic }
}

/** `data`: an object, or its JSON text. */
export function bodyText(type: string, at: number, data: object | string): string {
  const text = typeof data === 'string' ? data : JSON.stringify(data)
  const timestamp = new Date(at).toISOString()
  return `{"type":"${type}","timestamp":"${timestamp}","data":${text}}`
}

/** Adds head and content as JSON text, so that no number in them changes. Null: it was deleted. */
export function messageText(
  facts: object,
  message: Pick<StoredMessage, 'head' | 'content'> | null,
): string {
  const start = JSON.stringify(facts).slice(0, -1)
  if (message === null) return `${start},"deleted":true}`
  const head = message.head === null ? '' : `,"head":${message.head}`
  return `${start}${head},"content":${message.content}}`
}
