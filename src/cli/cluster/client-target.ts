import { X509Certificate } from 'node:crypto'
import { existsSync } from 'node:fs'
import { createSecureContext, rootCertificates } from 'node:tls'
import type { SecureContext } from 'node:tls'
import { splitAddress } from '../../config/address.ts'
import { isFor, readPemText } from '../../config/certificates.ts'
import type { ResolvedCluster } from '../../config/config.ts'
import { CommandFailed } from '../exit-codes.ts'

/** Where the nodes of a cluster take clients, and whom to trust there. */
export interface ClientTarget {
  /** As the client library takes them. */
  readonly addresses: readonly string[]
  readonly secureContext?: SecureContext
  readonly serverName?: string
}

/**
 * For programs on a machine that has the cluster file. Whatever certificate the file names is trusted, with
 * the authority behind it: so a cluster with certificates of its own needs no further word.
 */
export function clientTargetOf({ nodes, options }: ResolvedCluster): ClientTarget {
  const certificate = options['client-tls-cert']
  if (certificate === '') return { addresses: nodes.map(({ client }) => client) }
  const addresses = nodes.map(({ client }) => `wss://${client}`)
  const secureContext = trusting(certificate)
  const serverName = nameIn(readPemText(certificate), nodes)
  return { addresses, secureContext, ...(serverName !== undefined && { serverName }) }
}

/** People use a name that leads to all nodes, and the file has other addresses. Undefined: it has one of those. */
function nameIn(pem: string, nodes: ResolvedCluster['nodes']): string | undefined {
  const certificate = new X509Certificate(pem)
  if (nodes.some(({ client }) => isFor(certificate, splitAddress(client).host))) return undefined
  return /DNS:([^,\s]+)/.exec(certificate.subjectAltName ?? '')?.[1]?.replace('*', 'any')
}

export const caOption = {
  type: 'string',
  requiresArg: true,
  describe: 'PEM file of the authority that signed the certificates of the nodes',
} as const

/** The authorities that Node trusts, and every certificate of the file, also without its root. */
export function trusting(file: string): SecureContext {
  // Who names authorities replaces Node's own, and those of this variable with them.
  const extra = process.env['NODE_EXTRA_CA_CERTS'] ?? ''
  try {
    const own = [file, ...(existsSync(extra) ? [extra] : [])].map(readPemText)
    return createSecureContext({ ca: [...rootCertificates, ...own], allowPartialTrustChain: true })
  } catch (error) {
    const says = error instanceof Error ? error.message : String(error)
    throw new CommandFailed('usage', `${file} holds no certificate that could be trusted: ${says}`)
  }
}
