import { modeText } from '../chat/access-mode.ts'
import type { EntityRequest, EntityResponse, FoundRow } from '../chat/ask.ts'
import { pickColumns, shownColumns } from '../chat/columns.ts'
import type { Command, GetQuery, Json, SessionId } from '../chat/command.ts'
import { jsonBytes } from '../chat/json-merge.ts'
import { candidates, findHits, isHit, rankHits } from '../chat/rank.ts'
import type { Hit } from '../chat/rank.ts'
import { parseSearch, tagsInQuery, uniqueTag } from '../chat/search-query.ts'
import type { SearchQuery } from '../chat/search-query.ts'
import { withNameOnly } from '../chat/short-card.ts'
import { clientTopicName, kindOf } from '../ids/topic-name.ts'
import type { TopicName } from '../ids/topic-name.ts'
import type { UserId } from '../ids/user-id.ts'
import { limits } from '../limits.ts'
import type { Clock, Logger, Timers } from '../ports.ts'
import type { AskEntity } from './cards.ts'
import { FairPlaces } from './fair-places.ts'
import type { KeptPages } from './kept-pages.ts'
import { ListFrames } from './list-frames.ts'
import { largeRowBytes } from './list-rows.ts'
import type { ListRows } from './list-rows.ts'
import { readableHit } from './phone-apps.ts'
import type { Addressee } from './render.ts'
import { ctrlMessage, errorMessage, metaMessage } from './render.ts'
import { SearchTexts } from './search-texts.ts'
import type { ServerMessage } from './server-message.ts'
import { holderOfTag } from './tag-holder.ts'
import type { Subscriber, TopicRequest } from './topics.ts'
import { work } from './work-debts.ts'
import type { WorkDebts } from './work-debts.ts'

/** Questions of one search that are open at the same time. */
const questionsAtOnce = 64
/** Searches of one user that run at the same time. Each holds its hits and its answer. Above: they wait, until their deadline. */
const searchesAtOnce = 4
/**
 * Bytes of the rows in one answer. Above: further hits are left out. They cannot come in a second
 * message, because stock clients then forget those of the first.
 */
const answerBytes = 512 * 1024
/** Bytes of those rows that have their whole cards. Above: further hits have only their names, so that a large card hides nobody. */
const cardsBytes = answerBytes / 2
/** So long may a search wait for its user's debt on top of its deadline, ms. Above: 503. */
const maxPayingMs = 20_000

type ShownRow = { readonly [key: string]: Json }

/** When the questions of a search are given up, monotonic ms. Waits for a debt put that off, up to `latest`. */
interface SearchTime {
  until: number
  readonly latest: number
}

export interface SearchesDeps {
  readonly ask: AskEntity
  /** For the rows of hits: one that cannot be read is left out. */
  readonly askIfReadable: AskEntity
  readonly clock: Clock
  readonly timers: Timers
  readonly logger: Logger
  readonly debts: WorkDebts
  readonly rows: ListRows
  readonly pages: KeptPages
  /** Carries out a request that has nothing of a search in it. */
  pass(from: Subscriber, request: TopicRequest, done: () => void): void
  isAttached(sid: SessionId, topic: TopicName): boolean
}

/**
 * Searches that sessions make on `fnd` (protocol.md 8.8). The search text of a session is kept only
 * here. A stored text belongs to the user's `fnd` entity. The entity of a tag knows who has it, and
 * the users and topics found give their own public cards.
 */
export class Searches {
  readonly #ask: AskEntity
  readonly #askIfReadable: AskEntity
  readonly #clock: Clock
  readonly #timers: Timers
  readonly #logger: Logger
  readonly #debts: WorkDebts
  readonly #rows: ListRows
  readonly #pages: KeptPages
  readonly #hub: Pick<SearchesDeps, 'pass' | 'isAttached'>
  readonly #texts: SearchTexts
  /** Users share none: a search keeps its place while it waits for a debt or a lost owner. */
  readonly #places = new FairPlaces({ inAll: Infinity, forOne: searchesAtOnce })

