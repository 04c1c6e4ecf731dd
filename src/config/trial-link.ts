import { duplexPair } from 'node:stream'
import { connect, createServer } from 'node:tls'
import type { TlsCredentials } from '../ports.ts'
import { ConfigRefused } from './cluster-file.ts'

/** In memory a handshake takes a few ms. Above this it has failed, ms. */
const handshakeMs = 10_000

const dates =
  'renew what is not valid now: the certificate, one behind it, or the authority (docs/operating/tls-and-proxies.md)'
const chain =
  'put the root of the authority into peer-tls-ca, and intermediate certificates behind the own one in peer-tls-cert'
/** By the reasons that OpenSSL gives. */
const cures: Readonly<Record<string, string>> = {
  INVALID_PURPOSE:
    'have it issued for servers and for clients (extendedKeyUsage=serverAuth,clientAuth), by an authority that may sign both',
  CERT_HAS_EXPIRED: dates,
  CERT_NOT_YET_VALID: dates,
  UNABLE_TO_GET_ISSUER_CERT: chain,
  UNABLE_TO_GET_ISSUER_CERT_LOCALLY: chain,
  UNABLE_TO_VERIFY_LEAF_SIGNATURE: chain,
  SELF_SIGNED_CERT_IN_CHAIN: chain,
}
const otherCure = 'have a new one issued; openssl verify -CAfile CA CERT says more'

/**
 * Links two nodes in memory that both have these files: only TLS itself knows all that it demands of a certificate. Rejects
 * with ConfigRefused if they do not accept each other now.
 */
export async function tryLink(credentials: TlsCredentials): Promise<void> {
  const fault = await handshakeFault(credentials)
  if (fault === null) return
  const says = `nodes with this certificate and peer-tls-ca cannot link: ${fault}`
  throw new ConfigRefused('the certificate', [
    { at: 'options.peer-tls-cert', says, cure: cures[fault] ?? otherCure },
  ])
}

/** As in peer/transport.ts, but both sides go on after a refusal, so that they can be asked why. */
function handshakeFault(credentials: TlsCredentials): Promise<string | null> {
  const common = { ...credentials, minVersion: 'TLSv1.3', rejectUnauthorized: false } as const
  const [here, there] = duplexPair()
  return new Promise<string | null>((resolve) => {
    const failed = (error: Error): void => resolve(error.message)
    const dialed = connect({ ...common, socket: here, checkServerIdentity: () => undefined })
    dialed.on('error', failed)
    createServer({ ...common, requestCert: true, handshakeTimeout: handshakeMs })
      .on('tlsClientError', failed)
      .on('secureConnection', (accepted) => {
        accepted.on('error', failed)
        const refusing = [dialed, accepted].find(({ authorized }) => !authorized)
        resolve(refusing === undefined ? null : String(refusing.authorizationError))
      })
      .emit('connection', there)
  }).finally(() => {
    here.destroy()
    there.destroy()
  })
}
