import type { IncomingMessage, ServerResponse } from 'node:http'
import type { Socket } from 'node:net'

/** Requests of one connection that wait for their turn. Above: the connection is cut. */
const maxWaiting = 16

type Serve = (request: IncomingMessage, response: ServerResponse) => void

/**
 * Serves the requests of each connection one after the other. HTTP lets clients send requests before they have the
 * answers to earlier ones, and Node begins them all at once, without a bound: one connection could take all memory and
 * files of the node. Answers leave in the order of the requests anyway. `cut`: a connection had too many.
 *
 * A request has its turn when Node gives the socket to its response. Behind an answer that ends the connection, that never
 * happens. A response without a socket may never close, so its handler would keep its file for ever.
 */
export function inTurn(serve: Serve, cut: () => void): Serve {
  const waiting = new WeakMap<Socket, number>()
  return (request, response) => {
    const { socket } = request
    if (socket.destroyed) return
    if (response.socket !== null) return serve(request, response)
    const others = waiting.get(socket) ?? 0
    if (others >= maxWaiting) {
      cut()
      return void socket.destroy()
    }
    waiting.set(socket, others + 1)
    const begin = (): void => {
      waiting.set(socket, (waiting.get(socket) as number) - 1)
      if (!socket.destroyed) serve(request, response)
    }
    response.once('socket', () => process.nextTick(begin)) // the response before it closes first
  }
}
