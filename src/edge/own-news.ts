import type { TopicName } from '../ids/topic-name.ts'

/** Topics in which one session has changes without an answer. Above: the oldest is forgotten, and its news are not told. */
export const maxUnansweredTopics = 16
/** News of one change that wait for its answer. Above: the others are not told. */
const maxOwnNews = 16

/**
 * A session gets no news of its own changes, because their answers say the same. But after a 504 only the news can say
 * that the change has happened. It may come before that answer, or after it.
 */
export class OwnNews {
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

/** The session of these attachments asks for a change in the topic. Call the result when it has the answer. */
export function awaitOwnNews(
  topic: TopicName,
  places: readonly ({ ownNews: OwnNews | null } | undefined)[],
): (isUnknown: boolean) => void {
  const ends = places.map((place) => place && (place.ownNews ??= new OwnNews()).begin(topic))
  return (isUnknown) => ends.forEach((end) => end?.(isUnknown))
}
