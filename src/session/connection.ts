import type { Encoding, FrameRun } from '../edge/server-message.ts'
import type { ClientCodec } from '../wire/client-codec.ts'
import type { RequestIdentity } from '../wire/request-id.ts'
import type { Refusal } from './refusal.ts'

/**
 * What a session needs from its connection: a WebSocket, a client that polls, a stream of gRPC, or a client that speaks
 * another protocol.
 */
export interface ClientConnection {
  /** Turns messages into the bytes that `push` takes. */
  readonly encoding: Encoding
  /** Code of the answer to `{hi}`: 201, unless the client was told that something was created before. */
  readonly greeting: 200 | 201
  /** True: the client speaks another protocol. What it calls its device is no token of a push service. */
  readonly isTranslated?: boolean
  /** True until either side begins to close. */
  readonly isOpen: boolean
  /** The client reads too slowly for its streams. `eased` is called when that ends. */
  readonly isSlow: boolean
  /** The number of messages that wait for this client. */
  readonly waiting: number
  /** Grows whenever the client's machine has taken data. */
  readonly progress: number
  /**
   * Takes a complete message. Returns false if too much is waiting or the connection is closing.
   */
  push(bytes: Buffer): boolean
  /** Takes several messages, if there is ample room for all. Returns false, and takes none, if not. */
  pushRun?(run: FrameRun): boolean
  /** Asks the client for a sign of life. */
  beat(): void
  /** Reads nothing from the client until `resume`. */
  pause(): void
  resume(): void
  /**
   * Closes the connection. `code`: from RFC 6455, 7.4.1. `flushing`: send first what is waiting,
   * unless the client is too slow.
   */
  end(code: number, reason: string, flushing: boolean): void
}

/** What a connection reports to its session. None of these may throw. */
export interface ConnectionListener {
  /** Who pays for the work: the user; before the login, the address. */
  readonly payer: string
  /** A complete message. `payload` is valid only during this call. */
  heardMessage(payload: Buffer, codec: ClientCodec): void
  /** A message above the bound came and was dropped. `request`: as much of it as was readable. */
  heardTooLarge(request: RequestIdentity): void
  /** A message came that the connection could not turn into JSON. `why`: for the client. */
  heardMalformed(request: RequestIdentity, why: Refusal): void
  /** The client says nothing more, but still reads: the session ends when everything is answered. */
  heardLast(): void
  /** Bytes came from the client, perhaps only part of a message: it is alive. */
  heardBytes(): void
  /** The client answered a ping of `beat`. */
  heardPong(): void
  /** The client has caught up, so `isSlow` is false again. */
  eased(): void
  /** The connection has begun to close by itself: the session ends now. `closed` follows. */
  forget(): void
  /** The connection is gone. Called once, and last. `code`: 1006 if it broke. */
  closed(code: number): void
}

/** A client sends the single character `1` to ask whether its connection lives. */
export function isProbe(payload: Buffer): boolean {
  return payload.length === 1 && payload[0] === 0x31
}

export const probeAnswer = '0'
