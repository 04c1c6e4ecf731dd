import { sometimes } from '../assert.ts'
import type { EvictEvent, TopicEvent } from '../chat/event.ts'
import { clientTopicName } from '../ids/topic-name.ts'
import type { UserId } from '../ids/user-id.ts'
import type { Attachment } from './attachment.ts'
import type { Streamed } from './backlog.ts'
import type { ProxyDeps } from './proxy-deps.ts'
import type { ProxyTopic } from './proxy-topic.ts'
import { ctrlMessage } from './render.ts'

export function takesOut(event: Streamed): event is TopicEvent {
  return event.kind === 'evict' || event.kind === 'closed'
}

/** Takes the sessions of one user out of a topic. */
export function evictUser(proxy: ProxyTopic, event: EvictEvent, deps: ProxyDeps): void {
  for (const attachment of proxy.sessions.ofUser(event.uid)) {
    const isOut = takeOut(proxy, attachment, event, deps)
    if (isOut && attachment.subscriber.sid !== event.exceptSid)
      tellEvicted(proxy, attachment, event.unsub, deps.now())
  }
  if (proxy.isIdle) deps.idle(proxy)
}

/**
 * A reader of a channel became a member, or a member a reader, and the eviction between the two was lost. Clients know the topic by
 * the other name, and would take no message under the new one.
 */
export function evictRenamed(
  proxy: ProxyTopic,
  uid: UserId,
  reads: boolean,
  deps: ProxyDeps,
): void {
  const event = { kind: 'evict', uid, unsub: false } as const
  for (const attachment of proxy.sessions.ofUser(uid)) {
    if (attachment.asChan === reads || !takeOut(proxy, attachment, event, deps)) continue
    sometimes(true, 'topic: a reader of a channel became a member, or a member a reader')
    tellEvicted(proxy, attachment, false, deps.now())
    if (proxy.isIdle) deps.idle(proxy)
  }
}

/**
 * The topic was deleted. Tinode's clients hear of it on `me`. A translator must know at once where its session is attached.
 * A client with a cursor relies on its stream, and need not be on `me`: it attaches again, and learns from the answer what there is now.
 * Only the user's list ends a watch: it comes over another link, and may say by now that the chat has begun anew.
 */
export function evictAll(proxy: ProxyTopic, event: TopicEvent, deps: ProxyDeps): void {
  for (const attachment of proxy.sessions.values()) {
    const isOut = takeOut(proxy, attachment, event, deps)
    const isTranslated = attachment.subscriber.isTranslated === true
    if (isOut && (isTranslated || attachment.resumes))
      tellEvicted(proxy, attachment, isTranslated, deps.now())
  }
  if (proxy.isIdle) deps.idle(proxy)
}

/** False if the event is older than the session's stay. A `{sub}` that is under way keeps its attachment: its answer decides. */
function takeOut(
  proxy: ProxyTopic,
  attachment: Attachment,
  event: TopicEvent,
  deps: ProxyDeps,
): boolean {
  if (!attachment.live || attachment.past.includes(event)) return false
  attachment.leave()
  if (attachment.asked === 0) {
    proxy.sessions.delete(attachment.subscriber.sid)
    deps.evicted(attachment.subscriber, proxy.name)
  }
  return true
}

function tellEvicted(
  { name }: ProxyTopic,
  attachment: Attachment,
  unsub: boolean,
  now: number,
): void {
  const { subscriber, uid, asChan } = attachment
  const to = { id: undefined, topic: clientTopicName(name, uid, asChan) }
  subscriber.deliver(ctrlMessage(to, 205, now, { unsub }, 'evicted'))
}
