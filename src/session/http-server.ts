import { chooseSubprotocol } from '../wire/client-codec.ts'
import { maxRestBytes } from '../wire/oversize-filter.ts'
import { createServer, STATUS_CODES } from 'node:http'
import { createServer as createTlsServer } from 'node:https'
import type { IncomingMessage, Server, ServerResponse } from 'node:http'
import type { AddressInfo, Socket } from 'node:net'
import type { Duplex } from 'node:stream'
import { WebSocketServer } from 'ws'
import type { ServerOptions } from 'ws'
import type { SessionId } from '../chat/command.ts'
import type { UserId } from '../ids/user-id.ts'
import type { Shares } from '../limits.ts'
import type { CertificateSource, Clock, Logger, Timers } from '../ports.ts'
import { timeText } from '../edge/times.ts'
import { work } from '../edge/work-debts.ts'
import type { WorkDebts } from '../edge/work-debts.ts'
import { BrokenInvariant } from '../assert.ts'
import { HttpDebts } from './http-debts.ts'
import { answerPreflight, HttpRoutes } from './http-route.ts'
import type { HttpCall, HttpRoute } from './http-route.ts'
import type { FormFields } from './http-who.ts'
import type { Person } from './check-secret.ts'
import type { Refusal } from './refusal.ts'
import { AddressGate } from './address-gate.ts'
import { DownloadPlaces } from './download-places.ts'
import type { Entrance } from './entrance.ts'
import { apiKeyOf, isValidApiKey } from './api-key.ts'
import { httpPayer, meterHttp } from './read-meter.ts'
import type { HttpMeters } from './read-meter.ts'
import { hasBody, watchTransfer } from './request-body.ts'
import { inTurn } from './requests-in-turn.ts'
import { socketBuffer } from './send-queue.ts'
import type { SessionOptions } from './session-options.ts'
import type { SessionMetrics } from './session-metrics.ts'
import type { SharedLimits } from './shared-limits.ts'
import { tlsServer } from './tls-server.ts'
import { takeUpgrades, wantsWebSocket } from './upgrades.ts'
import { ClientSocket, maxBufferedChunks, maxFragments } from './websocket.ts'

/** Where stock clients open their WebSocket (protocol.md 1.1). */
const channelsPath = '/v0/channels'
/** How long a client may take to answer our close frame, ms. */
const closeTimeoutMs = 5_000
/** An HTTP connection is closed when it has been idle for this long, ms. */
export const keepAliveMs = 5_000
/** Plain requests of one address that wait for its debt. Those whose client has gone hold no connection, but count here. Above: 429. */
const maxUnpaid = 1_024

export interface HttpServerDeps {
  readonly options: SessionOptions
  readonly apiKeySalt: Uint8Array
  readonly clock: Clock
  readonly timers: Timers
  readonly metrics: SessionMetrics
  readonly logger: Logger
  /** If given, clients are served by TLS only. */
  readonly certificate?: CertificateSource | undefined
  /** What the server offers besides the WebSocket. */
  readonly routes: readonly HttpRoute[]
  /** Finds who sends a plain request. Null if it does not say. */
  who(
    request: IncomingMessage,
    query: URLSearchParams,
    form: FormFields | undefined,
    address: string,
  ): Promise<Person | Refusal | null>
  /** Whose token it shows, without a question to anybody. */
  tokenUser(request: IncomingMessage, query: URLSearchParams): UserId | null
  readonly entrance: Entrance
  readonly debts: WorkDebts
  readonly limits: SharedLimits
  /** False while this node takes no clients. */
  ready(): boolean
  /** Of sessions. */
  readonly places: Shares
  /** How many sessions have no WebSocket. */
  polled(): number
  /** An id for a new session. Null if none can be made now. */
  sessionId(): SessionId | null
  /** An upgrade succeeded. `network` carries `socket`. */
  opened(socket: ClientSocket, network: Socket, sid: SessionId, address: string): void
}

/**
 * The client address of a node: plain HTTP up to the upgrade. Clients are refused here, with an
 * HTTP status, because stock clients only back off after that.
 */
