import { codecNames, codecOf, codecs } from '../wire/client-codec.ts'
import type { ClientCodec, Codec } from '../wire/client-codec.ts'
import { frameBinary, frameText, isProgressPong } from '../wire/client-frames.ts'
import { OversizeFilter } from '../wire/oversize-filter.ts'
import type { FilteredFrames, MessageBounds } from '../wire/oversize-filter.ts'
import type { RequestIdentity, RequestIdReader } from '../wire/request-id.ts'
import { keptCopy, readChunks } from '../tcp/read-chunks.ts'
import type { ReadMeter } from './read-meter.ts'
import { readWholeMessages } from './whole-messages.ts'
import type { MessageTaker } from './whole-messages.ts'
import type { Encoding, FrameRun } from '../edge/server-message.ts'
import { isProbe, probeAnswer } from './connection.ts'
import type { ClientConnection, ConnectionListener } from './connection.ts'
import type { Socket } from 'node:net'
import { WebSocket } from 'ws'
import { joinWhilePaused } from './paused-input.ts'
import { SendQueue } from './send-queue.ts'
import type { TurnFlusher } from './turn-flusher.ts'

/** Fragments of one message, and network reads for one frame. Above: close 1008. */
export const maxFragments = 1_024
export const maxBufferedChunks = 4_096

/**
 * A WebSocket of `ws`, except that we write the data frames ourselves, directly to the network
 * socket. So a frame can be built once for all receivers, and the frames of one turn leave
 * together; `ws` can do neither. Messages that arrive in one piece are taken directly, too. `ws` reads and checks
 * everything else that comes in, and writes the close frame. Both sides write complete frames only. The queue is closed before the close frame, so
 * nothing of ours follows it.
 *
 * `ws` closes the connection when a client sends a message above the bound, and stock clients then
 * send it again for ever. So a filter before `ws` takes such messages out, and they are refused.
 */
