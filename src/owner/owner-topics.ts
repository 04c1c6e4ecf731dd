import type { TopicEvent } from '../chat/event.ts'
import type { Outcome } from '../chat/outcome.ts'
import type { GroupId } from '../ids/group-id.ts'
import type { NodeIndex } from '../ids/node-index.ts'
import { partitionOf } from '../ids/routing-key.ts'
import type { TopicName } from '../ids/topic-name.ts'
import type { UserId } from '../ids/user-id.ts'
import type { Timers } from '../ports.ts'
import type { Term } from '../raft/entry.ts'
import { linkWeight } from '../wire/link-fill.ts'
import type { Events, Interest, Post, Reporting } from '../wire/topic-messages.ts'
import { topicKinds } from '../wire/topic-messages.ts'
import { Grace, reportMs } from './grace.ts'
import { OwnerTopic } from './owner-topic.ts'
import type { OwnerTopicDeps } from './owner-topic.ts'
import { isMessage, lastIfOnlyMessages, StreamLinks } from './stream-links.ts'
import type { SentEvent, StreamLinksDeps } from './stream-links.ts'

/** Hears an event of a topic or user once, after its commit. It must not throw. */
export type Overhear = (name: TopicName, event: TopicEvent) => void

export interface Overhearers {
  /** They hear the events of all but publishes, also where no session listens. */
  readonly overhearers: readonly Overhear[]
}

/** Topics that hear in one go that a link broke. Each takes some 10 µs, and a node may have hundreds of thousands. */
export const maxHearingAtOnce = 1_024

/** A partition that this node owns. */
interface Owned {
  readonly term: Term
  readonly topics: Map<TopicName, OwnerTopic>
  readonly topicDeps: OwnerTopicDeps
  /** True at first, while nodes may still report who was here under the owner before. */
  isNew: boolean
}

/**
 * The topics that somebody reads, of all partitions that this node owns. Sends their streams: the
 * events of one run of releases leave as one message for each topic and node.
 */
export class OwnerTopics {
  readonly #count: number
  readonly #post: Post
  readonly #links: StreamLinks
  readonly #timers: Timers
  readonly #topicDeps: OwnerTopicDeps
  readonly #overhearers: readonly Overhear[]
  readonly #owned = new Map<GroupId, Owned>()
  #gathered = new Set<OwnerTopic>()
  #planned = false
  /** How often links broke, and that count at the last break of each. */
  #breaks = 0
  readonly #lastBreaks = new Map<NodeIndex, number>()

