import type { Server, Socket } from 'node:net'
import { Server as TlsServer } from 'node:tls'
import { Advances } from '../edge/advances.ts'
import { work } from '../edge/work-debts.ts'
import type { WorkDebts } from '../edge/work-debts.ts'
import { Shares } from '../limits.ts'
import type { Counter, Metrics, Timers } from '../ports.ts'
import { holdReading } from '../tcp/hold-reading.ts'
import { maxAddresses } from './address-gate.ts'
import { beforeServing } from './before-serving.ts'
import { cutAtClose } from './cut-at-close.ts'
import type { ReadMeterDeps } from './read-meter.ts'

/** Work that is advanced to an address, ms: some 300 connections by TLS that are on their way to a login. Above: charged. */
const maxAdvanceMs = 1_000
/** So much of it is forgotten in a second, ms. */
const forgottenPerS = 10
/** What a login takes over at most, ms: its own connection, and two that fetched the page or a route, or failed. */
const takenOverMs = 10
/** How long a connection is held, ms. Above: cut. */
const maxHeldMs = 10_000

export interface NewConnectionsDeps extends ReadMeterDeps {
  readonly debts: ReadMeterDeps['debts'] & Pick<WorkDebts, 'isInDebt' | 'relieve'>
  readonly timers: Pick<Timers, 'soon' | 'after'>
}

/** Listeners whose connections count together. Each kind has debts of its own, so that a health check does not wait for the clients of its address. */
export interface Listeners {
  readonly name: 'client' | 'api' | 'admin'
  /** Connections that are held; one address may have as many as are free. Above: the new one is cut. */
  readonly maxHeld: number
  readonly metrics: Pick<Metrics, 'counter'>
  /** Null: a trusted proxy that names nobody. It pays nothing, and is never held. */
  addressOf(socket: Socket): string | null
}

/**
 * What serves each held connection of an address, oldest first. The newest begins first. Nobody sees that the client of a held
 * connection has given up: if the oldest began first, the address could spend all its share on those, and no login would come.
 */
type Line = (() => void)[]

/**
 * Charges addresses for their new connections, and holds further ones unread while an address is in debt (P10). A crowd behind one
 * address begins as a flood does, but its connections end in logins. So the first work is advanced, and each login takes
 * some of it over.
 */
export class NewConnections {
  /** For the meters of these connections. */
  readonly metering: ReadMeterDeps
  readonly #listeners: Listeners
  readonly #deps: NewConnectionsDeps
  readonly #advances: Advances
  readonly #lines = new Map<string, Line>()
  readonly #shares = new Shares()
  readonly #paidFor = new WeakSet<Socket>()
  readonly #holds: Counter
  readonly #cuts: Counter
  #held = 0

  constructor(listeners: Listeners, deps: NewConnectionsDeps) {
    this.#listeners = listeners
    this.#deps = deps
    this.#advances = new Advances(deps.clock, {
      maxMs: maxAdvanceMs,
      forgottenPerS,
      maxPayers: maxAddresses,
    })
    this.metering = {
      get debts() {
        return deps.debts // those of the admin address change when the node has started
      },
      clock: deps.clock,
      timers: deps.timers,
      firstReads: (socket, ms) => {
        if (!this.#paidFor.has(socket)) this.#charge(listeners.addressOf(socket), ms)
      },
    }
    this.#holds = listeners.metrics.counter(
      'work_connections_held_total',
      'New connections that waited because their address had opened too many',
    )
    this.#cuts = listeners.metrics.counter(
      'work_connections_cut_total',
      'New connections that were cut because too many waited, or after 10 s of waiting',
    )
  }

  /** Call it when all others listen to `connection`, and before the server listens. */
  guard(server: Server): void {
    const price = work.connection + (server instanceof TlsServer ? work.handshake : 0)
    const held = new Set<Socket>()
    cutAtClose(server, held)
    beforeServing(server, (socket, serve) => {
      // It was reset already. Nobody could be charged for what it has sent.
      if (socket.remoteAddress === undefined) return void socket.destroy()
      const address = this.#listeners.addressOf(socket)
      const begin = (): void => {
        this.#charge(address, price)
        serve()
      }
      if (address === null || !this.#deps.debts.isInDebt(this.#payerAt(address))) begin()
      else this.#hold(socket, address, held, begin)
    })
  }

  /** A user has logged in from this address; `payer` '': a program of the operator. A user in debt takes nothing over. */
  paidBy(payer: string, address: string): void {
    const { debts } = this.#deps
    if (debts.isInDebt(payer)) return
    const ofDebt = debts.relieve(this.#payerAt(address), takenOverMs)
    const ofAdvance = this.#advances.relieve(address, takenOverMs - ofDebt)
    debts.charge(payer, ofDebt + ofAdvance, false)
  }

  /** The same for a plain request. Only the first of a connection counts, or its user would pay for the floods of others. */
  requestedBy(payer: string, socket: Socket): void {
    if (this.#paidFor.has(socket)) return
    this.#paidFor.add(socket)
    const address = this.#listeners.addressOf(socket)
    if (address !== null) this.paidBy(payer, address)
  }

  #charge(address: string | null, ms: number): void {
    if (address === null) return
    const rest = this.#advances.uncovered(address, ms)
    if (rest > 0) this.#deps.debts.charge(this.#payerAt(address), rest, false)
  }

  #payerAt(address: string): string {
    return `${this.#listeners.name} connections ${address}`
  }

  #hold(socket: Socket, address: string, held: Set<Socket>, begin: () => void): void {
    const cut = (): void => {
      this.#cuts.add()
      socket.destroy()
    }
    if (!this.#shares.admits(address, this.#listeners.maxHeld - this.#held)) return cut()
    const line = this.#lines.get(address) ?? this.#newLine(address)
    const release = holdReading(socket)
    const cancel = this.#deps.timers.after(maxHeldMs, cut)
    const leave = (): void => {
      cancel()
      socket.off('close', leave)
      line.splice(line.indexOf(serve), 1)
      held.delete(socket)
      this.#held--
      this.#shares.leave(address)
    }
    const serve = (): void => {
      leave()
      release?.()
      if (!socket.destroyed) begin()
    }
    socket.on('close', leave).on('error', () => {}) // `close` follows
    held.add(socket)
    this.#held++
    this.#shares.take(address)
    this.#holds.add()
    line.push(serve)
  }

  /** A line waits for the debt once, however many come and go. Only a few begin in each turn, or thousands of handshakes would be in one. */
  #newLine(address: string): Line {
    const line: Line = []
    const later = (): void =>
      this.#deps.timers.soon(() => this.#deps.debts.whenPaid(this.#payerAt(address), next))
    const next = (): void => {
      line.at(-1)?.()
      if (line.length > 0) later()
      else this.#lines.delete(address)
    }
    this.#lines.set(address, line)
    later()
    return line
  }
}
