import type { Command, GetCommand, GetQuery } from '../chat/command.ts'
import { soughtOf } from '../chat/find-text.ts'
import type { HistoryPart, ReplyPart } from '../chat/outcome.ts'
import type { CtrlPart } from '../chat/replies.ts'
import { countIds, joinSpans } from '../chat/seq-ranges.ts'
import type { ErrorCode } from '../errors.ts'
import type { GroupId } from '../ids/group-id.ts'
import type { TopicName } from '../ids/topic-name.ts'
import { limits } from '../limits.ts'
import { expandData, topicKinds } from '../wire/topic-messages.ts'
import type { Page, PageMessage } from '../wire/topic-messages.ts'
import { payerOf, principalOf } from './addressee.ts'
import type { Attachment } from './attachment.ts'
import type { Calls, OwnerCaller } from './calls.ts'
import type { IsDeleted } from './heard-deletions.ts'
import { bytesOfMessages, bytesOfReactions } from './kept-pages.ts'
import type { KeptPages } from './kept-pages.ts'
import type { ProxyTopic } from './proxy-topic.ts'
import type { PulledPage, Unpulled, WantedPage } from './pulls.ts'
import type { Subscriber } from './topics.ts'

/** An attached session for which the edge reads more from the topic's owner. */
export interface TopicReader {
  readonly topic: TopicName
  readonly partition: GroupId
  readonly asChan: boolean
  readonly subscriber: Subscriber
}

export interface HistoryPage {
  readonly messages: readonly PageMessage[]
  /** The owner stopped at this number because the page was large enough. Null: it read everything. */
  readonly cutAt: number | null
  /** What the owner read for it. */
  readonly bytes: number
  /** From the answer to which the page belongs. */
  readonly reactions?: HistoryPart['reactions']
}

export interface ReadAnswer {
  readonly parts: readonly ReplyPart[]
  /** The messages of the history part. Null if there is no such part. */
  readonly page: HistoryPage | null
}

/** The reader may no longer read, or the topic is gone. Whoever has a part of an answer must hear that, or takes it for all. */
export function refusalIn(answer: ReadAnswer | undefined): CtrlPart | undefined {
  const part = answer?.parts[0]
  return part?.kind === 'ctrl' && part.code >= 400 ? part : undefined
}

/** Owners of version 0.1.0 do not cut pages, and do not say so. */
export function pageOf([, , messages, cutAt = null, bytes = 0]: Page): HistoryPage {
  return { messages, cutAt, bytes }
}

export function historyQuery({
  ranges,
  limit,
  ...sought
}: Pick<HistoryPart, 'ranges' | 'limit' | 'search' | 'from'>): GetQuery {
  const spans = ranges.map(([low, hi]) => ({ low, hi }))
  return { what: ['data'], data: { limit, ranges: spans, ...soughtOf(sought) } }
}

/** While so many pieces of work wait for a user's debt, further pages of history are not kept for that user. */
const maxUnpaid = 16
/** A page of at most this size is kept however long it must wait, if the node has room, bytes. To read it again would cost more. */
const smallPageBytes = 16 * 1024

/** `dropped`: it came, but was not kept. Undefined: it did not come. */
export type FirstPage = HistoryPage | 'dropped' | undefined

/** An answer of which only the page of history is missing. Only that is asked for again. */
export class AwaitedPage {
  readonly command: Command
  readonly isDeleted: IsDeleted | undefined
  /** What a search has found is kept while the node has room: the owner would have to search again. */
  readonly #isSearch: boolean
  readonly #kept: KeptPages
  /** They come with the answer, and are kept or dropped with the page. */
  #reactions: HistoryPart['reactions']
  #giveBack: (() => void) | null = null
  #resolve: ((page: FirstPage) => void) | null = null
  /** Null once it is handed over. */
  #page: Promise<FirstPage> | null = new Promise((resolve) => (this.#resolve = resolve))

  constructor(part: HistoryPart, isDeleted: IsDeleted | undefined, kept: KeptPages) {
    this.#kept = kept
    this.#reactions = part.reactions
    this.isDeleted = isDeleted
    this.#isSearch = part.search !== undefined
    this.command = { kind: 'get', query: historyQuery(part) }
  }