export class HttpServer {
  readonly debts: HttpDebts
  readonly #deps: HttpServerDeps
  readonly #server: Server
  readonly #websockets: WebSocketServer
  readonly #gate: AddressGate
  readonly #routes: HttpRoutes
  readonly #meters: HttpMeters
  readonly #open = new Set<ClientSocket>()

  constructor(deps: HttpServerDeps) {
    const { options } = deps
    this.#deps = deps
    this.debts = new HttpDebts({ ...deps, wentAhead: deps.metrics.filesAhead })
    this.#gate = new AddressGate(options.upgradesPerAddress, 1, deps.limits('connections'))
    this.#routes = new HttpRoutes(deps.routes.map((route) => this.#withPlaces(route)))
    this.#server = serverFor(options, deps.certificate)
    this.#server.timeout = options.stallMs
    const serve = inTurn(
      (request, response) => this.#plain(request, response),
      () => deps.metrics.crowded.add(),
    )
    this.#server.on('request', serve)
    takeUpgrades(this.#server, options.stallMs, (...upgrade) => this.#upgrade(...upgrade))
    this.#server.on('clientError', (error, socket) => this.#broken(error, socket))
    this.#server.on('tlsClientError', () => deps.metrics.tlsFailures.add())
    this.#meters = meterHttp(this.#server, deps.entrance, deps.entrance.newConnections.metering)
    this.#server.prependListener('upgrade', ({ socket }) => this.#meters.stop(socket))
    deps.entrance.guard(this.#server)
    this.#websockets = new WebSocketServer(websocketOptions(options))
  }

  /** The number of open WebSockets. */
  get connections(): number {
    return this.#open.size
  }

  listen(host: string, port: number): Promise<{ port: number }> {
    return new Promise((resolve, reject) => {
      this.#server.once('error', reject)
      this.#server.listen({ host, port, backlog: 4_096 }, () => {
        this.#server.off('error', reject)
        resolve({ port: (this.#server.address() as AddressInfo).port })
      })
    })
  }

  /** Takes no new connections and cuts the open ones. May be called twice. */
  close(): Promise<void> {
    return new Promise((resolve) => {
      this.#server.close(() => resolve())
      this.#server.closeAllConnections()
      for (const socket of this.#open) socket.terminate()
    })
  }

  // --- plain requests ---

  #plain(request: IncomingMessage, response: ServerResponse): void {
    watchTransfer(request, response, this.#deps.timers, this.#deps.options.stallMs, () => {
      this.#deps.metrics.slowBodies.add()
      if (response.headersSent) request.socket.destroy()
      else this.#answer(response, 408)
    })
    const { path, query } = this.#urlOf(request)
    // A page that was loaded from one node goes on with another one when that is gone, and may lie
    // elsewhere altogether. What it may do depends on keys and tokens, never on where it came from.
    response.setHeader('access-control-allow-origin', '*')
    if (isForWebSockets(path)) {
      return this.#answer(response, this.#channelsStatus(request, query), ['GET'])
    }
    const route = this.#routes.find(path)
    if (route === undefined) return this.#answer(response, 404)
    if (request.method === 'OPTIONS') return answerPreflight(response, route)
    if (!route.methods.includes(request.method ?? '')) {
      return this.#answer(response, 405, route.methods)
    }
    if (route.needsKey && !this.#hasKey(request, query)) return this.#answer(response, 403)
    const address = this.#deps.entrance.addressOf(request)
    const { goesAhead, pays } = this.debts.bill(address, () =>
      route.holdsFile === true ? this.#deps.tokenUser(request, query) : null,
    )
    const isAhead = goesAhead(work.httpRequest)
    if (!isAhead && this.#deps.debts.waitingOf(httpPayer(address)) >= maxUnpaid) {
      this.#deps.metrics.rateLimited.add()
      return this.#answer(response, 429)
    }
    const who = (form?: FormFields): Promise<Person | Refusal | null> =>
      this.#deps.who(request, query, form, address)
    const hasKey = (form?: FormFields): boolean => this.#hasKey(request, query, form)
    if (route.holdsFile === true) this.#meters.during(request, goesAhead)
    const call = { request, response, path, query, address, who, pays, hasKey }
    this.#run(route, call, isAhead ? undefined : pays(work.httpRequest))
  }

  /** Each route has places of its own, so that a bucket that hangs does not hold up the chat page. */
  #withPlaces(route: HttpRoute): HttpRoute {
    if (route.downloadBytes === undefined) return route
    const count = (2 * this.#deps.options.allQueuesBytes) / route.downloadBytes
    const places = new DownloadPlaces(count, this.#deps)
    const handle = async (call: HttpCall): Promise<void> => {
      const isSent = await places.run(call, () => route.handle(call))
      if (!isSent && !call.response.headersSent) this.#answer(call.response, 503)
    }
    return { ...route, handle }
  }

  /** If a route throws, that is a bug here. It costs this request and nothing else. */
  #run(route: HttpRoute, call: HttpCall, isPaid: Promise<void> | undefined): void {
    const failed = (error: unknown): void => {
      if (error instanceof BrokenInvariant) throw error
      this.#deps.logger.error({ error: String(error), route: route.path }, 'a request failed')
      if (call.response.headersSent) call.response.destroy()
      else this.#answer(call.response, 500)
    }
    const serve = async (): Promise<void> => {
      if (isPaid !== undefined) await isPaid
      if (route.holdsFile !== true) return route.handle(call)
      const { shares } = this.#deps.entrance
      const done = await shares.withFile(call.address, () => route.handle(call))
      if (done === null) this.#answer(call.response, 503)
    }
    serve().catch(failed)
  }

  #answer(response: ServerResponse, status: number, allow: readonly string[] = []): void {
    const body = this.#body(status)
    response.writeHead(status, {
      'content-type': 'application/json',
      'content-length': Buffer.byteLength(body),
      // While a body is still coming the connection must stay open, or the client would not see the
      // answer.
      ...(hasBody(response.req) && status !== 408 ? {} : { connection: 'close' }),
      ...(status === 405 ? { allow: allow.join(', ') } : {}),
    })
    response.end(body)
  }

  /** The path is right, but the request is no upgrade to a WebSocket. */
  #channelsStatus(request: IncomingMessage, query: URLSearchParams): number {
    if (!this.#hasKey(request, query)) return 403
    return request.method === 'GET' ? 400 : 405
  }

  // --- upgrades ---

  #upgrade(request: IncomingMessage, socket: Socket, head: Buffer): void {
    this.#deps.entrance.noticeProxy(request)
    const address = this.#deps.entrance.addressOf(request)
    const status = this.#upgradeStatus(request, address)
    if (status !== 101) return this.#refuse(socket, status)
    const sid = this.#deps.sessionId()
    if (sid === null) return this.#refuse(socket, 503)
    this.#websockets.handleUpgrade(request, socket, head, (websocket) => {
      // The server was told to make its WebSockets of this class.
      const client = websocket as ClientSocket
      this.#open.add(client)
      client.onGone = this.#left
      this.#deps.opened(client, socket, sid, address)
    })
  }

  readonly #left = (socket: ClientSocket): void => void this.#open.delete(socket)

  #upgradeStatus(request: IncomingMessage, address: string): number {
    const { path, query } = this.#urlOf(request)
    if (!isForWebSockets(path)) return 404
    if (request.method !== 'GET') return 405
    if (!this.#hasKey(request, query)) return 403
    return this.admits(address) ?? 101
  }

  get #free(): number {
    return this.#deps.options.maxConnections - this.#open.size - this.#deps.polled()
  }

  /** Whether any client may connect now. */
  get takesClients(): boolean {
    return this.#deps.ready() && this.#free > 0
  }

  /** Whether one more session may begin. If not, the HTTP status that says so. */
  admits(address: string): 429 | 503 | null {
    const { metrics, clock } = this.#deps
    if (!this.#gate.admits(address, clock.monotonic())) {
      metrics.rateLimited.add()
      return 429
    }
    if (this.#deps.ready() && this.#deps.places.admits(address, this.#free)) return null
    metrics.refusedUpgrades.add()
    return 503
  }

  #hasKey(request: IncomingMessage, query: URLSearchParams, form?: FormFields): boolean {
    const isGood = isValidApiKey(this.#deps.apiKeySalt, apiKeyOf(request, query, form))
    if (!isGood) this.#deps.metrics.badApiKeys.add()
    return isGood
  }

  #refuse(socket: Duplex, status: number): void {
    const body = this.#body(status)
    const lines = [
      `HTTP/1.1 ${status} ${STATUS_CODES[status]}`,
      'Content-Type: application/json',
      `Content-Length: ${Buffer.byteLength(body)}`,
      'Connection: close',
      ...(status === 503 || status === 429 ? ['Retry-After: 2'] : []),
    ]
    socket.on('error', () => socket.destroy())
    socket.end(lines.join('\r\n') + '\r\n\r\n' + body, () => socket.destroy())
  }

  /** The request is no HTTP, or too large, or too slow. */
  #broken(error: Error & { code?: string }, socket: Duplex): void {
    if (!socket.writable || socket.destroyed) return void socket.destroy()
    const status =
      error.code === 'HPE_HEADER_OVERFLOW'
        ? 431
        : error.code === 'ERR_HTTP_REQUEST_TIMEOUT'
          ? 408
          : 400
    if (status === 408) this.#deps.metrics.handshakeTimeouts.add()
    this.#refuse(socket, status)
  }

  #urlOf(request: IncomingMessage): { path: string; query: URLSearchParams } {
    const url = request.url ?? ''
    const cut = url.indexOf('?')
    const path = cut < 0 ? url : url.slice(0, cut)
    return { path, query: new URLSearchParams(cut < 0 ? '' : url.slice(cut + 1)) }
  }

  #body(status: number): string {
    const text = httpTexts[status] ?? 'internal error'
    const ts = timeText(this.#deps.clock.now())
    return JSON.stringify({ ctrl: { code: status, text, ts } })
  }
}

