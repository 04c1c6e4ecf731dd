import type { MeRow } from '../chat/ask.ts'
import { nullIfUnreadable } from '../edge/topics.ts'
import { errors } from '../errors.ts'
import { clientTopicName, kindOf, resolveTopic } from '../ids/topic-name.ts'
import type { TopicName } from '../ids/topic-name.ts'
import type { UserId } from '../ids/user-id.ts'
import type { CtrlObject, DataObject, ProtocolServices } from '../session/client-protocol.ts'
import { askAgain, isPassing, liveCursor } from '../session/translated-client.ts'
import type { TranslatedClient } from '../session/translated-client.ts'
import { AwaitedStreams } from './awaited-streams.ts'
import { Beginnings } from './beginnings.ts'
import { ChatsInTurns } from './chats-in-turns.ts'
import type { IndexPage } from './chats-in-turns.ts'
import { cutTo, kimContentOf } from './contents.ts'
import type { KimContent } from './contents.ts'
import { maxFound, maxOfChat } from './found-messages.ts'
import type { FoundMessage } from './found-messages.ts'
import { countUpTo, messageIdOf, timeIn } from './message-id.ts'
import { ConversionPace } from './conversion-pace.ts'
import { PageReader, pageSize } from './page-reader.ts'
import { Stream } from './stream.ts'

/** Chats whose rows are asked for at the same time. */
const rowsAtOnce = 16
/** Numbers of messages that are remembered for one client. Above: the first ones are looked up again. */
const maxKnown = maxFound
/** Characters of contents that are asked for together. Above: long ones are cut to an equal share, which is never below 5,000. */
const maxContentsLength = 1_000_000
/** A client that never had anything gets what came since then, ms. */
const firstMs = 15 * 86_400_000

/** Where a message is: the topic by the client's name, and its number there. */
interface Place {
  readonly topic: string
  readonly seq: number
}

/** Finds messages by KIM's numbers, in all chats of one user, as the user may read them. */
export class KimHistory {
  readonly #client: TranslatedClient
  readonly #services: ProtocolServices
  readonly #uid: UserId
  readonly #known = new Map<bigint, Place>()
  /** The known numbers that no acknowledgement has covered, rising. */
  readonly #unmarked: bigint[] = []
  /** Nothing is kept of other topics: a client may name any number of them. */
  readonly #streams = new Map<string, Stream>()
  readonly #awaited: AwaitedStreams
  readonly #beginnings: Beginnings
  readonly #pages: PageReader

  /** `loggedInAt`: by the clock of an owner, ms. */
  constructor(client: TranslatedClient, services: ProtocolServices, uid: UserId, loggedInAt = 0) {
    this.#uid = uid
    this.#beginnings = new Beginnings(loggedInAt)
    this.#awaited = new AwaitedStreams(client, services.timers)
    this.#pages = new PageReader(client, services.timers)
    this.#client = client
    this.#services = services
  }

