import type { Server } from 'node:http'
import type { Socket } from 'node:net'
import { work } from '../edge/work-debts.ts'
import { networkOf } from './address-gate.ts'
import { canonicalAddress, TrustedProxies } from './client-address.ts'
import { NewConnections } from './new-connections.ts'
import type { Listeners, NewConnectionsDeps } from './new-connections.ts'
import { meterHttp } from './read-meter.ts'
import type { HttpMeters } from './read-meter.ts'

export interface StrangerMetering extends NewConnectionsDeps {
  /** As the option `trusted-proxies`. */
  readonly trustedProxies: readonly string[]
}

/**
 * For a server of the operator's programs, which pay nothing. A connection pays for its opening, its reads and each request until
 * the server knows that it is theirs, and calls `stop`. Call it when all others listen to `connection`.
 */
export function meterStrangers(
  server: Server,
  listeners: Omit<Listeners, 'addressOf'>,
  deps: StrangerMetering,
): HttpMeters {
  const proxies = new TrustedProxies(deps.trustedProxies)
  const isShared = ({ remoteAddress = '' }: Socket): boolean => proxies.has(remoteAddress)
  const from = ({ remoteAddress = '' }: Socket): string =>
    networkOf(canonicalAddress(remoteAddress))
  const connections = new NewConnections(
    { ...listeners, addressOf: (socket) => (isShared(socket) ? null : from(socket)) },
    deps,
  )
  const meters = meterHttp(
    server,
    { addressOf: ({ socket }) => from(socket), isShared },
    connections.metering,
    // Apart from the HTTP of clients, so that a health check does not wait for the files of its address.
    (address) => `stranger ${address}`,
  )
  server.on('request', ({ socket }) => meters.add(socket, work.strangerRequest))
  connections.guard(server)
  const stop = (socket: Socket): void => {
    meters.stop(socket)
    connections.requestedBy('', socket)
  }
  return { ...meters, stop }
}
