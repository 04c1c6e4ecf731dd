import { Socket } from 'node:net'
import { sometimes } from '../assert.ts'
import { writeBytes } from '../tcp/write-bytes.ts'
import type { FrameRun } from '../edge/server-message.ts'
import type { TurnFlusher } from './turn-flusher.ts'

/**
 * Where a queue writes; a `net.Socket` fits. Others may write complete frames in between (pongs,
 * close).
 */
export interface Outlet {
  readonly writableLength: number
  /** True: each frame is written by itself. */
  readonly takesFrames?: boolean
  write(bytes: Buffer): boolean
  cork(): void
  uncork(): void
  once(event: 'drain' | 'close', listener: () => void): unknown
  destroy(): void
}

/** From here on a socket asks to wait, bytes. No bound sees what it holds below that, and Node's own is 64 KiB. */
export const socketBuffer = { highWaterMark: 16 * 1024 } as const
/**
 * Bytes given at once to a socket that has not drained. Such slices show whether the client takes
 * anything.
 */
const sliceBytes = 256 * 1024

/**
 * Frames of one flush are joined in one buffer up to this many bytes. Above: they are written as a
 * vector.
 */
const maxJoinedBytes = 64 * 1024
/** After so many bytes the client gets a ping. At 5 kB/s it can answer within the idle limit. */
const pingEveryBytes = 256 * 1024

/**
 * Frames on their way to one socket. They are collected for one turn of the event loop, and then
 * leave in one write. While the socket has not drained they stay here, as references: a thousand
 * queues may share one frame.
 *
 * The bound includes what the socket still holds. Above the high mark the queue is slow until it
 * has fallen to the low one. A frame that would break the bound is not taken, and the connection is
 * closed (P10).
 */
export class SendQueue {
  readonly #outlet: Outlet
  readonly #flusher: TurnFlusher
  readonly #onEased: () => void
  #frames: Buffer[] = []
  #bytes = 0
  /**
   * Frames that were written and have not drained. Counted only while the socket holds something.
   */
  #inSocket = 0
  /** Their size. */
  #bytesInSocket = 0
  /** By so much a frame was above `largestBytes`, since the queue was last empty. */
  #excessBytes = 0
  #planned = false
  /** The socket wants no more data until it has drained. */
  #stalled = false
  /** The socket holds something, so all that waits counts as untaken. */
  #isBehind = false
  #wasBehind = false
  #slow = false
  #closed = false
  /** Bytes written since the last ping that asks how far the client has read. */
  #unasked = 0
  /** Grows when the client took something: a slice, or all there was. */
  progress = 0

  /** `onEased`: called at the end of the turn in which the queue stopped being slow. */
  constructor(outlet: Outlet, flusher: TurnFlusher, onEased: () => void = () => {}) {
    this.#outlet = outlet
    this.#flusher = flusher
    this.#onEased = onEased
  }

  /** The number of frames that the client's machine has not taken yet. */
  get frames(): number {
    return this.#frames.length + this.#inSocket
  }
  get bytes(): number {
    return this.#bytes + this.#outlet.writableLength
  }

  /** True if the client reads too slowly for its streams. */
  get isSlow(): boolean {
    return this.#slow
  }

