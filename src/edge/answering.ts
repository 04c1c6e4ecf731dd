import { P } from '../chat/access-mode.ts'
import type { MeRow } from '../chat/ask.ts'
import { putColumns, shownColumns } from '../chat/columns.ts'
import type { GetQuery, Json, SessionId } from '../chat/command.ts'
import type { HistoryPart, ListPart, ReplyPart } from '../chat/outcome.ts'
import { partitionOf } from '../ids/routing-key.ts'
import { meTopic } from '../ids/topic-name.ts'
import type { TopicName } from '../ids/topic-name.ts'
import type { UserId } from '../ids/user-id.ts'
import type { Clock, Metrics, Timers } from '../ports.ts'
import { payerOf } from './addressee.ts'
import type { Answer } from './answer.ts'
import type { Calls } from './calls.ts'
import type { AskEntity, Cards } from './cards.ts'
import type { Distance } from './distance.ts'
import { PageFrames } from './heard-deletions.ts'
import { historySteps } from './history-steps.ts'
import { bytesOfReactions } from './kept-pages.ts'
import type { KeptPages } from './kept-pages.ts'
import { ListFrames } from './list-frames.ts'
import { keepsOrder, ListOrder } from './list-order.ts'
import type { ListRows } from './list-rows.ts'
import { ListTurns } from './list-turns.ts'
import { LongAnswers } from './long-answers.ts'
import type { Steps } from './long-answers.ts'
import { inOrder, meList } from './me-list.ts'
import { lightMembers, memberRows } from './member-rows.ts'
import { findMessageAt } from './message-at.ts'
import { searchTopic, searchTopics, unreadableTopic } from './message-search.ts'
import type { MessageSearch } from './message-search.ts'
import { OpenPages } from './open-pages.ts'
import { neededList, readable } from './phone-apps.ts'
import type { Proxies } from './proxies.ts'
import { readAs, refusalIn, usualPage } from './reads.ts'
import type { FirstPage, ReadAnswer, TopicReader } from './reads.ts'
import type { Addressee } from './render.ts'
import { ctrlMessage, metaMessage, replyMessage, noOwnerMessage } from './render.ts'
import type { Subscriber } from './topics.ts'
import { work } from './work-debts.ts'
import type { WorkDebts } from './work-debts.ts'

/** Resolves with the page of history that belongs to the answer. */
export type NextPage = () => Promise<FirstPage>

export interface AnsweringDeps {
  readonly partitions: number
  readonly cards: Cards
  readonly ask: AskEntity
  readonly calls: Calls
  readonly proxies: Pick<Proxies, 'get'>
  readonly clock: Clock
  readonly timers: Timers
  readonly metrics: Metrics
  readonly debts: WorkDebts
  readonly pages: KeptPages
  readonly rows: ListRows
  readonly distance: Distance
  /** Memory for the long answers of slow clients, bytes. Missing: any. */
  readonly longAnswerBytes?: number
}

type MetaPart = Extract<ReplyPart, { kind: 'meta' }>
type Row = { readonly [key: string]: Json }

/** Long answers that one session may have open. Above: it must wait for one before it goes on. */
const maxLong = 16
/** Attempts to get the rest of an answer when a part of it was sent. Above: the client gets an error. */
const maxTries = 20
/** ms between two attempts. */
const retryMs = 200
/** In place of a list of reactions that had no room to wait. */
const droppedReactions: MetaPart = { kind: 'meta', part: 'react', value: [] }

/**
 * Writes an answer as messages to the client, part by part and in order. Fetches what the owners of
 * other topics must add. Lists and history are sent at the pace of the client.
 */
export class Answering {
  readonly #deps: AnsweringDeps
  readonly #long: LongAnswers
  readonly #lists: ListTurns
  readonly #order: ListOrder
  readonly #open = new OpenPages()

  constructor(deps: AnsweringDeps) {
    this.#deps = deps
    this.#long = new LongAnswers(deps.metrics, deps.debts, deps.longAnswerBytes)
    this.#lists = new ListTurns(deps)
    this.#order = new ListOrder(deps, this.#long)
  }

  /** True if the session has so many open answers that it must wait for one of them. */
  isCrowded(sid: SessionId): boolean {
    return this.#long.waiting(sid) >= maxLong
  }

  /** The session can take more. */
  eased(sid: SessionId): void {
    this.#long.eased(sid)
  }

