import { X509Certificate } from 'node:crypto'
import { existsSync, readFileSync } from 'node:fs'
import { createSecureContext, rootCertificates } from 'node:tls'
import type { SecureContext } from 'node:tls'
import { splitAddress } from '../../config/address.ts'
import { isFor, readAuthorities, readPemText } from '../../config/certificates.ts'
import type { ResolvedCluster } from '../../config/config.ts'
import { asError } from '../../errors.ts'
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
  const chain = asUsage(() => readPemText(certificate))
  const secureContext = trustingText(chain)
  const serverName = nameIn(chain, nodes)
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
  return trustingText(asUsage(() => readAuthorities(file)))
}

function trustingText(pem: string): SecureContext {
  // Who names authorities replaces Node's own, and those of this variable with them. Node takes that file as it is.
  const extra = process.env['NODE_EXTRA_CA_CERTS'] ?? ''
  const more = existsSync(extra) ? [asUsage(() => readFileSync(extra, 'utf8'))] : []
  return createSecureContext({
    ca: [...rootCertificates, pem, ...more],
    allowPartialTrustChain: true,
  })
}

function asUsage(read: () => string): string {
  try {
    return read()
  } catch (error) {
    throw new CommandFailed('usage', asError(error).message)
  }
}