  constructor(
    deps: StreamLinksDeps & {
      partitions: number
      timers: Timers
      graceMs: number
      isHeapFull?: () => boolean
      overhearers: readonly Overhear[]
      /** The last session of a user has left their `me`. */
      seen: (uid: UserId, userAgent: string | null) => void
      /** A call between the two users of a topic must end. */
      endCall: OwnerTopicDeps['endCall']
    },
  ) {
    this.#count = deps.partitions
    this.#post = deps.post
    this.#links = new StreamLinks(deps)
    this.#timers = deps.timers
    this.#overhearers = deps.overhearers
    this.#topicDeps = {
      timers: deps.timers,
      graceMs: deps.graceMs,
      isHeapFull: deps.isHeapFull,
      clock: deps.clock,
      grace: new Grace(deps), // of topics whose partition has just been lost
      gathered: (topic) => this.#gather(topic),
      seen: deps.seen,
      endCall: deps.endCall,
    }
  }

  begin(partition: GroupId, term: Term): void {
    this.end(partition)
    // With less, each change of owner would end the calls of the partition.
    const graceMs = Math.max(this.#topicDeps.graceMs, reportMs)
    const grace = new Grace({ ...this.#topicDeps, graceMs })
    const topicDeps = { ...this.#topicDeps, grace }
    const owned: Owned = { term, topics: new Map(), topicDeps, isNew: true }
    this.#owned.set(partition, owned)
    grace.after(() => (owned.isNew = false))
  }

  /** A node says whether reports of it are still to come. */
  reporting(from: NodeIndex, [, partition, isLate]: Reporting): void {
    this.#owned.get(partition)?.topicDeps.grace.setReporting(from, isLate)
  }

  end(partition: GroupId): void {
    const owned = this.#owned.get(partition)
    for (const topic of owned?.topics.values() ?? []) topic.close()
    owned?.topics.clear() // the steps after a break may be going through them
    owned?.topicDeps.grace.close()
    this.#owned.delete(partition)
  }

  get size(): number {
    let count = 0
    for (const { topics } of this.#owned.values()) count += topics.size
    return count
  }

  sizeOf(partition: GroupId): number {
    return this.#owned.get(partition)?.topics.size ?? 0
  }

  countListeners(): number {
    let count = 0
    for (const { topics } of this.#owned.values())
      for (const { presence } of topics.values()) count += presence.listeners
    return count
  }

  find(name: string, partition = partitionOf(name, this.#count)): OwnerTopic | undefined {
    const topic = this.#owned.get(partition)?.topics.get(name as TopicName)
    if (topic !== undefined) this.#tellBreaks(topic)
    return topic
  }

  /** Returns the topic, and makes it if nobody has listened to it yet. */
  open(partition: GroupId, name: TopicName): OwnerTopic {
    const found = this.find(name, partition)
    if (found !== undefined) return found
    const owned = this.#owned.get(partition)
    const topic = new OwnerTopic(name, owned?.topicDeps ?? this.#topicDeps)
    topic.knownBreaks = this.#breaks
    owned?.topics.set(name, topic)
    return topic
  }

  /** An edge reports anew who is there. */
  retell(partition: GroupId, from: NodeIndex, [, , name, sids, watchers]: Interest): void {
    const isInherited = this.#owned.get(partition)?.isNew === true || !this.find(name, partition)
    this.open(partition, name).retell(from, sids, watchers, isInherited)
  }

  /** How many sessions and watchers get the events of a command. */
  reach(name: string, { events }: Pick<Outcome, 'events'>): number {
    return events.length === 0 ? 0 : (this.find(name)?.presence.listeners ?? 0)
  }

  tell(name: string, events: readonly TopicEvent[]): void {
    if (events.length > 0) this.heard(name)?.publish(events)
    this.overhear(name, events)
  }

  overhear(name: string, events: readonly TopicEvent[]): void {
    for (const hear of this.#overhearers) for (const event of events) hear(name as TopicName, event)
  }

  /** The topic, if its next events must go to some node. */
  heard(name: string, partition = partitionOf(name, this.#count)): OwnerTopic | undefined {
    const owned = this.#owned.get(partition)
    if (owned === undefined) return undefined
    const { reporting } = owned.topicDeps.grace
    if (reporting.size === 0) return this.find(name, partition)
    const topic = this.open(partition, name as TopicName)
    for (const node of reporting) topic.include(node)
    return topic
  }

  /** True if the user has a session that gets the topic's stream or news, or may have one that is not reported yet. */
  mayBeHere(name: string, uid: UserId): boolean {
    const owned = this.#owned.get(partitionOf(name, this.#count))
    if (owned === undefined) return false
    const isKnown = this.find(name)?.presence.isHere(uid) === true
    return isKnown || owned.topicDeps.grace.reporting.size > 0
  }

  /** The link to a node broke. Topics hear of it in steps, and each at the latest when it is used. */
  nodeDown(node: NodeIndex): void {
    for (const { topicDeps } of this.#owned.values()) topicDeps.grace.setReporting(node, false)
    const breaks = ++this.#breaks
    this.#lastBreaks.set(node, breaks)
    const topics = this.#owned.values().flatMap((owned) => owned.topics.values())
    const step = (): void => {
      if (this.#breaks !== breaks) return // the steps of a later break tell of this one, too
      for (let count = 0; count < maxHearingAtOnce; count++) {
        const { value: topic } = topics.next()
        if (topic === undefined) return
        this.#tellBreaks(topic)
      }
      this.#timers.after(1, step)
    }
    step()
  }

  #tellBreaks(topic: OwnerTopic): void {
    const known = topic.knownBreaks
    if (known === this.#breaks) return
    topic.knownBreaks = this.#breaks
    for (const [node, breaks] of this.#lastBreaks) if (breaks > known) topic.nodeDown(node)
  }

  flush(): void {
    this.#planned = false
    if (this.#gathered.size === 0) return
    for (const topic of this.#gathered) {
      const events = topic.take()
      const owned = this.#owned.get(partitionOf(topic.name, this.#count))
      if (owned?.topics.get(topic.name) !== topic) continue // it belongs to a term that is over
      this.#tellBreaks(topic)
      this.#send(topic, owned.term, events)
      topic.sent()
      if (topic.isIdle) owned.topics.delete(topic.name)
    }
    this.#gathered = new Set()
  }

  #send({ name, presence }: OwnerTopic, term: Term, events: readonly SentEvent[]): void {
    const readers: NodeIndex[] = []
    let last: number | null | undefined
    for (const node of presence.nodes) {
      if (presence.takesNumbersOnly(node)) last ??= lastIfOnlyMessages(events)
      if (last == null || !presence.takesNumbersOnly(node)) readers.push(node)
      else this.#post(node, [topicKinds.passed, name, term, last])
    }
    if (readers.length === 0) return
    for (const some of portions(events)) {
      const message: Events = [topicKinds.events, name, term, some]
      for (const node of readers) this.#links.send(node, message)
    }
  }

  #gather(topic: OwnerTopic): void {
    this.#gathered.add(topic)
    if (this.#planned) return
    this.#planned = true
    this.#timers.soon(() => this.flush())
  }
}

/** Characters of messages and notes that travel together. The last one may exceed this. */
const portionChars = 512 * 1024
/** What any other event counts: all visitors of a group may be evicted at once. */
const eventChars = 64

/** Splits the events of one run of releases, so that none of the parts holds up a link for long. */
function portions(events: readonly SentEvent[]): (readonly SentEvent[])[] {
  const parts: (readonly SentEvent[])[] = []
  let from = 0
  let chars = 0
  for (let at = 0; at < events.length; at++) {
    chars += charsOf(events[at]!)
    if (chars < portionChars) continue
    parts.push(events.slice(from, at + 1))
    from = at + 1
    chars = 0
  }
  if (from < events.length) parts.push(from === 0 ? events : events.slice(from))
  return parts
}

function charsOf(event: SentEvent): number {
  if (isMessage(event)) return event[4].length
  return event.kind === 'info' && event.payload !== undefined ? linkWeight(event) : eventChars
}
