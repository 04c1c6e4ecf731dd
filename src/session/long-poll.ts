import type { Timers } from '../ports.ts'
import type { Encoding } from '../edge/server-message.ts'
import type { ClientConnection, ConnectionListener } from './connection.ts'
import type { TurnFlusher } from './turn-flusher.ts'

/** What the queue of a WebSocket obeys, too. */
export type QueueLimits = Pick<
  TurnFlusher,
  'bounds' | 'high' | 'low' | 'largestBytes' | 'memory' | 'untaken' | 'written'
>

/** One message as the client gets it: JSON text without a frame. */
export const pollEncoding: Encoding = { encode: (json) => Buffer.from(json) }

/** Comes back in place of a message that could not. Nodes up to 0.4.10 answer a poll with it, as if nothing had come in time. */
export const lostMessage = Buffer.alloc(0)

/** Gets one message, and owes a `waitFor` then. Null: nothing came in time; poll again. `gone`: the session has ended. */
export type PollDone = (message: Buffer | null | 'gone') => void

/**
 * The connection of a session whose client polls (protocol.md 1.4): a queue from which each poll takes
 * one message. A poll that finds none is held until one comes, or until the session asks for a sign of
 * life: the client answers that by the next poll. The bounds are those of a WebSocket.
 */
export class LongPoll implements ClientConnection {
  readonly encoding = pollEncoding
  readonly greeting = 200
  /** That of the client. */
  readonly address: string
  progress = 0
  listener: ConnectionListener | null = null
  readonly #bounds: QueueLimits
  readonly #timers: Timers
  /** Called once, when nothing is left to fetch, or nothing more will be fetched. */
  readonly #onGone: () => void
  readonly #messages: Buffer[] = []
  #bytes = 0
  /** As in `SendQueue`. */
  #excessBytes = 0
  #held: PollDone | null = null
  #isOpen = true
  /** Nothing can be fetched any more. */
  #isGone = false
  #isSlow = false
  #isAsked = false
  /** The last message may still come back, or be lost with the node that passes it on. */
  #isUnderWay = false
  /** That message is counted under this name: it may wait for room on the link to that node. */
  readonly #passing = { cut: (): void => this.cut() }
  /** Senders that wait while the session takes no more. */
  #paused: (() => void)[] | null = null

  constructor(address: string, bounds: QueueLimits, timers: Timers, onGone: () => void) {
    this.address = address
    this.#bounds = bounds
    this.#timers = timers
    this.#onGone = onGone
  }

  get isOpen(): boolean {
    return this.#isOpen
  }
  get isSlow(): boolean {
    return this.#isSlow
  }
  get waiting(): number {
    return this.#messages.length
  }

  /** As in `SendQueue`, the message itself may exceed the bound in bytes. */
  push(bytes: Buffer): boolean {
    const { bounds, high, largestBytes } = this.#bounds
    const [frames, size] = [this.#messages.length + 1, this.#bytes + bytes.length]
    if (this.#bytes === 0) this.#excessBytes = 0
    const isOver = frames > bounds.frames || this.#bytes >= bounds.bytes + this.#excessBytes
    if (!this.#isOpen || isOver) return false
    this.#excessBytes = Math.max(this.#excessBytes, bytes.length - largestBytes)
    this.#messages.push(bytes)
    this.#count(bytes.length)
    this.#bounds.untaken.wait(this, [bytes])
    if (frames >= high.frames || size >= high.bytes) this.#isSlow = true
    this.#hand()
    return true
  }

  /** The client polls. An earlier poll that is still held ends without a message. */
  poll(done: PollDone): void {
    this.listener?.heardBytes()
    if (this.#isAsked) this.listener?.heardPong()
    this.#isAsked = false
    this.#end(null)
    this.#held = done
    this.#hand()
  }

  /** A message that did not get through goes with the next poll. After one that is lost, the session would go on with a gap (P4). */
  giveBack(message: Buffer): void {
    if (this.#isGone) return
    if (message.length === lostMessage.length) return this.cut()
    this.#messages.unshift(message)
    this.#count(message.length)
    this.#bounds.untaken.wait(this, [message])
    this.#hand()
  }

  /**
   * No message follows until the last one has `passed`: it is written to the client, or was given back. If it has not, the session ends:
   * it would go on with a gap (P4).
   */
  async waitFor(passed: Promise<boolean> | true): Promise<void> {
    if (!(await passed)) this.cut()
    this.#bounds.untaken.taken(this.#passing)
    this.#isUnderWay = false
    this.#hand()
  }

  /** Ends the session at once. What waits is dropped, also if it has ended before. */
  cut(): void {
    this.#isOpen = false
    this.resume()
    this.#forget() // or it would take a message back, and others would be cut for that memory
  }

  beat(): void {
    this.#isAsked = true
    this.#end(null)
  }

  pause(): void {
    this.#paused ??= []
  }

  resume(): void {
    const waiting = this.#paused ?? []
    this.#paused = null
    for (const go of waiting) go()
  }

  /** Resolves when the session takes messages. */
  async ready(): Promise<void> {
    while (this.#paused !== null) {
      await new Promise<void>((resolve) => this.#paused?.push(resolve))
    }
  }

  end(_code: number, _reason: string, flushing: boolean): void {
    if (!this.#isOpen) return
    this.#isOpen = false
    this.resume()
    if (!flushing) this.#clear()
    this.#hand()
    // What is left can be fetched for a while. A client that has vanished never polls again.
    if (!this.#isGone) this.#timers.after(lingerMs, () => this.#forget())
  }

  #forget(): void {
    this.#end('gone')
    if (this.#isGone) return
    this.#isGone = true
    this.#bounds.untaken.taken(this.#passing)
    this.#clear()
    this.#onGone()
    this.listener?.closed(abnormal)
  }

  #clear(): void {
    this.#messages.length = 0
    this.#count(-this.#bytes)
    this.#bounds.untaken.taken(this)
  }

  #count(bytes: number): void {
    this.#bytes += bytes
    this.#bounds.memory.add(bytes)
  }

  /** Gives the poll that is held what there is for it. */
  #hand(): void {
    if (this.#held === null || this.#isUnderWay) return
    const message = this.#messages.shift()
    if (message !== undefined) {
      this.#count(-message.length)
      this.#bounds.untaken.taken(this, 1)
      this.#bounds.untaken.wait(this.#passing, [message])
      this.#bounds.written(1, message.length)
      this.progress++
      this.#isUnderWay = true // at once: the next poll may have come with the same read of a link
      this.#end(message)
      this.#easeOff()
    } else if (!this.#isOpen) this.#forget()
  }

  #end(message: Buffer | null | 'gone'): void {
    const done = this.#held
    this.#held = null
    done?.(message)
  }

  #easeOff(): void {
    const { low } = this.#bounds
    if (!this.#isSlow || this.#messages.length > low.frames || this.#bytes > low.bytes) return
    this.#isSlow = false
    this.#timers.soon(() => {
      if (this.#isOpen && !this.#isSlow) this.listener?.eased()
    })
  }
}

/** After its end a session's last messages can be fetched for this long, ms. */
const lingerMs = 5_000
/** RFC 6455, 7.4.1: the connection broke, or has no codes. */
const abnormal = 1006
