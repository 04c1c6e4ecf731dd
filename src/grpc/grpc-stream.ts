import type { ServerDuplexStream } from '@grpc/grpc-js'
import type { Encoding } from '../edge/server-message.ts'
import { requestWork } from '../edge/work-debts.ts'
import type { WorkDebts } from '../edge/work-debts.ts'
import type { SessionConnection } from '../session/client-protocol.ts'
import type { ConnectionListener } from '../session/connection.ts'
import { cures } from '../session/cures.ts'
import { malformed } from '../session/refusal.ts'
import { SendQueue } from '../session/send-queue.ts'
import type { Outlet } from '../session/send-queue.ts'
import type { TurnFlusher } from '../session/turn-flusher.ts'
import { TooManyFields } from './field-count.ts'
import { TooDeep } from './fields.ts'
import type { Fields } from './fields.ts'
import { identityOf, requestText } from './messages.ts'

/** A stream takes so many bytes before it waits for the client, as a socket does. */
const roomyBytes = 64 * 1024

/** The protobuf of model.proto. */
export interface NodeMessages {
  /** Makes the bytes of a ServerMsg, with their prefix. Empty: model.proto cannot say it. */
  readonly encoding: Encoding
  /** Reads a ClientMsg. Throws if the bytes are none, or have too many fields. */
  readonly read: (bytes: Buffer) => Fields
  /** Largest request as JSON, bytes. Above: ctrl 413. */
  readonly maxBytes: number
}

/** One call of `MessageLoop`: the connection of a session, beside others in the same HTTP/2 connection. */
export class GrpcStream implements SessionConnection {
  readonly greeting = 201
  readonly encoding: Encoding
  listener: ConnectionListener | null = null
  readonly #messages: NodeMessages
  readonly #call: ServerDuplexStream<Buffer, Buffer>
  readonly #queue: SendQueue
  readonly #onEnd: () => void
  #isOpen = true
  /** Who wants the call not to be read: the session, and a debt. */
  #isPaused = false
  #awaitsPayment = false

  /** `onEnd`: called when the session ends the call, before the client knows. `cut`: ends the call at once, and drops what waits. */
  constructor(
    call: ServerDuplexStream<Buffer, Buffer>,
    messages: NodeMessages,
    flusher: TurnFlusher,
    onEnd: () => void,
    cut: () => void,
  ) {
    this.encoding = messages.encoding
    this.#messages = messages
    this.#call = call
    this.#onEnd = onEnd
    this.#queue = new SendQueue(new CallOutlet(call, cut), flusher, () => this.listener?.eased())
  }

