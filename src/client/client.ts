import { Collector } from './collector.ts'
import type { HistoryQuery } from './collector.ts'
import { answersToGet, answersToSet, type ExpectedAnswers } from './expected-answers.ts'
import { Feeds } from './feeds.ts'
import { Finds, foundInAll, foundInTopic, searchTimeoutMs } from './found.ts'
import type { FoundInAll, FoundInTopic, SearchAnswer } from './found.ts'
import { guarded } from './guarded.ts'
import type { ClientEvents, ClientOptions, PublishOptions, SignUp } from './client-options.ts'
import { LiveSession, type RequestOptions } from './live-session.ts'
import { ifKnown, notSent, unfit, type CallOutcome } from './outcome.ts'
import { secretFields, type GetRequest } from './protocol.ts'
import type { Ctrl, Data, Info, Meta, Pres, Secret, ServerObject, RequestVerb } from './protocol.ts'
import type { RequestAnswer } from './requests.ts'
import { Subscription, type SubscribeOptions } from './subscription.ts'
import { scheduledFrom, scheduleMessage } from './scheduled.ts'
import type { WaitingMessage, ScheduleOptions } from './scheduled.ts'
import { untilDecided } from './until-known.ts'
import { realClientDeps, type ClientDeps } from './client-deps.ts'

export { MessageList, type ShownMessages } from './message-list.ts'
export type { ShownMessage } from './versions.ts'
export { Publisher } from './publisher.ts'
export { newProducer } from './until-known.ts'
export { textOf } from './text.ts'
export type { CallOutcome, RequestAnswer, RequestOptions, Subscription, SubscribeOptions }
export type { Ctrl, Data, GetRequest, HistoryQuery, Info, Meta, Pres }
export type { ClientEvents, ClientOptions, PublishOptions, SignUp }
export type { FoundInAll, FoundInTopic, WaitingMessage, ScheduleOptions }

/**
 * A user's connection to a cluster. Give it the addresses of some nodes: it stays connected to one
 * of them, and after a loss it logs in and attaches to its topics again by itself. Each operation
 * ends with an outcome that says whether it happened (CallOutcome).
 */
export class FlotillaClient {
  readonly #session: LiveSession
  readonly #feeds: Feeds
  readonly #events: ClientEvents
  readonly #collectors = new Set<Collector | Finds>()
  readonly #deps: ClientDeps
  readonly #searchTimeoutMs: number
  #newTopics = 0

