import { valueBytes } from '../chat/json-memory.ts'
import { valuesIn } from '../wire/json-text.ts'
import { filesInText, fileUrl, maxAttachments } from '../ids/file-id.ts'
import type { Timers } from '../ports.ts'
import { frameWhole } from '../wire/client-frames.ts'
import type { Encoding } from '../edge/server-message.ts'
import { requestWork, work } from '../edge/work-debts.ts'
import type { WorkDebts } from '../edge/work-debts.ts'
import type { CtrlObject, ParsedMessage, SessionMessage, Translator } from './client-protocol.ts'
import type { ClientConnection, ConnectionListener } from './connection.ts'
import { SendQueue } from './send-queue.ts'
import type { Outlet } from './send-queue.ts'
import type { TurnFlusher } from './turn-flusher.ts'
import { UnheardInput } from './unheard-input.ts'

/**
 * Requests of one client that are not answered yet, or whose answers wait for an earlier one, and their bytes. Above: the client
 * is not read until half are answered.
 */
const maxOwed = 1_024
const maxOwedBytes = 512 * 1024
/** The same bytes with the answers that wait: small requests may have large ones. Above: closed with 1013. */
const maxHeldBytes = 4 * 1024 * 1024
/** What such a request takes of its address's memory besides its bytes. */
const entryBytes = 1_024

/** What the client's address has of the memory for requests (address-shares.ts). */
export interface AddressMemory {
  /** Negative: gives back. */
  add(bytes: number): void
  isFull(): boolean
}

/** The socket of a client. */
export interface Carrier {
  readonly outlet: Outlet
  /** True: what is written goes in WebSocket frames. */
  readonly isWebSocket: boolean
  /** The Cookie header; undefined if there was none, and from the login on: it may be larger than all else of an idle client. */
  cookie?: string | undefined
  pause(): void
  resume(): void
  /** Closes it when everything that was written has left. */
  close(code: number, reason: string): void
}

/** Answers the request with this message. Null: it gets no answer. `sent` runs when it has left. */
export type ClientAnswer = (payload: Buffer | null, sent?: () => void) => void

/** Takes the answer of the session to a request of the translator. */
export type Answered = (ctrl: CtrlObject) => void

interface Owed {
  /** Of the request, and of its answer if that waits. */
  bytes: number
  /** Undefined: there is no answer yet. */
  payload: Buffer | null | undefined
  sent?: (() => void) | undefined
}

/**
 * The connection of a session whose client speaks another protocol. It makes requests for its translator,
 * and sends the client's answers in the order of the requests.
 */
export class TranslatedClient implements ClientConnection {
  readonly encoding = parsing
  readonly greeting = 201
  readonly isTranslated = true
  /** The session. Set before anything is heard. */
  listener: ConnectionListener | null = null
  /** The id of the session. */
  sid = ''
  readonly #carrier: Carrier
  readonly #queue: SendQueue
  readonly #debts: Pick<WorkDebts, 'charge' | 'paid'>
  readonly #memory: AddressMemory
  readonly #translator: Translator
  readonly #unheard: UnheardInput
  readonly #waiting = new Map<string, Answered>()
  /** Answers in the order of the requests. */
  #owed: Owed[] = []
  #owedBytes = 0
  #owesMuch = false
  #next = 1
  #isOpen = true
  #hasRoom = true
  #pauses = 0

  constructor(
    carrier: Carrier,
    flusher: TurnFlusher,
    translatorOf: (client: TranslatedClient) => Translator,
    debts: Pick<WorkDebts, 'charge' | 'paid'>,
    memory: AddressMemory,
  ) {
    this.#memory = memory
    this.#unheard = new UnheardInput((bytes) => memory.add(bytes))
    this.#debts = debts
    this.#carrier = carrier
    this.#queue = new SendQueue(carrier.outlet, flusher, () => this.listener?.eased())
    this.#translator = translatorOf(this)
  }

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
  get isWebSocket(): boolean {
    return this.#carrier.isWebSocket
  }
  get cookie(): string | undefined {
    return this.#carrier.cookie
  }

  // --- from the client ---

