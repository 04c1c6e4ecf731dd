import { sometimes } from '../assert.ts'
import type { SessionId } from '../chat/command.ts'
import { producerIdAt, producerIdTime } from '../ids/producer-id.ts'
import type { TopicName } from '../ids/topic-name.ts'
import type { UserId } from '../ids/user-id.ts'
import type { Clock } from '../ports.ts'
import { PublishLine } from './publish-line.ts'
import type { CountHeld } from './publish-line.ts'

/** Topics of which the edge keeps a session's numbers. Above: it forgets those unused for longest. */
const maxTopics = 4_096
/** Topics that stay when others are forgotten. */
const keptTopics = maxTopics / 2
/** A publish without an answer may still be stored for this long, ms. Links and calls end long before. */
const doubtMs = 60_000

/** A producer of which nothing more can come to the topic: all that it ever sent was answered. */
export interface EndedProducer {
  readonly topic: TopicName
  readonly uid: UserId
  readonly producer: string
}

interface Publisher {
  /** The producer for topics without numbers. */
  producer: string
  readonly topics: Map<TopicName, Numbers>
  /** Counts its publishes. */
  uses: number
}

/**
 * Numbers the publishes of clients that send no idempotency key. The session is then the producer
 * (P3). It counts for each topic as long as it lives, even if it leaves the topic and returns.
 *
 * When the edge has forgotten the numbers of a topic, it must not count from 1 again under the same
 * producer: the owner would take the next message for a repeated one. So whenever numbers are forgotten,
 * the session gets a new producer id for all topics without numbers.
 */
export class Numbering {
  readonly #clock: Clock
  readonly #count: CountHeld
  readonly #ended: (producer: EndedProducer) => void
  readonly #sessions = new Map<SessionId, Publisher>()
  /** Each new id gets a time of its own, so that no two sessions of this node share one. */
  #lastMs = 0

  constructor(clock: Clock, count: CountHeld, ended: (producer: EndedProducer) => void) {
    this.#clock = clock
    this.#count = count
    this.#ended = ended
  }

  /** Undefined if publishes to too many topics are under way. */
  of({ sid, uid }: { sid: SessionId; uid: UserId }, topic: TopicName): Numbers | undefined {
    let publisher = this.#sessions.get(sid)
    if (publisher === undefined) {
      this.#sessions.set(sid, (publisher = { producer: sid, topics: new Map(), uses: 0 }))
    }
    const { topics } = publisher
    let numbers = topics.get(topic)
    if (numbers === undefined) {
      if (topics.size >= maxTopics && !this.#forgetSome(publisher)) return undefined
      topics.set(topic, (numbers = new Numbers(uid, publisher.producer, this.#clock, this.#count)))
    }
    numbers.lastUse = ++publisher.uses
    return numbers
  }

  /** Undefined if the session has no numbers in the topic. */
  lineOf(sid: SessionId, topic: TopicName): PublishLine | undefined {
    return this.#sessions.get(sid)?.topics.get(topic)?.line
  }

  /** The topic has retired `producer`. Returns the one under which these numbers go on. */
  renew(numbers: Numbers, producer: string): string {
    sometimes(true, 'edge: a session whose producer was retired became another')
    if (numbers.producer === producer) numbers.producer = this.#after(producer)
    return numbers.producer
  }

  /** What still waits is sent. */
  forget(sid: SessionId): void {
    for (const [topic, numbers] of this.#sessions.get(sid)?.topics ?? []) this.#end(topic, numbers)
    this.#sessions.delete(sid)
  }

  #end(topic: TopicName, numbers: Numbers): void {
    numbers.line.behind(() => {
      numbers.whenAllAnswered(() =>
        this.#ended({ topic, uid: numbers.uid, producer: numbers.producer }),
      )
    })
  }

  /** Forgets topics without publishes under way. Returns false if there are none. */
  #forgetSome(publisher: Publisher): boolean {
    const { topics } = publisher
    const settled = [...topics].filter(([, numbers]) => numbers.isSettled)
    settled.sort(([, a], [, b]) => a.lastUse - b.lastUse)
    for (const [topic, numbers] of settled.slice(0, topics.size - keptTopics)) {
      topics.delete(topic)
      this.#end(topic, numbers)
    }
    if (topics.size >= maxTopics) return false
    sometimes(true, 'edge: a session that published to many topics became another producer')
    publisher.producer = this.#after(publisher.producer)
    return true
  }

  /** A new id, later than `producer`. */
  #after(producer: string): string {
    const before = producerIdTime(producer) ?? 0
    this.#lastMs = Math.max(this.#clock.now(), this.#lastMs + 1, before + 1)
    return producerIdAt(producer, this.#lastMs)
  }
}

/**
 * The numbers of one session's publishes to one topic. A publish that failed leaves a hole. The
 * owner may skip it when it hears that no lower number is under way.
 */
export class Numbers {
  /** Who published first. A session of root may also publish for others. */
  readonly uid: UserId
  producer: string
  /** Higher for the topic in which the session has published later. */
  lastUse = 0
  /** Of all its publishes to the topic, also those that the client numbers. */
  readonly line: PublishLine
  readonly #clock: Clock
  /** Those without an answer, ascending. Answers mostly come in this order. */
  readonly #open: number[] = []
  #last = 0
  /** The last publish that got no answer, and when it was given up. Null: none may still be stored. */
  #doubtful: { readonly n: number; readonly at: number } | null = null
  /** Some attempt has never had an answer, so it may arrive at any time. */
  #hasStray = false
  #onAllAnswered: (() => void) | null = null

  constructor(uid: UserId, producer: string, clock: Clock, count: CountHeld) {
    this.uid = uid
    this.producer = producer
    this.line = new PublishLine(clock, count)
    this.#clock = clock
  }

  /** True if no publish is under way that may still be stored. */
  get isSettled(): boolean {
    if (this.#open.length > 0 || !this.line.isIdle) return false
    return this.#doubtful === null || this.#clock.monotonic() >= this.#doubtful.at + doubtMs
  }

  begin(): number {
    this.#open.push(++this.#last)
    return this.#last
  }

  /** Calls `then` when every attempt has its answer, which may be never; not if no number was used. Begin no publish after this. */
  whenAllAnswered(then: () => void): void {
    if (this.#last === 0) return
    this.#onAllAnswered = then
    if (this.#open.length === 0 && !this.#hasStray) then()
  }

  /**
   * The owner has answered. From now on it refuses earlier numbers that it has not stored. `isDoubtful`: an earlier attempt
   * had no answer.
   */
  end(n: number, isDoubtful: boolean): void {
    this.#close(n, isDoubtful)
    if (this.#doubtful !== null && n > this.#doubtful.n) this.#doubtful = null
  }

  /** It has failed. `isDoubtful`: nobody knows what became of some attempt. */
  giveUp(n: number, isDoubtful: boolean): void {
    this.#close(n, isDoubtful)
    this.#doubtful = { n: Math.max(n, this.#doubtful?.n ?? 0), at: this.#clock.monotonic() }
  }

  isFirst(n: number): boolean {
    return this.#open[0] === n
  }

  #close(n: number, isDoubtful: boolean): void {
    const at = this.#open.indexOf(n)
    if (at === 0) this.#open.shift()
    else if (at > 0) this.#open.splice(at, 1)
    this.#hasStray ||= isDoubtful
    if (this.#open.length === 0 && !this.#hasStray) this.#onAllAnswered?.()
  }
}
