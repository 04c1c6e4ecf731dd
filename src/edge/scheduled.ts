import type { AccountFacts } from '../chat/admin-views.ts'
import type { OfSession, ScheduledAnswer, ScheduledMessage } from '../chat/scheduled.ts'
import { errors } from '../errors.ts'
import type { TopicName } from '../ids/topic-name.ts'
import type { UserId } from '../ids/user-id.ts'
import { FairQueue, limits, someAtOnce } from '../limits.ts'
import type { Gauge, Timers } from '../ports.ts'
import { FairPlaces } from './fair-places.ts'
import { timeText } from './times.ts'
import { nullIfUnreadable, Unanswered } from './topics.ts'
import type { Topics } from './topics.ts'

/** Topics of one list that are asked at the same time. */
const topicsAtOnce = 64
/** What a topic gives when it is first asked, bytes. Above: it only says so, and is asked again in its turn. */
const smallBytes = 4 * 1024
/** Such second questions, of all lists together. Each may bring 512 KiB. Above: they wait, and users take turns. */
export const maxLargeQuestions = 16
/** Bytes of the messages in one answer to a client. Above: it says that there are more. */
export const maxListBytes = 1024 * 1024
/** Messages in one list, however short they are. Above: the same. */
export const maxListed = 8_192
/** Lists of all topics that a node or edge makes for clients at the same time. Above: they wait, and users take turns. */
export const maxScheduledLists = 64
/** Of these, lists of one user. */
export const maxListsOfUser = 2

type Listed = ScheduledMessage & { readonly topic: TopicName }
type Owners = Pick<Topics, 'order'>

/** What a user has scheduled, the next message first. */
export interface ScheduledList {
  readonly messages: readonly Listed[]
  /** Others wait as well, in these or other topics. */
  readonly isCut: boolean
}

interface ListTerms extends OfSession {
  /** The last messages above this are left out. It is asked when the list begins. */
  readonly maxBytes: () => number
  /** A topic has answered with so many bytes. */
  readonly onRead?: (bytes: number) => void
}

/**
 * Makes the lists of what users have scheduled, within bounds of memory. Most topics have little or nothing, and are asked without
 * any wait. So a lost partition holds no place for large answers, and those who have much delay only each other.
 */
export class ScheduledLists {
  readonly #timers: Timers
  readonly #lists: FairPlaces
  readonly #large = new FairQueue<UserId>(maxLargeQuestions, { set() {} })

  /** `places`: for lists of all topics. `gauge` gets the number of those that wait. */
  constructor(places: number, timers: Timers, gauge?: Gauge) {
    this.#timers = timers
    this.#lists = new FairPlaces({ inAll: places, forOne: maxListsOfUser }, gauge)
  }

  /** Those in one topic. */
  async inTopic(
    topics: Owners,
    uid: UserId,
    topic: TopicName,
    terms: ListTerms,
  ): Promise<ScheduledList | Unanswered> {
    const first = new FirstMessages(terms.maxBytes())
    return (await this.#read(topics, uid, topic, terms, first)) ?? first.list()
  }

  /** Those in all topics of the user. One that cannot be read is left out (P11). */
  async inAll(topics: Owners, uid: UserId, terms: ListTerms): Promise<ScheduledList | Unanswered> {
    const hasPlace = await this.#lists.enterWithin(uid, limits.requestDeadlineMs, this.#timers)
    if (!hasPlace) return new Unanswered('queue-full')
    try {
      const names = await topicsOf(topics, uid)
      if (names instanceof Unanswered) return names
      const first = new FirstMessages(terms.maxBytes())
      let failure = null as Unanswered | null
      await someAtOnce(topicsAtOnce, names, async (topic) => {
        const failed = failure ?? (await this.#read(topics, uid, topic, terms, first))
        if (nullIfUnreadable(failed) !== null) failure ??= failed
      })
      return failure ?? first.list()
    } finally {
      this.#lists.leave(uid)
    }
  }

  /** Adds the messages in a topic to `first`. Null: that is done. */
  async #read(
    topics: Owners,
    uid: UserId,
    topic: TopicName,
    { sentBy, onRead }: ListTerms,
    first: FirstMessages,
  ): Promise<Unanswered | null> {
    const ask = { kind: 'scheduled', uid, ...(sentBy && { sentBy }) } as const
    let answer = await topics.order(topic, { ...ask, maxBytes: smallBytes })
    if (answer === 'more') answer = await this.#large.run(uid, () => topics.order(topic, ask))
    const theirs = messagesIn(answer as ScheduledAnswer | Unanswered)
    if (theirs instanceof Unanswered) return theirs
    onRead?.(bytesOf(theirs))
    first.add(topic, theirs)
    return null
  }
}

/** Keeps the earliest messages, as many as a list may have. */
class FirstMessages {
  readonly #maxBytes: number
  readonly #found: Listed[] = []