  /** Bytes came: a part of a stream, or a message. */
  heard(bytes: Buffer): void {
    if (!this.#isOpen) return
    for (const message of this.#translator.split?.(bytes) ?? [bytes]) {
      if (!this.#isOpen) return
      if (this.#pauses > 0 || !this.#unheard.isEmpty) this.#unheard.keep(message)
      else this.#translator.heard(message)
    }
  }

  /** The socket is read again only when all has been heard that it had brought. */
  #hearOn(): void {
    while (this.#isOpen && this.#pauses === 0) {
      const message = this.#unheard.take()
      if (message === null) return this.#carrier.resume()
      this.#debts.charge(this.listener?.payer ?? '', work.frame) // no read is timed now
      this.#translator.heard(message)
    }
  }

  /** The socket is gone. `code`: as in ConnectionListener. */
  gone(code: number): void {
    const { listener } = this
    this.listener = null
    this.#shut(false)
    listener?.closed(code)
  }

  // --- for the translator ---

  /**
   * Sends a message of the Tinode protocol to the session. `answered` gets its ctrl, if it has one. A `{pub}` may
   * bring an id of its own: for a minute the same message with the same id is one message.
   */
  request(
    verb: string,
    body: { readonly id?: string; readonly [field: string]: unknown },
    answered?: Answered,
    extra?: object,
  ): void {
    if (verb === 'login') this.#carrier.cookie = undefined
    // With the session's id, because a user's equal messages under one id count as one, also from two connections.
    const id = body.id ?? `${this.sid}-${this.#next++}`
    if (answered !== undefined) {
      const earlier = this.#waiting.get(id) // the client has sent it twice
      this.#waiting.set(id, (ctrl) => {
        earlier?.(ctrl)
        answered(ctrl)
      })
    }
    const message = { [verb]: verb === 'note' ? body : { id, ...body }, ...(extra && { extra }) }
    this.listener?.heardMessage(Buffer.from(JSON.stringify(message)), 'json')
  }

  /** The same for whoever waits for the answer. It never comes if the client goes. */
  ask(
    verb: string,
    body: { readonly [field: string]: unknown },
    extra?: object,
  ): Promise<CtrlObject> {
    return new Promise((resolve) => this.request(verb, body, resolve, extra))
  }

  /**
   * Wait for this before questions that do not go through the session (edge/work-debts.ts). It resolves when the user may
   * cause more, and never if the client goes: so the work ends with the connection.
   */
  paysForQuestions(count: number): Promise<void> {
    return this.#charge(count * work.question)
  }

  /** The same before the translator reads a request of so many bytes. */
  paysForRequest(bytes: number): Promise<void> {
    return this.#charge(requestWork(bytes))
  }

  /** The same after a question whose answer had so many bytes. */
  paysForAnswer(bytes: number): Promise<void> {
    return this.#charge(bytes * work.byteOut)
  }

