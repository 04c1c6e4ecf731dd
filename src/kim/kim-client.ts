import { crc32 } from 'node:zlib'
import { errors } from '../errors.ts'
import type { UserId } from '../ids/user-id.ts'
import type { Cancel } from '../ports.ts'
import type { DataObject, ParsedMessage, Translator } from '../session/client-protocol.ts'
import { isRefusal } from '../session/refusal.ts'
import { attachmentsIn, tryAgainLater } from '../session/translated-client.ts'
import type { Answered, ClientAnswer, TranslatedClient } from '../session/translated-client.ts'
import { Backlog, lightened, wholeData } from './backlog.ts'
import { bodies, decodeBody, encodeBody } from './bodies.ts'
import type { BodyOf, Schema } from './bodies.ts'
import { kimContentOf, kimPublishOf } from './contents.ts'
import { Echoes } from './echoes.ts'
import type { FoundMessage } from './found-messages.ts'
import { Groups } from './groups.ts'
import { KimHistory } from './history.ts'
import { sendTimeOf } from './message-id.ts'
import { ConversionPace } from './conversion-pace.ts'
import { flags, maxLoginBytes, pong, readPacket, statuses, writePacket } from './packets.ts'
import type { Header } from './packets.ts'
import { failed, kimResultOf, loginStatusOf } from './results.ts'
import type { KimClientDeps, KimResult } from './results.ts'
import { accountIn } from './tokens.ts'

/** Entries of a page of an index, about 25 kB: the web SDK gives up a page that is slow. Numbers in one request for contents. */
const maxIndexes = 500
const maxContents = 200
/** What a client has to ask for the next page of its index, ms. Above: it is closed, because live messages wait meanwhile. */
const nextPageMs = 30_000
/** What a replaced client has to close by itself, ms. */
const replacedMs = 2_000
/** How long a session waits for the notice of its own login, ms. Above: that counts as lost. */
const ownNoticeMs = 4_000

/** Turns the packets of a KIM client into requests of its session, and messages into pushes. */
export class KimClient implements Translator {
  readonly #client: TranslatedClient
  readonly #deps: KimClientDeps
  readonly #backlog: Backlog
  readonly #pace: ConversionPace
  readonly #echoes: Echoes
  #state: 'new' | 'joining' | 'open' = 'new'
  #uid = '' as UserId
  #account = ''
  #history: KimHistory | null = null
  #groups: Groups | null = null
  /** What came before the login was answered. */
  #early: ParsedMessage[] = []
  /** Requests are prepared one after the other, so that messages keep their order. */
  #line: Promise<void> = Promise.resolve()
  /** Pushes leave in the order in which the messages came. */
  #pushes: Promise<void> = Promise.resolve()
  /** Not null while the client fetches its index. */
  #held: ParsedMessage[] | null = null
  /** The rest of an index whose first pages were sent. */
  #rest: readonly FoundMessage[] = []
  #lastOfPage = 0n
  #awaitingPage: Cancel | null = null
  /** From then on later logins replace this one, monotonic ms. Null: neither its notice nor the answer has come. */
  #inPlaceAt: number | null = null
  /** The client was told so. */
  #isReplaced = false

  constructor(client: TranslatedClient, deps: KimClientDeps) {
    this.#client = client
    this.#deps = deps
    this.#backlog = new Backlog(client, deps.backlogs)
    this.#pace = new ConversionPace(deps.timers)
    this.#echoes = new Echoes(deps.timers)
  }

  // --- from the client ---

