import { hkdfSync, randomBytes } from 'node:crypto'
import { linkSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs'
import type { Profile } from './cluster-file.ts'
import { ConfigRefused } from './cluster-file.ts'
import type { SecretSource } from './config.ts'
import { cureOf } from './machine-cure.ts'
import { mintApiKey } from '../session/api-key.ts'
import { syncName } from '../store/sync-path.ts'

/**
 * Keys that never change, because ids, the cluster's own id and programs of clients depend on them.
 * They follow from the secret that the cluster was founded with. Whoever has them can do nothing.
 */
export interface LastingKeys {
  /** Signs API keys with HMAC-MD5, as the client protocol has it (protocol.md 1.2). */
  readonly apiKeySalt: Uint8Array
  /**
   * The API key that clients of this cluster send. It identifies an application and protects
   * nothing.
   */
  readonly apiKey: string
  /** Enciphers the ids of users and groups. 16 bytes (XTEA). */
  readonly idKey: Uint8Array
  /** The id of the cluster follows from it. 32 bytes. */
  readonly clusterKey: Uint8Array
  /** Push services know the cluster by a key pair that follows from it (push/vapid.ts). 32 bytes. */
  readonly pushKey: Uint8Array
}

/** Keys that open doors. They follow from the newest secret (secret-versions.ts). */
export interface AccessKeys {
  /** Signs login tokens. 32 bytes. */
  readonly tokenKey: Uint8Array
  /** Nodes prove with it that they belong to the cluster. 32 bytes. */
  readonly peerKey: Uint8Array
  /** The bearer token of admin requests that change something. 32 bytes in base64url. */
  readonly adminToken: string
}

/** Salt of the key of the stock web app. For development only. */
const stockApiKeySalt = Buffer.from('T713/rYYgW7g4m3vG6zGRh7+FM1t0T8j13koXScOAj4=', 'base64')
/** Clusters of the development profile accept it, as stock clients send it. It protects nothing. */
export const stockApiKey = 'AQEAAAABAAD_rAp4DJh05a1HAwFT3A6K'

const minSecretBytes = 32
const maxSecretBytes = 4_096

/** `first`: the secret that the cluster was founded with. */
export function lastingKeys(first: Uint8Array, clusterName: string, profile: Profile): LastingKeys {
  const own = profile === 'production'
  const apiKeySalt = own
    ? derive(first, clusterName, 'api key salt', 32)
    : new Uint8Array(stockApiKeySalt)
  return {
    apiKeySalt,
    apiKey: own ? mintApiKey(apiKeySalt, 1) : stockApiKey,
    idKey: derive(first, clusterName, 'id cipher', 16),
    clusterKey: derive(first, clusterName, 'peer', 32),
    pushKey: derive(first, clusterName, 'web push', 32),
  }
}

export function accessKeys(secret: Uint8Array, clusterName: string): AccessKeys {
  return {
    tokenKey: derive(secret, clusterName, 'login token', 32),
    peerKey: derive(secret, clusterName, 'peer', 32),
    adminToken: Buffer.from(derive(secret, clusterName, 'admin token', 32)).toString('base64url'),
  }
}

/** HKDF-SHA256 (RFC 5869), with the name of the cluster as salt and the purpose as info. */
function derive(secret: Uint8Array, clusterName: string, purpose: string, bytes: number) {
  return new Uint8Array(hkdfSync('sha256', secret, clusterName, `flotilla 1 ${purpose}`, bytes))
}

/**
 * Reads the secret. Throws ConfigRefused if the file is missing, too short, or readable by others.
 */
export function readSecret(source: SecretSource): Uint8Array {
  if (source.kind === 'inline') return source.bytes
  const refuse = (says: string, cure: string): never => {
    throw new ConfigRefused(source.path, [{ at: 'the secret', says, cure }])
  }
  let mode: number
  let bytes: Uint8Array
  try {
    mode = statSync(source.path).mode
    bytes = readFileSync(source.path)
  } catch (error) {
    const { code, message } = error as NodeJS.ErrnoException
    // A new secret would not be that of the cluster.
    if (code !== 'ENOENT') return refuse(message, cureOf(error) ?? 'correct the path')
    return refuse(
      'there is no such file',
      `copy it from another node; for a new cluster make one: flotilla key new --secret-file ${source.path}`,
    )
  }
  if (isReadableByOthers(mode)) {
    const says = `everybody on this machine may read it, or its group may write it (mode ${(mode & 0o777).toString(8)})`
    refuse(says, `chmod 600 ${source.path}; a platform that mounts it is told mode 0440`)
  }
  if (bytes.length < minSecretBytes || bytes.length > maxSecretBytes) {
    const cure = `it holds ${minSecretBytes} to ${maxSecretBytes} random bytes; was it copied whole?`
    refuse(`it has ${bytes.length} bytes`, cure)
  }
  return bytes
}

/**
 * True if a file's mode lets everybody read it, or its group write it. The group may read: platforms
 * mount secrets as root with the group of the process (mode 0440). Windows has no such bits.
 */
export function isReadableByOthers(mode: number): boolean {
  return process.platform !== 'win32' && (mode & 0o027) !== 0
}

/**
 * Makes the file with new random bytes, unless it exists. Returns true if it was made. If several
 * nodes on one machine start at once, all end up with the same file, because it appears whole or
 * not at all. It is on disk when this returns.
 */
export function createSecretFile(path: string): boolean {
  const isMade = linkNewSecret(path)
  syncName(path) // also for another node that was first, and has not come so far
  return isMade
}

function linkNewSecret(path: string): boolean {
  const draft = `${path}.${process.pid}.${randomBytes(4).toString('hex')}`
  try {
    writeFileSync(draft, randomBytes(minSecretBytes), { mode: 0o600, flag: 'wx', flush: true })
    linkSync(draft, path)
    return true
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'EEXIST') return false
    throw error
  } finally {
    rmSync(draft, { force: true })
  }
}
