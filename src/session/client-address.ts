import { BlockList, isIP, SocketAddress } from 'node:net'
import type { IncomingHttpHeaders } from 'node:http'
import parseForwarded from 'forwarded-parse'
import { ownJson } from '../limits.ts'

/** Proxies of one request that are examined, from the right. */
const maxHops = 32
/** All that `clientOf` reads. */
export const proxyHeaders = ['x-forwarded-for', 'forwarded'] as const

/** The proxies that are trusted to name the client: addresses and networks. */
export class TrustedProxies {
  readonly #list = new BlockList()
  readonly #isEmpty: boolean

  /** Throws a RangeError for a text that is neither an address nor a network. */
  constructor(networks: readonly string[]) {
    this.#isEmpty = networks.length === 0
    for (const text of networks) {
      const network = networkIn(text)
      if (network === null) throw new RangeError(`${text} is neither an address nor a network`)
      this.#list.addSubnet(network.address, network.prefix, network.family)
    }
  }

  has(address: string): boolean {
    const family = this.#isEmpty ? null : familyOf(address)
    return family !== null && this.#list.check(address, family)
  }

  /**
   * Finds the client of a request that came from `from`. The headers are read from the right, where
   * the nearest proxy wrote, and only as far as trusted proxies wrote them: clients can write what
   * stands further left. If the two headers name different clients, only one of them comes from a
   * proxy, and neither is used.
   */
  clientOf(from: string, headers: IncomingHttpHeaders): string {
    if (!this.has(from)) return from
    const plain = headers['x-forwarded-for']
    const standard = headers['forwarded']
    if (plain === undefined && standard === undefined) return from
    const byPlain = plain === undefined ? null : this.#through(from, hopsOf(plain))
    const byStandard = standard === undefined ? null : this.#through(from, standardHopsOf(standard))
    if (byPlain !== null && byStandard !== null && byPlain !== byStandard) return from
    return byPlain ?? byStandard ?? from
  }

  #through(from: string, hops: readonly string[]): string {
    let client = from
    for (const hop of hops.slice(-maxHops).toReversed()) {
      const address = plainAddress(hop)
      if (address === null || !this.has(client)) break
      client = address
    }
    return client
  }
}

export function isNetwork(text: string): boolean {
  return networkIn(text) !== null
}

/** Reads `10.0.0.0/8`, `fd00::/8`, or one address. */
function networkIn(text: string): { address: string; prefix: number; family: Family } | null {
  const [, address = '', bits] = /^([^/]*)(?:\/(\d{1,3}))?$/.exec(text) ?? []
  const family = familyOf(address)
  if (family === null) return null
  const most = family === 'ipv4' ? 32 : 128
  const prefix = bits === undefined ? most : Number(bits)
  return prefix > most ? null : { address, prefix, family }
}

function hopsOf(header: string | string[]): string[] {
  return String(header).split(',')
}

/** Reads `Forwarded: for="[2001:db8::1]:4711";proto=https, for=192.0.2.1` (RFC 7239). */
function standardHopsOf(header: string): string[] {
  try {
    return parseForwarded(header).map((hop) => hop['for'] ?? '')
  } catch {
    return [] // malformed, so it names nobody
  }
}

/** Removes brackets and port. Null for names and anything else that is no address. */
function plainAddress(hop: string): string | null {
  const text = hop.trim().replace(/^\[(.*)\](?::\d+)?$|^([\d.]+):\d+$/, '$1$2')
  return isIP(text) === 0 ? null : canonicalAddress(ownJson(text))
}

/**
 * Returns one text for each address, because limits compare texts. An IPv4 address stays one, even
 * if it was written as IPv6.
 */
export function canonicalAddress(address: string): string {
  const family = familyOf(address)
  if (family !== 'ipv6') return address
  // Without its zone: with one, Node reads only 39 characters of an address, and may throw.
  const bare = address.replace(/%.*/, '')
  return new SocketAddress({ address: bare, family }).address.replace(/^::ffff:(?=\d+\.)/, '')
}

type Family = 'ipv4' | 'ipv6'

function familyOf(address: string): Family | null {
  const version = isIP(address)
  return version === 0 ? null : version === 4 ? 'ipv4' : 'ipv6'
}
