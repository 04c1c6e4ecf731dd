import type { ClientRequest } from 'node:http'

/**
 * For every request that an agent with kept connections sends. A server may answer before it has read the whole body, and
 * then reset the connection. Node 20 has stopped listening to that socket by then, so the failed write would end the process.
 */
export function allowEarlyAnswer(request: ClientRequest): void {
  request.once('socket', (socket) => socket.off('error', passOver).on('error', passOver))
}

/** A request that still waits hears of the error by itself, and the agent drops the socket. */
function passOver(): void {}
