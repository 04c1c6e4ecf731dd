import type { AddressInfo, Server } from 'node:net'
import { Incoming, type IncomingEvents } from './incoming.ts'
import type { LinkDeps } from './peer-link.ts'

/** Accepts connections at the peer address, and holds each until it has proved who it is. Anybody may connect, so those are few. */
export class PeerServer {
  readonly #deps: LinkDeps
  readonly #events: IncomingEvents
  readonly #unproven = new Set<Incoming>()
  #server: Server | null = null
  #isClosed = false

  constructor(deps: LinkDeps, events: IncomingEvents) {
    this.#deps = deps
    this.#events = {
      proven: (incoming, peer) => {
        this.#unproven.delete(incoming)
        return events.proven(incoming, peer)
      },
      message: (incoming, message) => events.message(incoming, message),
      closed: (incoming, why) => {
        this.#unproven.delete(incoming)
        deps.report.closedIncoming(incoming.peer?.name ?? incoming.socket.remote, why)
        events.closed(incoming, why)
      },
    }
  }

  /** Rejects if it cannot have the port. */
  listen(host: string, port: number): Promise<void> {
    const { settings, transport, report } = this.#deps
    const room = (): number => settings.maxUnproven - this.#unproven.size
    const server = transport.serve((socket) => {
      if (this.#isClosed || room() <= 0) socket.destroy()
      else this.#unproven.add(new Incoming(socket, this.#deps, this.#events))
    }, room)
    this.#server = server
    server.maxConnections = settings.maxConnections
    server.on('tlsClientError', (error: Error) => report.tlsRefused(error))
    return new Promise((resolve, reject) => {
      server.once('error', reject)
      // Only client addresses are shared by several processes.
      server.listen({ host, port, exclusive: true }, () => {
        server.off('error', reject)
        server.on('error', (error) => report.serverFailed(error))
        resolve()
      })
    })
  }

  /** The port that `listen` got. 0 before. */
  get port(): number {
    return (this.#server?.address() as AddressInfo | null)?.port ?? 0
  }

  /** How many connections are in the handshake. */
  get unproven(): number {
    return this.#unproven.size
  }

  /** Connections that have proved who they are stay open. */
  close(): void {
    this.#isClosed = true
    this.#server?.close()
    for (const incoming of this.#unproven) incoming.close('closed here')
  }
}
