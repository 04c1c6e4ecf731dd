import dns from 'node:dns'
import { once } from 'node:events'
import type { IncomingMessage, Server } from 'node:http'
import { createServer } from 'node:net'
import type { AddressInfo, Socket } from 'node:net'
import { promisify } from 'node:util'
import type { Counter } from '../ports.ts'
import { hasBody } from '../session/request-body.ts'

/** Connections to the admin address. Above: the one that has been idle for longest is closed. */
export const maxAdminConnections = 32

/**
 * Browsers keep connections that they do not use, and anybody may open some. Those must not lock out a probe of
 * `/healthz`, which would restart a healthy node.
 *
 * A connection is busy while the node works on its answer. With the admin token it is also busy while it sends its
 * body or takes its answer. All others are idle. A new one is idle, too: if all others are busy, it is the one that is closed.
 */
export function boundConnections(
  server: Server,
  hasToken: (request: IncomingMessage) => boolean,
  closed: Counter,
): void {
  /** The unanswered request of each connection. The one that was opened or answered last comes last. */
  const open = new Map<Socket, IncomingMessage | null>()
  const isIdle = ([socket, request]: [Socket, IncomingMessage | null]): boolean => {
    if (request === null) return true
    const waitsForClient = !request.complete || socket.writableLength > 0
    return waitsForClient && !hasToken(request)
  }

  server.on('connection', (socket: Socket) => {
    open.set(socket, null)
    socket.on('close', () => open.delete(socket))
    if (open.size <= maxAdminConnections) return
    const [oldest] = [...open].find(isIdle)!
    open.delete(oldest)
    oldest.destroy()
    closed.add()
  })
  server.on('request', (request, response) => {
    const { socket } = request
    if (open.has(socket)) open.set(socket, request)
    response.on('close', () => {
      if (open.get(socket) !== request) return // it is closed, or has sent a further request
      open.delete(socket)
      open.set(socket, null)
    })
  })
}

/** Cuts a body that takes longer than `withinMs`, unless it has the admin token: a restore sends megabytes, perhaps over a slow line. */
export function hurryStrangers(
  server: Server,
  hasToken: (request: IncomingMessage) => boolean,
  withinMs: number,
): void {
  server.on('request', (request) => {
    if (!hasBody(request) || hasToken(request)) return
    const late = setTimeout(() => request.complete || request.socket.destroy(), withinMs).unref()
    request.once('close', () => clearTimeout(late))
  })
}

/**
 * `localhost` may have an address of each family. Fastify would serve the second by a server of its own, which lacks our bounds.
 * So `listen` gets only the first, and connections to the others are passed to `server`. Returns what closes the others.
 */
export async function listenAtEach(
  server: Server,
  host: string,
  listen: (host: string) => Promise<unknown>,
): Promise<() => void> {
  const found = host === 'localhost' ? await promisify(dns.lookup)(host, { all: true }) : []
  const [first = host, ...others] = new Set(found.map(({ address }) => address))
  await listen(first)
  const { port } = server.address() as AddressInfo
  const pass = (socket: Socket): void => void server.emit('connection', socket)
  const listeners = others.map((other) =>
    createServer({ allowHalfOpen: true, noDelay: true }, pass)
      .on('error', () => {}) // the machine may lack that family, and the first address is enough
      .listen({ host: other, port, exclusive: true }),
  )
  await Promise.allSettled(listeners.map((listener) => once(listener, 'listening')))
  return () => listeners.forEach((listener) => listener.close())
}
