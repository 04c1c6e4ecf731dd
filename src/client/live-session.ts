import type { Cancel } from '../ports.ts'
import { clientProtocol, reactionsProtocol } from '../wire/versions.ts'
import { Connection, keyRefused, nothingHeard, notInTime } from './connection.ts'
import { askForBest, type Discovery } from './discovery.ts'
import { whyNotToSend } from './expected-answers.ts'
import { LongestPause } from './long-pauses.ts'
import { isFinal, notSent, outcomeOf, type CallOutcome } from './outcome.ts'
import { isShutdown, secretFields } from './protocol.ts'
import type { GetRequest, Secret, ServerObject, RequestVerb } from './protocol.ts'
import { Reconnect } from './reconnect.ts'
import { ClientRequests, usualTimeoutMs, type AnswerDone } from './requests.ts'
import type { LiveSessionOptions } from './session-options.ts'
import { TokenRenewal } from './token-renewal.ts'
import type { ClientDeps } from './client-deps.ts'

export type LiveSessionState =
  | 'connecting' // requests wait; those whose deadline passes meanwhile were never sent
  | 'ready' // connected, and logged in if there is a user
  | 'closed'

export interface LiveSessionEvents {
  /** Requests made now go before those that waited. */
  resuming?(): void
  /** The requests that waited have been sent. */
  ready?(): void
  /** The connection is gone. A new one is being made. */
  lost?(why: string): void
  /** The server no longer accepts the saved login. The session goes on without a user. */
  loggedOut?(why: CallOutcome): void
  object?(object: ServerObject): void
}

export interface RequestOptions {
  readonly timeoutMs?: number
  /** How many answers the request gets. Default: 1. */
  readonly answers?: number
  /** Sent beside the verb, as `extra`. */
  readonly extra?: object | undefined
}

/**
 * One session over many connections. It connects to one of the nodes, says hi, logs in again with
 * the saved token, and only then sends the requests that waited.
 */
export class LiveSession {
  /** The user who is logged in. It stays while the connection is being made again. */
  user: string | null = null
  /** `params` of the last answer to `{hi}`: the limits of the server. */
  serverParams: Readonly<Record<string, unknown>> = {}
  readonly #options: LiveSessionOptions
  readonly #deps: ClientDeps
  readonly #events: LiveSessionEvents
  readonly #requests: ClientRequests
  readonly #reconnect: Reconnect
  readonly #renewal: TokenRenewal
  readonly #longestPause = new LongestPause()
  #state: LiveSessionState = 'connecting'
  /** Where notices should go. Null: nowhere. Undefined: this session was told of no device. */
  #wantedDevice: string | null | undefined
  /** What each new connection names. A node removes only that device, so it stays until a node has taken the wanted one. */
  #device: string | null | undefined
  /** The server has said that it shuts down. Answers to requests that were sent may still come. */
  #isDraining = false
  #connection: Connection | null = null
  /** Tried in this order. */
  #secrets: readonly Secret[] = []
  #waiting: { readonly id: string; readonly text: string }[] = []
  /** The last time that a node has told, also on the connection that renews the token, and when it came. */
  #lastTime: { readonly ts: string; readonly at: number } | null = null
  #cancelRetry: Cancel = () => {}
  readonly #whenReady = new Set<(outcome: CallOutcome) => void>()
  /** Of the last connection that ended or never began, for people. */
  #whyLost = ''

