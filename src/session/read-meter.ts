import type { IncomingMessage, Server } from 'node:http'
import type { Socket } from 'node:net'
import { Server as TlsServer } from 'node:tls'
import { work } from '../edge/work-debts.ts'
import type { WorkDebts } from '../edge/work-debts.ts'
import type { Clock, Timers } from '../ports.ts'
import { holdReading } from '../tcp/hold-reading.ts'
import type { ConnectionServerDeps } from './client-protocol.ts'

/** A connection pays when its reads have cost so much, ms. Heartbeats take hours for that. */
const billMs = 5
/** What a read costs at most, ms: for each byte, and in all. If it took longer, the node stood still. */
const mostPerByteMs = 5e-3
const mostPerReadMs = 100

export interface ReadMeterDeps {
  readonly debts: Pick<WorkDebts, 'charge' | 'chargedMs' | 'whenPaid'>
  readonly clock: Pick<Clock, 'monotonic'>
  readonly timers: Pick<Timers, 'soon'>
  /** Hears what a connection without a user costs up to its first bill, ms. A flood could avoid that bill by connecting again. */
  readonly firstReads?: (socket: Socket, ms: number) => void
}

type GoesAhead = (ms: number) => boolean

interface Sender {
  readonly payer: string
  /** If given, any other payer is a user. */
  readonly address?: string
  /** Others use the connection after the payer, so it does not wait for a debt. */
  readonly isShared?: boolean
  /** As in `holdReading`. */
  readonly isHttp2?: boolean
  /** True: a bill of `ms` is neither charged nor waited for (http-debts.ts). */
  readonly goesAhead?: GoesAhead | undefined
}

/**
 * Charges for input that makes work but brings no request: pings, fragments, chunks, whatever is skipped (P10). That has too
 * many forms for a list of prices. So a read costs the time that it took, less what its requests were charged meanwhile.
 * If that leaves the payer in debt, this connection is not read until it has paid. The payer's other connections are.
 */
export class ReadMeter {
  /** What was charged since the latest hold began, ms. */
  overdraftMs = 0
  readonly #socket: Socket
  readonly #sender: Sender
  readonly #deps: ReadMeterDeps
  #unbilledMs = 0
  #firstReadsMs = 0
  #began = 0

  constructor(socket: Socket, sender: Sender, deps: ReadMeterDeps) {
    this.#socket = socket
    this.#sender = sender
    this.#deps = deps
  }

  /** Measures all that listen to `data` now, until the result is called. */
  listen(): () => void {
    let isOn = true
    const begin = (): void => this.begin()
    const end = ({ length }: Buffer): void => this.end(isOn ? length : 0)
    this.#socket.prependListener('data', begin).on('data', end)
    return () => {
      isOn = false // it may be in the middle of a read
      this.#socket.off('data', begin).off('data', end)
    }
  }

  begin(): void {
    this.#began = this.#unchargedNow()
  }

  /** So many bytes were read since `begin`. */
  end(bytes: number): void {
    const ms = Math.min(this.#unchargedNow() - this.#began, bytes * mostPerByteMs, mostPerReadMs)
    if (ms > 0) this.add(ms)
  }

  /** For work that follows after a read, ms. */
  add(ms: number): void {
    if (ms > 0 && this.#firstReadsMs < billMs) this.#addToFirstReads(ms)
    this.#unbilledMs += ms
    if (this.#unbilledMs < billMs) return
    const { debts, timers } = this.#deps
    const { payer, isShared = false, isHttp2, goesAhead } = this.#sender
    const isAhead = goesAhead?.(this.#unbilledMs) === true
    if (!isAhead) debts.charge(payer, this.#unbilledMs, false)
    // Also without a debt: Node reads a socket 32 times in a row, and meanwhile nobody would notice that others wait.
    const release = holdReading(this.#socket, isHttp2)
    this.overdraftMs = release === null ? this.overdraftMs + this.#unbilledMs : 0
    this.#unbilledMs = 0
    if (release === null) return
    const isGone = (): boolean => this.#socket.destroyed
    timers.soon(isShared || isAhead ? release : () => debts.whenPaid(payer, release, isGone))
  }

  #addToFirstReads(ms: number): void {
    const { address } = this.#sender
    if (address !== undefined && address !== this.#sender.payer) return
    this.#firstReadsMs += ms
    this.#deps.firstReads?.(this.#socket, ms)
  }

  /** A clock that is put back by all that is charged, ms. */
  #unchargedNow(): number {
    return this.#deps.clock.monotonic() - this.#deps.debts.chargedMs
  }
}

/** Who pays for the plain HTTP of an address. Apart from the address itself, so that files hold up no logins. */
export function httpPayer(address: string): string {
  return `http ${address}`
}

type Origins = Pick<ConnectionServerDeps, 'addressOf' | 'isShared'>

/** The meters of the connections of one server. */
export interface HttpMeters {
  /** As in ReadMeter. */
  add(socket: Socket, ms: number): void
  /** Is asked about each bill of the request's connection, until that brings the next request. */
  during(request: IncomingMessage, goesAhead: GoesAhead): void
  /** From now on this connection pays nothing here. */
  stop(socket: Socket): void
}

/** Measures each connection of a server. The address of the latest request pays: a proxy sends those of many. */
export function meterHttp(
  server: Server,
  origins: Origins,
  deps: ReadMeterDeps,
  payerOf = httpPayer,
): HttpMeters {
  const open = new WeakMap<Socket, HttpSender>()
  const stop = (socket: Socket): void => {
    open.get(socket)?.stop()
    open.delete(socket)
  }
  server.on(server instanceof TlsServer ? 'secureConnection' : 'connection', (socket: Socket) => {
    open.set(socket, new HttpSender(socket, origins, deps, payerOf))
  })
  server.prependListener('request', ({ socket, headers }, response) => {
    const sender = open.get(socket)
    if (sender === undefined) return
    sender.headers = headers
    sender.goesAhead = undefined
    // It is served after the read, when those before it have their answers.
    if (response.socket === null) sender.meter.add(work.httpRequest)
  })
  const during: HttpMeters['during'] = ({ socket, headers }, goesAhead) => {
    const sender = open.get(socket)
    if (sender?.headers === headers) sender.goesAhead = goesAhead
  }
  return { add: (socket, ms) => open.get(socket)?.meter.add(ms), during, stop }
}

class HttpSender implements Sender {
  /** Of the latest request. */
  headers: IncomingMessage['headers'] = {}
  goesAhead: GoesAhead | undefined
  readonly meter: ReadMeter
  readonly stop: () => void
  readonly #socket: Socket
  readonly #origins: Origins
  readonly #payerOf: typeof httpPayer

  constructor(socket: Socket, origins: Origins, deps: ReadMeterDeps, payerOf: typeof httpPayer) {
    this.#socket = socket
    this.#origins = origins
    this.#payerOf = payerOf
    this.meter = new ReadMeter(socket, this, deps)
    this.stop = this.meter.listen()
  }

  get payer(): string {
    return this.#payerOf(this.#origins.addressOf({ socket: this.#socket, headers: this.headers }))
  }

  get isShared(): boolean {
    return this.#origins.isShared(this.#socket)
  }
}
