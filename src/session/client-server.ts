import type { Socket } from 'node:net'
import type { SessionId } from '../chat/command.ts'
import type { CertificateSource, Clock, Logger, Metrics, Timers } from '../ports.ts'
import type { Topics } from '../edge/topics.ts'
import { maxScheduledLists, ScheduledLists } from '../edge/scheduled.ts'
import { MemoryShare, waitWhile } from '../limits.ts'
import { ActedFor } from './acted-for.ts'
import { AddressGate } from './address-gate.ts'
import { RequestMemory } from './address-shares.ts'
import { maxGrownBytes } from '../wire/client-codec.ts'
import { progressPing } from '../wire/client-frames.ts'
import type { MessageBounds } from '../wire/oversize-filter.ts'
import { Codes } from './codes.ts'
import type { CodeSender } from './codes.ts'
import { forRequest } from './deadline.ts'
import { sendAllAway } from './drain.ts'
import type { SessionOptions } from './session-options.ts'
import { Entrance } from './entrance.ts'
import { Heartbeat } from './heartbeat.ts'
import type { HttpRoute } from './http-route.ts'
import { HttpServer } from './http-server.ts'
import { tokenUser, whoClaims, whoSends } from './http-who.ts'
import { admission } from './accounts.ts'
import { personOf } from './login-providers.ts'
import type { LoginProviders, ProvedLogin } from './login-providers.ts'
import { isRefusal } from './refusal.ts'
import type { Refusal } from './refusal.ts'
import { LongPolling } from './long-polling.ts'
import type { PollAnswer, PollRelay, PollRequest } from './long-polling.ts'
import { Owed } from './owed.ts'
import { PasswordQueue } from './password-queue.ts'
import type {
  ClientProtocol,
  ConnectionProtocol,
  ConnectionServer,
  ConnectionServerDeps,
  SessionConnection,
} from './client-protocol.ts'
import { ProtocolServer } from './protocol-server.ts'
import { httpPayer, ReadMeter } from './read-meter.ts'
import { TurnFlusher } from './turn-flusher.ts'
import type { FlusherOptions } from './turn-flusher.ts'
import { Session } from './session.ts'
import { minted } from './session-deps.ts'
import type { IdSource, SessionDeps } from './session-deps.ts'
import { sessionMetrics } from './session-metrics.ts'
import type { SessionMetrics } from './session-metrics.ts'
import { countedBytes, SessionTable } from './session-table.ts'
import { ownLimits } from './shared-limits.ts'
import type { SharedLimits } from './shared-limits.ts'
import { SignUpPolicy } from './sign-up.ts'
import { TokenMint } from './token.ts'
import { UnfinishedMessages } from './unfinished-messages.ts'
import { UntakenFrames } from './untaken-frames.ts'
import { Vouching } from './vouching.ts'
import type { ClientSocket } from './websocket.ts'

export interface ClientServerDeps {
  readonly topics: Topics
  readonly options: SessionOptions
  readonly apiKeySalt: Uint8Array
  /** For login tokens: see TokenMint. */
  tokenKeys(nowMs: number): readonly Uint8Array[]
  readonly mint: IdSource
  readonly timers: Timers
  readonly clock: Clock
  readonly logger: Logger
  readonly metrics: Metrics
  /** If given, clients are served by TLS only. */
  readonly certificate?: CertificateSource | undefined
  /** Sends codes to people. If missing, there are no credentials besides passwords. */
  readonly sender?: CodeSender | undefined
  /** Other systems that say who somebody is. */
  readonly providers?: LoginProviders | undefined
  /** What the server offers besides the WebSocket. */
  readonly routes?: readonly HttpRoute[]
  /** Other protocols by which clients may connect. */
  readonly protocols?: readonly (ClientProtocol | ConnectionProtocol)[]
  /** The way to sessions of clients that poll at other nodes. If missing, there are no other nodes. */
  readonly polls?: PollRelay
  /** The limits that count over several processes. Missing: no other one takes clients at this address. */
  readonly limits?: SharedLimits | undefined
  /** While false, upgrades are refused with 503, and clients try another node. */
  ready(): boolean
}

/**
 * A message above the limit is read to its end and refused, up to this size, bytes. Above: the
 * connection is closed with 1009.
 */
