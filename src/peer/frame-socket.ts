import type { Socket } from 'node:net'
import { TLSSocket } from 'node:tls'
import { crc32 } from '../checksum/crc.ts'
import { readChunks } from '../tcp/read-chunks.ts'
import { writeBytes } from '../tcp/write-bytes.ts'
import { FrameReader } from '../wire/frame-reader.ts'
import { FrameWriter } from '../wire/frame-writer.ts'
import { frameLimits, type PeerMessage } from '../wire/peer-frames.ts'

export interface FrameSocketEvents {
  /** Called for each message, in order. Not called after `closed`. */
  message(message: PeerMessage): void
  /** Called once, whoever closed the connection. `why` is for logs. */
  closed(why: string): void
  /** The kernel has taken what was written. */
  drained?(): void
  /** Bytes have come, and their messages have been passed on. */
  heard?(): void
}

/**
 * A TCP connection that carries frames. At first it takes only the small, plain frames of a handshake;
 * `trust` lifts that. Any error in the stream closes it. Nothing is skipped or repaired.
 */
export class FrameSocket {
  /** Bytes read since the connection was made. */
  bytesHeard = 0
  readonly #socket: Socket
  readonly #events: FrameSocketEvents
  readonly #reader: FrameReader
  readonly #writer = new FrameWriter({ checksum: crc32 })
  #isClosed = false

  constructor(socket: Socket, events: FrameSocketEvents) {
    this.#socket = socket
    this.#events = events
    this.#reader = new FrameReader({
      checksum: crc32,
      maxFrameBytes: frameLimits.maxHandshakeFrameBytes,
    })
    this.#reader.isOfStranger = true
    socket.setNoDelay(true)
    readChunks(socket, (chunk) => this.#hear(chunk))
    socket.on('error', (error: NodeJS.ErrnoException) => this.close(error.code ?? error.message))
    socket.on('end', () => {
      this.close(this.#reader.midFrame ? 'cut in the middle of a frame' : 'closed by the peer')
    })
    socket.on('close', () => this.close('the connection is gone'))
    if (events.drained !== undefined) socket.on('drain', () => events.drained?.())
  }

  get isClosed(): boolean {
    return this.#isClosed
  }

  /** Bytes that wait for the kernel, including those that were not flushed yet. */
  get waitingBytes(): number {
    return this.#socket.writableLength + this.#writer.bytes
  }

  /** Bytes that the next flush writes. */
  get postedBytes(): number {
    return this.#writer.bytes
  }

  get isPlain(): boolean {
    return !(this.#socket instanceof TLSSocket)
  }

  get remote(): string {
    return `${this.#socket.remoteAddress ?? '?'}:${this.#socket.remotePort ?? 0}`
  }

  /**
   * The peer has proved who it is. From now on frames may be large, and there may be any number of
   * them.
   */
  trust(): void {
    this.#reader.isOfStranger = false
    this.#reader.maxFrameBytes = frameLimits.maxFrameBytes
    this.#reader.joinPieces(frameLimits.maxMessageBytes)
  }

  /** From now on frames are written in this version of the peer protocol. */
  speak(version: number): void {
    this.#writer.version = version
  }

  /**
   * Adds a message to the next flush. Returns false, and drops it, if it is larger than any message
   * may be.
   */
  post(message: PeerMessage): boolean {
    return this.#writer.add(message)
  }

  /** Gives everything that was posted to the kernel, in one write. */
  flush(): void {
    if (this.#isClosed) return
    this.write(this.#writer.take())
    if (this.#socket.writableLength === 0) this.#writer.recycle()
  }

  /** Gives frames, or slices of them, to the kernel in one write. Never change them afterwards. */
  write(frames: readonly Buffer[]): void {
    if (this.#isClosed) return
    if (frames.length === 1) {
      writeBytes(this.#socket, frames[0] as Buffer)
    } else if (frames.length > 1) {
      this.#socket.cork()
      for (const frame of frames) this.#socket.write(frame)
      this.#socket.uncork()
    }
  }

  send(message: PeerMessage): void {
    this.post(message)
    this.flush()
  }

  pause(): void {
    this.#socket.pause()
  }

  resume(): void {
    this.#socket.resume()
  }

  /**
   * Closes at once, and drops what waits. The first time, `closed` is called before this returns.
   */
  close(why: string): void {
    if (this.#isClosed) return
    this.#isClosed = true
    this.#reader.stop()
    this.#socket.destroy()
    this.#events.closed(why)
  }

  /** Closes after everything that was written has left. */
  finish(why: string): void {
    if (this.#isClosed) return
    this.flush()
    this.#isClosed = true
    this.#reader.stop()
    this.#socket.end(() => this.#socket.destroy())
    this.#events.closed(why)
  }

  #hear(chunk: Buffer): void {
    if (this.#isClosed) return
    this.bytesHeard += chunk.length
    const fault = this.#reader.push(chunk, this.#take)
    if (fault !== null) this.close(fault)
    else this.#events.heard?.()
  }

  readonly #take = (message: PeerMessage): boolean => {
    this.#events.message(message)
    return !this.#isClosed
  }
}
