import { createPrivateKey, X509Certificate } from 'node:crypto'
import { statSync } from 'node:fs'
import { readFile, stat } from 'node:fs/promises'
import { isIP } from 'node:net'
import { createSecureContext } from 'node:tls'
import { asError } from '../errors.ts'
import type { TlsCredentials } from '../ports.ts'
import { splitAddress } from './address.ts'
import { ConfigRefused } from './cluster-file.ts'
import type { Complaint } from './cluster-file.ts'
import { anyTextIn, readAnyText } from './edited-file.ts'
import type { OptionName, Options } from './options.ts'
import { isReadableByOthers } from './secrets.ts'
import { tryLink } from './trial-link.ts'

/** Where a certificate stands, by the options that say so. */
export interface CertificateFiles {
  readonly cert: OptionName
  readonly key: OptionName
  readonly ca?: OptionName
}

export const clientCertificate = {
  cert: 'client-tls-cert',
  key: 'client-tls-key',
} as const satisfies CertificateFiles
export const peerCertificate = {
  cert: 'peer-tls-cert',
  key: 'peer-tls-key',
  ca: 'peer-tls-ca',
} as const satisfies CertificateFiles

/** A certificate that ends within this time is worth a word, ms. */
const soonMs = 14 * 24 * 3_600_000

/** What is in a file and who may read it, or why the machine does not tell. */
type PemFile = { readonly text: string; readonly mode: number } | Error

function pemFileAt(path: string): PemFile {
  try {
    return { text: readAnyText(path), mode: statSync(path).mode }
  } catch (error) {
    return asError(error)
  }
}

async function pemFileInBackground(path: string): Promise<PemFile> {
  try {
    return { text: anyTextIn(await readFile(path)), mode: (await stat(path)).mode }
  } catch (error) {
    return asError(error)
  }
}

/** Reads and checks the files. Throws ConfigRefused with everything that keeps them from being used. */
export function readCertificate(options: Options, files: CertificateFiles): TlsCredentials {
  return certificateIn(options, files, pemFileAt)
}

/** The same for a node that runs: it goes on while a share does not answer. One file after the other, so that takes one thread. */
export async function readCertificateInBackground(
  options: Options,
  files: CertificateFiles,
): Promise<TlsCredentials> {
  const found = new Map<string, PemFile>()
  for (const name of Object.values(files) as OptionName[]) {
    const path = String(options[name])
    found.set(path, await pemFileInBackground(path))
  }
  return certificateIn(options, files, (path) => found.get(path) as PemFile)
}

function certificateIn(
  options: Options,
  files: CertificateFiles,
  fileAt: (path: string) => PemFile,
): TlsCredentials {
  const complaints: Complaint[] = []
  const read = (kind: keyof CertificateFiles, name: OptionName): string =>
    readPem(kind, String(options[name]), `options.${name}`, complaints, fileAt)
  const cert = read('cert', files.cert)
  const key = read('key', files.key)
  const ca = files.ca === undefined ? undefined : read('ca', files.ca)
  if (complaints.length === 0) complaints.push(...pairFaults(cert, key, files))
  if (complaints.length === 0) complaints.push(...chainFaults(cert, key, files.cert))
  if (ca !== undefined && complaints.length === 0) {
    complaints.push(...authorityFaults(cert, ca, files.ca as OptionName))
  }
  if (complaints.length > 0) throw new ConfigRefused('the certificate', complaints)
  return ca === undefined ? { cert, key } : { cert, key, ca }
}

/** What clients hold, or soon will hold, against a certificate that a node can use. */
export interface CertificateRemark extends Complaint {
  /** No client accepts it now. */
  readonly isRefused: boolean
}