  constructor(options: LiveSessionOptions, deps: ClientDeps, events: LiveSessionEvents) {
    this.#options = options
    this.#deps = deps
    this.#events = events
    this.#requests = new ClientRequests(deps)
    const backoff = options.backoff ?? { minMs: 100, maxMs: 5_000 }
    if (!Array.isArray(options.addresses) || options.addresses.length === 0)
      throw new TypeError("addresses must be a list such as ['localhost:6060']")
    const addresses = options.addresses.map((it) => `${it}`.replace(/^http(?=s?:\/\/)/, 'ws'))
    this.#reconnect = new Reconnect(addresses, backoff, deps.random)
    this.#renewal = new TokenRenewal(
      deps.timers,
      () => this.clusterTime ?? Number.NaN,
      (token, done) => this.#logInAside(token, done),
      (outcome) => this.keepLogin(outcome, null),
    )
  }

  get state(): LiveSessionState {
    return this.#state
  }

  get token(): string | null {
    const [first] = this.#secrets
    return first?.scheme === 'token' ? first.token : null
  }

  /** As in FlotillaClient. */
  get clusterTime(): number | null {
    const last = this.#lastTime
    return last && Date.parse(last.ts) + this.#deps.clock.monotonic() - last.at
  }

  /** The number of requests without an answer. */
  get outstanding(): number {
    return this.#requests.size
  }

  /**
   * Begins to connect, and never stops trying. Resolves as ok when ready, as failed at the
   * deadline or when a node does not accept the API key. The usual deadline has room for two attempts.
   */
  async connect(timeoutMs = 15_000): Promise<CallOutcome> {
    if (this.#connection === null && this.#state === 'connecting') this.#attempt()
    if (this.#state === 'ready') return readyOutcome
    if (this.#state === 'closed') return notSent('closed')
    return await new Promise((resolve) => {
      const cancel = this.#deps.timers.after(timeoutMs, () => {
        settle(notSent(`no node could be reached in time${this.#whyLost}`))
      })
      const settle = (outcome: CallOutcome): void => {
        cancel()
        this.#whenReady.delete(settle)
        resolve(outcome)
      }
      this.#whenReady.add(settle)
    })
  }

  /**
   * Sends the request now, or when the session is ready again. `done` is called exactly once,
   * perhaps before this returns.
   */
  request(verb: RequestVerb, body: object, options: RequestOptions, done: AnswerDone): void {
    const { answers, extra } = options
    const timeoutMs = options.timeoutMs ?? this.#options.requestTimeoutMs ?? usualTimeoutMs
    const { what } = body as Partial<GetRequest>
    const id = this.#requests.open(timeoutMs, answers ?? 1, done, what)
    // Now, so that the caller hears of what is no JSON, also if the request has to wait.
    const text = JSON.stringify({ [verb]: Object.assign({ id }, body, { id }), extra })
    const refusal = whyNotToSend(verb, text)
    if (refusal !== undefined) this.#requests.refuse(id, refusal)
    else if (this.#state === 'ready') this.#transmit(id, text)
    else if (this.#state === 'closed') this.#requests.refuse(id, notSent('closed'))
    else if (this.#hasRoom()) this.#waiting.push({ id, text })
    else this.#requests.refuse(id, notSent('too many wait'))
  }

  /** Requests whose time is over give up their places. */
  #hasRoom(): boolean {
    if (this.#waiting.length < maxWaiting) return true
    this.#waiting = this.#waiting.filter(({ id }) => this.#requests.isOpen(id))
    return this.#waiting.length < maxWaiting
  }

  /** Sends something that gets no answer. It is dropped while there is no connection. */
  tell(object: object): void {
    if (this.#state === 'ready') this.#connection?.send(JSON.stringify(object))
  }

  get knowsDevice(): boolean {
    return this.#device !== undefined
  }

  /** As in FlotillaClient.pushTo. */
  setDevice(token: string | null, done: AnswerDone): void {
    this.#wantedDevice = token
    if (token !== null) this.#device ??= token
    this.request('hi', { dev: token ?? noDevice }, {}, (answer) => {
      if (answer.outcome.kind === 'ok') this.#device = token
      done(answer)
    })
  }

  /** Remembers the login for the next connection, if this answer to `{login}` or `{acc}` has brought one. */
  keepLogin(outcome: CallOutcome, basic: Secret | null): void {
    if (outcome.kind !== 'ok' || outcome.code >= 300) return
    const { user, token, expires } = outcome.params
    if (typeof user !== 'string' || typeof token !== 'string') return
    this.user = user
    const kept: Secret[] = [{ scheme: 'token', token }]
    const others = basic === null ? this.#secrets : [basic]
    for (const secret of others) if (secret.scheme === 'basic') kept.push(secret)
    this.#secrets = kept
    if (this.#state === 'closed') return // since the answer came; a timer would keep the program alive
    this.#renewal.keep(token, Date.parse(String(expires)))
  }

  #logInAside(token: string, done: (outcome: CallOutcome) => void): Cancel {
    const other = new LiveSession(this.#options, this.#deps, {})
    const body = secretFields({ scheme: 'token', token })
    other.request('login', body, { timeoutMs: renewalMs }, ({ outcome }) => {
      if (other.state === 'closed') return
      this.#lastTime = other.#lastTime ?? this.#lastTime // this one may be days old
      done(outcome)
    })
    void other.connect()
    return () => other.close()
  }

  /** Drops the connection as if it had broken. */
  reconnect(why: string): void {
    this.#connection?.close(why)
  }

  close(): void {
    if (this.#state === 'closed') return
    this.#state = 'closed'
    this.#cancelRetry()
    this.#renewal.stop()
    this.#connection?.close('closed here')
    this.#requests.close()
    this.#settleReady(notSent('closed'))
  }

  #attempt(): void {
    if (this.#state === 'closed') return // by somebody who has just heard of the loss
    const { address, waitMs, isRecommended } = this.#reconnect.next()
    const { discover = false } = this.#options
    this.#cancelRetry()
    this.#cancelRetry = this.#deps.timers.after(waitMs, () => {
      if (discover === false || isRecommended) this.#open(address)
      else this.#discover(address, discover === true ? {} : discover)
    })
  }

  /** Asks this node for a better one, and connects to that. */
  #discover(address: string, wanted: Discovery): void {
    let isCancelled = false
    this.#cancelRetry = () => (isCancelled = true)
    void askForBest(address, wanted, discoveryMs).then((best) => {
      if (isCancelled) return
      this.#reconnect.recommend(best)
      this.#open(best[0] ?? address)
    })
  }

  #open(address: string): void {
    const { connectTimeoutMs = 5_000, silenceMs = 15_000 } = this.#options
    // A large message on a slow line looks like silence, and would end this connection, too.
    const wasSilent = this.#whyLost.includes(nothingHeard)
    const sendingMs = (): number => (wasSilent ? this.#requests.longestSendMs : 0)
    const options = { ...this.#options, address, connectTimeoutMs, silenceMs, sendingMs }
    if (wasSilent) options.silenceMs *= 2
    if (this.#whyLost.includes(notInTime)) options.connectTimeoutMs *= 2 // TLS takes three round trips
    try {
      this.#connection = new Connection(options, this.#deps, {
        open: () => this.#hi(),
        object: (object, length) => this.#receive(object, length),
        closed: (why) => this.#lost(why),
      })
    } catch (error) {
      // It makes no URL, or a page of HTTPS may not use it. No caller could catch that here.
      this.#lost(`${address}: ${String(error)}`)
    }
  }

  #hi(): void {
    const ua = this.#options.userAgent ?? 'flotilla-client/0.1'
    const now = this.#deps.clock.monotonic()
    const asksToRest = this.#options.longPauses === true && this.#longestPause.isPossible(now)
    const extra = asksToRest ? { heartbeat: maxHeartbeatS } : undefined
    const lang = this.#options.language ?? (globalThis as Browser).navigator?.language ?? 'en-US'
    const ver = this.#options.reactions === true ? reactionsProtocol : clientProtocol
    const hi = { ver, ua, lang, ...(this.#device && { dev: this.#device }) }
    this.#direct('hi', hi, extra, ({ outcome }) => {
      if (outcome.kind !== 'ok') {
        this.#connection?.close(`hi: ${outcome.text}`)
        return
      }
      this.serverParams = outcome.params
      const { heartbeat } = outcome.params // a server that does not know long pauses grants none
      if (asksToRest && typeof heartbeat === 'number') {
        this.#connection?.rest(this.#longestPause, heartbeat * 1_000)
      }
      this.#login(this.#secrets)
    })
  }

  /**
   * Tries the saved logins in turn. If the server refuses one, the next is tried; after any other
   * error, another node.
   */
  #login(secrets: readonly Secret[]): void {
    const [secret, ...others] = secrets
    if (secret === undefined) {
      this.#becomeReady()
      return
    }
    this.#direct('login', secretFields(secret), undefined, ({ outcome }) => {
      if (outcome.kind === 'ok' && outcome.code < 300) {
        this.keepLogin(outcome, null)
        this.#becomeReady()
      } else if (!isFinal(outcome)) {
        this.#connection?.close(`login: ${outcome.text}`)
      } else if (others.length > 0) {
        this.#login(others)
      } else {
        this.user = null
        this.#secrets = []
        this.#renewal.stop()
        this.#events.loggedOut?.(outcome)
        this.#becomeReady()
      }
    })
  }

  #becomeReady(): void {
    if (this.#state !== 'connecting' || this.#connection === null) return // a handler has cut it
    this.#state = 'ready'
    this.#reconnect.succeeded()
    this.#events.resuming?.()
    const waiting = this.#waiting
    this.#waiting = []
    for (const { id, text } of waiting) if (this.#requests.isOpen(id)) this.#transmit(id, text)
    // The request for it may have run out of time.
    const wanted = this.#wantedDevice
    if (wanted !== undefined && wanted !== this.#device) this.setDevice(wanted, () => {})
    this.#events.ready?.()
    this.#settleReady(readyOutcome)
  }

  #direct(verb: RequestVerb, body: object, extra: object | undefined, done: AnswerDone): void {
    const id = this.#requests.open(this.#options.connectTimeoutMs ?? 5_000, 1, done)
    this.#transmit(id, JSON.stringify({ [verb]: { id, ...body }, extra }))
  }

  #transmit(id: string, text: string): void {
    this.#requests.sent(id, new TextEncoder().encode(text).length)
    this.#connection?.send(text)
  }

  #receive(object: ServerObject, length: number): void {
    this.#requests.received(length)
    const { ctrl, meta } = object
    if (ctrl !== undefined) {
      if (ctrl.ts) this.#lastTime = { ts: ctrl.ts, at: this.#deps.clock.monotonic() }
      this.#requests.ctrl(ctrl)
      if (isShutdown(ctrl)) this.#drain()
    }
    if (meta !== undefined) this.#requests.meta(meta)
    this.#events.object?.(object)
    if (this.#isDraining && !this.#requests.isAwaiting) this.#connection?.close('server shutdown')
  }

  /**
   * The node is shutting down. New requests wait for the next connection; old ones may still be
   * answered.
   */
  #drain(): void {
    if (this.#state !== 'ready') return
    this.#state = 'connecting'
    this.#isDraining = true
    const connection = this.#connection
    const close = () => connection?.close('server shutdown')
    this.#cancelRetry = this.#deps.timers.after(drainMs, close)
  }

  #lost(why: string): void {
    this.#connection = null
    this.#isDraining = false
    if (this.#state === 'closed') return
    this.#state = 'connecting'
    this.#requests.connectionLost()
    this.#whyLost = ` (${why})`
    this.#events.lost?.(why)
    if (why === keyRefused) this.#settleReady(notSent(why))
    this.#attempt()
  }

  #settleReady(outcome: CallOutcome): void {
    for (const settle of this.#whenReady) settle(outcome)
  }
}

const readyOutcome = outcomeOf({ code: 201, text: 'created' })

type Browser = { readonly navigator?: { readonly language?: string } }

/** Clears a value (docs/protocol.md 2). */
const noDevice = '\u2421'

/** Requests that may wait for a connection. A further one fails at once, and is never sent. */
const maxWaiting = 4_096

/** The longest time between signs of life that is asked for, s. The server may grant less. */
const maxHeartbeatS = 300

/** How long a node may take to name the best ones, ms. Above: the client connects to the node that it asked. */
const discoveryMs = 1_000

/** How long answers are waited for after the node has said that it shuts down, ms. */
const drainMs = 1_000

/** How long one attempt to renew the token may look for a node, ms. */
const renewalMs = 20_000
