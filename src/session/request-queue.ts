import type { SessionId } from '../chat/command.ts'
import { editedBy } from '../chat/edits.ts'
import { isBarrier, isTypingOrReceipt } from '../chat/verbs.ts'
import type { TopicRequest } from '../edge/topics.ts'
import { limits } from '../limits.ts'
import type { ClientCodec } from '../wire/client-codec.ts'
import type { ClientConnection } from './connection.ts'
import type { SessionDeps } from './session-deps.ts'
import { WaitingMessages } from './waiting-messages.ts'
import { requestWork } from '../edge/work-debts.ts'

/** Read again when no more than this many requests are open or waiting. */
const resumeBelow = limits.maxOutstandingPerSession / 2

/** The session to which a queue belongs. */
export interface RequestOwner {
  /** Who pays for the work: the user; before the login, the address. */
  readonly payer: string
  /** Whose share of the memory for requests is used. */
  readonly address: string
  /** The session begins nothing more: what still comes is refused at once. */
  readonly isLeaving: boolean
  readonly hasEnded: boolean
  /** Carries out a message. It calls `begin` if that takes longer than this turn. */
  run(payload: Buffer, codec: ClientCodec): void
  /** The last open request of a leaving session has its answer. */
  allAnswered(): void
}

/**
 * The requests of one session. They begin in the order of arrival, but wait behind a barrier (`sub`,
 * `leave`, most `del`, `login`, `acc`), while too many are open, and while the user has caused too much
 * work (edge/work-debts.ts). When too many wait, the socket is not read.
 */
export class RequestQueue {
  readonly #owner: RequestOwner
  readonly #connection: ClientConnection
  readonly #deps: SessionDeps
  #open = 0
  #waiting: WaitingMessages | null = null
  /** The size of those that wait. */
  #waitingBytes = 0
  /** The size of the message that is being carried out. */
  #bytes = 0
  /** When that message came, if it has waited here; monotonic ms. Its client has waited since then. */
  #cameAt: number | null = null
  /** Open requests for which later ones wait. One that acts for another user may count twice. */
  #barriers = 0
  #isPumping = false
  #isPaused = false
  /** Whose debt it waits for. A login changes the payer. */
  #awaited: string | null = null
  #onIdle: (() => void) | null = null

  constructor(owner: RequestOwner, connection: ClientConnection, deps: SessionDeps) {
    this.#owner = owner
    this.#connection = connection
    this.#deps = deps
  }

  /** The number of requests that have begun and have no answer. */
  get open(): number {
    return this.#open
  }