  /**
   * Takes a complete frame. Returns false, and takes nothing, if the queue has reached its bound or is
   * closed. The frame itself may exceed the bound in bytes: otherwise a large message could close a
   * connection that is not slow.
   */
  push(frame: Buffer): boolean {
    if (this.#closed) return false
    const { bounds, high, largestBytes } = this.#flusher
    if (this.#frames.length >= high.frames || this.#bytes >= high.bytes) this.#relieve()
    const frames = this.frames + 1
    const waiting = this.bytes
    if (waiting === 0) this.#excessBytes = 0
    else if (frames > bounds.frames || waiting >= bounds.bytes + this.#excessBytes) return false
    this.#excessBytes = Math.max(this.#excessBytes, frame.length - largestBytes)
    const bytes = waiting + frame.length
    this.#frames.push(frame)
    this.#bytes += frame.length
    this.#flusher.memory.add(frame.length)
    if (this.#isBehind) this.#flusher.untaken.wait(this, [frame])
    if (frames >= high.frames || bytes >= high.bytes) this.#crowded()
    this.#plan()
    return true
  }

  /** Takes several frames. Returns false, and takes none, if the queue is closed or would be half full. */
  pushRun({ frames, bytes }: FrameRun): boolean {
    const { high } = this.#flusher
    const isCrowded = this.frames + frames.length >= high.frames || this.bytes + bytes >= high.bytes
    if (this.#closed || isCrowded) return false
    for (const frame of frames) this.#frames.push(frame)
    this.#bytes += bytes
    this.#flusher.memory.add(bytes)
    if (this.#isBehind) this.#flusher.untaken.wait(this, frames)
    this.#plan()
    return true
  }

  #plan(): void {
    if (this.#planned || this.#stalled) return
    this.#planned = true
    this.#flusher.plan(this)
  }

  /** Writes what is waiting, unless the socket is stalled. */
  flush(): void {
    this.#planned = false
    if (this.#closed || this.#stalled || this.#frames.length === 0) return
    this.#write(sliceBytes)
  }

  /**
   * Takes nothing more. `flushing`: write first what is waiting, even if the socket has not
   * drained.
   */
  close(flushing: boolean): void {
    if (this.#closed) return
    if (flushing && this.#frames.length > 0) this.#write(Infinity)
    this.#closed = true
    this.#flusher.memory.add(-this.#bytes - this.#bytesInSocket)
    this.#frames = []
    this.#bytes = 0
    this.#bytesInSocket = 0
  }

  /** A polite close would leave the client time, and us the bytes. */
  cut(): void {
    this.close(false)
    this.#outlet.destroy()
  }

  /**
   * Much data in one turn does not make a reader slow. A socket that takes it gets it before the
   * turn ends.
   */
  #relieve(): void {
    if (!this.#stalled || this.#outlet.writableLength === 0) this.#write(sliceBytes)
  }

  /** A queue is slow only if its socket has stalled, because only the drain can end that state. */
  #crowded(): void {
    if (this.#slow) return
    this.#relieve()
    const { high } = this.#flusher
    if (!this.#stalled || (this.frames < high.frames && this.bytes < high.bytes)) return
    sometimes(true, 'session: a reader became slow')
    this.#slow = true
  }

  #easeOff(): void {
    if (!this.#slow) return
    const { low } = this.#flusher
    const hasWritten = !this.#stalled && this.#frames.length === 0
    if (!hasWritten && (this.frames > low.frames || this.bytes > low.bytes)) return
    this.#slow = false
    this.#flusher.soon(() => {
      if (!this.#closed && !this.#slow) this.#onEased()
    })
  }

  /** Writes up to `most` bytes at a time, as long as the socket passes them on at once. */
  #write(most: number): void {
    do {
      const all = this.#bytes
      const frames = this.#take(most)
      const bytes = this.#frames.length === 0 ? all : sizeOf(frames)
      this.#bytes -= bytes
      this.#flusher.memory.add(-bytes)
      this.#flusher.written(frames.length, bytes)
      const isRoomy = this.#writeAll(frames, bytes)
      this.#askForProgress(bytes)
      if (isRoomy) {
        this.progress++
        continue
      }
      // The socket took the data and wants no more for now. It may have passed it on within the
      // same turn.
      if (this.#outlet.writableLength === 0) this.progress++
      else this.#holdInSocket(frames, bytes)
      if (this.#stalled) continue
      this.#stalled = true
      this.#outlet.once('drain', () => this.#drained())
    } while (
      this.#frames.length > 0 &&
      (most === Infinity || !this.#stalled || this.#outlet.writableLength === 0)
    )
    this.#easeOff()
  }

  #holdInSocket(frames: Buffer[], bytes: number): void {
    this.#inSocket += frames.length
    this.#bytesInSocket += bytes
    const { memory, untaken } = this.#flusher
    memory.add(bytes)
    if (this.#isBehind) return
    // The socket keeps its frames when the queue is closed.
    if (!this.#wasBehind) this.#outlet.once('close', () => this.#caughtUp())
    this.#isBehind = this.#wasBehind = true
    untaken.wait(this, frames.concat(this.#frames))
  }

  #caughtUp(): void {
    if (this.#isBehind) this.#flusher.untaken.taken(this)
    this.#isBehind = false
  }

  /** Removes the first frames, up to `most` bytes, but at least one. */
  #take(most: number): Buffer[] {
    const frames = this.#frames
    let count = frames.length
    if (this.#bytes > most) {
      let bytes = 0
      for (count = 0; count < frames.length && bytes < most; count++) {
        bytes += (frames[count] as Buffer).length
      }
    }
    this.#frames = count === frames.length ? [] : frames.slice(count)
    return count === frames.length ? frames : frames.slice(0, count)
  }

  #writeAll(frames: Buffer[], bytes: number): boolean {
    if (frames.length === 1) return this.#writeOne(frames[0] as Buffer)
    if (bytes <= maxJoinedBytes && this.#outlet.takesFrames !== true)
      return this.#writeOne(this.#flusher.joined(frames, bytes))
    this.#outlet.cork()
    let roomy = true
    for (const frame of frames) roomy = this.#outlet.write(frame)
    this.#outlet.uncork()
    return roomy
  }

  #writeOne(bytes: Buffer): boolean {
    const outlet = this.#outlet
    return outlet instanceof Socket ? writeBytes(outlet, bytes) : outlet.write(bytes)
  }

  /**
   * The operating system may hold bytes for minutes. Only an answer shows that the client reads.
   */
  #askForProgress(bytes: number): void {
    const { progressPing } = this.#flusher
    this.#unasked += bytes
    if (this.#unasked < pingEveryBytes || progressPing === null) return
    this.#unasked = 0
    this.#outlet.write(progressPing)
  }

  #drained(): void {
    this.#caughtUp()
    this.#stalled = false
    this.#inSocket = 0
    this.#flusher.memory.add(-this.#bytesInSocket)
    this.#bytesInSocket = 0
    this.progress++
    this.#easeOff()
    if (this.#closed || this.#frames.length === 0 || this.#planned) return
    sometimes(true, 'session: a stalled socket drained and went on')
    this.#planned = true
    this.#flusher.plan(this)
  }
}

function sizeOf(frames: readonly Buffer[]): number {
  let bytes = 0
  for (const frame of frames) bytes += frame.length
  return bytes
}
