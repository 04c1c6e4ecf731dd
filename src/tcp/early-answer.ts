import { subscribe } from 'node:diagnostics_channel'
import type { ClientRequest } from 'node:http'

let isAllowed = false

/**
 * Call it before an agent with kept connections sends a request. A server may answer before it has read the whole body, and
 * then reset the connection. Node 26.0 has stopped listening to that socket by then (26.15 has not), so the failed write would end the process.
 * It holds for the whole process from then on, because some libraries show their requests to nobody.
 */
export function allowEarlyAnswers(): void {
  if (isAllowed) return
  isAllowed = true
  // In spite of its name, Node tells this when the headers have come.
  subscribe('http.client.response.finish', (news) => {
    const { socket } = (news as { readonly request: ClientRequest }).request
    socket?.off('error', passOver).on('error', passOver)
  })
}

/** A request that still waits hears of the error by itself, and the agent drops the socket. */
function passOver(): void {}
