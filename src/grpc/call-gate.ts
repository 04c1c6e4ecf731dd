import type { Http2Stream, IncomingHttpHeaders, ServerHttp2Stream } from 'node:http2'
import { ServerInterceptingCall } from '@grpc/grpc-js'
import type { Metadata, Server, ServerInterceptingCallInterface } from '@grpc/grpc-js'
import { Shares } from '../limits.ts'
import type { Cancel, Timers } from '../ports.ts'
import { joinWhilePaused } from '../session/paused-input.ts'
import type { UnfinishedMessages } from '../session/unfinished-messages.ts'
import { socketName } from '../tcp/socket-name.ts'
import { joinSmallParts } from '../wire/small-parts.ts'
import { keptHeaders } from './call-headers.ts'
import { grpcStatus } from './grpc-stream.ts'

/** Calls for files whose user is not known yet, half of them from one address. Above: UNAVAILABLE. */
const maxStrangers = 128
/** Time for such a call to prove who makes it, ms. Above: DEADLINE_EXCEEDED. */
const proofMs = 30_000
/** Time for a client to close its half of a call that has ended, ms. Above: the stream is reset. */
const lingerMs = 1_000
/** Before each message: whether it is compressed, and its length. */
const prefixBytes = 5
const emptyPrefix = Buffer.alloc(prefixBytes)
/** What a message takes in the library's queue besides its bytes. One frame can bring thousands of empty ones. */
const entryBytes = 256

/**
 * Sees calls from their headers on. The library collects a message of up to 1 MiB before any handler
 * hears of it, and keeps an unfinished one as long as the stream is open, also after the call has ended.
 */
export class CallGate {
  readonly #timers: Timers
  readonly #unfinished: Pick<UnfinishedMessages, 'holds'>
  readonly #strangers = new Shares()
  #count = 0
  /** What lets a call go on, by its headers. */
  readonly #waiting = new WeakMap<Metadata, () => void>()
  /** What counts a message as taken, by the headers of its call. */
  readonly #takers = new WeakMap<Metadata, (bytes: number) => void>()

  constructor(timers: Timers, unfinished: Pick<UnfinishedMessages, 'holds'>) {
    this.#unfinished = unfinished
    this.#timers = timers
  }

  /**
   * For the call of a session, which has a place and deadlines of its own. All that comes counts as an unfinished message
   * until it is `taken`: the library reads 16 messages ahead of a session that pauses.
   */
  ofSession(
    call: ServerInterceptingCallInterface,
    addressOf: (headers: Metadata) => string,
  ): ServerInterceptingCall {
    const stream = streamOf(call)
    let hasEnded = false
    const onReceiveMetadata = (headers: Metadata, next: (headers: Metadata) => void): void => {
      const address = addressOf(headers)
      const sender = { hoards: () => void stream.destroy() }
      let untaken = 0
      const count = (more: number): void => {
        untaken += more
        const bytes = stream.destroyed ? 0 : untaken + queuedMessages(call) * entryBytes
        this.#unfinished.holds(address, sender, bytes)
      }
      // The library drops what comes after the end.
      stream.on('data', ({ length }: Buffer) => count(hasEnded ? 0 : length))
      stream.once('close', () => count(0))
      this.#takers.set(headers, (bytes) => count(-prefixBytes - bytes))
      next(headers)
    }
    const onCancel = (): void => {
      hasEnded = true
      this.#cutSoon(stream)
    }
    return new ServerInterceptingCall(call, {
      start: (next) => next({ onReceiveMetadata, onCancel }),
    })
  }

  /** The session of the call with these headers takes a message of so many bytes. */
  taken(headers: Metadata, bytes: number): void {
    this.#takers.get(headers)?.(bytes)
  }