/** `addresses`: `host:port` under which clients know the nodes; none: names are not compared. */
export function certificateRemarks(
  { cert }: TlsCredentials,
  option: OptionName,
  addresses: readonly string[],
  nowMs: number,
): CertificateRemark[] {
  const found: CertificateRemark[] = []
  const at = `options.${option}`
  const own = new X509Certificate(cert)
  const end = Date.parse(own.validTo)
  const renew = 'renew it; running nodes take the new file within seconds'
  if (nowMs >= end) {
    found.push({
      at,
      says: `the certificate ended on ${own.validTo}`,
      cure: renew,
      isRefused: true,
    })
  } else if (Date.parse(own.validFrom) > nowMs) {
    const says = `the certificate begins on ${own.validFrom}`
    found.push({ at, says, cure: "wait, or check this machine's clock", isRefused: true })
  } else if (end - nowMs < soonMs) {
    found.push({
      at,
      says: `the certificate ends on ${own.validTo}`,
      cure: renew,
      isRefused: false,
    })
  }
  const hosts = [...new Set(addresses.map((address) => splitAddress(address).host))]
  if (hosts.length > 0 && !hosts.some((host) => isFor(own, host))) {
    found.push({
      at,
      says: `the certificate is for ${own.subjectAltName ?? 'no name'}, and the nodes are known as ${hosts.join(', ')}`,
      cure: 'have it issued for these names or addresses; all is well if clients use a name that it has',
      isRefused: false,
    })
  }
  return found
}

/**
 * Reads the certificates that the options name, as a node does at its start. Throws ConfigRefused if one
 * cannot be used, or would be refused by everybody now; returns what else there is to say.
 */
export async function checkCertificates(
  options: Options,
  clientAddresses: readonly string[],
  nowMs: number,
): Promise<CertificateRemark[]> {
  const remarks: CertificateRemark[] = []
  if (options['client-tls-cert'] !== '') {
    const credentials = readCertificate(options, clientCertificate)
    remarks.push(...certificateRemarks(credentials, 'client-tls-cert', clientAddresses, nowMs))
  }
  const peer = options['peer-tls'] === 'off' ? null : readCertificate(options, peerCertificate)
  if (peer !== null) remarks.push(...certificateRemarks(peer, 'peer-tls-cert', [], nowMs))
  const refused = remarks.filter(({ isRefused }) => isRefused)
  if (refused.length > 0) throw new ConfigRefused('the certificate', refused)
  if (peer !== null) await tryLink(peer)
  return remarks
}

/**
 * When others stop accepting it, ms since 1970. Nodes trust `ca` alone, so between them the certificates that lead to it
 * count, too, and so does the authority. Clients may know other ways to an authority of theirs.
 */
export function certificateEnd({ cert, ca }: TlsCredentials): number {
  const endOf = ({ validTo }: X509Certificate): number => Date.parse(validTo)
  if (ca === undefined) return endOf(new X509Certificate(cert))
  const authorities = pemBlocks(ca).map((text) => new X509Certificate(text))
  let end = Infinity
  for (const one of pemBlocks(cert).map((text) => new X509Certificate(text))) {
    end = Math.min(end, endOf(one))
    const signers = authorities.filter((by) => one.verify(by.publicKey))
    if (signers.length > 0) return Math.min(end, Math.max(...signers.map(endOf)))
  }
  return end
}

/** `host`: a name or an address. */
export function isFor(certificate: X509Certificate, host: string): boolean {
  return (isIP(host) === 0 ? certificate.checkHost(host) : certificate.checkIP(host)) !== undefined
}

/** Without blanks before its lines: TLS silently passes over a certificate that is indented, also in a chain. */
export function readPemText(path: string): string {
  return unindented(readAnyText(path))
}

function unindented(text: string): string {
  return text.replaceAll(/^[ \t]+/gm, '')
}

/** For commands: reads the file of `--ca` as a node reads that of `peer-tls-ca`. Throws ConfigRefused. */
export function readAuthorities(path: string): string {
  const complaints: Complaint[] = []
  const text = readPem('ca', path, '--ca', complaints, pemFileAt)
  if (complaints.length > 0) throw new ConfigRefused('the authority', complaints)
  return text
}

function readPem(
  kind: keyof CertificateFiles,
  path: string,
  at: string,
  complaints: Complaint[],
  fileAt: (path: string) => PemFile,
): string {
  if (path === '') {
    complaints.push({ at, says: 'no file is named', cure: 'name a file in PEM form' })
    return ''
  }
  const file = fileAt(path)
  if (file instanceof Error) {
    const cure = 'correct the path; the process of the node must be allowed to read it'
    complaints.push({ at, says: file.message, cure })
    return ''
  }
  const { text, mode } = file
  if (kind === 'ca') {
    // Blanks stay: an authority that TLS has passed over must not come to be trusted.
    complaints.push(...unreadAuthorities(text, path, at))
    return text
  }
  const isKey = kind === 'key' && !text.includes(begin.certificate)
  if (isKey && isReadableByOthers(mode)) {
    const says = `everybody on this machine may read the key ${path}, or its group may write it`
    complaints.push({ at, says, cure: `chmod 640 ${path}` })
  }
  return unindented(text)
}

