import type { IncomingHttpHeaders } from 'node:http'
import type { Clock, Logger } from '../ports.ts'
import { TrustedProxies } from './client-address.ts'

/** No request from the internet has such an address, unless something of the operator has passed it on. */
const privateNetworks = new TrustedProxies([
  '10.0.0.0/8',
  '100.64.0.0/10',
  '127.0.0.0/8',
  '172.16.0.0/12',
  '192.168.0.0/16',
  '::1',
  'fc00::/7',
])
/** Counts begin anew after this time, ms. It has one warning at most. */
const periodMs = 3_600_000
/** So many connections of one address must name a client. */
const telling = 10
/** Addresses that are counted in one period. Further ones are not. */
const maxAddresses = 64

const cure =
  'if this is a proxy of yours that writes X-Forwarded-For or Forwarded itself, add it to trusted-proxies. If it only passes connections on (NAT, a published port, a TCP balancer), do not: then clients wrote the header. See docs/operating/tls-and-proxies.md'

/**
 * Warns of a proxy that is missing in `trusted-proxies`. Any client can write the headers of a proxy, so only a private address
 * counts, and only while all its connections have them. What they say is never logged.
 */
export class UntrustedProxies {
  readonly #trusted: TrustedProxies
  readonly #clock: Clock
  readonly #logger: Logger
  /** Connections that named a client. Null: one did not, so this is no proxy. */
  readonly #counts = new Map<string, number | null>()
  #periodEnd = -Infinity
  #hasWarned = false

  constructor(trusted: TrustedProxies, deps: { readonly clock: Clock; readonly logger: Logger }) {
    this.#trusted = trusted
    this.#clock = deps.clock
    this.#logger = deps.logger
  }

  /** A client asks for a WebSocket. Other requests tell less: proxies check the health of a node without these headers. */
  notice(from: string, headers: IncomingHttpHeaders): void {
    if (!privateNetworks.has(from) || this.#trusted.has(from)) return
    const now = this.#clock.monotonic()
    if (now >= this.#periodEnd) {
      this.#periodEnd = now + periodMs
      this.#hasWarned = false
      this.#counts.clear()
    }
    const before = this.#counts.get(from)
    if (this.#hasWarned || before === null) return
    if (before === undefined && this.#counts.size >= maxAddresses) return
    const namesClient = 'x-forwarded-for' in headers || 'forwarded' in headers
    const count = namesClient ? (before ?? 0) + 1 : null
    this.#counts.set(from, count)
    if (count !== telling) return
    this.#hasWarned = true
    this.#logger.warn(
      { from, cure },
      'clients seem to come through a proxy that is not trusted: they count as one, and share its limits',
    )
  }
}
