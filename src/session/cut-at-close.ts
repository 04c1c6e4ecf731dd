import type { Server, Socket } from 'node:net'

/**
 * Cuts the connections that are still `opening` when the server closes. `close` waits for them, and nobody else knows them
 * yet, not even `closeAllConnections`.
 */
export function cutAtClose(server: Server, opening: { values(): Iterable<Socket> }): void {
  const close = server.close.bind(server)
  server.close = (closed) => {
    for (const socket of opening.values()) socket.destroy()
    return close(closed)
  }
}
