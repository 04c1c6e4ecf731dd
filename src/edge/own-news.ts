import type { TopicName } from '../ids/topic-name.ts'

/** Topics in which one session has changes without an answer. Above: the oldest is forgotten, and its news are not told. */
export const maxUnansweredTopics = 16
/** News of one change that wait for its answer. Above: the others are not told. */
const maxOwnNews = 16

export type ChangeResult = 'done' | 'refused' | 'unknown'

/**
 * A session gets no news of its own changes, because their answers say the same. But after a 504 only the news can say
 * that the change has happened. It may come before that answer, or after it.
 */
export class OwnNews {
  /** For the latest change in each topic: the news that wait for its answer. Null: nobody knows its outcome. */
  readonly #waiting = new Map<TopicName, (() => void)[] | null>()

  /** The session asks for a change. Call the result when it has the answer. */
  begin(topic: TopicName): (result: ChangeResult) => void {
    const news: (() => void)[] = []
    const isAfterDoubt = this.#waiting.get(topic) === null
    this.#waiting.delete(topic)
    this.#waiting.set(topic, news)
    const [oldest] = this.#waiting.keys()
    if (this.#waiting.size > maxUnansweredTopics) this.#waiting.delete(oldest as TopicName)
    return (result) => {
      if (this.#waiting.get(topic) !== news) return
      // Who asks again may be refused, because the first attempt has done it.
      const isKnown = result === 'done' || (result === 'refused' && !isAfterDoubt)
      if (isKnown) return void this.#waiting.delete(topic)
      this.#waiting.set(topic, null)
      for (const tell of news) tell()
    }
  }

  /** Calls `tell` only if the session is left in doubt about its change. */
  add(topic: TopicName, tell: () => void): void {
    const news = this.#waiting.get(topic)
    if (news === null) tell()
    else if (news !== undefined && news.length < maxOwnNews) news.push(tell)
  }
}

/** The session of these attachments asks for a change in the topic. Call the result when it has the answer. */
export function awaitOwnNews(
  topic: TopicName,
  places: readonly ({ ownNews: OwnNews | null } | undefined)[],
): (result: ChangeResult) => void {
  const ends = places.map((place) => place && (place.ownNews ??= new OwnNews()).begin(topic))
  return (result) => ends.forEach((end) => end?.(result))
}