  /** `payload` is valid only during this call. */
  take(payload: Buffer, codec: ClientCodec): void {
    if (this.#mustWait || this.#waiting !== null) this.#wait(payload, codec)
    else this.#run(payload, codec)
  }

  /** The message that is being carried out takes so much more memory than it had bytes. */
  weighs(extraBytes: number): void {
    this.#bytes += extraBytes
  }

  /** Typing and receipts wait on purpose, and have no answer. So they are not timed. */
  beginCommand(sid: SessionId, { command, topic }: TopicRequest): () => void {
    // For an edit in a channel the owner looks something up, and the next publish must not overtake it.
    const isLookedUp =
      command.kind === 'pub' &&
      command.head !== null &&
      this.#deps.topics.isInChannel(sid, topic) &&
      editedBy(command.head) !== 0
    return this.begin(isLookedUp || isBarrier(command), !isTypingOrReceipt(command))
  }

  /** A request begins. Call the result when it is done; further calls do nothing. */
  begin(isBarrier: boolean, isTimed = true): () => void {
    const { clock, metrics, requestMemory } = this.#deps
    const { address } = this.#owner
    const began = isTimed ? (this.#cameAt ?? clock.monotonic()) : 0
    const bytes = this.#bytes
    let isOpen = true
    this.#open++
    requestMemory.take(address, bytes)
    if (isBarrier) this.#barriers++
    return () => {
      if (!isOpen) return
      isOpen = false
      this.#open--
      requestMemory.leave(address, bytes)
      if (isBarrier) this.#barriers--
      if (isTimed) metrics.latency.observe((clock.monotonic() - began) / 1_000)
      if (this.#owner.isLeaving && this.#open === 0) this.#owner.allAnswered()
      else this.pump()
    }
  }

  /** Calls `done` when all requests have their answers, now or later. */
  whenIdle(done: () => void): void {
    this.#onIdle = done
    this.pump()
  }

  /** Handles waiting messages as far as the order allows; reads on when there is room. */
  pump(): void {
    if (this.#isPumping || this.#owner.hasEnded) return
    if (this.#waiting !== null) this.#takeWaiting(this.#waiting)
    if (this.#onIdle !== null && this.#open === 0 && this.#waiting === null) this.#onIdle()
    if (!this.#isPaused || this.#owner.hasEnded) return
    if (this.#open + (this.#waiting?.length ?? 0) > resumeBelow) return
    this.#isPaused = false
    this.#connection.resume()
  }

  /** The session has ended. Returns true if the socket was not being read. */
  close(): boolean {
    this.#countWaiting(-this.#waitingBytes)
    this.#waiting = null
    return this.#isPaused
  }

  get #mustWait(): boolean {
    if (this.#owner.isLeaving) return false // it is refused at once
    if (this.#barriers > 0 || this.#open >= limits.maxOutstandingPerSession) return true
    return this.#deps.topics.debts.isInDebt(this.#owner.payer)
  }

  #run(payload: Buffer, codec: ClientCodec): void {
    const { length } = payload
    this.#bytes = length
    const { debts } = this.#deps.topics
    const { payer } = this.#owner
    const began = debts.stopwatch(length)
    debts.charge(payer, requestWork(length))
    this.#owner.run(payload, codec)
    debts.chargeTime(payer, began, length)
    this.#bytes = 0
  }

  #wait(payload: Buffer, codec: ClientCodec): void {
    const { clock, metrics, requestMemory } = this.#deps
    this.#waiting ??= new WaitingMessages()
    this.#waiting.push(payload, codec, clock.monotonic())
    this.#countWaiting(payload.length)
    this.#awaitPayment()
    const count = this.#open + this.#waiting.length
    const isCrowded =
      count >= limits.maxOutstandingPerSession || requestMemory.isFullFor(this.#owner.address)
    if (this.#isPaused || !isCrowded) return
    // What the socket has read already still comes: at most one read of 64 KiB.
    this.#isPaused = true
    metrics.paused.add()
    this.#connection.pause()
  }

  #takeWaiting(waiting: WaitingMessages): void {
    this.#isPumping = true
    while (waiting.length > 0 && !this.#mustWait && !this.#owner.hasEnded) {
      const { payload, codec, at } = waiting.shift()
      this.#countWaiting(-payload.length)
      this.#cameAt = at
      this.#run(payload, codec)
    }
    this.#cameAt = null
    this.#isPumping = false
    if (this.#owner.hasEnded) return
    if (waiting.length === 0) this.#waiting = null
    else this.#awaitPayment()
  }

  #countWaiting(bytes: number): void {
    this.#waitingBytes += bytes
    const { requestMemory } = this.#deps
    if (bytes > 0) requestMemory.take(this.#owner.address, bytes)
    else requestMemory.leave(this.#owner.address, -bytes)
  }

  #awaitPayment(): void {
    const { debts } = this.#deps.topics
    const { payer } = this.#owner
    if (this.#awaited === payer || !debts.isInDebt(payer)) return
    this.#awaited = payer
    const goOn = (): void => {
      if (this.#awaited === payer) this.#awaited = null
      this.pump()
    }
    debts.whenPaid(payer, goOn, () => this.#owner.hasEnded)
  }
}
