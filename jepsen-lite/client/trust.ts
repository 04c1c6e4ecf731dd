import { createSecureContext, rootCertificates } from 'node:tls'
import type { ConnectionOptions, SecureContext } from 'node:tls'

/** A process talks to one cluster, so there is one for all its connections. */
let trusted: { readonly authorities: string; readonly context: SecureContext } | undefined

/** `authorities`: PEM. Trusts them, besides those that everybody trusts, for all connections from now on. */
export function trust(authorities: string): void {
  trusted = {
    authorities,
    context: createSecureContext({ ca: [...rootCertificates, authorities] }),
  }
}

/** What `trust` was given, for another process. */
export function trustedAuthorities(): string | undefined {
  return trusted?.authorities
}

/** For a connection to a node. Proxies of the harness stand before it, so the name in its certificate is another one. */
export function tlsOptions(): Pick<ConnectionOptions, 'checkServerIdentity' | 'secureContext'> {
  return { checkServerIdentity: anyName, ...(trusted && { secureContext: trusted.context }) }
}

function anyName(): undefined {
  return undefined
}