  /** For a call that brings or fetches a file. Its handler gets one message, and more after `proven`. */
  ofFile(
    call: ServerInterceptingCallInterface,
    addressOf: (headers: Metadata) => string,
  ): ServerInterceptingCall {
    let allowed = 1
    let held: (() => void) | null = null
    const onReceiveMetadata = (headers: Metadata, next: (headers: Metadata) => void): void => {
      const leave = this.#enter(call, addressOf(headers))
      if (leave === null) return call.sendStatus({ code: grpcStatus.unavailable, details: tooMany })
      this.#waiting.set(headers, () => {
        leave()
        allowed = Infinity
        held?.()
        held = null
      })
      next(headers)
    }
    const onReceiveMessage = (message: unknown, next: (message: unknown) => void): void => {
      if (allowed-- > 0) next(message)
      else held = () => next(message)
    }
    const onCancel = (): void => {
      held = null
      this.#cutSoon(streamOf(call))
    }
    return new ServerInterceptingCall(call, {
      start: (next) => next({ onReceiveMetadata, onReceiveMessage, onCancel }),
    })
  }

  /** A user makes the call with these headers. From now on the bounds of uploads and downloads count. */
  proven(headers: Metadata): void {
    this.#waiting.get(headers)?.()
  }

  /** Takes a place until the stream is closed, or the result is called. Null: there is none. */
  #enter(call: ServerInterceptingCallInterface, address: string): Cancel | null {
    if (!this.#strangers.admits(address, maxStrangers - this.#count)) return null
    this.#count++
    this.#strangers.take(address)
    const stream = streamOf(call)
    const cancel = this.#timers.after(proofMs, () => {
      call.sendStatus({ code: grpcStatus.deadlineExceeded, details: 'too slow' })
      this.#cutSoon(stream) // the client may never read that
    })
    let hasLeft = false
    const leave = (): void => {
      if (hasLeft) return
      hasLeft = true
      cancel()
      this.#count--
      this.#strangers.leave(address)
    }
    stream.once('close', leave)
    return leave
  }

  #cutSoon(stream: Http2Stream): void {
    if (stream.destroyed) return
    const cancel = this.#timers.after(lingerMs, () => void stream.destroy())
    stream.once('close', cancel)
  }
}

const tooMany = 'too many calls for files begin at the same time: try again in 2 s'

/** The library has no public way to it. test/grpc/strangers.test.ts fails if a new version moves it. */
export function streamOf(call: ServerInterceptingCallInterface): Http2Stream {
  return (call as unknown as { readonly stream: Http2Stream }).stream
}

/** Whole messages that the library has not passed on. Private as well, and watched by the same test. */
export function queuedMessages(call: ServerInterceptingCallInterface): number {
  return (call as unknown as { readonly readQueue: readonly unknown[] }).readQueue.length
}

/** What the library has of the message that it is reading, or has read last. Both are views of what the socket has read. */
interface Decoder {
  readCompressFlag: Buffer
  readPartialMessage: Buffer[]
  readonly readMessageRemaining: number
}

/** The library takes every flag but 1 for this one. */
const notCompressed = Buffer.alloc(1)

/**
 * Our bounds count the bytes of an unfinished message, not its parts, and nothing of a finished one. Their list is private. The
 * same test watches it, and so does test/grpc/finished-messages.test.ts.
 */
export function keepPartsJoined(call: ServerInterceptingCallInterface): void {
  const { decoder } = call as unknown as { readonly decoder: Decoder }
  joinWhilePaused(streamOf(call))
  streamOf(call).on('data', () => {
    if (decoder.readCompressFlag[0] !== 1) decoder.readCompressFlag = notCompressed
    if (decoder.readMessageRemaining === 0) decoder.readPartialMessage.length = 0
    else joinSmallParts(decoder.readPartialMessage)
  })
}

/** A message as it goes over a stream. */
export function framed(message: Buffer): Buffer {
  const frame = Buffer.concat([emptyPrefix, message])
  frame.writeUInt32BE(message.length, 1)
  return frame
}

/**
 * The call is given messages that are `framed`. The library would make a copy for each call, while our bounds count a message
 * once for all its readers. The method is private, and test/grpc/held-by-calls.test.ts watches it.
 */
export function takeFramed(call: ServerInterceptingCallInterface): void {
  Object.assign(call, { serializeMessage: asItIs })
}

const asItIs = (frame: Buffer): Buffer => frame

/**
 * Sees each call before the library, which gets only some of its headers. A call may have ended already. The library does not expect that, and its error
 * would end the process. The method is private, and test/grpc/call-gate.test.ts watches it. `seen` hears the connection of every call, after its handler if it has one.
 */
export function screenCalls(rpc: Server, seen: (connection: string) => void): void {
  const handle = rpc['_streamHandler'].bind(rpc) as (...call: unknown[]) => void
  rpc['_streamHandler'] = (
    interceptors: unknown,
    stream: ServerHttp2Stream,
    all: IncomingHttpHeaders,
  ): void => {
    const socket = stream.session?.socket
    const connection = socket === undefined ? '' : socketName(socket)
    const headers = keptHeaders(all)
    if (stream.closed || stream.destroyed) stream.on('error', () => {}).destroy()
    else if (headers !== null) handle(interceptors, stream, headers)
    else stream.on('error', () => {}).respond({ ':status': 431 }, { endStream: true })
    seen(connection)
  }
}
