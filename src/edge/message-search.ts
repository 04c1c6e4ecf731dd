import type { GetQuery } from '../chat/command.ts'
import type { HistoryPart } from '../chat/outcome.ts'
import type { TopicName } from '../ids/topic-name.ts'
import { clientTopicName } from '../ids/topic-name.ts'
import type { UserId } from '../ids/user-id.ts'
import type { Batches } from './distance.ts'
import type { IsDeleted, PageFrames } from './heard-deletions.ts'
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
  /** For questions whose order does not matter. */
  readonly batches: Batches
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

/** One of many topics that are searched. */
interface Searched {
  readonly topic: TopicName
  /** As the client knows it. Null until a page has come. */
  name: string | null
  readonly found: number[]
  /** Where its next step begins. 0: at its newest message; after a step: there is none. */
  before: number
  isUnanswered: boolean
}

/**
 * The latest messages with some words in each of these topics, and then a ctrl with their numbers by topic. It ends when
 * an owner does not answer, and says that there may be more. It holds no page between two steps either.
 */
export async function* searchTopics(
  { to, ts, asked, frames, batches, more, charge }: MessageSearch,
  uid: UserId,
  topics: readonly TopicName[],
  deletedFromNow: (topic: TopicName) => IsDeleted | undefined,
): Steps {
  const limit = asked.limit ?? fewMessages
  const all = topics
    .slice(0, maxTopics)
    .map((topic): Searched => ({ topic, name: null, found: [], before: 0, isUnanswered: false }))
  let looked = 0
  let isAll = all.length === topics.length

  const step = async (it: Searched): Promise<ServerMessage[]> => {
    const isDeleted = deletedFromNow(it.topic)
    const query = { ...asked, before: it.before, limit: limit - it.found.length }
    const answer = await more(query, it.topic)
    const next = partOf(answer)
    it.isUnanswered = next !== null && (next?.page === undefined || !isUnderstood(next.part, asked))
    if (it.isUnanswered) return []
    it.before = 0
    if (answer === unreadableTopic) isAll = false
    // Nothing is there, the user may not read it, or nobody can. Whoever is in debt waits here, too.
    if (next?.page === undefined) return []
    const { part, page } = next
    looked += countOf(part)
    charge(countOf(part), page.bytes)
    it.name = clientTopicName(it.topic, uid, part.anonymous)
    it.found.push(...page.messages.map(([seq]) => seq))
    it.before = restOf(part, page, 1)
    return messagesOf(it.name, part, page, frames, isDeleted)
  }

  let open = all
  const goesOn = (): boolean => open.length > 0 && looked < maxLooked
  while (goesOn()) {
    // The pages of the others may have held its answer up, so a topic is given up only when it was asked alone.
    const some = open.slice(0, open[0]?.isUnanswered === true ? 1 : batches.size)
    yield batches.run(async () => (await Promise.all(some.map(step))).flat())
    if (some.length === 1 && some[0]?.isUnanswered === true) break
    const unfinished = some.filter(
      (it) => it.isUnanswered || (it.before > 0 && it.found.length < limit),
    )
    open = [...unfinished, ...open.slice(some.length)]
  }
  isAll &&= open.length === 0 && all.every(({ before }) => before === 0)
  const hits = all.filter(({ found }) => found.length > 0)
  const count = hits.reduce((sum, { found }) => sum + found.length, 0)
  const found = Object.fromEntries(hits.map((it) => [it.name, it.found]))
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
  isDeleted?: IsDeleted,
): ServerMessage[] {
  return page.messages.map(([seq, from, ts, head, content]) =>
    frames.add(
      dataMessage(topic, { seq, from, ts, head, content }, part.anonymous),
      seq,
      isDeleted,
    ),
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