  forget(sid: SessionId): void {
    this.#long.forget(sid)
  }

  /** An answer has come. Earlier ones leave out the messages that it calls deleted. */
  came(sid: SessionId, topic: TopicName, parts: readonly ReplyPart[]): void {
    this.#open.shorten(sid, topic, parts)
  }

  /** Sends the parts that need nothing more, up to the first that does. Returns the others. */
  writeNow(
    to: Subscriber,
    addressee: Addressee,
    ts: number,
    parts: readonly ReplyPart[],
  ): readonly ReplyPart[] {
    for (const [i, part] of parts.entries()) {
      if (part.kind === 'ctrl') to.deliver(replyMessage(addressee, part, ts))
      else if (part.kind === 'meta' && part.peer === undefined && part.cards !== true) {
        this.#writePart(to, addressee, part, ts)
      } else return parts.slice(i)
    }
    return []
  }

  /** Resolves when everything is written, or the session is gone. */
  writeRest(answer: Answer, parts: readonly ReplyPart[], page: NextPage): Promise<void> {
    const payer = payerOf(answer.reader.subscriber)
    const { debts, pages } = this.#deps
    let giveBack: (() => void) | null = null
    const waiting = parts.map((part) => {
      // The page brings its reactions. The empty list only says that there are some.
      if (part.kind === 'history') return part.reactions ? { ...part, reactions: [] } : part
      if (part.kind === 'meta' && part.cards === true) return lightMembers(part, payer, debts)
      if (part.kind !== 'meta' || part.part !== 'react') return part
      giveBack = pages.keep(payer, bytesOfReactions(part.value))
      return giveBack === null ? droppedReactions : part
    })
    const write = (it: Answer) => this.#inOrder(it, waiting, page)
    return this.#open.during(answer, waiting, write).finally(() => giveBack?.())
  }

