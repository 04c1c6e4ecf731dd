import type { SessionId } from '../chat/command.ts'
import type { DataEvent, ListEvent } from '../chat/event.ts'
import type { TopicName } from '../ids/topic-name.ts'
import type { UserId } from '../ids/user-id.ts'
import type { Attachment } from './attachment.ts'
import type { UnlistedDeletion } from './backlog.ts'
import type { LargeEvents } from './large-events.ts'
import type { LostChanges } from './lost-changes.ts'
import type { ProxyTopic } from './proxy-topic.ts'
import type { Subscriber } from './topics.ts'

/** What ProxyTopic needs from the proxies around it. */
export interface ProxyDeps {
  now(): number
  readonly backlogs: LargeEvents
  /** The sessions of a user on this node that are attached to `me`. */
  meSessions(uid: UserId): Iterable<Attachment>
  /** Users of whose sessions on `me` here one speaks another protocol. */
  readonly translated: ReadonlySet<UserId>
  /** Asks the owner for the messages of [low, high). They come back through `caughtUp`. */
  catchUp(topic: ProxyTopic, low: number, high: number): void
  /** Asks the owner what was deleted. That comes back through `receive`. */
  unlisted(topic: ProxyTopic, deletion: UnlistedDeletion): void
  /** Tells the owner whether the numbers of messages are enough here. */
  numbersOnly(topic: ProxyTopic, isEnough: boolean): void
  /** On a user's own topic: a topic has entered or left the user's list. */
  listChanged(uid: UserId, event: ListEvent): void
  /** On a user's own topic: the user works with another program now. */
  agentChanged(uid: UserId, userAgent: string): void
  /** On a user's own topic: the user's rights there. They say whether others may see the user. */
  ownRights(uid: UserId, mode: number): void
  /** False for users who are hidden themselves. */
  seesOthers(uid: UserId): boolean
  isAttached(sid: SessionId, topic: TopicName): boolean
  readonly doubt: LostChanges['doubt']
  /**
   * The messages above the session's place are to be fetched at its own pace. `missed`: the message
   * for which it was too slow; null if it came with a cursor.
   */
  behind(topic: ProxyTopic, attachment: Attachment, missed: DataEvent | null): void
  /** The owner has evicted a session, or the topic was deleted. */
  evicted(subscriber: Subscriber, topic: TopicName): void
  /** Nobody on this node listens any more. */
  idle(topic: ProxyTopic): void
}
