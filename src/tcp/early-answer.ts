import { subscribe, unsubscribe } from 'node:diagnostics_channel'
import type { ClientRequest } from 'node:http'
import type { Socket } from 'node:net'

/**
 * For every request that an agent with kept connections sends. A server may answer before it has read the whole body, and
 * then reset the connection. Node 20 has stopped listening to that socket by then, so the failed write would end the process.
 */
export function allowEarlyAnswer(request: ClientRequest): void {
  request.once('socket', keepListening)
}

/** The same for a library that shows its requests to nobody. It holds for the whole process, until the result is called. */
export function allowAllEarlyAnswers(): () => void {
  const hear = (news: unknown): void => {
    const { socket } = (news as { readonly request: ClientRequest }).request
    if (socket !== null) keepListening(socket)
  }
  subscribe(answerBegins, hear)
  return () => void unsubscribe(answerBegins, hear)
}

/** In spite of its name, Node tells this when the headers have come. */
const answerBegins = 'http.client.response.finish'

function keepListening(socket: Socket): void {
  socket.off('error', passOver).on('error', passOver)
}

/** A request that still waits hears of the error by itself, and the agent drops the socket. */
function passOver(): void {}