  heard(bytes: Buffer): void {
    const packet = readPacket(bytes)
    if (packet === null) return this.#client.refuse('malformed packet')
    if (packet.kind === 'ping') return this.#client.send(pong)
    if (packet.kind !== 'logic') return
    const { header, body } = packet
    const answer = this.#client.owe(bytes.length)
    if (this.#state === 'new') return this.#logIn(header, body, answer)
    if (this.#state === 'joining') this.#client.pauseUntil(this.#line)
    this.#line = this.#line
      .then(() => this.#serve(header, body, bytes.length, answer))
      .catch(() => this.#answer(header, answer, failed(statuses.failed, 'the server failed')))
  }

  async #serve(header: Header, body: Buffer, size: number, answer: ClientAnswer): Promise<void> {
    await this.#client.paysForRequest(size)
    const { maxPacketBytes } = this.#deps
    if (size > maxPacketBytes) {
      const text = `a packet has at most ${maxPacketBytes} bytes`
      return this.#answer(header, answer, failed(statuses.malformed, text))
    }
    const { command } = header
    if (command === 'chat.user.talk' || command === 'chat.group.talk') {
      return this.#talk(header, body, answer)
    }
    this.#answer(header, answer, await this.#carryOut(command, body))
  }

  #carryOut(command: string, body: Buffer): Promise<KimResult | null> | KimResult | null {
    // Some of these ask topics directly, and not through the session.
    if (!this.#deps.topics.isSure(this.#client.sid)) return kimResultOf(503, false)
    switch (command) {
      case 'chat.talk.ack':
        return this.#with(bodies.ack, body, ({ messageId }) => {
          this.#history?.received(messageId)
          return { status: statuses.ok }
        })
      case 'chat.offline.index':
        return this.#with(bodies.ack, body, ({ messageId }) => this.#index(messageId))
      case 'chat.offline.content':
        return this.#with(bodies.contentsOf, body, ({ messageIds }) => this.#contents(messageIds))
      default: {
        const result = this.#groups?.carryOut(command, body)
        return result ?? failed(statuses.notImplemented, 'not implemented')
      }
    }
  }

  #with<S extends Schema>(
    schema: S,
    body: Buffer,
    run: (read: BodyOf<S>) => Promise<KimResult> | KimResult,
  ): Promise<KimResult> | KimResult {
    const read = decodeBody(schema, body)
    return read === null ? failed(statuses.malformed, 'the body cannot be read') : run(read)
  }