  async #charge(ms: number): Promise<void> {
    const payer = this.listener?.payer ?? ''
    // First, so that the user's other connections wait for it.
    if (this.#isOpen) this.#debts.charge(payer, ms)
    await this.#debts.paid(payer, () => !this.#isOpen)
    if (!this.#isOpen) await new Promise(() => {})
  }

  /** A request of the client has come, with so many bytes. Call the result once, now or later. */
  owe(bytes: number): ClientAnswer {
    const answer: Owed = { bytes, payload: undefined }
    this.#owed.push(answer)
    this.#hold(bytes)
    this.#memory.add(entryBytes)
    const isMuch = this.#owed.length >= maxOwed || this.#owedBytes >= maxOwedBytes
    if (!this.#owesMuch && (isMuch || this.#memory.isFull())) {
      this.#owesMuch = true
      this.pause()
    }
    return (payload, sent) => {
      if (!this.#isOpen || answer.payload !== undefined) return
      answer.payload = payload
      answer.sent = sent
      const length = payload?.length ?? 0
      this.#debts.charge(this.listener?.payer ?? '', length * work.byteOut)
      if (answer === this.#owed[0]) return this.#pay()
      answer.bytes += length
      this.#hold(length)
      if (this.#owedBytes > maxHeldBytes) this.refuse('too many answers wait', tryAgainLater)
    }
  }

  #hold(bytes: number): void {
    this.#owedBytes += bytes
    this.#memory.add(bytes)
  }

  /** Nothing more is heard of the client until then. */
  pauseUntil(done: Promise<void>): void {
    this.pause()
    void done.then(() => this.resume())
  }

  /** Sends a message. `payload` without the frame of a WebSocket. */
  send(payload: Buffer): void {
    this.write(this.isWebSocket ? frameWhole(payload) : payload)
  }

  /** The same for bytes that go to many clients, made by `make` for the first of them. */
  sendShared(message: ParsedMessage, key: string, make: () => Buffer): void {
    const name = `${key} ${this.isWebSocket}`
    message.frames ??= new Map()
    let bytes = message.frames.get(name)
    if (bytes === undefined) {
      bytes = this.isWebSocket ? frameWhole(make()) : make()
      message.frames.set(name, bytes)
    }
    this.write(bytes)
  }

  /** The client broke the protocol, or may not come in: closes without a word. */
  refuse(reason: string, code = protocolError): void {
    this.#giveUp(code, reason, true)
  }

  /** `end` is what sessions call, so this one has yet to hear of it. Its place stays taken until the socket is gone. */
  #giveUp(code: number, reason: string, flushing: boolean): void {
    this.end(code, reason, flushing)
    this.listener?.forget()
  }

  private write(bytes: Buffer): void {
    if (!this.#isOpen || !this.#hasRoom || this.#queue.push(bytes)) return
    // Nothing may follow a gap. The session only notices if it is sending just now.
    this.#hasRoom = false
    queueMicrotask(() => {
      if (this.#isOpen) this.#giveUp(tryAgainLater, 'too slow', false)
    })
  }

  #pay(): void {
    for (;;) {
      const [first] = this.#owed
      if (first?.payload === undefined) break
      this.#owed.shift()
      this.#hold(-first.bytes)
      this.#memory.add(-entryBytes)
      if (first.payload !== null) this.send(first.payload)
      first.sent?.()
    }
    const isLittle = this.#owed.length <= maxOwed / 2 && this.#owedBytes <= maxOwedBytes / 2
    if (!this.#owesMuch || !isLittle || (this.#owed.length > 0 && this.#memory.isFull())) return
    this.#owesMuch = false
    this.resume()
  }

  // --- for the session ---

  push(bytes: Buffer): boolean {
    const message = parsed.get(bytes)
    if (!this.#isOpen || message === undefined) return false
    const { ctrl } = message.value
    const answered = ctrl?.id === undefined ? undefined : this.#waiting.get(ctrl.id)
    if (ctrl?.id !== undefined && answered !== undefined) {
      this.#waiting.delete(ctrl.id)
      answered(ctrl)
    } else this.#translator.said(message)
    return this.#hasRoom
  }

  /** Neither protocol lets a server ask for a sign of life. */
  beat(): void {}

  pause(): void {
    if (this.#pauses++ === 0) this.#carrier.pause()
  }

  resume(): void {
    if (this.#pauses === 0 || --this.#pauses > 0) return
    if (this.#unheard.isEmpty) this.#carrier.resume()
    else queueMicrotask(() => this.#hearOn()) // not in the middle of an answer
  }

  end(code: number, reason: string, flushing: boolean): void {
    if (!this.#isOpen) return
    this.#shut(flushing)
    this.#carrier.close(code, reason)
  }

  #shut(flushing: boolean): void {
    this.#isOpen = false
    // The client's part of the close can only arrive while the socket is read.
    if (this.#pauses > 0 || !this.#unheard.isEmpty) this.#carrier.resume()
    this.#unheard.clear()
    this.#pauses = 0
    this.#waiting.clear()
    this.#memory.add(-entryBytes * this.#owed.length)
    this.#owed = []
    this.#hold(-this.#owedBytes)
    this.#queue.close(flushing)
    this.#translator.closed?.()
  }
}

/** RFC 6455, 7.4.1. */
const protocolError = 1002
export const tryAgainLater = 1013

/** The cursor of a stream that begins now. */
export const liveCursor = Number.MAX_SAFE_INTEGER

/** An owner that did not answer is asked again after so long, ms. */
const againMs = 1_000

/** An owner did not answer: calls `ask` a little later, if the client is still there. */
export function askAgain(
  client: Pick<TranslatedClient, 'isOpen'>,
  timers: Timers,
  ask: () => void,
): void {
  timers.after(againMs, () => {
    if (client.isOpen) ask()
  })
}

/** True for the code of a request that would be carried out a little later: the owner of the topic is changing, say. */
export function isPassing(code: number): boolean {
  return code === 429 || code === 503 || code === 504
}

/** The `extra` of a `{pub}` with this text. Other protocols cannot list files, so a link keeps its file. Undefined: it has none. */
export function attachmentsIn(text: string): { readonly attachments: string[] } | undefined {
  const files = filesInText(text, maxAttachments)
  return files.length === 0 ? undefined : { attachments: files.map((file) => fileUrl(file, '')) }
}

/** What was read of a server message, by the bytes that stand for it. */
const parsed = new WeakMap<Buffer, ParsedMessage>()

const parsing: Encoding = {
  encode(json) {
    const bytes = Buffer.from(json)
    parsed.set(bytes, parsedMessage(json))
    return bytes
  },
}

/** What translators get of a server message. */
export function parsedMessage(json: string): ParsedMessage {
  const value = JSON.parse(json) as SessionMessage
  return { json, value, weight: json.length + valuesIn(json) * valueBytes, frames: undefined }
}