  constructor(deps: SearchesDeps) {
    this.#ask = deps.ask
    this.#askIfReadable = deps.askIfReadable
    this.#clock = deps.clock
    this.#timers = deps.timers
    this.#logger = deps.logger
    this.#debts = deps.debts
    this.#rows = deps.rows
    this.#pages = deps.pages
    this.#texts = new SearchTexts(deps.pages)
    this.#hub = deps
  }

  /** True if a request to `fnd` is a search, or a part of it is. Others go to the user's `fnd` entity. */
  takes({ command }: TopicRequest): boolean {
    return textOf(command) !== undefined || wordsOf(command).some(isSearchWord)
  }

  /** The entity answers its part of the request first. */
  request(from: Subscriber, request: TopicRequest, done: () => void): void {
    const { command, id, said, topic } = request
    const to: Addressee = { id, topic: said }
    const text = textOf(command)
    if (text !== undefined && !this.#texts.set(from, text)) {
      from.deliver(errorMessage(to, 'queue-full', this.#clock.now()))
      return done()
    }
    const search = (): void => {
      if (command.kind === 'sub' && !this.#hub.isAttached(from.sid, topic)) return done()
      this.#get(from, request, to).then(done, (error: unknown) => {
        this.#logger.error({ error: String(error) }, 'a search failed')
        from.deliver(errorMessage(to, 'internal', this.#clock.now()))
        done()
      })
    }
    const rest = forEntity(command)
    if (rest !== undefined) return this.#hub.pass(from, { ...request, command: rest }, search)
    if (text === undefined) return search()
    from.deliver(ctrlMessage(to, 200, this.#clock.now()))
    done()
  }

  /** The session is gone, or has left `fnd`. */
  forget(sid: SessionId): void {
    this.#texts.forget(sid)
  }

  async #get(from: Subscriber, request: TopicRequest, to: Addressee): Promise<void> {
    const words = wordsOf(request.command)
    if (words.includes('sub')) await this.#search(from, request, to)
    if (words.includes('tags')) await this.#holder(from, to)
  }

  async #search(from: Subscriber, request: TopicRequest, to: Addressee): Promise<void> {
    const until = this.#clock.monotonic() + limits.requestDeadlineMs
    const time = { until, latest: until + maxPayingMs }
    const text =
      this.#texts.get(from.sid) ??
      (await this.#ask(request.topic, { kind: 'search-text' }, until, from.uid))
    if (text === undefined) return this.#unreachable(from, to)
    const query = typeof text === 'string' ? this.#read(from, text, parseSearch) : null
    if (query === null) return this.#nothing(from, to, 'sub')
    const hasPlace = await this.#places.enterWithin(
      from.uid,
      limits.requestDeadlineMs,
      this.#timers,
    )
    if (!hasPlace) return void from.deliver(errorMessage(to, 'queue-full', this.#clock.now()))
    const answer = await this.#find(from, query, to, time).finally(() =>
      this.#places.leave(from.uid),
    )
    if (answer === undefined) return this.#unreachable(from, to)
    if (answer === null) return this.#nothing(from, to, 'sub')
    this.#debts.charge(from.uid, answer.json.length * work.byteOut)
    from.deliver(answer)
  }

  /** Null: nothing was found. Undefined if an answer is missing. */
  async #find(
    from: Subscriber,
    query: SearchQuery,
    to: Addressee,
    time: SearchTime,
  ): Promise<ServerMessage | null | undefined> {
    const carriers = await this.#carriers(from, query, time)
    if (carriers === undefined) return undefined
    const hits = findHits(query, carriers).filter(({ topic }) => topic !== (from.uid as string))
    const ranked = await this.#ranked(from, rankHits(hits).slice(0, limits.maxListRows), time)
    return ranked && this.#answer(from, query, ranked, to, time)
  }

  /** A long text is sent once, and read again for each short request that follows. */
  #read<T>({ uid }: Subscriber, text: string, parse: (text: string) => T): T {
    const began = this.#debts.stopwatch()
    const read = parse(text)
    this.#debts.chargeTime(uid, began, text.length)
    return read
  }

  /**
   * Who has the tags of a query. A common tag names only some of its carriers, so it is also asked about those of the
   * rarer ones. Undefined if an answer is missing.
   */
  async #carriers(
    from: Subscriber,
    query: SearchQuery,
    time: SearchTime,
  ): Promise<Map<string, TopicName[]> | undefined> {
    const find = { kind: 'tag-find', limit: limits.maxListRows } as const
    const carriers = new Map<string, TopicName[]>()
    const collect = async (tags: readonly string[], request: EntityRequest): Promise<boolean> => {
      const found = await this.#each(from, tags, questionsAtOnce, time, (tag) =>
        this.#ask(`tag:${tag}`, request, time.until, from.uid),
      )
      for (const [i, tag] of tags.entries())
        carriers.set(tag, (carriers.get(tag) ?? []).concat((found?.[i] ?? []) as TopicName[]))
      return found !== undefined
    }
    const tags = tagsInQuery(query)
    if (!(await collect(tags, find))) return undefined
    const common = tags.filter((tag) => carriers.get(tag)?.length === find.limit)
    if (common.length === 0) return carriers
    const among = candidates(query, carriers, find.limit)
    return (await collect(common, { ...find, among })) ? carriers : undefined
  }