/** Some clients write a slash behind it. */
function isForWebSockets(path: string): boolean {
  return path === channelsPath || path === `${channelsPath}/`
}

const httpTexts: Readonly<Record<number, string>> = {
  400: 'malformed',
  403: 'valid API key required',
  404: 'not found',
  405: 'operation or method not allowed',
  408: 'request timeout',
  429: 'too many requests',
  431: 'too large',
  503: 'service unavailable',
}

function serverFor(options: SessionOptions, certificate: CertificateSource | undefined): Server {
  const common = {
    ...socketBuffer,
    shouldUpgradeCallback: wantsWebSocket,
    maxHeaderSize: options.maxHeaderBytes,
    headersTimeout: options.handshakeMs,
    // Bodies have no time limit: `watchTransfer` demands a minimum rate.
    requestTimeout: 0,
    keepAliveTimeout: keepAliveMs,
    connectionsCheckingInterval: Math.max(50, Math.min(1_000, options.handshakeMs / 4)),
  }
  if (certificate === undefined) return createServer(common)
  return tlsServer(
    (tls) => createTlsServer({ ...common, ...tls }),
    certificate,
    options.handshakeMs,
  )
}

/** A variable, because the types of `ws` lack some of its options. */
function websocketOptions(options: SessionOptions): ServerOptions<typeof ClientSocket> {
  const known = {
    noServer: true,
    clientTracking: false,
    autoPong: false,
    WebSocket: ClientSocket,
    maxPayload: options.maxMessageBytes + maxRestBytes,
    maxFragments,
    maxBufferedChunks,
    closeTimeout: closeTimeoutMs,
    // We never compress: a frame is encoded once for all receivers, and clients send small
    // messages.
    perMessageDeflate: false,
    handleProtocols: chooseSubprotocol,
  }
  return known
}