const maxSkippedBytes = 16 * 1024 * 1024
/** Logins that end sooner count as ended, ms. A node of 0.3.10 ends them at its own time, which may be still to come here. */
const minKeptMs = 10_000

function tableFor(
  { requestsPerUser, storedMibPerUser }: SessionOptions,
  metrics: SessionMetrics,
  limits: SharedLimits,
): SessionTable {
  const pieces = (storedMibPerUser * 1024 * 1024) / countedBytes
  const gate = new AddressGate(pieces, 3_600, limits('stored'))
  return new SessionTable(requestsPerUser, metrics, limits('requests'), gate)
}

/** The part of a node that clients talk to. */
export class ClientServer {
  readonly #deps: SessionDeps
  readonly #flusher: TurnFlusher
  readonly #messageBounds: MessageBounds
  readonly #unfinished: UnfinishedMessages
  readonly #entrance: Entrance
  readonly #http: HttpServer
  readonly #polls: LongPolling
  readonly #others: readonly ConnectionServer[]
  readonly #hearts: Heartbeat[] = []
  readonly #sender: CodeSender | undefined
  #isDraining = false

  constructor(deps: ClientServerDeps) {
    const { options, clock, timers, sender, certificate, protocols = [], limits = ownLimits } = deps
    const metrics = sessionMetrics(deps.metrics)
    const times = { idleMs: options.idleMs, deadlineMs: options.handshakeMs }
    const { requiredCredentials: required, fixedCode } = options
    const owed = new Owed(metrics)
    this.#sender = sender
    this.#entrance = new Entrance(deps, metrics)
    this.#deps = {
      topics: deps.topics,
      options,
      clock,
      timers,
      logger: deps.logger,
      metrics,
      mint: deps.mint,
      table: tableFor(options, metrics, limits),
      newConnections: this.#entrance.newConnections,
      heartbeat: new Heartbeat(clock, timers, times, metrics.roundTrip),
      tokens: new TokenMint((nowMs) => deps.tokenKeys(nowMs)),
      passwords: new PasswordQueue({
        cost: { costLog2: options.passwordCostLog2, blockSize: 8, parallel: 1 },
        clock,
        timers,
        debts: deps.topics.debts,
        refused: metrics.passwordsRefused,
        guesses: limits('guesses'),
      }),
      signUp: new SignUpPolicy(options, deps.topics, limits('accounts')),
      contacts: new AddressGate(options.contactsPerUser, 3_600, limits('contacts')),
      actedFor: new ActedFor(),
      scheduledLists: new ScheduledLists(maxScheduledLists, deps.timers, metrics.scheduledLists),
      owed,
      requestMemory: new RequestMemory(
        new MemoryShare(options.allRequestsBytes, metrics.requestBytes),
      ),
      providers: deps.providers ?? null,
      codes:
        sender === undefined ? null : new Codes({ ...deps, sender, required, fixedCode, owed }),
    }
    this.#messageBounds = { maxBytes: options.maxMessageBytes, maxSkippedBytes }
    this.#unfinished = new UnfinishedMessages(
      new MemoryShare(options.allRequestsBytes, metrics.unfinishedBytes),
      metrics.hoarders,
    )
    this.#flusher = this.#newFlusher()
    this.#polls = this.#longPolling(deps.polls)
    this.#http = new HttpServer({
      options,
      apiKeySalt: deps.apiKeySalt,
      clock,
      timers,
      metrics,
      logger: deps.logger,
      entrance: this.#entrance,
      debts: deps.topics.debts,
      limits,
      certificate,
      routes: [this.#polls.route, ...(deps.routes ?? [])],
      places: this.#deps.table.places,
      polled: () => this.#polls.size + this.#translated,
      who: (request, query, form, address) => whoSends(this.#deps, request, query, form, address),
      tokenUser: (request, query) => tokenUser(this.#deps, request, query),
      ready: () => !this.#isDraining && deps.ready(),
      sessionId: () => minted(() => deps.mint.session(), deps.logger),
      opened: (socket, network, sid, address) => this.#opened(socket, network, sid, address),
    })
    this.#others = protocols.map((protocol) => this.#serverFor(protocol, certificate))
  }

  #longPolling(relay: PollRelay | undefined): LongPolling {
    const { clock, timers, newConnections, topics } = this.#deps
    return new LongPolling({
      clock,
      timers,
      messageBounds: this.#messageBounds,
      queueBounds: this.#flusher,
      unfinished: this.#unfinished,
      relay,
      newConnections,
      charge: (address, ms) => topics.debts.charge(httpPayer(address), ms),
      admits: (address) => this.#http.admits(address),
      begin: (connection, address) => this.#begin(connection, address) !== null,
    })
  }

  /** The ports of other protocols, in the order of their addresses. Known once this listens. */
  otherPorts: readonly number[] = []

  get #translated(): number {
    return this.#others.reduce((sum, server) => sum + server.size, 0)
  }

  #newFlusher(): TurnFlusher {
    const { options, timers, metrics } = this.#deps
    const memory = new MemoryShare(options.allQueuesBytes, metrics.queuedBytes)
    const utmost = new MemoryShare(2 * options.allQueuesBytes, metrics.untakenBytes)
    const untaken = new UntakenFrames(utmost, timers, metrics.hoarders)
    return this.#flusherWith({ progressPing, memory, untaken })
  }

  #flusherWith(more: FlusherOptions): TurnFlusher {
    const { options, timers } = this.#deps
    const bounds = { frames: options.queueFrames, bytes: options.queueBytes }
    const largestBytes = maxGrownBytes(options.maxMessageBytes)
    return new TurnFlusher(timers, bounds, { ...more, largestBytes, onWritten: this.#written })
  }

  readonly #written = (frames: number, bytes: number): void => {
    const { framesOut, bytesOut } = this.#deps.metrics
    framesOut.add(frames)
    bytesOut.add(bytes)
  }

  get sessions(): number {
    return this.#deps.table.size
  }

  /** The part of the places for clients that is taken, 0 to 1. */
  get taken(): number {
    return this.#connections / this.#deps.options.maxConnections
  }

  get #connections(): number {
    return this.#http.connections + this.#polls.size + this.#translated
  }

  /** The params of a login for somebody who has logged in at another system. */
  async admit(proved: ProvedLogin): Promise<ReturnType<typeof admission> | Refusal> {
    const who = await personOf(forRequest(this.#deps), proved)
    return isRefusal(who) ? who : admission(this.#deps, who)
  }

  get table(): SessionTable {
    return this.#deps.table
  }

  /**
   * With port 0 the system chooses a free one. Returns the port. Rejects if the address is not
   * available.
   */
  async listen(host: string, port: number): Promise<{ port: number }> {
    // Whoever waits for the client address may then use the others, too.
    this.otherPorts = (await Promise.all(this.#others.map((server) => server.listen()))).flat()
    return this.#http.listen(host, port)
  }

  /** Sends all sessions to other nodes over `windowMs`. */
  async sendAway(windowMs: number): Promise<void> {
    const { clock, timers, table, logger } = this.#deps
    logger.info({ sessions: table.size }, 'clients are sent to other nodes')
    await sendAllAway(table.all(), windowMs, clock, timers)
  }

  /**
   * Somebody may have come with a copy of the secret before, so sessions end with its tokens. Those without a login end in any
   * case: one that is being checked would get a token of the new secret. `loginsUntilMs`: wall clock; it spares no administrator.
   */
  secretChanged(loginsUntilMs: number): void {
    const { table, clock } = this.#deps
    const areKept = loginsUntilMs > clock.now() + minKeptMs
    for (const session of table.all()) {
      if (!areKept || session.state !== 'auth' || session.level === 'root') session.sendAwayNow()
    }
  }

  /**
   * Refuses new upgrades and transfers of files, and sends all sessions away over `windowMs`. Waits
   * another `windowMs` at most until they are gone, and `transfersMs` from now for files, codes and what is owed.
   */
  async drain(windowMs: number, transfersMs = 0): Promise<void> {
    this.#isDraining = true
    const { shares } = this.#entrance
    shares.refuseFiles()
    this.#sender?.hurry?.()
    const { clock, owed } = this.#deps
    const end = clock.monotonic() + transfersMs
    await this.sendAway(windowMs)
    await waitWhile(this.#deps, () => this.#connections > 0, Math.max(windowMs, 1_000))
    const underWay = (): number => shares.files + owed.size + (this.#sender?.open ?? 0)
    await waitWhile(this.#deps, () => underWay() > 0, end - clock.monotonic())
    if (shares.files === 0) return
    this.#deps.logger.warn(
      { files: shares.files },
      'transfers of files are cut by the stop: a longer drain-timeout-ms gives them more time',
    )
  }

  /** Closes what is left, at once. May be called twice. */
  async close(): Promise<void> {
    this.#isDraining = true
    const left = this.#deps.table.all()
    for (const session of left) session.sendAwayNow()
    // Close frames leave at the end of this turn.
    if (left.length > 0) await new Promise<void>((resolve) => this.#deps.timers.soon(resolve))
    await Promise.all([this.#http.close(), ...this.#others.map((server) => server.close())])
    for (const heart of [this.#deps.heartbeat, ...this.#hearts]) heart.close()
    const { owed, logger } = this.#deps
    owed.giveUp(logger)
    const codes = this.#sender?.open ?? 0
    if (codes > 0) logger.warn({ codes }, 'the stop gives up codes that nobody has taken yet')
  }

  /** Serves a request of a client that polls, which another node passes on. */
  poll(request: PollRequest): Promise<PollAnswer> {
    return this.#polls.serve(request)
  }

  /** As `LongPoll.waitFor`. */
  pollUnderWay(sid: string, passed: Promise<boolean> | true): void {
    this.#polls.underWay(sid, passed)
  }

  #begin(
    connection: SessionConnection,
    address: string,
    deps: SessionDeps = this.#deps,
  ): SessionId | null {
    const sid = minted(() => deps.mint.session(), deps.logger)
    if (sid !== null) connection.listener = new Session(deps, connection, sid, address)
    return sid
  }

  /** Its clients have times of their own, and get no pings. */
  #serverFor(
    protocol: ClientProtocol | ConnectionProtocol,
    certificate: CertificateSource | undefined,
  ): ConnectionServer {
    const { clock, timers, logger, metrics, options, topics } = this.#deps
    const hasTranslator = 'translator' in protocol
    const deadlineMs = hasTranslator ? protocol.loginMs : options.handshakeMs
    const times = { idleMs: protocol.idleMs, deadlineMs }
    const heartbeat = new Heartbeat(clock, timers, times, metrics.roundTrip)
    this.#hearts.push(heartbeat)
    const deps = { ...this.#deps, heartbeat }
    const { memory, untaken } = this.#flusher
    const common: ConnectionServerDeps = {
      certificate,
      flusher: this.#flusherWith({ memory, untaken }),
      clock,
      timers,
      logger,
      metering: this.#entrance.newConnections.metering,
      admits: (address) => this.#http.admits(address),
      takesClients: () => this.#http.takesClients,
      guard: (server) => this.#entrance.guard(server),
      addressOf: (request) => this.#entrance.addressOf(request),
      addressBehind: (socket) => this.#entrance.addressBehind(socket),
      isShared: (socket) => this.#entrance.isShared(socket),
      who: (claim, address) => whoClaims(deps, claim, address),
      fileBill: (address, uid) => this.#http.debts.bill(address, () => uid),
      withFile: (address, use) => this.#entrance.shares.withFile(address, use),
      unfinished: this.#unfinished,
      begin: (connection, address) => this.#begin(connection, address, deps),
    }
    if (!hasTranslator) return protocol.server(common)
    const services = { vouching: new Vouching(deps), topics, timers, clock }
    const { requestMemory } = deps
    const crowded = (): void => metrics.crowded.add()
    return new ProtocolServer({ ...common, protocol, services, requestMemory, crowded })
  }

  #opened(socket: ClientSocket, network: Socket, sid: SessionId, address: string): void {
    const session = new Session(this.#deps, socket, sid, address)
    socket.onHeld = (bytes) => this.#unfinished.holds(address, socket, bytes)
    const meter = new ReadMeter(network, session, this.#entrance.newConnections.metering)
    socket.attach(session, network, this.#flusher, this.#messageBounds, meter)
  }
}