  /** `result` null: no answer. */
  #answer(
    { command, sequence, dest }: Header,
    answer: ClientAnswer,
    result: KimResult | null,
  ): void {
    if (result === null) return answer(null)
    const { status, body = Buffer.alloc(0), sent } = result
    const fields = {
      command,
      channelId: this.#client.sid,
      sequence,
      flag: flags.response,
      status,
      dest,
    }
    // Clients go on without an index, and their next ack would pass over all that they have missed.
    const lacksIndex = command === 'chat.offline.index' && status === statuses.failed
    answer(writePacket(fields, body), lacksIndex ? () => this.#comeAgain('no index now') : sent)
  }

  /** The client logs in again by itself, and fetches its index. */
  #comeAgain(reason: string): void {
    this.#client.refuse(reason, tryAgainLater)
  }

  // --- login ---

  #logIn(header: Header, body: Buffer, answer: ClientAnswer): void {
    this.#state = 'joining'
    const refuse = (status: number, text: string): void => {
      this.#answer(header, answer, failed(status, text))
      this.#client.refuse(text)
    }
    if (header.command !== 'login.signin') return refuse(statuses.wrongCommand, 'log in first')
    const read = body.length > maxLoginBytes ? null : decodeBody(bodies.login, body)
    if (read === null) return refuse(statuses.malformed, 'the body cannot be read')
    // What the client sends without waiting for the answer comes after it.
    this.#line = this.#enter(read.token).then(
      (status) => {
        if (status === statuses.unauthorized) return refuse(status, 'the token is not valid')
        if (status !== statuses.ok) return refuse(status, 'not now')
        const result = { channelId: this.#client.sid, account: this.#account }
        this.#answer(header, answer, { status, body: encodeBody(bodies.loggedIn, result) })
        this.#state = 'open'
        for (const message of this.#early.splice(0)) this.said(this.#backlog.remove(message))
      },
      () => refuse(statuses.failed, 'the server failed'),
    )
  }

  /** Gives the status of the answer. */
  async #enter(token: string): Promise<number> {
    const { tokens, vouching, clock } = this.#deps
    await this.#client.paysForRequest(token.length)
    const account = await accountIn(token, tokens, new Date(clock.now()))
    if (account === null) return statuses.unauthorized
    const { makesAccounts = false, onlyWithoutPassword } = tokens
    const vouched = await vouching.forLogin(account, makesAccounts, { onlyWithoutPassword })
    if (isRefusal(vouched)) return loginStatusOf(errors[vouched.error].ctrl)
    this.#client.request('hi', { ver: '0.25', ua: 'kim' })
    const { code, params } = await this.#client.ask('login', {
      scheme: 'token',
      secret: vouched.token,
    })
    if (code !== 200) return loginStatusOf(code)
    this.#uid = params?.['user'] as UserId
    this.#account = account
    const { code: listed, ts } = await this.#client.ask('sub', { topic: 'me' })
    this.#history = new KimHistory(this.#client, this.#deps, this.#uid, Date.parse(ts))
    this.#groups = new Groups(this.#client, this.#deps, this.#history, this.#uid)
    if (listed >= 300) return loginStatusOf(listed)
    return (await this.#takePlace()) && this.#client.isOpen ? statuses.ok : statuses.failed
  }

  /** Tells earlier logins that they are replaced. False: they may not have heard it. */
  async #takePlace(): Promise<boolean> {
    const { topics, clock } = this.#deps
    const done = await topics.ask(this.#uid, { kind: 'replaces', ua: replaces + this.#client.sid })
    if (this.#inPlaceAt !== null) return true
    // The answer may have overtaken the notice of an earlier login, so only the own notice counts.
    this.#inPlaceAt = clock.monotonic() + ownNoticeMs
    return done === true
  }

  /** Somebody has logged in to the account. Without this notice the client would come back for ever. */
  #replaced(by: string): void {
    const now = this.#deps.clock.monotonic()
    if (by === this.#client.sid) this.#inPlaceAt = now
    else if (this.#inPlaceAt !== null && now >= this.#inPlaceAt && !this.#isReplaced) {
      this.#isReplaced = true
      const body = encodeBody(bodies.replaced, { channelId: this.#client.sid })
      this.#client.send(writePacket({ command: 'login.signin', flag: flags.push }, body))
      this.#deps.timers.after(replacedMs, () => this.#client.refuse('replaced', normalClosure))
    }
  }

  // --- talking ---

  async #talk(header: Header, body: Buffer, answer: ClientAnswer): Promise<void> {
    const read = decodeBody(bodies.talk, body)
    const topic = read === null ? null : await this.#topicOf(header)
    if (read === null || topic === null) {
      const [status, text] =
        read === null
          ? [statuses.malformed, 'the body cannot be read']
          : [statuses.noDestination, 'there is no such account or group, or you are no member']
      return this.#answer(header, answer, failed(status, text))
    }
    const how = header.command === 'chat.user.talk' ? 'join' : 'attach'
    const entered = topic === undefined ? 503 : ((await this.#history?.[how](topic)) ?? 503)
    if (topic === undefined || entered >= 300) {
      return this.#answer(header, answer, kimResultOf(entered, false))
    }
    // Some clients repeat a request with the same sequence. For a minute that is the same message.
    // Others give all their requests one sequence, and each needs its own answer.
    const id = `${this.#client.sid}-kim-${header.sequence}-${crc32(body, crc32(topic))}`
    const answered: Answered = ({ code, params, ts }) => {
      const seq = params?.['seq']
      if (code >= 300 || typeof seq !== 'number') {
        return this.#answer(header, answer, kimResultOf(code, true))
      }
      this.#echoes.when(topic, seq, ts, (sent) => {
        const messageId = (this.#history as KimHistory).idOf({ topic, seq, ts: sent })
        const sendTime = sendTimeOf(Date.parse(sent))
        const talked = encodeBody(bodies.talked, { messageId, sendTime })
        this.#answer(header, answer, { status: statuses.ok, body: talked })
      })
    }
    const files = attachmentsIn(`${read.body} ${read.extra}`)
    this.#client.request('pub', { id, topic, ...kimPublishOf(read) }, answered, files)
  }

  /** The topic by the client's name. Null: there is none for this user; undefined: no answer came. */
  async #topicOf({ command, dest }: Header): Promise<string | null | undefined> {
    if (command === 'chat.user.talk') {
      const uid = await this.#deps.accounts.userOf(dest)
      return uid === this.#uid ? null : uid
    }
    return this.#groups?.own(dest)
  }

  // --- what came while the client was away ---

  async #index(after: bigint): Promise<KimResult> {
    const history = this.#history as KimHistory
    this.#awaitingPage?.()
    if (after > 0n) history.received(after)
    const goesOn = this.#rest.length > 0 || (after > 0n && after === this.#lastOfPage)
    if (!goesOn) {
      this.#held ??= []
      const found = await history.later(after > 0n ? after : 0n)
      if (found === undefined) return unanswered
      this.#rest = found.filter(({ from }) => from !== undefined && from !== this.#uid)
    }
    const page = this.#rest.slice(0, maxIndexes)
    this.#rest = this.#rest.slice(maxIndexes)
    this.#lastOfPage = page.at(-1)?.id ?? 0n
    const senders = page.map(({ from }) => from as UserId)
    const names = await this.#deps.accounts.namesOf(senders, this.#client)
    const indexes = page.map(({ id, topic, from, ts }) => ({
      messageId: id,
      direction: 0,
      sendTime: sendTimeOf(Date.parse(ts)),
      accountB: names.get(from as UserId) ?? '',
      group: topic.startsWith('usr') ? '' : topic,
    }))
    const body = encodeBody(bodies.indexes, { indexes })
    const sent = (): void => (page.length === 0 ? this.#release() : this.#awaitNextPage())
    return { status: statuses.ok, body, sent }
  }

  /** A client for which a page came too late has given up its index, and would get no message any more. */
  #awaitNextPage(): void {
    this.#awaitingPage?.()
    if (this.#held === null) return
    this.#awaitingPage = this.#deps.timers.after(nextPageMs, () =>
      this.#comeAgain('ask for pages of the index until one is empty'),
    )
  }

  /** The client has fetched its index. What came meanwhile follows, unless it stands there. */
  #release(): void {
    this.#awaitingPage?.()
    const held = this.#held ?? []
    this.#held = null
    for (const message of held) this.#push(this.#backlog.remove(message))
  }

  async #contents(ids: readonly bigint[]): Promise<KimResult> {
    if (ids.length === 0 || ids.length > maxContents) {
      return failed(statuses.malformed, `name 1 to ${maxContents} messages`)
    }
    const contents = await (this.#history as KimHistory).contents(ids)
    if (contents === undefined) return unanswered
    return { status: statuses.ok, body: encodeBody(bodies.contents, { contents }) }
  }

  // --- from the session ---

  said(message: ParsedMessage): void {
    const { data, pres, ctrl } = message.value
    // Others tell the names of their programs, too, and may choose them.
    if (pres?.what === 'ua' && pres.src === this.#uid && pres.ua?.startsWith(replaces)) {
      return this.#replaced(pres.ua.slice(replaces.length))
    }
    if (this.#state !== 'open') return void this.#early.push(this.#backlog.add(message))
    if (data !== undefined) this.#take(message, data)
    else if (pres?.topic === 'me' && pres.what === 'msg' && pres.src !== undefined) {
      void this.#history?.missed(pres.src, pres.seq ?? 1)
    } else if (pres?.topic === 'me' && pres.what === 'acs' && pres.src?.startsWith('grp')) {
      if (pres.tgt !== undefined) return // the rights of somebody else
      this.#pushes = (this.#groups as Groups).welcome(pres.src, this.#pushes)
    } else if (ctrl?.code === 205 && ctrl.topic !== undefined) {
      this.#history?.left(ctrl.topic)
    }
  }

  /** The timer would keep the index and the messages that wait in memory. */
  closed(): void {
    this.#awaitingPage?.()
    this.#backlog.close()
    // The socket of a client that takes nothing stays for a while, and with it this object.
    this.#early = []
    this.#held &&= []
  }

  #take(message: ParsedMessage, data: DataObject): void {
    if (this.#history?.takes(data, message.weight, message.json.length) === true) return
    if (data.from === this.#uid) return this.#echoes.came(data)
    if (this.#held === null) return this.#push(lightened(message))
    this.#held.push(this.#backlog.add(lightened(message)))
  }

  #push(message: ParsedMessage): void {
    const data = message.value.data as DataObject
    const { topic, from, ts } = data
    const history = this.#history as KimHistory
    const id = history.idOf(data)
    if (from === undefined || history.knows(id) || history.isPassed(id, data)) return
    history.note(data)
    this.#backlog.add(message)
    this.#pushes = this.#pushes.then(async () => {
      if (!this.#client.isOpen) return
      const isGroup = !topic.startsWith('usr')
      const sender = await this.#deps.accounts.nameOf(from as UserId)
      await this.#pace.before(data)
      this.#backlog.remove(message)
      const command = isGroup ? 'chat.group.talk' : 'chat.user.talk'
      const dest = isGroup ? topic : this.#account
      this.#client.sendShared(message, `kim ${dest} ${sender}`, () => {
        const sendTime = sendTimeOf(Date.parse(ts))
        const body = { messageId: id, ...kimContentOf(wholeData(message)), sender, sendTime }
        return writePacket({ command, flag: flags.push, dest }, encodeBody(bodies.push, body))
      })
    })
  }
}

/** Begins the name of a program by which a KIM session says that it replaces others. */
const replaces = 'kim '
const unanswered = failed(statuses.failed, 'a part of the cluster does not answer')
/** RFC 6455, 7.4.1. */
const normalClosure = 1000