  /** Later answers do not wait for the messages behind the last list: a slow client may take long for them. */
  async #inOrder(answer: Answer, parts: readonly ReplyPart[], page: NextPage): Promise<void> {
    const end = parts.findLastIndex((part) => keepsOrder(part, answer)) + 1
    const write = (isLate: boolean) => this.#writeParts(answer, parts.slice(0, end), page, isLate)
    if (end > 0) await this.#order.inTurn(answer, write)
    await this.#writeParts(answer, parts.slice(end), page)
  }

  async #writeParts(
    answer: Answer,
    parts: readonly ReplyPart[],
    page: NextPage,
    isLate = false,
  ): Promise<void> {
    const { reader, to, ts } = answer
    const { subscriber } = reader
    for (const part of parts) {
      if (part.kind === 'ctrl') subscriber.deliver(replyMessage(to, part, ts))
      else if (isLate && keepsOrder(part, answer)) subscriber.deliver(noOwnerMessage(to, ts))
      else if (part.kind === 'history') await this.#writeMessages(answer, part, page)
      else if (part.kind === 'list') await this.#writeList(answer, part)
      else if (part === droppedReactions) await this.#write(answer, this.#reactions(answer))
      else if (part.cards === true) await this.#write(answer, this.#members(answer, part))
      else await this.#writeDescribed(answer, part)
    }
  }

  #write({ reader }: Answer, steps: Steps, frames?: PageFrames): Promise<void> {
    return this.#long.write(reader.subscriber, steps, frames?.isStale)
  }

  #writeList(answer: Answer, part: ListPart): Promise<void> {
    if (answer.search === undefined) return this.#write(answer, this.#list(answer, part))
    const frames = new PageFrames()
    return this.#write(answer, this.#inAll(answer, part, answer.search, frames), frames)
  }

  #writeMessages(answer: Answer, part: HistoryPart, kept: NextPage): Promise<void> {
    const { reader, search: asked, isDeleted } = answer
    const frames = new PageFrames(isDeleted)
    const read = async (query: GetQuery) => {
      const it = await this.#again(() => this.#read(reader, query))
      // The owner makes the reactions to all messages that are left, however few the page holds.
      const bytes = bytesOfReactions(it?.page?.reactions)
      this.#deps.debts.charge(payerOf(reader.subscriber), bytes * work.byteOut)
      return it
    }
    if (asked === undefined)
      return this.#write(answer, historySteps(answer, part, frames, kept, read), frames)
    const search = this.#search(answer, asked, frames, (data) => read({ what: ['data'], data }))
    if (asked.time !== undefined)
      return this.#write(answer, findMessageAt(search, asked.time, kept))
    return this.#write(answer, searchTopic(search, part, kept), frames)
  }

  async *#reactions({ reader, to, ts, react = {} }: Answer): Steps {
    const again = await this.#again(() => this.#read(reader, { what: ['react'], react }))
    if (again === undefined) yield [noOwnerMessage(to, ts)]
    else this.writeNow(reader.subscriber, to, ts, again.parts)
  }

  /** Searches all topics of the user, the one with the newest message first. */
  async *#inAll(
    answer: Answer,
    list: ListPart,
    asked: MessageSearch['asked'],
    frames: PageFrames,
  ): Steps {
    const { reader, to, ts, until } = answer
    const { cards, ask, partitions, proxies, debts, distance } = this.#deps
    const { subscriber } = reader
    const { uid } = subscriber
    const payer = payerOf(subscriber)
    debts.charge(payer, list.topics.length * work.question) // for its place in the list
    const items = await inOrder(list, { uid, payer, cards, ask, distance }, until)
    if (items === undefined) return yield [noOwnerMessage(to, ts)]
    const search = this.#search(answer, asked, frames, async (data, topic = reader.topic) => {
      const place = { topic, partition: partitionOf(topic, partitions), asChan: false, subscriber }
      return (await this.#read(place, { what: ['data'], data }, unreadableTopic)) ?? undefined
    })
    const topics = items.map(({ topic }) => topic)
    const deletedFromNow = (topic: TopicName) =>
      proxies.get(topic)?.sessions.get(subscriber.sid)?.deletedFromNow(topic)
    yield* searchTopics(search, uid, topics, deletedFromNow)
  }

  #search(
    { reader, to, ts }: Answer,
    asked: MessageSearch['asked'],
    frames: PageFrames,
    more: MessageSearch['more'],
  ): MessageSearch {
    const payer = payerOf(reader.subscriber)
    const { debts } = this.#deps
    return {
      to,
      ts,
      asked,
      frames,
      batches: this.#deps.distance.batches(1),
      more(data, topic) {
        debts.charge(payer, work.question)
        return more(data, topic)
      },
      charge: (messages, bytes) =>
        debts.charge(payer, messages * work.searched + bytes * work.searchedByte),
    }
  }

  async *#list(answer: Answer, part: ListPart): Steps {
    const { reader, to, ts } = answer
    const { cards, ask, debts, rows, distance } = this.#deps
    const { uid } = reader.subscriber
    const payer = payerOf(reader.subscriber)
    // One question for its place in the list, and one for its row.
    debts.charge(payer, part.topics.length * 2 * work.question)
    const frames = new ListFrames(to, ts)
    // A new owner may not have known yet who is online, and news of it may have been lost.
    const shown = (topic: TopicName, isOnline: boolean) =>
      this.#deps.proxies.get(topic)?.known.shown(uid, isOnline)
    const list = (until: number) =>
      meList(
        neededList(reader.subscriber, part),
        { uid, payer, cards, ask, shown, rows, distance },
        until,
      )
    const steps = this.#lists.inTurn(answer, part.topics.length, list)
    if (!(yield* this.#framed(answer, frames, steps))) return
    yield frames.count === 0 ? [ctrlMessage(to, 204, ts, { what: 'sub' })] : frames.rest()
  }

  /** The `sub` rows of a group, each with the public card of the member. */
  async *#members(answer: Answer, part: MetaPart): Steps {
    const { reader, to, ts, until } = answer
    const frames = new ListFrames(to, ts)
    const payer = payerOf(reader.subscriber)
    const own = (user: UserId) => this.#read(reader, { what: ['sub'], sub: { user } })
    const { cards, debts } = this.#deps
    const fetch = memberRows({ payer, cards, debts, own, ims: part.ims })
    let rest: MetaPart | undefined = part
    while (rest !== undefined) {
      const rows = rest.value as readonly Row[]
      const proxy = this.#deps.proxies.get(reader.topic)
      for (const { user, online } of rows) {
        if (typeof user === 'string') proxy?.shownMember(user as UserId, online === true)
      }
      const steps = this.#deps.rows.inSteps(payer, rows, fetch, rest === part ? until : undefined)
      if (!(yield* this.#framed(answer, frames, steps))) return
      const next: GetQuery['sub'] = rest.next
      if (next === undefined) break
      const more: ReadAnswer | undefined = await this.#again(() =>
        this.#read(reader, { what: ['sub'], sub: next }),
      )
      if (more === undefined) return yield [...frames.rest(true), noOwnerMessage(to, ts)]
      const refusal = refusalIn(more)
      if (refusal !== undefined) return yield [...frames.rest(true), replyMessage(to, refusal, ts)]
      rest = more.parts.find((found): found is MetaPart => found.kind === 'meta')
    }
    yield frames.rest()
  }

  /** Puts rows into messages as they come. False: some did not come, and the list has ended with an error. */
  async *#framed(
    { reader, to, ts }: Answer,
    frames: ListFrames,
    steps: AsyncIterable<Json[] | undefined>,
  ): Steps<boolean> {
    let failed = 0
    for await (const rows of steps) {
      if (rows !== undefined) {
        failed = 0
        yield () => frames.add(readable(reader.subscriber, rows.splice(0)))
      } else if (frames.count === 0 || ++failed === maxTries) {
        yield [...frames.rest(true), noOwnerMessage(to, ts)]
        return false
      } else await this.#pause()
    }
    return true
  }

  /** The `desc` of a p2p topic: the public card of the other user. */
  async #writeDescribed({ reader, to, ts, until }: Answer, part: MetaPart): Promise<void> {
    const payer = payerOf(reader.subscriber)
    const card =
      part.peer === undefined ? null : await this.#deps.cards.card(part.peer, payer, until)
    if (card === undefined) return void reader.subscriber.deliver(noOwnerMessage(to, ts))
    if (card === null) return this.#writePart(reader.subscriber, to, part, ts)
    const value = { ...(part.value as { [key: string]: Json }) }
    if (part.ims === undefined || card.updated > part.ims) putColumns(value, card, shownColumns)
    const updated = value['updated']
    value['updated'] = Math.max(typeof updated === 'number' ? updated : 0, card.updated)
    if (card.seen !== undefined && value['acs'] !== undefined && part.isUnseen !== true) {
      const { when, ua } = card.seen
      if (await this.#seesOthers(reader.subscriber, until)) value['seen'] = { when, ua }
    }
    this.#writePart(reader.subscriber, to, { ...part, value }, ts)
  }

  #writePart(client: Subscriber, to: Addressee, { part, value }: MetaPart, ts: number): void {
    const { debts } = this.#deps
    const began = debts.stopwatch()
    const hasCards = (part === 'desc' || part === 'sub') && to.topic !== 'fnd'
    const message = metaMessage(to, part, hasCards ? readable(client, value) : value, ts)
    // A description may be as large as a page of history.
    debts.charge(payerOf(client), message.json.length * work.byteOut)
    client.deliver(message)
    debts.chargeTime(payerOf(client), began, message.json.length)
  }

  /** False for a user who hides (protocol.md 6.2), and if that cannot be found out in time. */
  async #seesOthers(subscriber: Subscriber, until: number): Promise<boolean> {
    const { uid, sid } = subscriber
    const me = this.#deps.proxies.get(meTopic(uid))
    if (me?.sessions.get(sid)?.live === true) return me.rights.has(uid, P)
    const answer = await this.#deps.ask(uid, { kind: 'row', uid }, until, payerOf(subscriber))
    return (((answer as MeRow | null | undefined)?.acs.want ?? 0) & P) !== 0
  }

  /**
   * Asks until there is an answer. For the rest of a list: a client that has a part of it would take
   * that for all. Undefined after too many attempts.
   */
  async #again<T>(ask: () => Promise<T | null | undefined>): Promise<T | undefined> {
    for (let tries = 0; tries < maxTries; tries++) {
      const answer = await ask()
      if (answer !== null && answer !== undefined) return answer
      await this.#pause()
    }
    return undefined
  }

  /** Asks the topic's owner for more. Null if no answer comes before the deadline. `ifUnreadable`: if a row cannot be read. */
  #read(
    reader: TopicReader,
    query: GetQuery,
    ifUnreadable: ReadAnswer | null = null,
  ): Promise<ReadAnswer | null> {
    return new Promise((took) =>
      readAs(this.#deps.calls, reader, query, usualPage, (answer, why) =>
        took(why === 'internal' ? ifUnreadable : answer),
      ),
    )
  }

  #pause(): Promise<void> {
    return new Promise((resolve) => void this.#deps.timers.after(retryMs, resolve))
  }
}
