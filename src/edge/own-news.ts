import { verbs } from '../chat/verbs.ts'
import { meTopic } from '../ids/topic-name.ts'
import type { TopicName } from '../ids/topic-name.ts'
import { changedMember, CrossedRights } from './crossed-rights.ts'
import type { Proxies } from './proxies.ts'
import type { Subscriber, TopicRequest } from './topics.ts'

/** Topics in which one session has changes without an answer. Above: the oldest is forgotten, and its news are not told. */
export const maxUnansweredTopics = 16
/** News of one change that wait for its answer. Above: the others are not told. */
const maxOwnNews = 16

/**
 * A session gets no news of its own changes, because their answers say the same. But after a 504 only the news can say
 * that the change has happened. It may come before that answer, or after it.
 */
export class OwnNews {
  readonly rights = new CrossedRights()
  /** For the latest change in each topic: the news that wait for its answer. Null: some change there got a 504. */
  readonly #waiting = new Map<TopicName, (() => void)[] | null>()

  /** The session asks for a change. Call the result when it has the answer. */
  begin(topic: TopicName): (isUnknown: boolean) => void {
    const news: (() => void)[] = []
    // News do not say which change they tell of. So no later answer ends the doubt.
    this.#put(topic, this.#waiting.get(topic) === null ? null : news)
    return (isUnknown) => {
      if (isUnknown) {
        this.#put(topic, null)
        for (const tell of news) tell()
      } else if (this.#waiting.get(topic) === news) this.#waiting.delete(topic)
    }
  }

  /** Calls `tell` only if the session is left in doubt about its change. */
  add(topic: TopicName, tell: () => void): void {
    const news = this.#waiting.get(topic)
    if (news === null) tell()
    else if (news !== undefined && news.length < maxOwnNews) news.push(tell)
  }

  #put(topic: TopicName, news: (() => void)[] | null): void {
    this.#waiting.delete(topic)
    this.#waiting.set(topic, news)
    const [oldest] = this.#waiting.keys()
    if (this.#waiting.size > maxUnansweredTopics) this.#waiting.delete(oldest as TopicName)
  }
}

/** A change that a session has asked for. */
export interface AwaitedChange {
  /** To be called before its answer is written. */
  settle(isUnknown: boolean): void
  /** To be called behind that. `mayBeDone`: some part of it is a 200, or nobody knows. */
  end(mayBeDone: boolean): void
}

/** Undefined for requests that are sent again until they have an answer. */
export function awaitOwnNews(
  proxies: Pick<Proxies, 'get'>,
  { sid, uid }: Subscriber,
  { topic, command }: TopicRequest,
): AwaitedChange | undefined {
  if (verbs[command.kind].repeat !== 'once') return undefined
  const places = [...new Set([topic, meTopic(uid)])].map((it) => proxies.get(it)?.sessions.get(sid))
  const all = places.flatMap((place) => (place ? (place.ownNews ??= new OwnNews()) : []))
  const ends = all.map((own) => own.begin(topic))
  const member = changedMember(command, uid)
  if (member === uid) proxies.get(topic)?.rights.doubt(uid)
  if (member !== undefined) proxies.get(topic)?.members?.doubt(member)
  // A session that is attached hears of rights there, and not on `me`.
  const end = member === undefined ? undefined : all[0]?.rights.begin(topic, member)
  return {
    settle: (isUnknown) => ends.forEach((it) => it(isUnknown)),
    end: (mayBeDone) => end?.(mayBeDone),
  }
}
