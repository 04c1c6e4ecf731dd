import type { Server, Socket } from 'node:net'
import type { Timers } from '../ports.ts'
import { socketName } from '../tcp/socket-name.ts'
import { beforeServing } from './before-serving.ts'
import { canonicalAddress } from './client-address.ts'
import type { TrustedProxies } from './client-address.ts'
import { cutAtClose } from './cut-at-close.ts'
import { readProxyHeader } from './proxy-header.ts'

/**
 * Removes the PROXY header from each connection of a trusted proxy before the server sees it, and
 * remembers the client. Other connections have no such header. If they send one, the server refuses
 * it, because it is no HTTP.
 */
export class ProxyProtocol {
  /** The clients, by the ends of the connection, while it is open. */
  readonly #clients = new Map<string, string>()
  readonly #trusted: TrustedProxies
  readonly #timers: Timers
  readonly #headerMs: number
  /** Counts connections without a valid, complete header in time. */
  readonly #refused: () => void

  constructor(trusted: TrustedProxies, timers: Timers, headerMs: number, refused: () => void) {
    this.#trusted = trusted
    this.#timers = timers
    this.#headerMs = headerMs
    this.#refused = refused
  }

  /** Call it before the server listens, also for a TLS server. */
  guard(server: Server): void {
    const opening = new Set<Socket>()
    beforeServing(server, (socket, serve) => {
      if (!this.#trusted.has(socket.remoteAddress ?? '')) return serve()
      opening.add(socket)
      socket.once('close', () => opening.delete(socket))
      this.#read(socket, () => {
        opening.delete(socket)
        serve()
      })
    })
    cutAtClose(server, opening)
  }

  /**
   * The client's address as its proxy names it, otherwise the address at the other end of the
   * connection.
   */
  sourceOf(socket: Socket): string {
    const named = this.#clients.size === 0 ? undefined : this.#clients.get(socketName(socket))
    return named ?? canonicalAddress(socket.remoteAddress ?? '')
  }

  #read(socket: Socket, serve: () => void): void {
    let head = Buffer.alloc(0)
    const ends = socketName(socket)
    const refuse = (): void => {
      this.#refused()
      socket.destroy()
    }
    const cancel = this.#timers.after(this.#headerMs, refuse)
    const onReadable = (): void => {
      for (let part = socket.read() as Buffer | null; part !== null; part = socket.read()) {
        head = Buffer.concat([head, part])
      }
      const header = readProxyHeader(head)
      if (header === 'more') return
      if (header === 'none') return refuse()
      cancel()
      socket.off('readable', onReadable).off('error', refuse)
      if (header.source !== null) this.#clients.set(ends, canonicalAddress(header.source))
      if (head.length > header.length) socket.unshift(head.subarray(header.length))
      serve()
    }
    socket.on('readable', onReadable)
    socket.on('error', refuse)
    socket.once('close', () => {
      cancel()
      this.#clients.delete(ends)
    })
  }
}
