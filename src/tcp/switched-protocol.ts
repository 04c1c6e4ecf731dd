import type { ClientRequest } from 'node:http'

/** After status 101 Node tells of neither an answer nor an error. This makes it an answer without a body, and cuts the connection. */
export function answerAtUpgrade(request: ClientRequest): void {
  request.on('upgrade', (answer, socket) => {
    socket.destroy()
    request.emit('response', answer)
  })
}
