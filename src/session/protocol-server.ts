import { createServer as createHttpServer, STATUS_CODES } from 'node:http'
import type { IncomingMessage, Server as HttpServer } from 'node:http'
import { createServer as createHttpsServer } from 'node:https'
import { createServer } from 'node:net'
import type { Server, Socket } from 'node:net'
import { WebSocketServer } from 'ws'
import type { WebSocket } from 'ws'
import type { CertificateSource } from '../ports.ts'
import { codecs } from '../wire/client-codec.ts'
import { OversizeFilter } from '../wire/oversize-filter.ts'
import type { FilteredFrames, MessageBounds } from '../wire/oversize-filter.ts'
import type { RequestMemory } from './address-shares.ts'
import type {
  ClientProtocol,
  ConnectionServer,
  ConnectionServerDeps,
  ProtocolServices,
} from './client-protocol.ts'
import { joinWhilePaused } from './paused-input.ts'
import { listenAt } from './listen-at.ts'
import { readListener } from './listener-text.ts'
import { meterHttp, ReadMeter } from './read-meter.ts'
import { inTurn } from './requests-in-turn.ts'
import { tlsServer } from './tls-server.ts'
import { socketBuffer } from './send-queue.ts'
import { TranslatedClient } from './translated-client.ts'
import type { Carrier } from './translated-client.ts'
import { takeUpgrades } from './upgrades.ts'
import { maxBufferedChunks, maxFragments } from './websocket.ts'

/** Time for the request that opens a WebSocket, and for a client's part of a close, ms. */
const handshakeMs = 5_000
/** The system looks for dead connections after so much silence, ms: neither protocol has pings of the server. */
const keepAliveMs = 60_000

export interface ProtocolServerDeps extends ConnectionServerDeps {
  readonly protocol: ClientProtocol
  readonly services: ProtocolServices
  readonly requestMemory: RequestMemory
  /** Counts a connection that had too many plain requests at once. */
  readonly crowded: () => void
}

/** Listens for clients of one other protocol. */
export class ProtocolServer implements ConnectionServer {
  readonly #deps: ProtocolServerDeps
  readonly #servers: Server[] = []
  readonly #open = new Set<Socket>()
  readonly #websockets: WebSocketServer

  constructor(deps: ProtocolServerDeps) {
    this.#deps = deps
    // A variable, because the types of `ws` lack some of its options.
    const options = {
      noServer: true,
      clientTracking: false,
      perMessageDeflate: false,
      maxPayload: deps.protocol.maxMessageBytes,
      maxFragments,
      maxBufferedChunks,
      closeTimeout: handshakeMs,
    }
    this.#websockets = new WebSocketServer(options)
  }

  get size(): number {
    return this.#open.size
  }

