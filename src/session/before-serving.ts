import type { Server, Socket } from 'node:net'

/**
 * Lets `check` see each new connection before the server does, also before its TLS. The connection goes on when `serve` is
 * called. The check that was added last comes first.
 */
export function beforeServing(
  server: Server,
  check: (socket: Socket, serve: () => void) => void,
): void {
  const served = server.listeners('connection') as ((socket: Socket) => void)[]
  server.removeAllListeners('connection')
  server.on('connection', (socket: Socket) =>
    check(socket, () => {
      for (const listener of served) listener.call(server, socket)
    }),
  )
}