  /** Finds who holds one complete tag. Of those who share one, the first. */
  async #holder(from: Subscriber, to: Addressee): Promise<void> {
    const tag = this.#read(from, this.#texts.get(from.sid) ?? '', uniqueTag)
    if (tag === null) return this.#nothing(from, to, 'tags')
    const holder = await holderOfTag(tag, from, {
      ask: this.#ask,
      clock: this.#clock,
      debts: this.#debts,
    })
    if (holder === undefined) return this.#unreachable(from, to)
    if (holder === null) return this.#nothing(from, to, 'tags')
    from.deliver(metaMessage(to, 'tags', [holder], this.#clock.now()))
  }

  /** The best hits first. Only groups must be asked for that: they are ranked by their size, too. */
  async #ranked(
    from: Subscriber,
    hits: readonly Hit[],
    time: SearchTime,
  ): Promise<Hit[] | undefined> {
    const { uid, level } = from
    const groups = hits.filter(({ topic }) => kindOf(topic) !== 'me')
    const found = await this.#each(from, groups, questionsAtOnce, time, ({ topic }) =>
      this.#askIfReadable(topic, { kind: 'found-row', uid, level, brief: true }, time.until, uid),
    )
    if (found === undefined) return undefined
    const sizes = new Map(
      groups.map(({ topic }, i) => [topic, (found[i] as FoundRow | null)?.subcnt]),
    )
    return rankHits(hits.map((hit) => ({ ...hit, subcnt: sizes.get(hit.topic) })))
  }

  /** One message with as many of the hits as it may hold, or as have room to wait for further ones. Null if there are none to be seen. */
  async #answer(
    from: Subscriber,
    query: SearchQuery,
    hits: readonly Hit[],
    to: Addressee,
    time: SearchTime,
  ): Promise<ServerMessage | null | undefined> {
    const { uid, level } = from
    const frames = new ListFrames(to, this.#clock.now(), answerBytes)
    let hasRoom = true
    const fetch = async ({ topic, matched }: Hit) => {
      // A question that is asked has its whole time: nobody would be charged for a row that comes late.
      if (this.#clock.monotonic() >= time.until) return undefined
      this.#debts.charge(uid, work.question)
      const question = { kind: 'found-row', uid, level, matched, nameOnly: !hasRoom } as const
      const row = await this.#askIfReadable(topic, question, undefined, uid)
      if (row === undefined) return undefined
      if (row === null) return []
      const hit = { topic, matched: (row as FoundRow).matched ?? matched }
      return isHit(query, hit.matched) ? [shownRow(hit, row as FoundRow, uid)] : []
    }
    let giveBack: (() => void) | null = null
    try {
      await this.#paid(uid, time)
      for await (const rows of this.#rows.inSteps(uid, hits, fetch)) {
        if (rows === undefined) return undefined
        const [full] = (rows.splice(0) as ShownRow[]).flatMap((row) => {
          hasRoom &&= frames.bytes + jsonBytes(row) <= cardsBytes
          return frames.add([readableHit(from, hasRoom ? row : withNameOnly(row))])
        })
        if (full !== undefined) return full
        if (frames.bytes > largeRowBytes) {
          giveBack?.()
          giveBack = this.#pages.keep(uid, 2 * frames.bytes) // a character may take two bytes
          if (giveBack === null) break
        }
        await this.#paid(uid, time)
      }
      return frames.rest()[0] ?? null
    } finally {
      giveBack?.()
    }
  }

  async #paid(uid: UserId, time: SearchTime): Promise<void> {
    const began = this.#clock.monotonic()
    await this.#debts.paid(uid)
    time.until = Math.min(time.until + this.#clock.monotonic() - began, time.latest)
  }

  /**
   * Asks a question about each item, a few at a time. The user is charged for them, and waits
   * before each few while in debt. Undefined if an answer is missing.
   */
  async #each<T>(
    { uid }: Subscriber,
    items: readonly T[],
    atOnce: number,
    time: SearchTime,
    ask: (item: T) => Promise<EntityResponse | undefined>,
  ): Promise<EntityResponse[] | undefined> {
    const answers: EntityResponse[] = []
    for (let at = 0; at < items.length; at += atOnce) {
      await this.#paid(uid, time)
      const some = items.slice(at, at + atOnce)
      this.#debts.charge(uid, some.length * work.question)
      for (const answer of await Promise.all(some.map(ask))) {
        if (answer === undefined) return undefined
        answers.push(answer)
      }
    }
    return answers
  }

  #nothing(from: Subscriber, to: Addressee, what: string): void {
    from.deliver(ctrlMessage(to, 204, this.#clock.now(), { what }))
  }

  #unreachable(from: Subscriber, to: Addressee): void {
    from.deliver(errorMessage(to, 'no-owner', this.#clock.now()))
  }
}

function shownRow({ topic, matched }: Hit, row: FoundRow, uid: UserId): ShownRow {
  const name = kindOf(topic) === 'me' ? topic : clientTopicName(topic, uid, row.chan === true)
  return {
    topic: name as string,
    updated: row.updated,
    acs: { mode: modeText(row.mode) },
    private: [...matched],
    ...pickColumns(row, shownColumns),
    ...(row.subcnt === undefined || row.subcnt === 0 ? {} : { subcnt: row.subcnt }),
  }
}

/** The search text that a session sets for itself. */
function textOf(command: Command): string | undefined {
  if (command.kind !== 'set') return undefined
  const text = command.desc?.public
  return typeof text === 'string' ? text : undefined
}

function wordsOf(command: Command): GetQuery['what'] {
  if (command.kind === 'get') return command.query.what
  return command.kind === 'sub' ? (command.get?.what ?? []) : []
}

function isSearchWord(word: string): boolean {
  return word === 'sub' || word === 'tags'
}

/** What is left of a request without the search. Undefined: nothing. */
function forEntity(command: Command): Command | undefined {
  const what = wordsOf(command).filter((word) => !isSearchWord(word))
  if (command.kind === 'sub') return { ...command, get: { what } }
  if (command.kind === 'get') return what.length === 0 ? undefined : { ...command, query: { what } }
  if (command.kind !== 'set' || command.desc?.private === undefined) return undefined
  return { ...command, desc: { private: command.desc.private } }
}