  /**
   * Begins to read. Call it once, when there is a listener. The session charges for the JSON that it gets. `wasted`: what a
   * message has cost besides, ms, because it was refused or had more in it.
   */
  open(wasted: (ms: number) => void): void {
    this.#call.on('data', (bytes: Buffer) => {
      const text = this.#heard(bytes)
      const ms = requestWork(bytes.length) - (text ? requestWork(text.length) : 0)
      if (ms > 0) wasted(ms)
    })
    this.#call.on('end', () => this.listener?.heardLast())
  }

  /** Charges the session's payer, and reads the call only when that is paid. */
  pays(ms: number, debts: Pick<WorkDebts, 'charge' | 'whenPaid'>): void {
    const payer = this.listener?.payer ?? ''
    debts.charge(payer, ms, false)
    this.#awaitsPayment = true
    this.#call.pause()
    const goOn = (): void => {
      this.#awaitsPayment = false
      if (!this.#isPaused) this.#call.resume()
    }
    debts.whenPaid(payer, goOn, () => this.listener === null)
  }

  /** The call has ended, whoever ended it. */
  gone(): void {
    const { listener } = this
    this.listener = null
    this.#isOpen = false
    this.#queue.close(false)
    listener?.closed(abnormal)
  }

  /** Returns the request that the session got, if any. */
  #heard(bytes: Buffer): Buffer | void {
    const { listener } = this
    if (!this.#isOpen || listener === null) return
    listener.heardBytes()
    const most = 2 * this.#messages.maxBytes
    if (bytes.length > most) {
      // As the library says it: files come in larger messages, so its own bound is higher.
      const reason = `Received message larger than max (${bytes.length} vs ${most})`
      return this.end(tooLarge, reason, true)
    }
    let message: Fields
    try {
      message = this.#messages.read(bytes)
    } catch (error) {
      const why =
        error instanceof TooManyFields
          ? 'the message has too many values; split it'
          : 'this is no ClientMsg of model.proto'
      return listener.heardMalformed({}, malformed(why))
    }
    let text: Buffer
    try {
      text = Buffer.from(requestText(message))
    } catch (error) {
      const why =
        error instanceof TooDeep
          ? malformed('the message has too many levels; nest less')
          : cures.notJson
      return listener.heardMalformed(identityOf(message), why)
    }
    if (text.length > this.#messages.maxBytes) return listener.heardTooLarge(identityOf(message))
    listener.heardMessage(text, 'json')
    return text
  }

  // --- for the session ---

  get isOpen(): boolean {
    return this.#isOpen
  }
  get isSlow(): boolean {
    return this.#queue.isSlow
  }
  get waiting(): number {
    return this.#queue.frames
  }
  get progress(): number {
    return this.#queue.progress
  }

  push(bytes: Buffer): boolean {
    return this.#isOpen && (bytes.length === 0 || this.#queue.push(bytes))
  }

  /** The library pings the whole HTTP/2 connection. */
  beat(): void {}

  pause(): void {
    this.#isPaused = true
    this.#call.pause()
  }

  resume(): void {
    this.#isPaused = false
    if (!this.#awaitsPayment) this.#call.resume()
  }

  end(code: number, reason: string, flushing: boolean): void {
    if (!this.#isOpen) return
    this.#isOpen = false
    this.#queue.close(flushing)
    this.#onEnd()
    finishCall(this.#call, statuses[code] ?? grpcStatus.ok, reason)
  }
}

/** Ends a call when everything that was written has left. */
export function finishCall(
  call: ServerDuplexStream<Buffer, Buffer>,
  code: number,
  details: string,
): void {
  // This is how the library wants to be told of any status but OK.
  if (code === grpcStatus.ok) call.end()
  else call.emit('error', { code, details })
}

/** https://grpc.io/docs/guides/status-codes/ */
export const grpcStatus = {
  ok: 0,
  deadlineExceeded: 4,
  resourceExhausted: 8,
  failedPrecondition: 9,
  internal: 13,
  unavailable: 14,
} as const

/** What WebSockets are told by a close code (session/close-reasons.ts). */
const statuses: Readonly<Record<number, number>> = {
  1008: grpcStatus.failedPrecondition,
  1011: grpcStatus.internal,
  1012: grpcStatus.unavailable,
  1013: grpcStatus.resourceExhausted,
  1009: grpcStatus.resourceExhausted,
}

/** RFC 6455, 7.4.1. */
const tooLarge = 1009

/** RFC 6455, 7.4.1: the connection broke, or has no codes. */
const abnormal = 1006

/** Counts bytes, because a call counts messages. */
class CallOutlet implements Outlet {
  readonly takesFrames = true
  writableLength = 0
  readonly destroy: () => void
  readonly #call: ServerDuplexStream<Buffer, Buffer>
  #onDrain: (() => void) | null = null

  constructor(call: ServerDuplexStream<Buffer, Buffer>, destroy: () => void) {
    this.destroy = destroy
    this.#call = call
  }

  write(bytes: Buffer): boolean {
    this.writableLength += bytes.length
    this.#call.write(bytes, () => this.#left(bytes.length))
    return this.writableLength < roomyBytes
  }

  #left(bytes: number): void {
    this.writableLength -= bytes
    const drained = this.#onDrain
    if (this.writableLength > 0 || drained === null) return
    this.#onDrain = null
    drained()
  }

  once(event: 'drain' | 'close', listener: () => void): void {
    if (event === 'close') this.#call.once(event, listener)
    else this.#onDrain = listener
  }

  cork(): void {}
  uncork(): void {}
}