export class ClientSocket
  extends WebSocket
  implements ClientConnection, FilteredFrames, MessageTaker
{
  listener: ConnectionListener | null = null
  readonly greeting = 201
  /** Called once when the connection is gone, before the listener. */
  onGone: ((socket: ClientSocket) => void) | null = null
  /** Called with the bytes of an unfinished message that are held, when that changes. */
  onHeld: ((bytes: number) => void) | null = null
  #held = 0
  encoding: Encoding = websocketEncodings.json
  /** The codec of binary messages. Text is always JSON. */
  codec: ClientCodec = 'json'
  #queue: SendQueue | null = null
  #network: Socket | null = null
  #flusher: TurnFlusher | null = null
  #filter: OversizeFilter | null = null
  /** How many of our progress pings the client has answered. */
  #answered = 0
  /** Gives the client's bytes to `ws`. */
  #read: (bytes: Buffer) => void = () => {}
  /** The last ping of this turn. It is answered at the end of the turn. */
  #ping: Buffer | null = null

  /** Call it once, at the end of the upgrade. `network`: the socket that was upgraded. */
  attach(
    listener: ConnectionListener,
    network: Socket,
    flusher: TurnFlusher,
    bounds: MessageBounds,
    meter: ReadMeter,
  ): void {
    this.listener = listener
    this.codec = codecOf(this.protocol)
    this.encoding = websocketEncodings[this.codec]
    this.#network = network
    this.#flusher = flusher
    this.#queue = new SendQueue(network, flusher, () => this.listener?.eased())
    this.#filterInput(network, bounds, meter)
    this.on('message', onMessage)
    this.on('ping', onPing)
    this.on('pong', onPong)
    this.on('close', onClose)
    this.on('error', onError)
  }

  /** `ws` listens to the network socket for data. The filter takes the place of that listener. */
  #filterInput(network: Socket, bounds: MessageBounds, meter: ReadMeter): void {
    const filter = new OversizeFilter(bounds, this)
    const [read] = network.listeners('data') as ((bytes: Buffer) => void)[]
    if (read === undefined) throw new Error('ws does not read the network socket')
    network.off('data', read)
    readChunks(network, (bytes) => {
      this.listener?.heardBytes()
      const end = filter.isBetweenMessages ? readWholeMessages(bytes, bounds.maxBytes, this) : 0
      if (end === bytes.length) return
      // Whole messages were requests, which have their prices. The rest may be anything.
      meter.begin()
      filter.take(keptCopy(bytes.subarray(end)))
      meter.end(bytes.length - end)
      this.#holds(filter.keptBytes)
    })
    this.#filter = filter
    this.#read = read.bind(network)
  }

  #holds(bytes: number): void {
    if (bytes === this.#held) return
    this.#held = bytes
    this.onHeld?.(bytes)
  }

  override pause(): void {
    // Only now, because it takes memory, and most connections are never paused.
    if (this.#network !== null) joinWhilePaused(this.#network)
    super.pause()
  }

  /** Closing would leave the client time, and us the bytes. */
  hoards(): void {
    this.terminate()
  }

  pass(bytes: Buffer): void {
    this.#read(bytes)
    // After a fault or a close frame `ws` takes nothing more and pauses the socket, whose end would then not be noticed.
    if (!this.isOpen) this.#network?.resume()
  }

  requestIdOf(isText: boolean): RequestIdReader {
    return codecs[isText ? 'json' : this.codec].requestId()
  }

  tooLarge(request: RequestIdentity): void {
    this.listener?.heardTooLarge(request)
  }

  endless(): void {
    this.end(tooLargeCode, 'message too large', true)
  }

  /** True if this is only the beginning of a message that was taken out. */
  isCut(payload: Buffer): boolean {
    return this.#filter !== null && this.#filter.takesBack(payload)
  }

  takeMessage(payload: Buffer, isBinary: boolean): void {
    const codec = isBinary ? this.codec : 'json'
    if (codec === 'json' && isProbe(payload)) this.push(probeFrame)
    else this.listener?.heardMessage(payload, codec)
  }

  get isOpen(): boolean {
    return this.readyState === WebSocket.OPEN
  }

  push(frame: Buffer): boolean {
    if (!this.isOpen) return false
    return this.#queue !== null && this.#queue.push(frame)
  }

  pushRun(run: FrameRun): boolean {
    return this.isOpen && this.#queue !== null && this.#queue.pushRun(run)
  }

  get waiting(): number {
    return this.#queue?.frames ?? 0
  }

  get isSlow(): boolean {
    return this.#queue !== null && this.#queue.isSlow
  }

  get progress(): number {
    return (this.#queue?.progress ?? 0) + this.#answered
  }

  /** The client has read up to a progress ping. */
  tookMore(): void {
    this.#answered++
  }

  end(code: number, reason: string, flushing: boolean): void {
    this.#queue?.close(flushing && this.isOpen)
    this.close(code, reason)
  }

  /**
   * Answers a ping at the end of the turn: of several pings only the last (RFC 6455, 5.5.3), and
   * none from a client that does not read. So a flood of pings takes no memory.
   */
  pongSoon(payload: Buffer): void {
    const isPlanned = this.#ping !== null
    this.#ping = payload
    if (!isPlanned) this.#flusher?.soon(() => this.#pong())
  }

  #pong(): void {
    const payload = this.#ping
    this.#ping = null
    if (payload === null || this.#network === null || !this.isOpen) return
    if (this.#network.writableNeedDrain) return
    this.#network.write(Buffer.concat([Buffer.from([pongOpcode, payload.length]), payload]))
  }

  /** Sends an empty ping, after everything that was pushed before the last flush. */
  beat(): void {
    if (this.isOpen) this.#network?.write(pingFrame)
  }
}

/** The status of the close frame (RFC 6455, 7.4.1). */
const tooLargeCode = 1009
const probeFrame = frameText(probeAnswer)

/** Complete WebSocket frames, by codec. */
export const websocketEncodings = Object.fromEntries(
  codecNames.map((name): [string, Encoding] => {
    const codec: Codec = codecs[name]
    return [
      name,
      codec.isBinary
        ? { encode: (json) => frameBinary(codec.fromJson(json) as Buffer) }
        : { encode: (json) => frameText(codec.fromJson(json)) },
    ]
  }),
) as Readonly<Record<ClientCodec, Encoding>>

/** A control frame without payload: FIN, opcode 9, length 0. */
const pingFrame = Buffer.from([0x89, 0x00])
/** FIN, opcode 10. Pings have at most 125 bytes of payload, so the length takes one byte. */
const pongOpcode = 0x8a

function onMessage(this: WebSocket, payload: unknown, isBinary: boolean): void {
  const socket = this as ClientSocket
  const bytes = payload as Buffer
  if (!socket.isCut(bytes)) socket.takeMessage(bytes, isBinary)
}

function onPing(this: WebSocket, payload: Buffer): void {
  ;(this as ClientSocket).pongSoon(payload)
}

function onPong(this: WebSocket, payload: Buffer): void {
  const socket = this as ClientSocket
  if (isProgressPong(payload)) socket.tookMore()
  else socket.listener?.heardPong()
}

function onClose(this: WebSocket, code: number): void {
  const socket = this as ClientSocket
  socket.onGone?.(socket)
  socket.onHeld?.(0)
  socket.onHeld = null
  const listener = socket.listener
  socket.listener = null
  socket.end(code, '', false)
  listener?.closed(code)
}

/** `ws` closes the connection itself, with the right code. `close` follows. */
function onError(this: WebSocket): void {}