  /** A message came. True if it is no push: it belongs to a page that is being read, or is old. The others: as for the page. */
  takes(data: DataObject, weight = 0, length = 0): boolean {
    if (this.#pages.takes(data, weight, length)) return true
    const { topic, seq, ts } = data
    const stream = this.#streams.get(topic)
    if (stream === undefined) return false
    stream.last = seq
    const { old } = stream
    return old !== null && seq <= old.upTo && Date.parse(ts) < old.before
  }

  isAttached(topic: string): boolean {
    return this.#streams.has(topic)
  }

  /** The session has made a group, and is attached to it. */
  made(topic: string): void {
    this.#streams.set(topic, new Stream())
  }

  /** The session is no longer attached to the topic. */
  left(topic: string): void {
    this.#streams.delete(topic)
  }

  knows(id: bigint): boolean {
    return this.#known.has(id)
  }

  /** The client has said with its index that it needs this message no more. */
  isPassed(id: bigint, { topic, seq }: DataObject): boolean {
    const resolved = resolveTopic(topic, this.#uid)
    return 'name' in resolved && this.#beginnings.isPassed(resolved.name, seq, id)
  }

  /** A chat of two people has another name for each of them, and one number for each message. */
  idOf({ topic, seq, ts }: Pick<DataObject, 'topic' | 'seq' | 'ts'>): bigint {
    const resolved = resolveTopic(topic, this.#uid)
    return messageIdOf('name' in resolved ? resolved.name : topic, seq, Date.parse(ts))
  }

  /** Remembers where the message is, and returns its number. */
  note({ topic, seq, ts }: Pick<DataObject, 'topic' | 'seq' | 'ts'>): bigint {
    const id = this.idOf({ topic, seq, ts })
    if (!this.#known.has(id)) this.#unmarked.splice(countUpTo(this.#unmarked, id), 0, id)
    this.#known.set(id, { topic, seq })
    if (this.#known.size > maxKnown) {
      const [first] = this.#known.keys()
      this.#known.delete(first as bigint)
      const at = countUpTo(this.#unmarked, first as bigint) - 1
      if (this.#unmarked[at] === first) this.#unmarked.splice(at, 1)
    }
    return id
  }

  /** The client has everything up to this message, in all chats. */
  received(upTo: bigint): void {
    const marks = new Map<string, number>()
    for (const id of this.#unmarked.splice(0, countUpTo(this.#unmarked, upTo))) {
      const { topic, seq } = this.#known.get(id) as Place
      if (seq > (marks.get(topic) ?? 0)) marks.set(topic, seq)
    }
    for (const [topic, seq] of marks) {
      const stream = this.#streams.get(topic)
      if (seq <= (stream?.received ?? 0)) continue
      if (stream !== undefined) stream.received = seq
      this.#client.request('note', { topic, what: 'recv', seq })
    }
  }

  /**
   * Attaches to a topic in which the user is, and gives the code of the answer. The stream begins with what came since the
   * login, and at the latest behind `cursor`.
   */
  attach(topic: string, cursor = liveCursor): Promise<number> {
    return this.#entering(topic) ?? this.#begin(topic, this.#cursorOf(topic, cursor), true)
  }

  /** The same for what the user asks for: it makes them a member, and lifts their own block. */
  async join(topic: string): Promise<number> {
    const isIn = this.isAttached(topic) && ((await this.#entering(topic)) ?? 200) < 300
    return isIn ? 200 : this.#begin(topic, this.#cursorOf(topic, liveCursor), false)
  }

  /** Undefined: the session is not attached, and has not asked for that. */
  #entering(topic: string): Promise<number> | undefined {
    return this.#streams.get(topic)?.entered
  }

  #begin(
    topic: string,
    asked: Promise<number | undefined> | number,
    attachOnly: boolean,
  ): Promise<number> {
    const stream = new Stream()
    this.#streams.set(topic, stream)
    const enter = async (): Promise<number> => {
      const cursor = await asked
      if (cursor === undefined) return errors['no-owner'].ctrl
      const { code, params } = await this.#enter(topic, cursor, attachOnly)
      stream.begins = Math.min(cursor, Number(params?.['seq'] ?? 0))
      if (code < 300 && cursor === liveCursor) await this.#lookBack(topic, stream)
      return code
    }
    stream.entered = enter().then((code) => {
      if (code >= 300 && this.#streams.get(topic) === stream) this.left(topic)
      return code
    })
    return stream.entered
  }

  /** The user was no member when the topic was asked. Somebody may have let them in since, and written: news of that can be lost. */
  async #lookBack(topic: string, stream: Stream): Promise<void> {
    if (stream.begins === 0 || this.#streams.get(topic) !== stream) return
    const cursor = await this.#cursorOf(topic, stream.begins)
    if (cursor === undefined)
      askAgain(this.#client, this.#services.timers, () => void this.#lookBack(topic, stream))
    else if (cursor < stream.begins) void this.missed(topic, cursor + 1)
  }

  /** Behind which message a stream begins, `latest` at most. Undefined: no answer came. */
  async #cursorOf(topic: string, latest: number): Promise<number | undefined> {
    const resolved = resolveTopic(topic, this.#uid)
    if (!('name' in resolved)) return latest
    await this.#client.paysForQuestions(1)
    const ask = { kind: 'row', uid: this.#uid, maxMissed: maxOfChat, bare: true } as const
    const row = (await this.#services.topics.ask(resolved.name, ask)) as MeRow | null | undefined
    if (row === undefined) return undefined
    if (row === null || row.visits === true) return latest
    const { cursor, old } = this.#beginnings.of(resolved.name, row, latest)
    const stream = this.#streams.get(topic)
    if (stream !== undefined) stream.old = old
    return cursor
  }

  /** There was a message in a topic while the session was not attached to it. The stream begins with that, or earlier. */
  async missed(topic: string, seq: number): Promise<void> {
    if (this.#awaited.covers(topic, seq)) return
    const stream = this.#streams.get(topic)
    if (stream === undefined) {
      if (isPassing(await this.attach(topic, seq - 1))) this.#again(topic, seq)
      return
    }
    // The session may have been about to attach, and then its stream begins too late.
    await stream.entered
    if (this.#streams.get(topic) !== stream) return this.missed(topic, seq) // that has failed
    const { begins } = stream
    if (seq > begins) return
    stream.begins = seq - 1
    const { code } = await this.#enter(topic, seq - 1, true)
    if (!isPassing(code)) return
    stream.begins = begins
    this.#again(topic, seq)
  }

  /** The owner does not answer now. */
  #again(topic: string, seq: number): void {
    this.#awaited.add(topic, seq, (first) => void this.missed(topic, first))
  }

  #enter(topic: string, cursor: number, attachOnly: boolean): Promise<CtrlObject> {
    return new Promise((resolve) =>
      this.#client.request('sub', { topic }, resolve, { cursor, attachOnly }),
    )
  }

  /**
   * All messages later than `id`, in their order; with 0, those that none of the user's devices has had. Undefined if
   * somebody does not answer. What is found is not pushed any more. So `isIndex` false leaves out what streams have yet to bring.
   */
  async later(id: bigint, isIndex = true): Promise<FoundMessage[] | undefined> {
    const uid = this.#uid
    await this.#client.paysForQuestions(1)
    const list = await this.#services.topics.ask(uid, { kind: 'list' })
    if (!Array.isArray(list)) return undefined
    const topics = (list as TopicName[]).filter((topic) => ['p2p', 'grp'].includes(kindOf(topic)))
    const since = id > 0n ? timeIn(id) : this.#services.clock.now() - firstMs
    if (isIndex) this.#beginnings.listed(topics, since, id)
    const ask = { kind: 'row', uid, maxMissed: maxOfChat, bare: true } as const
    const chats = new ChatsInTurns((topic, low, end) =>
      this.#page(topic, { low, end, since, after: id }),
    )
    for (let at = 0; at < topics.length; at += rowsAtOnce) {
      const some = topics.slice(at, at + rowsAtOnce)
      await this.#client.paysForQuestions(some.length)
      const answers = await Promise.all(some.map((it) => this.#services.topics.order(it, ask)))
      const rows = answers.map(nullIfUnreadable)
      for (const [i, answer] of rows.entries()) {
        if (answer === undefined) return undefined
        const row = answer as MeRow | null
        if (isIndex) this.#beginnings.reached(some[i] as TopicName, row?.seq ?? 0)
        if (row === null || row.touched < since) continue
        const low = id > 0n ? 1 : (row.missedAfter ?? row.recv) + 1
        const topic = clientTopicName(some[i] as TopicName, uid, row.chan === true)
        const high = isIndex ? row.seq : await this.#placeIn(topic)
        if (high === undefined) return undefined
        if (high < low) continue
        const code = await this.#pages.patiently(
          () => this.#entering(topic) ?? this.#begin(topic, high, true),
        )
        if (code >= 500 || (code < 300 && !(await chats.begin(topic, low, high)))) return undefined
      }
    }
    const all = await chats.finish()
    for (const message of all ?? []) this.note(message)
    return all
  }

  /**
   * One for each number, in the order of the request: the web SDK goes by the position. Empty for what is gone. Undefined
   * if somebody does not answer.
   */
  async contents(
    ids: readonly bigint[],
  ): Promise<(KimContent & { messageId: bigint })[] | undefined> {
    const most = maxContentsLength / ids.length
    const found = await this.#named(ids, most)
    if (found === undefined) return undefined
    const pace = new ConversionPace(this.#services.timers)
    const contents = new Map<bigint, KimContent>()
    for (const [id, data] of found) {
      await pace.before(data)
      contents.set(id, cutTo(most, kimContentOf(data)))
    }
    return ids.map((messageId) => ({ messageId, ...(contents.get(messageId) ?? empty) }))
  }

  /** The messages with these numbers, but for those that are gone, or not for this user. */
  async #named(
    ids: readonly bigint[],
    length: number,
  ): Promise<Map<bigint, DataObject> | undefined> {
    const unknown = ids.filter((id) => id > 0n && !this.#known.has(id))
    // An earlier connection had them. Whatever came since the first of them is looked at once.
    const first = unknown.reduce((a, b) => (b < a ? b : a), unknown[0] ?? 0n)
    if (unknown.length > 0 && (await this.later(first - 1n, false)) === undefined) return undefined
    const wanted = new Map<string, number[]>()
    for (const id of ids) {
      const place = this.#known.get(id)
      if (place === undefined) continue
      const seqs = wanted.get(place.topic)
      if (seqs === undefined) wanted.set(place.topic, [place.seq])
      else seqs.push(place.seq)
    }
    const found = new Map<bigint, DataObject>()
    for (const [topic, seqs] of wanted) {
      if ((await this.#pages.patiently(() => this.attach(topic))) >= 500) return undefined
      for (let at = 0; at < seqs.length; at += pageSize) {
        const some = new Set(seqs.slice(at, at + pageSize))
        const ranges = [...some].toSorted((a, b) => a - b).map((low) => ({ low }))
        const query = { ranges, limit: pageSize }
        const page = await this.#pages.read(topic, query, (seq) => some.has(seq), length)
        if (page === undefined) return undefined
        for (const data of page.all) found.set(this.note(data), data)
      }
    }
    return found
  }

  /** The message behind which the stream of the topic goes on. Undefined: no answer came. */
  async #placeIn(topic: string): Promise<number | undefined> {
    const code = await this.#pages.patiently(() => this.attach(topic))
    if (code >= 300) return code >= 500 ? undefined : 0
    const stream = this.#streams.get(topic)
    return stream === undefined ? 0 : Math.max(stream.begins, stream.last)
  }

  /** The newest messages of a chat from `low` on and below `end`, as far as they came at `since` or later, and behind `after`. */
  async #page(
    topic: string,
    { low, end, since, after }: Record<'low' | 'end' | 'since', number> & { after: bigint },
  ): Promise<IndexPage | undefined> {
    const query = { since: low, before: end, limit: pageSize }
    const page = await this.#pages.read(topic, query, (seq) => seq >= low && seq < end)
    if (page === undefined) return undefined
    const late = page.all.filter(({ ts }) => Date.parse(ts) >= since)
    const messages = late
      .map(({ seq, ts, from }) => ({ id: this.idOf({ topic, seq, ts }), topic, seq, ts, from }))
      .filter(({ id }) => id > after)
    const before = late.length < page.all.length ? 0 : (late.at(-1)?.seq ?? 0)
    return { messages, length: page.length, before }
  }
}

const empty = { type: 0, body: '', extra: '' }
