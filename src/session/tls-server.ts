import { constants } from 'node:crypto'
import type { Socket } from 'node:net'
import type { Server, TlsOptions } from 'node:tls'
import type { CertificateSource } from '../ports.ts'
import { cutIfGone } from '../tcp/cut-if-gone.ts'
import { socketName } from '../tcp/socket-name.ts'
import { cutAtClose } from './cut-at-close.ts'

/**
 * Makes a server for clients or programs that speaks TLS with the latest certificate. A connection that has not finished its
 * handshake is cut after `handshakeMs`, and when the server closes.
 */
export function tlsServer<S extends Server>(
  create: (tls: TlsOptions) => S,
  certificate: CertificateSource,
  handshakeMs: number,
): S {
  const tls = {
    minVersion: 'TLSv1.2',
    handshakeTimeout: handshakeMs,
    // A connection pays for one handshake (new-connections.ts).
    secureOptions: constants.SSL_OP_NO_RENEGOTIATION,
  } as const
  const server = create({ ...tls, ...certificate.current() })
  certificate.onChange((fresh) => server.setSecureContext({ ...tls, ...fresh }))
  // Node only reports it. First, because HTTPS passes it on as a broken request, whose answer could never be sent.
  server.prependListener('tlsClientError', (_error, socket) => socket.destroy())
  // TLS writes the last bytes of its handshake after this event.
  server.on('secureConnection', (socket) => setImmediate(cutIfGone, socket))
  cutHandshakesAtClose(server)
  return server
}

function cutHandshakesAtClose(server: Server): void {
  const opening = new Map<string, Socket>()
  server.prependListener('connection', (socket: Socket) => {
    const name = socketName(socket)
    opening.set(name, socket)
    socket.once('close', () => opening.delete(name))
  })
  server.prependListener('secureConnection', (socket) => opening.delete(socketName(socket)))
  cutAtClose(server, opening)
}
