import { randomBytes } from 'node:crypto'
import { crc32 } from '../checksum/crc.ts'
import type { NodeIndex } from '../ids/node-index.ts'
import type { Cancel } from '../ports.ts'
import { afterLookup } from '../tcp/name-lookups.ts'
import { FrameWriter } from '../wire/frame-writer.ts'
import { peerKinds } from '../wire/peer-kinds.ts'
import type { PeerMessage } from '../wire/peer-frames.ts'
import { BulkWindow, type BulkWindowDeps } from './bulk-window.ts'
import { FrameSocket } from './frame-socket.ts'
import { DialerHandshake, nonceBytes } from './handshake.ts'
import type { PeerAddress } from './identity.ts'
import type { LinkDeps } from './peer-link.ts'

/** The stream broke. Nobody knows how much arrived. The receiver knows that it is not whole. */
export class BulkBroken extends Error {
  override readonly name = 'BulkBroken'
}

export interface BulkWriterDeps extends LinkDeps, Omit<BulkWindowDeps, 'write'> {
  /** Of this stream, among those that its node has opened since its start. */
  readonly number: number
  /** The connection is gone. */
  closed(): void
}

/**
 * The sending end of a bulk stream. Make one write at a time, and wait for each before the next.
 * Every promise settles. If the receiver gives no sign of life, they reject with BulkBroken.
 */
export class BulkWriter {
  readonly #deps: BulkWriterDeps
  readonly #header: unknown
  readonly #frames = new FrameWriter({ checksum: crc32 })
  readonly #window: BulkWindow
  readonly #socket: FrameSocket | null = null
  readonly #handshake: DialerHandshake
  #cancelDeadline: Cancel = () => {}
  #isOpen = false
  #isEndSent = false
  /** True when the receiver has used everything up to the end. */
  #isDone = false
  #broken: string | null = null
  #lastHeard = 0
  #chunks = 0
  /** Callers that wait until the stream opens, drains or is acknowledged. */
  #waiters: (() => void)[] = []

  constructor(
    to: NodeIndex,
    address: PeerAddress | undefined,
    header: unknown,
    deps: BulkWriterDeps,
  ) {
    this.#deps = deps
    this.#header = header
    this.#window = new BulkWindow({ ...deps, write: (bytes) => this.#socket?.write(bytes) })
    this.#handshake = new DialerHandshake(deps.context, to, 'bulk', randomBytes(nonceBytes))
    if (address === undefined) {
      this.#broken = 'unknown-member'
      return
    }
    const dialled = { socket: deps.transport.dial(address), host: address.host }
    this.#socket = new FrameSocket(dialled.socket, {
      message: (message) => this.#receive(message),
      closed: (why) => this.#lost(why),
      drained: () => this.#wake(),
    })
    this.#socket.send(this.#handshake.hello())
    this.#cancelDeadline = afterLookup(dialled, deps.timers, deps.settings.handshakeMs, (why) => {
      this.#socket?.close(why)
    })
  }

  get number(): number {
    return this.#deps.number
  }

  get heldBytes(): number {
    return this.#window.heldBytes
  }

  /**
   * Sends one chunk, which must not be empty and has at most 4 MiB. Never change its bytes
   * afterwards. Resolves when the next chunk may come. Rejects with BulkBroken.
   */
  async write(chunk: Uint8Array, sum?: number): Promise<void> {
    await this.#until(() => this.#isOpen)
    this.#chunks++
    const { buffer, byteOffset, byteLength } = chunk
    const bytes = Buffer.from(buffer, byteOffset, byteLength) // the same memory
    this.#frames.addBytes(peerKinds.bulkChunk, bytes, sum)
    this.#window.send(this.#frames.take())
    await this.#until(() => this.heldBytes + (this.#socket?.waitingBytes ?? 0) < highWaterBytes)
  }

  /** Resolves when the receiver has used everything. Rejects with BulkBroken. */
  async end(): Promise<void> {
    await this.#until(() => this.#isOpen)
    this.#isEndSent = true
    this.#send([peerKinds.bulkEnd, this.#chunks])
    await this.#until(() => this.#isDone)
  }

  /**
   * Breaks the stream. Writes that wait reject. You may call it at any time, also after the end.
   */
  abort(): void {
    this.#broken ??= 'aborted'
    this.#socket?.close('aborted')
    this.#wake()
  }

  /**
   * Notices a silent receiver. A live one sends signs of life all the time, also while it works.
   * `stoodMs`: how long this process has stood still since the last tick.
   */
  tick(now: number, stoodMs: number): void {
    this.#lastHeard = Math.min(now, this.#lastHeard + stoodMs)
    const silent = now - this.#lastHeard > this.#deps.settings.deadAfterMs * 2
    if (this.#isOpen && silent) this.#socket?.close('no sign of life')
  }

  #send(message: PeerMessage): void {
    this.#frames.add(message)
    this.#window.send(this.#frames.take())
  }

  #receive(message: PeerMessage): void {
    this.#lastHeard = this.#deps.clock.monotonic()
    if (this.#isOpen) {
      const [kind, , arrived] = message
      if (kind === peerKinds.pong && typeof arrived === 'number') {
        this.#deps.lastBulk.at = this.#lastHeard
        this.#window.arrived(arrived)
        this.#wake()
      }
      if (kind !== peerKinds.bulkDone) return
      this.#isDone = this.#isEndSent
      this.#socket?.finish('done')
      return
    }
    const step = this.#handshake.receive(message)
    if (step.send !== null) this.#socket?.send(step.send)
    if (step.refusal !== null) this.#socket?.finish(step.refusal)
    if (step.peer === null) return
    this.#cancelDeadline()
    this.#socket?.trust()
    this.#isOpen = true
    this.#send([peerKinds.bulkOpen, this.#header, this.number])
    this.#wake()
  }

  #lost(why: string): void {
    this.#cancelDeadline()
    if (!this.#isDone) this.#broken ??= why
    this.#deps.closed()
    this.#wake()
  }

  async #until(holds: () => boolean): Promise<void> {
    while (!holds()) {
      if (this.#broken !== null) break
      await new Promise<void>((resolve) => this.#waiters.push(resolve))
    }
    if (this.#broken !== null) throw new BulkBroken(this.#broken)
  }

  #wake(): void {
    const waiters = this.#waiters
    this.#waiters = []
    for (const wake of waiters) wake()
  }
}

/** Bytes that may wait for the window and the kernel before a write has to wait. */
const highWaterBytes = 512 * 1024