/** TLS would pass over these without a word. */
function unreadAuthorities(text: string, path: string, at: string): Complaint[] {
  if (!text.includes('CERTIFICATE-----')) {
    return [{ at, says: `${path} holds no certificate`, cure: pemCure(text, 'certificate') }]
  }
  for (const [n, { 0: block, index }] of [...text.matchAll(pemBlock)].entries()) {
    const which = `certificate ${n + 1} in ${path}`
    // TLS skips the mark with which Windows begins a file, also where files were joined.
    if (index > 0 && !'\n\ufeff'.includes(text.charAt(index - 1))) {
      const says = `${which} does not begin at the start of a line`
      const cure =
        'to trust it, let each of its lines begin at the left; otherwise take it out of the file'
      return [{ at, says, cure }]
    }
    try {
      void new X509Certificate(block)
    } catch {
      const cure = 'copy it whole again, or take it out of the file'
      return [{ at, says: `${which} cannot be read`, cure }]
    }
  }
  return []
}

type Pem = 'certificate' | 'private key'
const begin = { certificate: '-----BEGIN CERTIFICATE', 'private key': 'PRIVATE KEY-----' } as const

/** Authorities and Windows hand out files of several forms. */
function pemCure(text: string, what: Pem): string {
  const other = what === 'certificate' ? 'private key' : 'certificate'
  if (text.includes('ENCRYPTED')) {
    return 'take its password away: openssl pkey -in OLD -out NEW'
  }
  if (!text.includes(begin[what]) && text.includes(begin[other])) {
    return `it holds a ${other}: are the two files swapped?`
  }
  if (text.includes('-----BEGIN')) return `name a PEM file with the ${what}; was it copied whole?`
  return 'make a PEM file of it; of .cer or .der: openssl x509 -inform der -in OLD -out NEW, of .pfx or .p12: openssl pkcs12 -in OLD -nodes -out NEW'
}

function pairFaults(cert: string, key: string, files: CertificateFiles): Complaint[] {
  const parse = <T>(at: OptionName, what: Pem, text: string, make: () => T): T | Complaint => {
    try {
      return make()
    } catch {
      const says = `it holds no ${what} that can be read`
      return { at: `options.${at}`, says, cure: pemCure(text, what) }
    }
  }
  const certificate = parse(files.cert, 'certificate', cert, () => new X509Certificate(cert))
  const privateKey = parse(files.key, 'private key', key, () => createPrivateKey(key))
  if ('says' in certificate) return [certificate, ...('says' in privateKey ? [privateKey] : [])]
  if ('says' in privateKey) return [privateKey]
  if (certificate.checkPrivateKey(privateKey)) return []
  const says = `the key does not belong to the certificate of ${files.cert}`
  return [
    { at: `options.${files.key}`, says, cure: 'name the key that the certificate was made for' },
  ]
}

/** The first certificate of the file may be good, and one behind it cut off. */
function chainFaults(cert: string, key: string, at: OptionName): Complaint[] {
  try {
    createSecureContext({ cert, key })
    return []
  } catch (error) {
    const says = `TLS does not take it: ${(error as Error).message}`
    const cure = 'were all certificates in it copied whole? Otherwise have a new one issued'
    return [{ at: `options.${at}`, says, cure }]
  }
}

/** Intermediate certificates stand behind the node's own, so the last of the file is signed by the authority. */
function authorityFaults(cert: string, ca: string, at: OptionName): Complaint[] {
  const authorities = pemBlocks(ca).map((text) => new X509Certificate(text))
  const chain = pemBlocks(cert).map((text) => new X509Certificate(text))
  const isSigned = chain.some((one) => authorities.some((by) => one.verify(by.publicKey)))
  if (isSigned) return []
  const says = 'the authority has not signed the certificate of this node'
  return [
    {
      at: `options.${at}`,
      says,
      cure: 'name the authority that signs the certificates of all nodes',
    },
  ]
}

/** Also one that has lost its end. */
const pemBlock = /-----BEGIN CERTIFICATE-----[^-]*(?:-----END CERTIFICATE-----)?/g

function pemBlocks(text: string): string[] {
  return text.match(pemBlock) ?? []
}
