import type { IncomingMessage } from 'node:http'
import type { Server, Socket } from 'node:net'
import type { SessionId } from '../chat/command.ts'
import type { Topics } from '../edge/topics.ts'
import type { UserId } from '../ids/user-id.ts'
import type { CertificateSource, Clock, Logger, Timers } from '../ports.ts'
import type { Person } from './check-secret.ts'
import type { ClientConnection, ConnectionListener } from './connection.ts'
import type { HttpBill } from './http-debts.ts'
import type { Claim } from './http-who.ts'
import type { ReadMeterDeps } from './read-meter.ts'
import type { Refusal } from './refusal.ts'
import type { TurnFlusher } from './turn-flusher.ts'
import type { TranslatedClient } from './translated-client.ts'
import type { UnfinishedMessages } from './unfinished-messages.ts'
import type { Vouching } from './vouching.ts'

/**
 * Another protocol by which clients may connect. Rooms register them through src/node, as they do with
 * routes. Behind it is a session like any other, which hears the client's requests as JSON messages of
 * the Tinode protocol, and whose answers the translator turns back.
 */
export interface ClientProtocol {
  readonly name: string
  /** Where to listen: `tcp://host:port`, `ws://host:port` or `wss://host:port`. */
  readonly listen: readonly string[]
  /** The path of its WebSockets; other paths get 404. Null: any. */
  readonly path: string | null
  /** Largest WebSocket message of a client, bytes. Above: closed. */
  readonly maxMessageBytes: number
  /** Time from connecting to the login, ms. Above: closed. */
  readonly loginMs: number
  /** A client that sends nothing for this long is closed, ms. Infinity: never. */
  readonly idleMs: number
  /** A client has connected. */
  translator(client: TranslatedClient, services: ProtocolServices): Translator
}

/**
 * Another kind of connection, such as the streams of gRPC. It has a server of its own, and its clients say and hear the
 * messages of the Tinode protocol.
 */
export interface ConnectionProtocol {
  /** As in ClientProtocol. Only a client that has not said `{hi}` has less time. */
  readonly idleMs: number
  server(deps: ConnectionServerDeps): ConnectionServer
}

/** Takes clients at addresses of its own. */
export interface ConnectionServer {
  /** The number of open connections. */
  readonly size: number
  /** Returns the ports, in the order of the configured addresses. Rejects if an address is not available. */
  listen(): Promise<readonly number[]>
  /** Takes no new connections and cuts the open ones. May be called twice. */
  close(): Promise<void>
}

export interface ConnectionServerDeps {
  readonly certificate?: CertificateSource | undefined
  readonly flusher: TurnFlusher
  readonly clock: Clock
  readonly timers: Timers
  readonly logger: Logger
  readonly metering: ReadMeterDeps
  /** Whether one more client may connect from this address. Otherwise the HTTP status that says so. */
  admits(address: string): 429 | 503 | null
  /** False while the node starts, stops or is full: then clients should find another one. */
  takesClients(): boolean
  /** As in Entrance. */
  guard(server: Server): void
  addressOf(request: Pick<IncomingMessage, 'socket' | 'headers'>): string
  addressBehind(socket: Socket): string
  isShared(socket: Socket): boolean
  /** Finds who sends a request that has no session, as for plain HTTP. */
  who(claim: Claim, address: string): Promise<Person | Refusal>
  /** As in HttpDebts. */
  fileBill(address: string, uid: UserId): Pick<HttpBill, 'pays'>
  /** As in ConnectionShares. */
  withFile<T>(address: string, use: () => Promise<T>): Promise<T | null>
  /** Counts the messages of which only a part has come, together with those of all other clients. */
  readonly unfinished: Pick<UnfinishedMessages, 'holds'>
  /** Begins a session for the client, and gives its id. Null: it cannot now. */
  begin(connection: SessionConnection, address: string): SessionId | null
}

/** A connection that reports to its session once that has begun. */
export interface SessionConnection extends ClientConnection {
  listener: ConnectionListener | null
}

/** What translators may use besides the session of their client. */
export interface ProtocolServices {
  readonly vouching: Vouching
  readonly topics: Topics
  readonly timers: Timers
  readonly clock: Clock
}

export interface Translator {
  /** The complete requests in bytes of a TCP stream, cut anywhere, or in a WebSocket message. Missing: each of these is one. */
  split?(bytes: Buffer): readonly Buffer[]
  /** One request. None comes while the client is paused. */
  heard(bytes: Buffer): void
  /** A message of the session that answers no request. */
  said(message: ParsedMessage): void
  /** The connection has ended, whoever ended it. May be called twice. */
  closed?(): void
}

/** A message of the session, read once for all clients that get it. */
export interface ParsedMessage {
  /** JSON text, with all digits of its numbers. */
  readonly json: string
  readonly value: SessionMessage
  /** About the memory that both take, bytes. */
  readonly weight: number
  /** What a protocol makes of it, for all its clients. */
  frames: Map<string, Buffer> | undefined
}

/** The fields that translators read (docs/protocol.md, 3). */
export interface SessionMessage {
  readonly ctrl?: CtrlObject
  readonly data?: DataObject
  readonly info?: InfoObject
  readonly meta?: { readonly id?: string; readonly topic: string; readonly [part: string]: unknown }
  readonly pres?: {
    readonly topic: string
    readonly what: string
    readonly src?: string
    readonly tgt?: string
    readonly seq?: number
    readonly ua?: string
  }
}

export interface CtrlObject {
  readonly id?: string
  readonly topic?: string
  readonly code: number
  readonly text: string
  readonly params?: { readonly [name: string]: unknown }
  readonly ts: string
}

export interface InfoObject {
  readonly from?: string
  readonly what: string
  readonly event?: string
  readonly payload?: unknown
}

export interface DataObject {
  readonly topic: string
  readonly from?: string
  readonly ts: string
  readonly seq: number
  readonly head?: { readonly [name: string]: unknown }
  readonly content: unknown
}
