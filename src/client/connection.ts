import NodeSocket from 'ws'
import type { Cancel } from '../ports.ts'
import type { ServerObject } from './protocol.ts'
import type { AnySocket, ClientDeps } from './client-deps.ts'
import { LongPauses } from './long-pauses.ts'
import type { LongestPause } from './long-pauses.ts'

export interface ConnectionOptions {
  /** `host:port`, or a `ws://` or `wss://` URL without a path. */
  readonly address: string
  readonly apiKey?: string
  /** Whom to trust at a `wss://` address, in Node (node:tls). Undefined: the authorities that it knows. */
  readonly secureContext?: object
  /** That its certificate must be for. Undefined: the one in `address`. */
  readonly serverName?: string
  readonly connectTimeoutMs: number
  /**
   * Closes the connection when nothing at all has arrived for this long, ms. It asks for a sign of
   * life three times as often.
   */
  readonly silenceMs: number
  /** So much longer it may be silent now, ms: what asks for a sign of life waits behind a large request. */
  sendingMs(): number
}

export interface ConnectionEvents {
  open(): void
  /** `length`: of its text, characters. */
  object(object: ServerObject, length: number): void
  /** Called once, also if the connection never opened. */
  closed(why: string): void
}

/**
 * In Node the package ws: the WebSocket that Node has from version 22 on cannot be cut, so it may keep a program alive, and
 * it does not say why an upgrade was refused. Bundlers for browsers replace ws by a few lines; then it is that of the browser.
 */
const PlatformSocket = ('terminate' in NodeSocket.prototype
  ? NodeSocket
  : globalThis.WebSocket) as unknown as new (url: string) => AnySocket

/** A text that the server answers with `0` (protocol.md 1.3): browsers cannot send pings. */
const probe = '1'
const probeAnswer = '0'

/** Why a connection ends when its upgrade was answered by 403, as far as the platform tells that. */
export const keyRefused = 'the server does not accept this API key'

/** Why a connection ends that was silent for too long. */
export const nothingHeard = 'nothing heard'

/** Why one ends that did not open. */
export const notInTime = 'no connection in time'

/** One WebSocket to one node, from the upgrade to the end. It does not reconnect. */
export class Connection {
  readonly #options: ConnectionOptions
  readonly #events: ConnectionEvents
  readonly #socket: AnySocket
  readonly #deps: ClientDeps
  readonly #cancelTick: Cancel
  readonly #cancelDeadline: Cancel
  #heardAt: number
  #pauses: LongPauses | null = null
  /** A sign of life was asked for, and nothing has come since. Timers may be late: in a hidden tab by a minute. */
  #hasAsked = false
  #isOpen = false
  #isClosed = false

  constructor(options: ConnectionOptions, deps: ClientDeps, events: ConnectionEvents) {
    this.#options = options
    this.#events = events
    this.#deps = deps
    this.#heardAt = deps.clock.monotonic()
    this.#socket = openSocket(options, deps)
    this.#socket.onopen = () => this.#opened()
    this.#socket.onmessage = ({ data }) => this.#hear(data)
    this.#socket.onerror = ({ message }) =>
      this.close(message?.endsWith(' 403') === true ? keyRefused : message || 'no connection')
    this.#socket.onclose = ({ code, reason }) =>
      this.close(reason || `closed by the server, ${code}`)
    this.#cancelTick = deps.timers.every(options.silenceMs / 3, () => this.#tick())
    this.#cancelDeadline = deps.timers.after(options.connectTimeoutMs, () => this.close(notInTime))
  }

  send(text: string): void {
    if (!this.#isOpen || this.#isClosed) return
    this.#socket.send(text)
    this.#pauses?.sent()
  }

  /** The server allows so much silence, ms: from now on this asks for signs of life as rarely as possible. */
  rest(longest: LongestPause, maxMs: number): void {
    this.#cancelTick()
    this.#pauses = new LongPauses({
      ...this.#deps,
      longest,
      maxMs,
      ask: () => this.#socket.send(probe),
      sendingMs: () => this.#options.sendingMs(),
      dead: () => this.close(nothingHeard),
    })
  }

  /** Closes it at once. */
  close(why: string): void {
    if (this.#isClosed) return
    this.#isClosed = true
    this.#cancelDeadline()
    this.#cancelTick()
    this.#pauses?.close()
    // A browser waits for the other side by itself; ws would keep the process alive meanwhile.
    if (this.#socket instanceof NodeSocket) this.#socket.terminate()
    else this.#socket.close()
    this.#events.closed(why)
  }

  #opened(): void {
    this.#isOpen = true
    this.#cancelDeadline()
    this.#heard()
    this.#events.open()
  }

  #hear(text: unknown): void {
    if (this.#isClosed) return
    this.#heard()
    if (text === probeAnswer) return
    let object: ServerObject
    try {
      object = JSON.parse(String(text)) as ServerObject
    } catch {
      this.close('a message that is no JSON')
      return
    }
    this.#events.object(object, String(text).length)
  }

  #heard(): void {
    this.#heardAt = this.#deps.clock.monotonic()
    this.#hasAsked = false
    this.#pauses?.heard()
  }

  #tick(): void {
    if (!this.#isOpen) return
    const now = this.#deps.clock.monotonic()
    if (
      this.#hasAsked &&
      now - this.#heardAt > this.#options.silenceMs + this.#options.sendingMs()
    ) {
      this.close(nothingHeard)
    } else {
      this.#hasAsked = true
      this.#socket.send(probe)
    }
  }
}

function openSocket(
  { address, apiKey, secureContext, serverName }: ConnectionOptions,
  { socket }: ClientDeps,
): AnySocket {
  const url = channelUrl(address, apiKey)
  if (socket !== undefined) return socket(url)
  if (secureContext === undefined) return new PlatformSocket(url)
  // Only ws can be told whom to trust.
  const tls = { secureContext, ...(serverName !== undefined && { servername: serverName }) }
  return new NodeSocket(url, tls as object) as unknown as AnySocket
}

/** The WebSocket URL of a node (protocol.md 1.1). */
export function channelUrl(address: string, apiKey: string | undefined): string {
  const base = /^wss?:\/\//.test(address) ? address : `ws://${address}`
  const url = new URL('/v0/channels', base)
  if (apiKey !== undefined) url.searchParams.set('apikey', apiKey)
  return url.href
}