  listen(): Promise<readonly number[]> {
    return Promise.all(
      this.#deps.protocol.listen.map((text) => {
        const server = this.#serverFor(text)
        this.#servers.push(server)
        this.#deps.guard(server)
        return listenAt(server, `${this.#deps.protocol.name}-listen`, text)
      }),
    )
  }

  async close(): Promise<void> {
    const closed = this.#servers.splice(0).map((server) => {
      const done = new Promise<void>((resolve) => void server.close(() => resolve()))
      if ('closeAllConnections' in server) (server as HttpServer).closeAllConnections()
      return done
    })
    for (const socket of this.#open) socket.destroy()
    await Promise.all(closed)
  }

  #serverFor(listener: string): Server {
    const { kind } = readListener(listener)
    if (kind !== 'wss') return kind === 'tcp' ? this.#tcp() : this.#http()
    const { certificate } = this.#deps
    if (certificate === undefined) throw new Error(`${listener} needs client-tls-cert`)
    return this.#http(certificate)
  }

  #tcp(): Server {
    return createServer({ ...socketBuffer, noDelay: true }, (socket) => {
      const address = this.#deps.addressBehind(socket)
      if (this.#deps.admits(address) !== null) return void socket.destroy()
      const client = this.#begin(socket, address, {
        outlet: socket,
        isWebSocket: false,
        pause: () => void socket.pause(),
        resume: () => void socket.resume(),
        close: () => {
          socket.end()
          this.#deps.services.timers.after(handshakeMs, () => socket.destroy())
        },
      })
      socket.on('data', (bytes: Buffer) => client?.heard(bytes))
      socket.on('close', () => client?.gone(abnormal))
      this.#meter(socket, client, address)
    })
  }

  #http(certificate?: CertificateSource): HttpServer {
    const own = { ...socketBuffer, headersTimeout: handshakeMs, connectionsCheckingInterval: 1_000 }
    const server =
      certificate === undefined
        ? createHttpServer(own)
        : tlsServer((tls) => createHttpsServer({ ...own, ...tls }), certificate, handshakeMs)
    const notFound = inTurn(
      (_request, response) => void response.writeHead(404).end(),
      this.#deps.crowded,
    )
    server.on('request', notFound)
    const meters = meterHttp(server, this.#deps, this.#deps.metering)
    server.prependListener('upgrade', ({ socket }) => meters.stop(socket))
    takeUpgrades(server, handshakeMs, (...upgrade) => this.#upgrade(...upgrade))
    return server
  }

  #upgrade(request: IncomingMessage, socket: Socket, head: Buffer): void {
    const { protocol } = this.#deps
    const address = this.#deps.addressOf(request)
    const [path] = (request.url ?? '').split('?')
    const isThere = protocol.path === null || path === protocol.path
    const status = isThere ? this.#deps.admits(address) : 404
    if (status !== null) {
      socket.on('error', () => socket.destroy())
      const answer = `HTTP/1.1 ${status} ${STATUS_CODES[status]}\r\nConnection: close\r\n\r\n`
      // Nobody reads this socket any more, so it would not close by itself.
      socket.end(answer, () => socket.destroy())
      return
    }
    this.#websockets.handleUpgrade(request, socket, head, (websocket) =>
      this.#opened(websocket, socket, address, request.headers.cookie),
    )
  }

  #opened(websocket: WebSocket, network: Socket, address: string, cookie?: string): void {
    const client = this.#begin(network, address, {
      outlet: network,
      isWebSocket: true,
      cookie,
      pause: () => websocket.pause(),
      resume: () => websocket.resume(),
      close: (code, reason) => websocket.close(code, reason),
    })
    websocket.on('message', (payload) => client?.heard(payload as Buffer))
    websocket.on('close', (code) => client?.gone(code))
    websocket.on('error', () => {}) // `close` follows
    this.#countUnfinished(websocket, network, address)
    this.#meter(network, client, address)
  }

  /** Call it when all others listen. A client that was refused has no session, but is read until it closes. */
  #meter(network: Socket, client: TranslatedClient | null, address: string): void {
    const sender = {
      address,
      get payer(): string {
        return client?.listener?.payer ?? address
      },
    }
    new ReadMeter(network, sender, this.#deps.metering).listen()
  }

  /** `ws` does not tell what it keeps of a message. A filter that reads beside it, and takes nothing out, does. */
  #countUnfinished(websocket: WebSocket, network: Socket, address: string): void {
    const { unfinished } = this.#deps
    const filter = new OversizeFilter(anySize, nowhere)
    const sender = { hoards: () => websocket.terminate() }
    const count = (bytes: Buffer): void => {
      filter.take(bytes)
      if (!network.destroyed) unfinished.holds(address, sender, filter.keptBytes)
    }
    network.on('data', count).once('close', () => unfinished.holds(address, sender, 0))
    // After a fault `ws` keeps what it has, and drops the rest.
    websocket.once('error', () => network.off('data', count))
  }

  #begin(network: Socket, address: string, carrier: Carrier): TranslatedClient | null {
    const { protocol, flusher, services, requestMemory } = this.#deps
    network.setKeepAlive(true, keepAliveMs)
    network.on('error', () => {}) // `close` follows
    joinWhilePaused(network)
    this.#open.add(network)
    network.on('close', () => this.#open.delete(network))
    const client = new TranslatedClient(
      carrier,
      flusher,
      (it) => protocol.translator(it, services),
      services.topics.debts,
      {
        add: (bytes) =>
          bytes > 0 ? requestMemory.take(address, bytes) : requestMemory.leave(address, -bytes),
        isFull: () => requestMemory.isFullFor(address),
      },
    )
    const sid = this.#deps.begin(client, address)
    if (sid === null) {
      network.destroy()
      return null
    }
    client.sid = sid
    network.on('data', () => client.listener?.heardBytes())
    return client
  }
}

const anySize: MessageBounds = { maxBytes: Infinity, maxSkippedBytes: Infinity }
const nowhere: FilteredFrames = {
  pass() {},
  requestIdOf: () => codecs.json.requestId(),
  tooLarge() {},
  endless() {},
}

/** RFC 6455, 7.4.1: the connection broke, or has no codes. */
const abnormal = 1006
