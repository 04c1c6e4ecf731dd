import type { Socket } from 'node:net'

/** The same for a connection and for the TLS inside it. */
export function socketName({ localAddress, remoteAddress, remotePort }: Socket): string {
  return `${localAddress} ${remoteAddress} ${remotePort}`
}