  /** `unpaid`: how many pieces of work wait for the debt of `payer`. */
  take(page: HistoryPage | undefined, payer = '', unpaid = 0): void {
    const [resolve, reactions] = [this.#resolve, this.#reactions]
    this.#resolve = null
    this.#reactions = undefined
    if (resolve === null || page === undefined) return resolve?.(undefined)
    if (this.#page === null) return resolve({ ...page, reactions })
    const bytes = bytesOfMessages(page.messages) + bytesOfReactions(reactions)
    const waitsLong = unpaid >= maxUnpaid && !this.#isSearch && bytes > smallPageBytes
    if (!waitsLong) this.#giveBack = this.#kept.keep(payer, bytes)
    resolve(this.#giveBack === null ? 'dropped' : { ...page, reactions })
  }

  /** The page is not held here any longer. Call it also if nobody needs the page. Further calls give undefined. */
  async handOver(): Promise<FirstPage> {
    this.#giveBack?.()
    this.#giveBack = null
    const page = this.#page
    this.#page = null
    return page ?? undefined
  }
}

/** As in `Request`. */
interface PageBound {
  readonly pageBytes: number
  readonly isWhole: boolean
}

/** For a reader that goes on behind a page that was cut. */
export const usualPage: PageBound = { pageBytes: limits.historyPageBytes, isWhole: false }

/**
 * Sends a `{get}` to the topic's owner in the name of the session, so that its rights and deletions
 * apply and the owner confirms that it still is the owner. Calls `took` once; with null if no answer
 * comes before the deadline, and then with `why`.
 */
export function readAs(
  calls: Calls,
  { topic, partition, asChan, subscriber }: TopicReader,
  query: GetQuery,
  { pageBytes, isWhole }: PageBound,
  took: (answer: ReadAnswer | null, why?: ErrorCode) => void,
): void {
  const { uid, level, sid } = subscriber
  const command: GetCommand = { kind: 'get', query }
  let parts: readonly ReplyPart[] | undefined
  const caller: OwnerCaller = {
    make: (call) => [
      topicKinds.request,
      call,
      topic,
      [uid, level, sid, asChan, true, principalOf(subscriber)],
      command,
      pageBytes,
      calls.termOf(partition),
      isWhole,
    ],
    answered: (m) => {
      if (m[0] === topicKinds.page) {
        if (parts === undefined) return 'more' // the answer was lost with a link, and comes again
        const reactions = parts.find((part) => part.kind === 'history')?.reactions
        took({ parts, page: { ...pageOf(m), reactions } })
        return 'done'
      }
      if (m[0] !== topicKinds.answer) return 'more'
      parts = m[3]
      if (parts.some((part) => part.kind === 'history')) return 'more'
      took({ parts, page: null })
      return 'done'
    },
    failed: (why) => took(null, why),
  }
  calls.begin(partition, caller, limits.requestDeadlineMs, 'again', payerOf(subscriber))
}

/** Reads a page for a session that is pulled. Calls `took` once. */
export function pullPage(
  calls: Calls,
  topic: ProxyTopic,
  { subscriber, asChan }: Attachment,
  { low, high, maxBytes }: WantedPage,
  took: (page: PulledPage | Unpulled) => void,
): void {
  const reader = { topic: topic.name, partition: topic.partition, asChan, subscriber }
  const data = { since: low, before: high, limit: high - low }
  const more = subscriber.knowsReactions === true ? { withReactions: true } : {}
  const bound = { pageBytes: maxBytes, isWhole: true }
  readAs(calls, reader, { what: ['data'], data, ...more }, bound, (answer) => {
    if (answer === null) return took('no-answer')
    const { parts, page } = answer
    const part = parts.find((found) => found.kind === 'history')
    if (part !== undefined && page !== null) {
      // A page that was cut, or is full, may lack its old end, and the reader needs the oldest messages first.
      const mayLack = high - low > part.limit && countIds(part.ranges) >= part.limit
      if (page.cutAt !== null || mayLack) return took('too-large')
      // The owner says nothing about what lies below the oldest message that it keeps.
      const kept = Math.min(part.ranges[0]?.[0] ?? high, part.hidden[0]?.[0] ?? high)
      const hidden = kept > low ? joinSpans([[low, kept], ...part.hidden]) : part.hidden
      const reactions = new Map(part.reactions)
      return took({ messages: page.messages.map(expandData), hidden, reactions })
    }
    const code = parts[0]?.kind === 'ctrl' ? parts[0].code : 0
    took(code >= 400 ? 'denied' : { messages: [], hidden: code === 204 ? [[low, high]] : [] })
  })
}
