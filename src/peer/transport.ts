import { connect, createServer, type Server, type Socket } from 'node:net'
import { connect as connectTls, createServer as createTlsServer } from 'node:tls'
import type { TLSSocket } from 'node:tls'
import type { CertificateSource, Clock } from '../ports.ts'
import { sharedLookup as lookup } from '../tcp/name-lookups.ts'
import { socketName } from '../tcp/socket-name.ts'
import type { PeerSettings } from './peer-settings.ts'

/** How connections between nodes are made. The handshake and all frames are the same over each. */
export interface Transport {
  /** True: `dial` tries TLS, and goes without it for a while after a refusal. */
  readonly fallsBack?: true
  dial(address: { readonly host: string; readonly port: number }): Socket
  /**
   * Makes a server that does not listen yet. It calls `accept` for each connection that may begin
   * its handshake. `room`: how many connections may be on their way there. Further ones are closed.
   */
  serve(accept: (socket: Socket) => void, room: () => number): Server
}

export const plainTransport: Transport = {
  dial: ({ host, port }) => connect({ host, port, lookup }),
  serve: (accept) => createServer(accept),
}

export interface PeerTls {
  /**
   * The certificate serves both as server and as client. `ca` is the authority of the cluster: only
   * certificates that it has signed are accepted.
   */
  readonly credentials: CertificateSource
  /** False: nodes without TLS are accepted and connected to as well. */
  readonly isRequired: boolean
}

/** One that answers with less than this wants TLS: so long is an alert, and a handshake is longer. */
const minAnswerBytes = 16
/** The first byte of a TLS connection. A frame between nodes begins with 0. */
const tlsHandshake = 0x16

/**
 * Connections by TLS 1.3 with certificates on both sides. Names in certificates are not compared
 * with addresses, because addresses may change. What counts is the signature of the cluster's own
 * authority; which node it is, the handshake over the cluster secret proves.
 */
export function tlsTransport(tls: PeerTls, settings: PeerSettings, clock: Clock): Transport {
  const { handshakeMs, plainForMs } = settings
  const encrypted = encryptedTransport(tls.credentials, handshakeMs)
  const serve: Transport['serve'] = (accept, room) => {
    const opening = new Set<string>()
    const opened = (socket: Socket): void => {
      opening.delete(socketName(socket))
      accept(socket)
    }
    const inner = encrypted.serve(opened, room)
    const server = createServer((socket) => {
      if (opening.size >= room()) return void socket.destroy()
      const name = socketName(socket)
      opening.add(name)
      socket.once('close', () => opening.delete(name))
      if (tls.isRequired) return void inner.emit('connection', socket)
      firstByteOf(socket, handshakeMs, (byte) => {
        if (byte === tlsHandshake) inner.emit('connection', socket)
        else opened(socket)
      })
    })
    inner.on('tlsClientError', (error: Error, { authorizationError }: TLSSocket) => {
      // Of a certificate that this side has refused, `error` says only "socket hang up".
      const why = authorizationError ? new Error(`its certificate: ${authorizationError}`) : error
      server.emit('tlsClientError', why)
    })
    return server
  }
  if (tls.isRequired) return { ...encrypted, serve }
  const plainUntil = new Map<string, number>()
  return {
    fallsBack: true,
    dial: (address) => {
      const key = `${address.host}:${address.port}`
      if (clock.monotonic() < (plainUntil.get(key) ?? 0)) {
        const plain = plainTransport.dial(address)
        plain.once('close', () => {
          if (plain.bytesRead < minAnswerBytes) plainUntil.delete(key)
        })
        return plain
      }
      const socket = encrypted.dial(address)
      let isRefused = false
      socket.once('connect', () => (isRefused = true))
      socket.once('secureConnect', () => (isRefused = false))
      socket.once('close', () => {
        if (isRefused) plainUntil.set(key, clock.monotonic() + plainForMs)
      })
      return socket
    },
    serve,
  }
}

function encryptedTransport(credentials: CertificateSource, handshakeMs: number): Transport {
  const common = { minVersion: 'TLSv1.3', rejectUnauthorized: true } as const
  return {
    dial: ({ host, port }) => {
      const options = { ...common, ...credentials.current(), host, port, lookup }
      return connectTls({ ...options, checkServerIdentity: () => undefined })
    },
    serve: (accept) => {
      const options = { ...common, requestCert: true, handshakeTimeout: handshakeMs }
      const server = createTlsServer({ ...options, ...credentials.current() }, accept)
      // Node reports a handshake that takes too long, but leaves its connection open.
      server.on('tlsClientError', (_error, socket) => socket.destroy())
      credentials.onChange((fresh) => server.setSecureContext({ ...common, ...fresh }))
      return server
    },
  }
}

/** Looks at the first byte and puts it back. A connection that sends none in time is closed. */
function firstByteOf(socket: Socket, withinMs: number, then: (byte: number) => void): void {
  const end = (): void => void socket.destroy()
  socket.setTimeout(withinMs)
  socket.on('timeout', end).on('error', end)
  socket.once('readable', () => {
    const head = socket.read() as Buffer | null
    if (head === null) return end()
    socket.setTimeout(0)
    socket.off('timeout', end).off('error', end)
    socket.unshift(head)
    then(head[0] as number)
  })
}
