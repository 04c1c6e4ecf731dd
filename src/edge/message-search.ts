import type { GetQuery } from '../chat/command.ts'
import type { HistoryPart } from '../chat/outcome.ts'
import type { TopicName } from '../ids/topic-name.ts'
import { clientTopicName } from '../ids/topic-name.ts'
import type { UserId } from '../ids/user-id.ts'
import type { PageFrames } from './heard-deletions.ts'
import { refusalIn } from './reads.ts'
import type { FirstPage, HistoryPage, ReadAnswer } from './reads.ts'
import type { Steps } from './long-answers.ts'
import type { Addressee } from './render.ts'
import { ctrlMessage, dataMessage, errorMessage, noOwnerMessage, replyMessage } from './render.ts'
import type { ServerMessage } from './server-message.ts'

/** Messages that one request looks through. Above: the answer says that there may be more. */
const maxLooked = 50_000
/** Topics that one request looks through; each costs a call, however small it is. Above: the same. */
const maxTopics = 500
/** Messages of each topic that a search in all topics gives, if the client does not say. */
const fewMessages = 3

type DataQuery = NonNullable<GetQuery['data']>

export interface MessageSearch {
  readonly to: Addressee
  readonly ts: number
  /** What the client asked for. */
  readonly asked: DataQuery
  /** Learns which frame is which message. */
  readonly frames: PageFrames
  /** Asks the owner of a topic for the next part, in the name of the reader. Undefined: there is no answer. */
  readonly more: (data: DataQuery, topic?: TopicName) => Promise<ReadAnswer | undefined>
  /** So many messages were looked through, which had so many bytes. */
  readonly charge: (messages: number, bytes: number) => void
}

/**
 * The messages of one topic that contain some words, newest first, and then a ctrl with their numbers. The owner looks
 * through a part of the history at a time. No variable holds a page between two steps, because the next one may wait long.
 */
export async function* searchTopic(
  { to, ts, asked, frames, more, charge }: MessageSearch,
  part: HistoryPart,
  first: () => Promise<FirstPage>,
): Steps {
  const found: number[] = []
  const end = (before: number): ServerMessage =>
    ended(to, ts, found.length, { found }, before > 0 ? { before } : {})
  let looked = 0
  /** Where the next step begins. 0: there is none. */
  let next = 0

  const show = (it: FoundPart | null | undefined): ServerMessage[] => {
    next = 0
    if (it === null) return [end(0)]
    if (it?.page === undefined) return [noOwnerMessage(to, ts)]
    const { part: history, page } = it
    if (!isUnderstood(history, asked)) return [errorMessage(to, 'not-implemented', ts)]
    looked += countOf(history)
    charge(countOf(history), page.bytes)
    const messages = messagesOf(to.topic ?? '', history, page, frames)
    for (const [seq] of page.messages) found.push(seq)
    const before = restOf(history, page, asked.since)
    if (before === 0 || found.length >= part.limit || looked >= maxLooked) {
      return [...messages, end(before)]
    }
    next = before
    return messages
  }
  const hasMore = (): boolean => next > 0
  const read = async (query: DataQuery): Promise<ServerMessage[]> => {
    const answer = await more(query)
    const refusal = refusalIn(answer)
    next = 0
    return refusal === undefined ? show(partOf(answer)) : [replyMessage(to, refusal, ts)]
  }

  yield first().then((page) => (page === 'dropped' ? read(asked) : show({ part, page })))
  while (hasMore()) yield read({ ...asked, before: next, limit: part.limit - found.length })
}

/** What a search in all topics takes for one that cannot be read: that must not hide those behind it (P11). */
export const unreadableTopic: ReadAnswer = { parts: [], page: null }

/**
 * The latest messages with some words in each of these topics, and then a ctrl with their numbers by topic. It ends at a
 * topic whose owner does not answer, and says that there may be more. It holds no page between two steps either.
 */
export async function* searchTopics(
  { to, ts, asked, frames, more, charge }: MessageSearch,
  uid: UserId,
  topics: readonly TopicName[],
): Steps {
  const found: { [topic: string]: number[] } = {}
  const limit = asked.limit ?? fewMessages
  let count = 0
  let looked = 0
  let isAll = true
  /** Where the next step in the topic begins. 0: at its newest message, or there is none. Null: the search has ended. */
  let before = 0 as number | null

  const step = async (topic: TopicName, numbers: number[]): Promise<ServerMessage[]> => {
    const query = { ...asked, before: before ?? 0, limit: limit - numbers.length }
    const answer = await more(query, topic)
    const next = partOf(answer)
    before = 0
    if (answer === unreadableTopic) isAll = false
    // Nothing is there, the user may not read it, or nobody can. Whoever is in debt waits here, too.
    if (next === null) return []
    if (next?.page === undefined || !isUnderstood(next.part, asked)) {
      before = null
      return [ended(to, ts, count, { found }, { more: true })]
    }
    const { part, page } = next
    looked += countOf(part)
    charge(countOf(part), page.bytes)
    const name = clientTopicName(topic, uid, part.anonymous)
    for (const [seq] of page.messages) (found[name] ??= numbers).push(seq)
    count += page.messages.length
    before = restOf(part, page, 1)
    return messagesOf(name, part, page, frames)
  }

  for (const [i, topic] of topics.entries()) {
    if (i === maxTopics || looked >= maxLooked) {
      isAll = false
      break
    }
    const numbers: number[] = []
    before = 0 as number | null
    do {
      yield step(topic, numbers)
      if (before === null) return
    } while (before > 0 && numbers.length < limit && looked < maxLooked)
    isAll &&= before === 0
  }
  yield [ended(to, ts, count, { found }, isAll ? {} : { more: true })]
}

interface FoundPart {
  readonly part: HistoryPart
  readonly page: HistoryPage | undefined
}

/** Null: there are no messages. Undefined: there is no answer. */
function partOf(answer: ReadAnswer | undefined): FoundPart | null | undefined {
  if (answer === undefined) return undefined
  const part = answer.parts.find((it) => it.kind === 'history')
  return part === undefined || answer.page === null ? null : { part, page: answer.page }
}

/** An owner of an earlier version does not know what a search or its `from` is, and gives more messages. */
function isUnderstood({ search, from }: HistoryPart, asked: DataQuery): boolean {
  return search !== undefined && from === asked.from
}

function messagesOf(
  topic: string,
  part: HistoryPart,
  page: HistoryPage,
  frames: PageFrames,
): ServerMessage[] {
  return page.messages.map(([seq, from, ts, head, content]) =>
    frames.add(dataMessage(topic, { seq, from, ts, head, content }, part.anonymous), seq),
  )
}

/** All messages from this number on were looked through. 0: all of them were. */
function restOf({ ranges, limit }: HistoryPart, page: HistoryPage, since = 1): number {
  const last = page.messages.length >= limit ? page.messages.at(-1)?.[0] : undefined
  const before = last ?? page.cutAt ?? ranges[0]?.[0] ?? 1
  return before <= Math.max(since, 1) ? 0 : before
}

function countOf({ ranges }: HistoryPart): number {
  return ranges.reduce((sum, [low, high]) => sum + high - low, 0)
}

function ended(
  to: Addressee,
  ts: number,
  count: number,
  found: { readonly found: readonly number[] | { readonly [topic: string]: readonly number[] } },
  rest: { readonly before?: number; readonly more?: true },
): ServerMessage {
  if (count === 0) return ctrlMessage(to, 204, ts, { what: 'data', ...rest })
  return ctrlMessage(to, 208, ts, { what: 'data', count, ...found, ...rest })
}