  constructor(maxBytes: number) {
    this.#maxBytes = maxBytes
  }

  add(topic: TopicName, messages: readonly ScheduledMessage[]): void {
    if (messages.length === 0) return
    for (const one of messages) this.#found.push({ ...one, topic })
    this.#found.sort((a, b) => a.at - b.at || Number(a.topic > b.topic) - Number(a.topic < b.topic))
    // The first that does not fit stays, so that no later one takes its place.
    this.#found.splice(this.#fitting() + 1)
  }

  list(): ScheduledList {
    const messages = this.#found.slice(0, this.#fitting())
    return { messages, isCut: messages.length < this.#found.length }
  }

  #fitting(): number {
    let bytes = 0
    const over = this.#found.findIndex((it) => (bytes += sizeOf(it)) > this.#maxBytes)
    return Math.min(over < 0 ? this.#found.length : over, maxListed)
  }
}

/** Topics of a page that are asked at the same time. */
const pagedAtOnce = 16
/**
 * A page ends with the topic that brings it to so many characters, or to `maxListed` messages. A command reads 16 MiB at most, and
 * a character may become more than four bytes: `1e20` is written with all its digits.
 */
const pageLength = 2 * 1024 * 1024

/**
 * For an export, which may leave out nothing: all messages in the user's next topics behind `after`, by their names.
 * `next`: the `after` of the next page; null: there is none. A topic that cannot be read is left out (P11).
 */
export async function scheduledPage(
  topics: Owners,
  uid: UserId,
  after: string,
): Promise<{ readonly messages: readonly Listed[]; readonly next: string | null } | Unanswered> {
  const all = await topicsOf(topics, uid)
  if (all instanceof Unanswered) return all
  const left = all.filter((name) => name > after).sort()
  const messages: Listed[] = []
  let [taken, length] = [0, 0]
  const isFull = (): boolean => length >= pageLength || messages.length >= maxListed
  while (taken < left.length && !isFull()) {
    const some = left.slice(taken, taken + pagedAtOnce)
    const answers = await Promise.all(
      some.map((it) => topics.order(it, { kind: 'scheduled', uid })),
    )
    for (const [i, topic] of some.entries()) {
      const answer = answers[i] as ScheduledAnswer | Unanswered
      const theirs = nullIfUnreadable(answer) === null ? [] : messagesIn(answer)
      if (theirs instanceof Unanswered) return theirs
      for (const one of theirs) messages.push({ ...one, topic })
      length += bytesOf(theirs)
      taken++
      if (isFull()) break
    }
  }
  const next = taken < left.length ? left[taken - 1]! : null
  return { messages: messages.sort((a, b) => a.at - b.at), next }
}

function messagesIn(
  answer: ScheduledAnswer | Unanswered,
): readonly ScheduledMessage[] | Unanswered {
  if (answer instanceof Unanswered) return answer
  // Owners of an earlier version answer null: they keep none.
  if (answer === null) return []
  return 'code' in answer ? new Unanswered('denied') : answer // as owners up to 0.4.3 refuse a revoked login
}

function bytesOf(messages: readonly ScheduledMessage[]): number {
  return messages.reduce((sum, it) => sum + sizeOf(it), 0)
}

function sizeOf({ head, content }: ScheduledMessage): number {
  return content.length + (head?.length ?? 0)
}

/** All that the user is in or has left: there they learn what was not sent. */
async function topicsOf(topics: Owners, uid: UserId): Promise<readonly TopicName[] | Unanswered> {
  const account = await topics.order(uid, { kind: 'account' })
  if (account instanceof Unanswered || account === null) return account ?? []
  const { topics: own, leftTopics } = account as AccountFacts
  return [...own, ...leftTopics]
}

/** As a client gets it, JSON text: head and content are as they were written. `topic`: by the reader's name. */
export function scheduledText(
  { id, at, head, content, unsent }: ScheduledMessage,
  topic: string,
): string {
  const why = unsent === undefined ? {} : { unsent: errors[unsent].text }
  const about = JSON.stringify({ id, topic, time: timeText(at), ...why }).slice(0, -1)
  return `${about}${head === null ? '' : `,"head":${head}`},"content":${content}}`
}
