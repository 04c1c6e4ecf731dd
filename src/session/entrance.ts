import type { IncomingMessage } from 'node:http'
import type { Server, Socket } from 'node:net'
import type { WorkDebts } from '../edge/work-debts.ts'
import type { Clock, Logger, Metrics, Timers } from '../ports.ts'
import { networkOf } from './address-gate.ts'
import { ConnectionShares } from './address-shares.ts'
import { canonicalAddress, TrustedProxies } from './client-address.ts'
import { NewConnections } from './new-connections.ts'
import { ProxyProtocol } from './proxy-protocol.ts'
import type { SessionMetrics } from './session-metrics.ts'
import type { SessionOptions } from './session-options.ts'
import { UntrustedProxies } from './untrusted-proxies.ts'

/** As `maxHeld` of Listeners. One address gets half, which is the backlog of the client address. */
const maxHeld = 8_192

export interface EntranceDeps {
  readonly topics: { readonly debts: WorkDebts }
  readonly metrics: Metrics
  readonly options: SessionOptions
  readonly clock: Clock
  readonly timers: Timers
  readonly logger: Logger
}

/** What the connections of clients pass before a server of any protocol sees them. It knows where each comes from. */
export class Entrance {
  readonly shares: ConnectionShares
  readonly newConnections: NewConnections
  readonly #hasProxyHeaders: boolean
  readonly #proxies: TrustedProxies
  readonly #untrusted: UntrustedProxies
  readonly #proxyProtocol: ProxyProtocol

  constructor(deps: EntranceDeps, metrics: SessionMetrics) {
    const { options, clock, timers } = deps
    this.#hasProxyHeaders = options.proxyProtocol
    this.#proxies = new TrustedProxies(options.trustedProxies)
    this.#untrusted = new UntrustedProxies(this.#proxies, deps)
    this.#proxyProtocol = new ProxyProtocol(this.#proxies, timers, options.handshakeMs, () =>
      metrics.badProxyHeaders.add(),
    )
    this.shares = new ConnectionShares({
      most: options.maxConnections + options.spareConnections,
      spareFiles: options.spareConnections,
      addressOf: ({ remoteAddress = '' }) =>
        this.#proxies.has(remoteAddress) ? null : networkOf(canonicalAddress(remoteAddress)),
      refused: () => metrics.refusedUpgrades.add(),
    })
    const addressOf = (socket: Socket): string | null =>
      this.isShared(socket) ? null : this.addressBehind(socket)
    this.newConnections = new NewConnections(
      { name: 'client', maxHeld, metrics: deps.metrics, addressOf },
      { debts: deps.topics.debts, clock, timers },
    )
  }

  /**
   * Counts the connections of a server with all others, takes PROXY headers off them, and then charges them. Call it before that
   * listens.
   */
  guard(server: Server): void {
    this.newConnections.guard(server)
    if (this.#hasProxyHeaders) this.#proxyProtocol.guard(server)
    this.shares.guard(server)
  }

  /** The network that counts as one client for the limits. */
  addressOf(request: Pick<IncomingMessage, 'socket' | 'headers'>): string {
    const from = this.#proxyProtocol.sourceOf(request.socket)
    return networkOf(this.#proxies.clientOf(from, request.headers))
  }

  /** The same for a connection that carries no HTTP. */
  addressBehind(socket: Socket): string {
    return networkOf(this.#proxyProtocol.sourceOf(socket))
  }

  /** Whether a proxy may send the plain requests of many clients over this connection. */
  isShared(socket: Socket): boolean {
    return this.#proxies.has(this.#proxyProtocol.sourceOf(socket))
  }

  /** Warns if the request seems to come through a proxy that is not trusted. */
  noticeProxy({ socket, headers }: IncomingMessage): void {
    this.#untrusted.notice(this.#proxyProtocol.sourceOf(socket), headers)
  }
}
