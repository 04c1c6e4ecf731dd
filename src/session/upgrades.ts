import type { IncomingMessage, Server } from 'node:http'
import type { Socket } from 'node:net'
import { hasBody } from './request-body.ts'

/**
 * For the option `shouldUpgradeCallback` of a server. Java's HttpClient and `curl --http2` offer HTTP/2 in the header `Upgrade` of
 * plain requests, and go on without it if we do. By itself Node takes each offer for an upgrade.
 */
export function wantsWebSocket({ headers }: IncomingMessage): boolean {
  return headers.upgrade?.toLowerCase() === 'websocket'
}

/**
 * Calls `take` for each request that wants another protocol. It accepts or refuses at once. `stallMs`: how long a client
 * may take nothing of what waits for it, after a refusal or after it has closed its half. Above: cut.
 */
export function takeUpgrades(
  server: Server,
  stallMs: number,
  take: (request: IncomingMessage, socket: Socket, head: Buffer) => void,
): void {
  // Such a socket closes only when all is written. Neither the server nor `ws` limits that.
  function cutIfStalled(this: Socket): void {
    this.setTimeout(stallMs, () => this.destroy())
  }
  server.on('upgrade', (request, stream, head) => {
    // No WebSocket begins with a body. For such a request Node gives a stream that is no socket.
    if (hasBody(request)) return void stream.destroy()
    const socket = stream as Socket
    take(request, socket, head)
    if (socket.writableEnded) cutIfStalled.call(socket)
    else socket.on('end', cutIfStalled)
  })
}