  constructor(options: ClientOptions) {
    const deps = options.deps ?? realClientDeps
    this.#events = options.events ?? {}
    this.#deps = deps
    this.#searchTimeoutMs = Math.max(searchTimeoutMs, options.requestTimeoutMs ?? 0)
    this.#session = new LiveSession(options, deps, {
      resuming: () => this.#feeds.ready(),
      ready: () => guarded(() => this.#events.ready?.()),
      lost: (why) => {
        this.#feeds.lost()
        guarded(() => this.#events.lost?.(why))
      },
      loggedOut: (why) => guarded(() => this.#events.loggedOut?.(why)),
      object: (object) => this.#receive(object),
    })
    this.#feeds = new Feeds(this.#session, deps)
  }

  /** The user who is logged in; null if nobody is. */
  get user(): string | null {
    return this.#session.user
  }

  /** Their newest login token, for files, push and the next start. It changes with each connection and each renewal. */
  get token(): string | null {
    return this.#session.token
  }

  get isReady(): boolean {
    return this.#session.state === 'ready'
  }

  /** The time of the cluster, ms since 1970, because clocks of devices may be wrong. Null: no node has told it yet. */
  get clusterTime(): number | null {
    return this.#session.clusterTime
  }

  /** `params` of the answer to `{hi}`: the server's version and limits. */
  get serverParams(): Readonly<Record<string, unknown>> {
    return this.#session.serverParams
  }

  /** The number of requests that have no answer yet. */
  get outstanding(): number {
    return this.#session.outstanding
  }

  /**
   * Resolves as ok when a node has answered, and as failed when none did in time: 15 s unless you say
   * otherwise. It goes on trying either way.
   */
  async connect(timeoutMs?: number): Promise<CallOutcome> {
    return await this.#session.connect(timeoutMs)
  }

  /**
   * Asks again for 30 s if a node is busy or gives no answer: that leads to the same account. `user` is set if the outcome
   * has the code 200; 300 says that an address must be proved first.
   */
  async createAccount(account: SignUp): Promise<CallOutcome> {
    const { login, password, invitation, logIn = true } = account
    const body = {
      user: 'new',
      login: logIn,
      tags: account.tags,
      desc: account.public === undefined ? undefined : { public: account.public },
      cred: invitation === undefined ? undefined : [{ meth: 'invite', val: invitation }],
    }
    const secret = { scheme: 'basic', login, password } as const
    return await untilDecided(() => this.#login(secret, 'acc', body), this.#deps)
  }

  async login(login: string, password: string): Promise<CallOutcome> {
    return await this.#login({ scheme: 'basic', login, password })
  }

  async loginToken(token: string): Promise<CallOutcome> {
    return await this.#login({ scheme: 'token', token })
  }

  /** Logs in with what another system has given to the user: scheme `jwt` with a signed token, or `rest`. */
  async loginWith(scheme: string, text: string): Promise<CallOutcome> {
    return await this.#login({ scheme: 'other', name: scheme, text })
  }

  /**
   * Lets push notices reach this device by its token, of Firebase for example. Call it after the login, and again when the token
   * changes. Null: no more notices for the token that this client was given. After a failure each new connection tries again.
   */
  async pushTo(token: string | null): Promise<CallOutcome> {
    if (token === null && !this.#session.knowsDevice)
      return notSent('this client knows no token whose notices could end; call pushTo(token) first')
    return await new Promise((resolve) =>
      this.#session.setDevice(token, ({ outcome }) => resolve(outcome)),
    )
  }

  /**
   * Attaches to a topic; subscribes the user first if they are not subscribed. `subscription` is
   * null unless the outcome is ok. Several parts of a program may read the same topic.
   */
  async subscribe(
    topic: string,
    options: SubscribeOptions = {},
  ): Promise<{ readonly outcome: CallOutcome; readonly subscription: Subscription | null }> {
    const subscription = new Subscription(topic, options)
    const outcome = await new Promise<CallOutcome>((resolve) => {
      this.#feeds.open(subscription, resolve)
    })
    return { outcome, subscription: outcome.kind === 'ok' ? subscription : null }
  }

  /** Creates a group and attaches to it. `subscription.topic` is its name. */
  async createGroup(
    publicDesc: unknown,
    options: SubscribeOptions = {},
  ): Promise<{ readonly outcome: CallOutcome; readonly subscription: Subscription | null }> {
    const set = { desc: { public: publicDesc } }
    return await this.subscribe(`new${++this.#newTopics}`, { set, ...options })
  }

  /** Detaches from the topic. With `unsub` the user leaves it: if the outcome is ok, its subscriptions hear `ended`. */
  async leave(topic: string, unsub = false): Promise<CallOutcome> {
    if (unsub) return await this.#giveUp('leave', { topic, unsub })
    for (const subscription of this.#feeds.of(topic)) this.#feeds.drop(subscription)
    return (await this.request('leave', { topic })).outcome
  }

  /** Ends one subscription. The client stays attached to the topic while others read it. */
  stop(subscription: Subscription): void {
    this.#feeds.drop(subscription)
    if (this.#isLoose(subscription.topic)) void this.leave(subscription.topic)
  }

  /** If the outcome is ok, `params.seq` is the number of the message. */
  async publish(
    topic: string,
    content: unknown,
    options: PublishOptions = {},
  ): Promise<CallOutcome> {
    const { head, noecho, key, attachments, ...others } = options
    const body = { topic, noecho, head, content }
    const extra = key || attachments ? { attachments, ...others.extra, ...key } : others.extra
    return (await this.request('pub', body, { ...others, extra })).outcome
  }

  /**
   * Has the cluster send a message at `time`, by its own clock: at most 366 days ahead. Nobody need be connected then. The
   * message gets its number and time at that moment, and the rights of that moment count. The request is repeated until
   * a node has answered, and the message is kept once. `id` names it in `listScheduled` and `cancelScheduled`; it is null
   * unless the outcome is ok. Fails with 400 if `time` is over, 403 without the right to write, 422 if 100 messages wait
   * already in this topic, or 512 KiB.
   */
  async schedule(
    topic: string,
    content: unknown,
    time: Date,
    options: ScheduleOptions = {},
  ): Promise<{ readonly outcome: CallOutcome; readonly id: string | null }> {
    return await scheduleMessage(this, this.#deps, { topic, content, time }, options)
  }

  /**
   * What the user has scheduled, the next message first: in one topic, or in all. Nobody else sees it. `isAll`: there is
   * no more. If there is, ask the topics one by one.
   */
  async listScheduled(topic = 'me'): Promise<{
    readonly outcome: CallOutcome
    readonly messages: readonly WaitingMessage[]
    readonly isAll: boolean
  }> {
    return scheduledFrom((await this.request('get', { topic, what: 'scheduled' })).outcome)
  }

  /** Deletes a message that waits. Fails with 404 if it was sent or deleted already. */
  async cancelScheduled(topic: string, id: string): Promise<CallOutcome> {
    const extra = { scheduled: id }
    return (await this.request('del', { topic, what: 'scheduled' }, { extra })).outcome
  }

  /** Sends `{get}` and waits for one answer for each word of `query.what`. Fails with 400 if a word is unknown. */
  async get(topic: string, query: GetRequest): Promise<RequestAnswer> {
    return await this.#ask('get', { topic, ...query }, answersToGet(query.what))
  }

  /** Reads a page of history, oldest first: the newest `limit` messages, at most 100, of since to before - 1. */
  async history(
    topic: string,
    query: HistoryQuery,
    options: { readonly timeoutMs?: number } = {},
  ): Promise<{ readonly outcome: CallOutcome; readonly messages: readonly Data[] }> {
    const collector = new Collector(topic, query)
    this.#collectors.add(collector)
    const { outcome } = await this.request('get', { topic, what: 'data', data: query }, options)
    this.#collectors.delete(collector)
    return { outcome, messages: collector.messages(outcome) }
  }

  /**
   * Finds messages that contain all words of `text`, newest first. If there is a `before`, call it again with that for
   * older ones. `from`: only those of this user, and then `text` may be empty.
   */
  async search(
    topic: string,
    text: string,
    query: { readonly before?: number; readonly limit?: number; readonly from?: string } = {},
  ): Promise<FoundInTopic> {
    const { from, ...data } = query
    return foundInTopic(topic, await this.#find(topic, { search: text, from }, data))
  }

  /**
   * Finds messages that contain all words of `text` in all topics of the user, at most the latest `limit` of each topic.
   * The client must be attached to `me`. `from`: as above.
   */
  async searchAll(text: string, limit = 3, from?: string): Promise<FoundInAll> {
    return foundInAll(await this.#find('me', { search: text, from }, { limit }))
  }

  async #find(
    topic: string,
    extra: { readonly search: string; readonly from?: string | undefined },
    data: object,
  ): Promise<SearchAnswer> {
    if (!extra.search && !extra.from)
      return { outcome: unfit('name a word to find'), params: {}, heard: [] }
    const collector = new Finds()
    this.#collectors.add(collector)
    const options = { extra, timeoutMs: this.#searchTimeoutMs }
    const { outcome } = await this.request('get', { topic, what: 'data', data }, options)
    this.#collectors.delete(collector)
    return {
      outcome: ifKnown(outcome, 'found'),
      params: 'params' in outcome ? outcome.params : {},
      heard: collector.heard(),
    }
  }

  /** The number of the first message that was written at this time or later. Null: there is none. */
  async firstSince(
    topic: string,
    time: Date,
  ): Promise<{ readonly outcome: CallOutcome; readonly seq: number | null }> {
    const extra = { time: time.toISOString() }
    const answer = await this.request('get', { topic, what: 'data' }, { extra })
    const outcome = ifKnown(answer.outcome, 'seq')
    const { seq } = outcome.kind === 'ok' ? outcome.params : {}
    return { outcome, seq: typeof seq === 'number' ? seq : null }
  }

  /** Sends `{set}`. Each part is carried out by itself: if one fails, so does the call, but the others may be done. */
  async set(topic: string, parts: object): Promise<RequestAnswer> {
    return await this.#ask('set', { topic, ...parts }, answersToSet(topic, parts))
  }

  async #ask(verb: RequestVerb, body: object, answers: ExpectedAnswers): Promise<RequestAnswer> {
    if (typeof answers !== 'number') return { outcome: answers, metas: [] }
    return await this.request(verb, body, { answers })
  }

  /** The server tells only other sessions of deleted messages. Subscriptions of this client get them as `meta`. */
  async del(topic: string, what: string, more: object = {}): Promise<CallOutcome> {
    const body = { topic, what, ...more }
    if (what === 'topic') return await this.#giveUp('del', body)
    const { outcome } = await this.request('del', body)
    if (what === 'msg' && outcome.kind === 'unknown') this.#feeds.attachAgain(topic)
    const since = outcome.kind === 'ok' ? outcome.params['del'] : undefined
    if (since === undefined || this.#isLoose(topic)) return outcome
    const ranges = await this.request('get', { topic, what: 'del', del: { since } })
    if (ranges.outcome.kind !== 'ok') this.#feeds.attachAgain(topic) // then lists ask by themselves
    return outcome
  }

  /**
   * Sends a `{note}`: read and received marks, typing. Nothing answers it, and it is dropped while
   * there is no connection.
   */
  note(topic: string, what: string, seq?: number): void {
    this.#session.tell({ note: { topic, what, seq } })
  }

  /**
   * Gives any JSON value to those who read the topic now, as an `info` with `what: 'data'`. Nothing is stored, and nobody
   * answers: for what is soon out of date, such as a reply that grows.
   */
  signal(topic: string, payload: unknown): void {
    this.#session.tell({ note: { topic, what: 'data', payload } })
  }

  /** Sends any request. The promise always resolves, at the deadline at the latest. */
  async request(
    verb: RequestVerb,
    body: object,
    options: RequestOptions = {},
  ): Promise<RequestAnswer> {
    const { topic = '' } = body as { topic?: string }
    const answer = await new Promise<RequestAnswer>((resolve) =>
      this.#session.request(verb, body, options, (it) =>
        resolve(this.#feeds.ifAttached(verb, topic, it)),
      ),
    )
    if (verb === 'acc' || verb === 'login') this.#takeLogin(answer.outcome)
    return answer
  }

  /** Drops the connection as if it had broken, and connects again at once. */
  reconnect(): void {
    this.#session.reconnect('asked for')
  }

  /** Ends everything. Requests that were sent end as unknown, others as failed. */
  close(): void {
    this.#session.close()
    this.#feeds.close()
  }

  /** The server tells only other sessions that the topic has ended for the user. */
  async #giveUp(verb: RequestVerb, body: { topic: string; unsub?: true }): Promise<CallOutcome> {
    const readers = this.#feeds.of(body.topic)
    const { outcome } = await this.request(verb, body)
    if (outcome.kind === 'ok') for (const reader of readers) this.#feeds.end(reader, outcome)
    else this.#feeds.attachAgain(body.topic) // which shows whether it has happened
    return outcome
  }

  async #login(secret: Secret, verb: RequestVerb = 'login', more = {}): Promise<CallOutcome> {
    // A node would take what stands behind it for a part of the password.
    if (secret.scheme === 'basic' && /:/.test(secret.login)) return unfit('a login has no colon')
    const { outcome } = await this.request(verb, { ...secretFields(secret), ...more })
    this.#session.keepLogin(outcome, secret)
    return outcome
  }

  #takeLogin(outcome: CallOutcome): void {
    this.#session.keepLogin(outcome, null) // a new password ends the token and the password that are kept
    // The session may be logged in without this client knowing it, and would refuse every further login.
    if (outcome.text === 'timeout' && this.user === null) this.#session.reconnect('login in doubt')
  }

  #receive(object: ServerObject): void {
    const { ctrl, data, meta, pres, info } = object
    if (data !== undefined) for (const collector of this.#collectors) collector.take(data)
    else for (const collector of this.#collectors) collector.forget(object)
    const isLoose = this.#isLoose((data ?? meta ?? pres ?? info)?.topic ?? '') // before a handler stops
    this.#feeds.object(object)
    if (ctrl !== undefined && ctrl.id === undefined) guarded(() => this.#events.ctrl?.(ctrl))
    for (const kind of isLoose ? (['data', 'meta', 'pres', 'info'] as const) : [])
      if (object[kind]) guarded(() => this.#events[kind]?.(object[kind] as never))
  }

  #isLoose(topic: string): boolean {
    return this.#feeds.of(topic).length === 0
  }
}
